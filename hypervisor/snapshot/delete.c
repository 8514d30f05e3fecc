/* SPDX-License-Identifier: GPL-2.0-or-later */
/* snapshot.delete, also as a step of the other verbs. */
#include "hypervisor/snapshot/steps.h"

#include "base/log.h"
#include "base/mutate.h"

#include <errno.h>
#include <string.h>

static int
delete_parts(struct snapshot_op *s, const char *name, json_t **ret_result)
{
    const struct spread_call call = {
        .verb = "snapshot.delete",
        .run = spread_call_delete,
        .snapshot = name,
        .is_held = s->save,
    };
    const struct guest_snapshot snapshot = spread_snapshot(&s->change, name);
    int error = spread_run(&s->change, &call, ret_result);
    if (error)
        return snapshot_explain(s, error);

    guest_snapshot_forget(&snapshot);
    snapshot_tree_forget(s->change.folder, name);
    return 0;
}

/* -ENOENT: there is no such snapshot. */
static int
delete_existing(struct snapshot_op *s, const char *name)
{
    int error = snapshot_prepare(s, "snapshot.delete", name);
    if (error)
        return error;
    error = snapshot_need(s, name);
    if (error)
        return error;

    return delete_parts(s, name, NULL);
}

int
snapshot_discard(struct snapshot_op *s, const char *name)
{
    int error = delete_existing(s, name);
    if (error == -ENOENT) {
        op_forget(&s->change.op);
        return 0;
    }
    if (error)
        return error;

    if (strcmp(name, GUEST_SUSPENDED) != 0)
        s->hooks->tell(s, SNAPSHOT_DELETED, name);
    return 0;
}

int
snapshot_undo(struct snapshot_op *s, const char *name, int error)
{
    char why[OP_WHY_SIZE];
    text_copy(why, s->change.op.why);

    int left = snapshot_discard(s, name);
    if (left)
        log_warn("guest %s: its incomplete snapshot %s stays: %s", s->change.name, name,
                 bot_strerror(left));
    return op_reword(&s->change.op, error, "%s", why);
}

/* A job may delete only the snapshots that the notes say are its own. */
static int
check_job(struct snapshot_op *s, const char *job)
{
    json_auto_t *tree = NULL;
    int error = snapshot_read_tree(s, &tree);
    if (error)
        return error;

    const json_t *entry = snapshot_tree_entry(tree, s->name);
    const char *owner = rpc_args_text(entry, "job");
    if (!entry)
        return snapshot_refuse(s, -ENOENT, "it has no snapshot %s", s->name);
    if (!owner || strcmp(owner, job) != 0)
        return snapshot_refuse(s, BOT_EREFUSED, "snapshot %s does not belong to job %s", s->name,
                               job);
    return 0;
}

static int
check_delete(struct snapshot_op *s)
{
    int error = snapshot_prepare(s, "snapshot.delete", s->name);
    if (error)
        return error;

    const char *job = rpc_args_text(s->change.op.args, "job");
    if (job && !MUTATE(JOB_ANY_SNAPSHOT)) {
        error = check_job(s, job);
        if (error)
            return error;
    }

    return snapshot_need(s, s->name);
}

int
snapshot_delete(struct snapshot_op *s)
{
    int error = snapshot_lock_guest(s);
    if (error == -ENOSPC) /* no room for the lock file, so nobody else has it */
        op_forget(&s->change.op);
    else if (error)
        return error;

    error = check_delete(s);
    if (error)
        return error;
    if (snapshot_delete_cost(s->name))
        change_say(&s->change, "warning", "%s", snapshot_delete_cost(s->name));
    if (snapshot_ends_dry(s))
        return 0;

    json_auto_t *deleted = NULL;
    snapshot_announce(s);
    error = delete_parts(s, s->name, &deleted);
    if (error)
        return error;

    snapshot_report(s, deleted);
    s->hooks->tell(s, SNAPSHOT_DELETED, s->name);
    return 0;
}
