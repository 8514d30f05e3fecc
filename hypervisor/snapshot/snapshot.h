/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The verbs about a guest's snapshots, and suspend.  Each is one function on the thread of a
 * change, on the host that runs the guest if there is one.  All but list and diff hold the guest's
 * lock, so its disks and its definition change together.
 *
 * mount.botella decides, by its locks; the checks here only give better messages.
 */
#ifndef BOTELLA_HYPERVISOR_SNAPSHOT_SNAPSHOT_H
#define BOTELLA_HYPERVISOR_SNAPSHOT_SNAPSHOT_H

#include "hypervisor/agent/freezer.h"
#include "hypervisor/change/change_op.h"

struct snapshot_op;

enum snapshot_event {
    SNAPSHOT_TAKEN,
    SNAPSHOT_DELETED,
    SNAPSHOT_ROLLED_BACK,
    SNAPSHOT_CLONED,
    SNAPSHOT_SUSPENDED
};

/* What only botellad knows.  They are called on the thread, and fail with a reason. */
struct snapshot_hooks {
    void (*tell)(struct snapshot_op *s, enum snapshot_event event, const char *what);
    bool (*reaches)(struct snapshot_op *s, const char *host);
    /* Whether this host holds the guest's run record. */
    bool (*holds)(struct snapshot_op *s);
    int (*admit_clone)(struct snapshot_op *s);
    /* If s->name is a point of replication, sets s->point_conf and s->point_warnings. */
    int (*read_point)(struct snapshot_op *s, bool for_clone);
    /* Whether the guest could continue here from the memory of s->name, with s->definition. */
    int (*foresee)(struct snapshot_op *s);
    /* Starts the guest with the caller's rights, and waits until it runs. */
    int (*start)(struct snapshot_op *s, json_t **ret_result);
};

struct snapshot_verb {
    const char *call;
    int (*run)(struct snapshot_op *s);
    bool needs_name;
    bool saves_memory;
};

struct snapshot_op {
    struct change change;

    /* Set by botellad. */
    const struct snapshot_hooks *hooks;
    void *context;              /* of the hooks; only for steps on the loop */
    char host[GUEST_NAME_SIZE]; /* this one */
    struct volume_refs mounted; /* where the guest may be; also read-only volumes */

    const struct snapshot_verb *verb;
    struct change_kind kind;
    struct memory_save *save;      /* if the verb saves memory */
    char name[GUEST_NAME_SIZE];    /* of the snapshot; "": none */
    const struct volume_ref *home; /* after snapshot_find_guest() */
    json_t *list;                  /* after snapshot_read_list() */

    /* create */
    bool was_active, wants_freeze, awaits_agent;
    struct freeze freeze;

    /* clone and rollback, after snapshot_read_definition() */
    char *definition; /* the guest.conf to write; NULL: none */
    char *point_conf;
    json_t *point_warnings;
};

/* From the loop.  Without memory it answers the request and returns NULL. */
struct snapshot_op *snapshot_op_new(struct changes *changes, const struct snapshot_verb *verb,
                                    struct rpc_request *request, const json_t *args);
void snapshot_op_start(struct snapshot_op *s);
/* As op_reword(), after the guest's name. */
int snapshot_refuse(struct snapshot_op *s, int error, const char *format, ...)
    __attribute__((format(printf, 3, 4)));

int snapshot_create(struct snapshot_op *s);
int snapshot_create_memory(struct snapshot_op *s);
int snapshot_list(struct snapshot_op *s);
int snapshot_set(struct snapshot_op *s);
int snapshot_diff(struct snapshot_op *s);
int snapshot_delete(struct snapshot_op *s);
int snapshot_clone(struct snapshot_op *s);
int snapshot_rollback(struct snapshot_op *s);
int snapshot_suspend(struct snapshot_op *s);
int snapshot_resume(struct snapshot_op *s);
/* guest.stop for a guest that runs nowhere: discards its saved memory.  If it has none, that is an
 * error unless the argument "was_wanted" is set. */
int snapshot_stop(struct snapshot_op *s);

#endif
