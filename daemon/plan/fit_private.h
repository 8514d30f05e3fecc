/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What fit.c (asking), fit_here.c (answering) and fit_probe.c (what may block) share. */
#ifndef BOTELLA_DAEMON_PLAN_FIT_PRIVATE_H
#define BOTELLA_DAEMON_PLAN_FIT_PRIVATE_H

#include "daemon/local/guests.h"
#include "daemon/plan/fit.h"
#include "daemon/plan/reason.h"
#include "daemon/plan/standby.h"
#include "hypervisor/files/guest_folder.h"

#define FIT_BATCH 32      /* guests in one call */
#define FIT_PROBE_MS 2000 /* for the files and the CPU models of one call */

struct fit {
    struct guests *guests;
    struct fit_round *rounds; /* questions that this host has asked */
    struct fit_exam *exams;   /* calls that it is answering */
    json_t *cpus;             /* the set of the models that QEMU has run: { MODEL: true } */
    struct standby standby;
    json_t *prestarts; /* { GUEST: { HOST: its standby_asked() } } for the guests of this host */
    bool stopped;
};

const char *fit_purpose_name(enum fit_purpose purpose);

/* fit_here.c: the handler of guest.fit { purpose, guests: [question] }.  The result is
 * { reasons: [[reason]], prestarts: [standby_asked()], capacity }. */
void fit_on_call(struct rpc_request *request, json_t *args, void *fit);
/* Answers the calls that are waiting for probes. */
void fit_end_exams(struct fit *fit);

enum fit_probe_kind {
    FIT_PROBE_EXISTS,   /* 'path' */
    FIT_PROBE_WRITABLE, /* 'path' */
    FIT_PROBE_CPU,      /* QEMU runs the model 'cpu' */
};

/* A check that may block.  It has no pointers, so a thread can own a copy. */
struct fit_probe {
    enum fit_probe_kind kind;
    char path[GUEST_FOLDER_PATH_SIZE];
    char cpu[QEMU_CPU_MODEL_SIZE];
    char accel[16]; /* for 'cpu' */
    bool confined;  /* for 'cpu': QEMU runs under Landlock */

    /* The reason that a failure becomes. */
    size_t guest; /* the number of the question in its call */
    enum reason_check check;
    char what[GUEST_WHY_SIZE]; /* the beginning of its text */
    bool shared;

    /* The outcome. */
    int error; /* -EAGAIN: not known */
    char why[GUEST_WHY_SIZE / 2];
};

/* fit_probe.c, for a thread that may hang.  Sets the outcome of each of 'probes'. */
void fit_probe_all(struct fit_probe *probes, size_t count);

#endif
