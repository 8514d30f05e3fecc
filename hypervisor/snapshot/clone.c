/* SPDX-License-Identifier: GPL-2.0-or-later */
/* snapshot.clone, and the definition that goes with a snapshot. */
#include "hypervisor/snapshot/steps.h"

#include "base/file.h"
#include "base/json_member.h"
#include "base/text.h"
#include "hypervisor/conf/guest_clone.h"
#include "hypervisor/guest_trial.h"

#include <errno.h>
#include <limits.h>
#include <stdio.h>

static int
refuse(struct snapshot_op *s, int error, const char *done)
{
    struct op *op = &s->change.op;
    if (!error)
        return 0;
    return op_reword(op, error, "guest %s cannot be %s: %s", s->change.name, done,
                     op_why(op, error));
}

int
snapshot_read_definition(struct snapshot_op *s, json_t *effects)
{
    struct op *op = &s->change.op;
    struct guest_snapshot snapshot = spread_snapshot(&s->change, s->name);
    const json_t *files = json_object_get(json_find(s->list, "snapshot", s->name), "files");
    int error = guest_snapshot_check_restored(&snapshot, op->why, sizeof op->why);
    if (error || !s->name[0])
        return snapshot_of_guest(s, error);

    const char *done = effects ? "rolled back" : "cloned";
    error = s->hooks->read_point(s, !effects);
    if (error)
        return refuse(s, error, done);

    snapshot.conf = s->point_conf;
    error = guest_snapshot_load(&snapshot, files, &s->definition, effects, op->why, sizeof op->why);
    return refuse(s, error, done);
}

/* The clone is a test copy from the moment it exists, so that no crash leaves an unmarked one. */
static int
define_test_copy(struct snapshot_op *s, const char *to, char **ret_definition)
{
    struct change *change = &s->change;
    struct op *op = &change->op;
    const struct guest_copying copying = {
        .name = to,
        .host = json_str(op->args, "trial_host"),
        .id = json_str(op->args, "trial"),
    };
    if (s->name[0] || text_check_name(copying.host) || text_check_name(copying.id))
        return op_fail(op, -EINVAL, "a test copy needs a trial and its host, and no snapshot");

    char path[PATH_MAX];
    CLEANUP_FREE char *text = NULL;
    size_t size;
    snprintf(path, sizeof path, "%s/vms/%s/" GUEST_CONF_NAME, change->volume, change->name);
    int error = file_read(path, GUEST_CONF_BYTES_MAX, &text, &size);
    if (error)
        return op_fail_at(op, error, path);
    return guest_trial_define(text, &copying, ret_definition, op->why, sizeof op->why);
}

static int
check_clone(struct snapshot_op *s, const char *to, char **ret_definition)
{
    struct change *change = &s->change;
    int error = snapshot_prepare(s, "snapshot.clone", s->name);
    if (error)
        return error;

    /* Without a name, the present state is cloned. */
    if (s->name[0]) {
        error = snapshot_need(s, s->name);
        if (error)
            return error;
    }

    error = s->hooks->admit_clone(s);
    if (error)
        return error;
    error = snapshot_read_definition(s, NULL);
    if (error)
        return error;

    if (rpc_args_text(change->op.args, "trial"))
        error = define_test_copy(s, to, ret_definition);
    else
        error = guest_clone_text(change->volume, change->name, s->definition, to, ret_definition,
                                 change->op.why, sizeof change->op.why);
    return refuse(s, error, "cloned");
}

int
snapshot_clone(struct snapshot_op *s)
{
    struct change *change = &s->change;
    struct op *op = &change->op;
    const char *to = rpc_args_text(op->args, "to");
    CLEANUP_FREE char *definition = NULL;
    json_auto_t *cloned = NULL;

    int error = snapshot_lock_guest(s);
    if (error)
        return error;
    error = check_clone(s, to, &definition);
    if (error || snapshot_ends_dry(s))
        return error;

    const struct spread_call call = {
        .verb = "snapshot.clone",
        .run = spread_call_clone,
        .snapshot = s->name[0] ? s->name : NULL,
        .to = to,
        .definition = definition,
    };
    snapshot_announce(s);
    error = spread_run(change, &call, &cloned);
    if (error == -EEXIST)
        return op_reword(op, error, "there is a guest %s on volume %s already", to, s->home->label);
    if (error)
        return snapshot_explain(s, error);

    change_unlock(change); /* before the clone's lock is taken */
    bool is_defined = json_object_del(cloned, "defined") == 0;
    if (!is_defined) {
        error = guest_clone_define(change->volume, to, definition, op->why, sizeof op->why);
        if (error)
            return error;
    }

    snapshot_report(s, cloned);
    change_say(change, "clone", "%s", to);
    s->hooks->tell(s, SNAPSHOT_CLONED, to);
    return 0;
}
