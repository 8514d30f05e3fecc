/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The beginning and end of a verb, and its result. */
#include "hypervisor/snapshot/steps.h"

#include "hypervisor/change/memory_save.h"

#include <errno.h>
#include <stdarg.h>
#include <stdio.h>

int
snapshot_refuse(struct snapshot_op *s, int error, const char *format, ...)
{
    char why[OP_WHY_SIZE];
    va_list list;
    va_start(list, format);
    vsnprintf(why, sizeof why, format, list);
    va_end(list);
    return op_reword(&s->change.op, error, "guest %s: %s", s->change.name, why);
}

int
snapshot_of_guest(struct snapshot_op *s, int error)
{
    return error ? snapshot_refuse(s, error, "%s", op_why(&s->change.op, error)) : 0;
}

void
snapshot_announce(struct snapshot_op *s)
{
    op_progress(&s->change.op,
                json_pack("{s:{s:s, s:s, s:s, s:b}}", "begun", "guest", s->change.name, "volume",
                          s->home->label, "snapshot", s->name, "running", true));
}

void
snapshot_report(struct snapshot_op *s, json_t *more)
{
    json_t *result = s->change.op.result;
    json_object_update(result, more);
    change_say(&s->change, "volume", "%s", s->home->label);
    if (s->name[0])
        change_say(&s->change, "snapshot", "%s", s->name);

    const json_t *warning;
    size_t i;
    json_array_foreach(s->point_warnings, i, warning) {
        const char *before = rpc_args_text(result, "warning");
        json_object_set_new(result, "warning",
                            json_sprintf("%s%s%s", before ? before : "", before ? "; " : "",
                                         json_string_value(warning)));
    }
}

bool
snapshot_ends_dry(struct snapshot_op *s)
{
    if (!op_has(&s->change.op, "dry_run"))
        return false;
    json_auto_t *more = json_pack("{s:s, s:b}", "snapshot", s->name, "dry_run", true);
    snapshot_report(s, more);
    return true;
}

static int
run(struct op *op)
{
    struct snapshot_op *s = (struct snapshot_op *)op;
    int error = s->verb->run(s);
    if (!op->why[0]) /* The verb has not explained its error. */
        snapshot_of_guest(s, error);

    if (s->save)
        memory_save_release(s->save);
    change_let_go(&s->change);
    change_unlock(&s->change);
    return error;
}

static void
answer(struct op *op, int error)
{
    change_answer((struct change *)op, error);
}

/* When botellad stops, the thread can no longer thaw the guest. */
static void
wake(struct op *op)
{
    struct snapshot_op *s = (struct snapshot_op *)op;
    if (!s->awaits_agent)
        freeze_abandon(&s->freeze);
}

static void
clear(struct op *op)
{
    struct snapshot_op *s = (struct snapshot_op *)op;
    free(s->mounted.items);
    free(s->save);
    free(s->definition);
    free(s->point_conf);
    json_decref(s->list);
    json_decref(s->point_warnings);
}

struct snapshot_op *
snapshot_op_new(struct changes *changes, const struct snapshot_verb *verb,
                struct rpc_request *request, const json_t *args)
{
    static const struct op_class class = {
        .size = sizeof(struct snapshot_op),
        .run = run,
        .done = answer,
        .clear = clear,
        .wake = wake,
    };
    struct snapshot_op *s = change_new(&class, changes, NULL, request, args);
    if (!s) {
        rpc_request_error(request, -ENOMEM, "out of memory");
        return NULL;
    }

    s->verb = verb;
    s->kind.call = verb->saves_memory ? GUEST_MEMORY_CHANGE : verb->call;
    s->kind.is_snapshot = !verb->saves_memory;
    s->change.kind = &s->kind;
    text_copy(s->name, json_str(args, "snapshot"));
    return s;
}

void
snapshot_op_start(struct snapshot_op *s)
{
    struct change *change = &s->change;
    if (s->verb->saves_memory) {
        s->save = memory_save_new(change, s->verb->run == snapshot_suspend);
        if (!s->save) {
            change_answer(change, -ENOMEM);
            return;
        }
    }

    op_start(&change->op, &change->changes->runner, s->save ? OP_CANCELLABLE | OP_WATCHED : 0);
}
