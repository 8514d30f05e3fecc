/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The feasibility check: can this host run that guest?  The host itself answers.
 *
 *      check, start, migrate, evacuate, the plan -> fit_ask() -> "guest.fit" -> fit_here.c
 *                                                                                `-> fit_probe.c
 *
 * The answer is a list of *reasons* against it (reason.h).  A host that is too old to be asked has
 * only the reasons that the asking host can see.
 *
 * Callbacks are called exactly once, from the loop and never from within the call, after at most
 * FIT_ASK_MS; also when botellad stops.  Their JSON is borrowed.
 */
#ifndef BOTELLA_DAEMON_PLAN_FIT_H
#define BOTELLA_DAEMON_PLAN_FIT_H

#include "hypervisor/guest.h"

#define FIT_ASK_MS 3000

struct fit;
struct guests;
struct volume;

enum fit_purpose {
    FIT_START,    /* the guest is stopped */
    FIT_CHECK,    /* the same, but for the files on its volumes, which the asking host has seen */
    FIT_MIGRATE,  /* it runs, and needs the same machine and every file that QEMU opens */
    FIT_FAILOVER, /* it runs, and would be restarted: without a CD image, if need be */
};

int fit_open(struct guests *guests, struct fit **ret_fit) BOT_CHECK_RESULT;
/* Ends all questions; later ones fail with -ECANCELED.  Both accept NULL. */
void fit_stop(struct fit *fit);
void fit_close(struct fit *fit);
bool fit_is_stopped(const struct fit *fit);
/* Forgets which CPU models QEMU has run. */
void fit_forget_cpus(struct fit *fit);

/* Describes a guest for fit_ask(): { guest, volume, zone, conf, running: { machine, cpu, accel } }.
 * 'running' is NULL unless it keeps the machine that it has.  If its folder does not exist yet, add
 * "files": the names of those that will be put in place. */
json_t *fit_question(const struct volume *volume, const struct guest_conf *conf,
                     const struct qemu_config *running);

/* Asks each of 'hosts' (names) about each of 'questions'; both arrays are borrowed.  'answers' is
 * { GUEST: { HOST: [reason] } }.  Returns 0, or an error: then 'done' is not called.  For
 * FIT_START it may be called before this returns, so that a start needs no second scan. */
typedef void fit_answered(void *arg, json_t *answers);
int fit_ask(struct fit *fit, enum fit_purpose purpose, json_t *questions, const json_t *hosts,
            fit_answered *done, void *arg) BOT_CHECK_RESULT;

/* Asks 'host' whether 'guest', which runs here, could be migrated to it.  Returns as fit_ask(). */
typedef void fit_done(void *arg, json_t *reasons);
int fit_ask_migration(struct fit *fit, const struct guest *guest, const char *host, fit_done *done,
                      void *arg) BOT_CHECK_RESULT;

/* Returns 0 if there are no reasons; else the error of the first, with all of them in 'why'. */
int fit_refusal(const json_t *reasons, const char *guest, const char *host, char *why,
                size_t why_size) BOT_CHECK_RESULT;

/* Adds the names of the other hosts of 'zone' ("": of the cluster) to 'hosts', once each. */
void fit_add_candidates(const struct fit *fit, const char *zone, json_t *hosts);

/* guest_host_ops.has_room: memory, apart and together, at the moment of a start. */
int fit_has_room(void *guests, const char *volume, const struct guest_conf *conf, bool placed,
                 char *why, size_t why_size) BOT_CHECK_RESULT;

#endif
