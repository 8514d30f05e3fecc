/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The run record of a guest: the lock on the volume that says which host may run it (docs/design.md, sections 8 and 9).
 * This is what hypervisor/ and migrate/ need of it; mount.botella keeps it, and a table of functions leads there:
 *
 *      run_record_rpc.c    over the control socket of mount.botella: guest.take, guest.release, ...
 *      (tests)             in memory
 *
 * Every operation ends with exactly one call of 'done', from the loop and never from within the call itself.  Outcomes:
 *      0               done; '*state' is the record after it
 *      BOT_ELOCKED     another host holds it; '*state' says which
 *      BOT_ESTALE      it is not (any more) in the state that the operation starts from; '*state' says in which
 *      BOT_EFENCED, BOT_ELEASE, BOT_EPOWER    this host has lost its rights on the volume
 *      BOT_EUNKNOWN    it may have been carried out: read it
 *      other           certainly not carried out
 */
#ifndef BOTELLA_HYPERVISOR_RUN_RECORD_H
#define BOTELLA_HYPERVISOR_RUN_RECORD_H

#include "base/err.h"

#include <jansson.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* Who wants a guest stopped that has outlived too many hosts: only a person starts it again. */
#define RUN_RECORD_GIVEN_UP "failover: hosts died with it"

/* Who has stopped the guests of a copy of a volume: others than those of the original, which may run. */
#define RUN_RECORD_COPIED "volume resign"

/* Who has stopped a guest that could not be started again after a crash; and one that `host undrain` is to start. */
#define RUN_RECORD_CRASHED "botellad: it crashed"
#define RUN_RECORD_DRAINED "host drain"
#define RUN_RECORD_AUTO "start = auto"

/* Who starts a guest after a failure of all hosts.  Like a user's start, that resets its count of host failures. */
#define RUN_RECORD_COLD_START "cold start"

/* `cluster shutdown` and an isolated host park guests: they stay wanted, by this text and the host that is to start them. */
#define RUN_RECORD_PARKED "shutdown on "
#define RUN_RECORD_BY_SIZE 36
bool run_record_is_parked(const char *by);
const char *run_record_parked_on(const char *host, char to[RUN_RECORD_BY_SIZE]);
/* Whether a guest that 'by' has stopped is down by a failure, and not by a user. */
bool run_record_is_failure(const char *by);

enum run_record_phase {
    RUN_RECORD_FREE,            /* nobody's */
    RUN_RECORD_HELD,            /* 'owner' runs the guest */
    RUN_RECORD_GRANTED,         /* 'owner' offers it to 'other' and writes no more */
    RUN_RECORD_RETURNED,        /* 'other' has given it back to 'owner' */
};

struct run_record_state {
    enum run_record_phase phase;
    bool ours;                  /* 'owner' is this host in its present life, and it has taken it */
    bool granted_to_us;         /* phase GRANTED, and 'other' is this host in its present life */
    char owner[64];             /* host name; empty when FREE or not known */
    char other[64];
    bool wanted, stopped;       /* somebody wants it to run, to be stopped; neither: nobody has said yet */
    bool given_up;              /* failover has stopped it for good (RUN_RECORD_GIVEN_UP) */
    bool parked;                /* RUN_RECORD_PARKED */
    bool copied;                /* it came with a copy of a volume, and nobody has started it since (RUN_RECORD_COPIED) */
    unsigned deaths;            /* hosts in a row that died soon after its start, once it is taken from the last of them */
    uint64_t sequence;          /* changes whenever the record does; 0: not said */
};

typedef void run_record_done(void *arg, int error, const struct run_record_state *state, const char *why);
/* 'id' for bypass_make(), or NULL: there can be none, and 'why' is a sentence. */
typedef void run_record_bypass_done(void *arg, const char *id, unsigned block_bytes, const char *why);
/* 'result' is valid during the call only. */
typedef void run_record_answer(void *arg, int error, json_t *result, const char *why);

/* A disk of a guest that mount.botella is to serve to its QEMU past the kernel, over vhost-user. */
struct run_record_disk {
    const char *file;           /* in VOLUME/vms/GUEST */
    const char *path;           /* instead, from the root of a volume that is not the guest's; else NULL */
    const char *socket;         /* where, and who may connect there */
    unsigned user;
    const char *serial;
    bool read_only, discard;
    bool tell_errors;           /* to the guest; else it waits until there are none */
};

/* 'volume' is the mount point, 'guest' the name of the guest in VOLUME/vms.  'why' of done() is a sentence, never
 * NULL. */
struct run_record_ops {
    /* Makes the record where it is missing, and ties the 'disks' (files in VOLUME/vms/GUEST) to it: they belong to
     * whoever holds it.  Arrays and texts are the caller's and needed for the call only. */
    void (*prepare)(void *context, const char *volume, const char *guest, const char *uuid, const char *const *disks,
                    size_t disk_count, run_record_done *done, void *arg);
    /* The same, and take() and read() in that request if possible: then state->ours is set.
     * May be NULL. */
    void (*prepare_and_take)(void *context, const char *volume, const char *guest, const char *uuid,
                             const char *const *disks, size_t disk_count, run_record_done *done,
                             void *arg);
    /* FREE (or held by a dead life of a host, once recovered) -> HELD by us.  Held by us already: 0. */
    void (*take)(void *context, const char *volume, const char *guest, run_record_done *done, void *arg);
    /* HELD by us -> FREE. */
    void (*release)(void *context, const char *volume, const char *guest, run_record_done *done, void *arg);
    /* HELD by us -> GRANTED to the host with UUID 'host'; what this host has cached of the guest's files is written
     * back and dropped before. */
    void (*grant)(void *context, const char *volume, const char *guest, const char *host, run_record_done *done,
                  void *arg);
    /* GRANTED to us -> HELD by us. */
    void (*accept)(void *context, const char *volume, const char *guest, run_record_done *done, void *arg);
    /* GRANTED to us -> RETURNED. */
    void (*give_back)(void *context, const char *volume, const char *guest, run_record_done *done, void *arg);
    /* HELD or GRANTED by us (the other one being dead), or RETURNED -> HELD by us with a new token, so that a grant
     * that is still on its way cannot land any more. */
    void (*take_back)(void *context, const char *volume, const char *guest, run_record_done *done, void *arg);
    void (*read)(void *context, const char *volume, const char *guest, run_record_done *done, void *arg);
    /* Says what is wanted of the guest and 'by' whom; the record is ours or FREE.  The host that recovers a dead one
     * starts what is wanted. */
    void (*set_wanted)(void *context, const char *volume, const char *guest, bool running, const char *by,
                       run_record_done *done, void *arg);
    /* Keeps 'text' with the record: the resolved configuration.  HELD by us only. */
    void (*write_config)(void *context, const char *volume, const char *guest, const char *text, run_record_done *done,
                         void *arg);
    /* Brings what this host has changed about the guest's files to where other hosts see it.  HELD by us only. */
    void (*publish)(void *context, const char *volume, const char *guest, run_record_done *done, void *arg);
    /* Serves 'disk' until the record is given away.  It need not be ours yet: what is written before fails. */
    void (*serve)(void *context, const char *volume, const char *guest, const struct run_record_disk *disk, run_record_done *done,
                  void *arg);
    /* Makes one of the other "disk." calls of docs/reference/volume-calls.md; 'args' are taken over.  'done' is called only if it returns 0.
     * May be NULL. */
    int (*disk_call)(void *context, const char *volume, const char *verb, json_t *args, uint64_t timeout_ms, run_record_answer *done,
                     void *arg);
    /* Asks for a way past the mount for 'file' in VOLUME/vms/GUEST.  HELD by us only. */
    void (*bypass)(void *context, const char *volume, const char *guest, const char *file, run_record_bypass_done *done, void *arg);
};

const char *run_record_phase_name(enum run_record_phase phase);     /* "held" */
int run_record_phase_parse(const char *name, enum run_record_phase *ret_phase) BOT_CHECK_RESULT;

#endif
