/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What fit.c (asking), fit_here.c (answering) and fit_probe.c (what may block) share. */
#ifndef BOTELLA_DAEMON_PLAN_FIT_PRIVATE_H
#define BOTELLA_DAEMON_PLAN_FIT_PRIVATE_H

#include "daemon/local/guests.h"
#include "daemon/plan/fit.h"
#include "daemon/plan/standby.h"

#define FIT_BATCH 32      /* guests in one call */
#define FIT_PROBE_MS 2000 /* for the files and the CPU models of one call */

struct fit {
    struct guests *guests;
    struct fit_round *rounds;
    struct fit_exam *exams;
    json_t *cpus; /* { MODEL: true } for those that QEMU has run */
    struct standby standby;
    json_t *prestarts; /* { GUEST: { HOST: its standby_asked() } } for the guests of this host */
    bool stopped;
};

/* Appends a reason to 'reasons', and returns it. */
json_t *fit_add_reason(json_t *reasons, const char *check, int error, const char *format, ...)
    __attribute__((format(printf, 4, 5)));
const char *fit_purpose_name(enum fit_purpose purpose);

/* fit_here.c: the handler of guest.fit { purpose, guests: [question] }.  The result is
 * { reasons: [[reason]], prestarts: [standby_asked()], capacity }. */
void fit_on_call(struct rpc_request *request, json_t *args, void *fit);
/* Answers the calls that are waiting for probes. */
void fit_end_exams(struct fit *fit);

/* fit_probe.c, for a thread that may hang.  A probe is { path }, or { cpu, accel }.  Returns 0, or
 * an error with 'why'. */
int fit_probe(const json_t *probe, char *why, size_t why_size) BOT_CHECK_RESULT;

#endif
