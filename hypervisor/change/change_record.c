/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Operations on run records, from the thread of a change. */
#include "hypervisor/change/change_priv.h"

#include <errno.h>

struct record_call {
    struct change *change;
    const char *volume;
    enum change_record_op op;
    const struct guest_conf *tied;  /* for CHANGE_RECORD_CREATE; NULL: no disks */
    struct run_record_state *state; /* if set, the record is only read */
};

static void
on_record(void *arg, int error, const struct run_record_state *state, const char *why)
{
    struct record_call *call = arg;
    if (call->state && !error)
        *call->state = *state;
    if (error && call->op != CHANGE_RECORD_RELEASE)
        op_fail(&call->change->op, error, "its run record on %s: %s", call->volume, why);
    change_reply(call->change, error);
}

static void
prepare(struct change *change, struct record_call *call)
{
    const struct guest_host_config *config = &change->changes->host->config;
    const char *files[GUEST_DISKS_MAX];
    size_t count = 0;

    for (unsigned n = 0; call->tied && n < GUEST_DISKS_MAX; n++)
        if (guest_disk_is_local(&call->tied->disks[n]))
            files[count++] = call->tied->disks[n].file;

    const struct guest_conf *conf = call->tied ? call->tied : &change->conf;
    config->record->prepare(config->record_context, call->volume, change->name, conf->uuid, files,
                            count, on_record, call);
}

/* Whether somebody has stopped the guest since the change acquired it. */
static bool
was_stopped(const struct change *change)
{
    const struct guest *guest = guest_find(change->changes->host, change->name);
    return change->live && (!guest || guest->machine.wanted == GUEST_WANT_STOPPED);
}

static int
record_step(struct change *change, void *arg)
{
    struct record_call *call = arg;
    const struct run_record_ops *record = change->changes->host->config.record;
    void *context = change->changes->host->config.record_context;

    if (call->state)
        record->read(context, call->volume, change->name, on_record, call);
    else if (call->op == CHANGE_RECORD_CREATE)
        prepare(change, call);
    else if (call->op == CHANGE_RECORD_TAKE)
        record->take(context, call->volume, change->name, on_record, call);
    else if (call->op == CHANGE_RECORD_RELEASE)
        record->release(context, call->volume, change->name, on_record, call);
    else if (call->op == CHANGE_RECORD_CLEAR)
        record->write_config(context, call->volume, change->name, "", on_record, call);
    else
        record->set_wanted(context, call->volume, change->name,
                           call->op == CHANGE_RECORD_WANT && !was_stopped(change), "botellad",
                           on_record, call);
    return CHANGE_LATER;
}

int
change_record(struct change *change, const char *volume, enum change_record_op op)
{
    struct record_call call = { .change = change, .volume = volume, .op = op };
    return change_call(change, record_step, &call);
}

int
change_record_read(struct change *change, const char *volume, struct run_record_state *ret_state)
{
    struct record_call call = { .change = change, .volume = volume, .state = ret_state };
    return change_call(change, record_step, &call);
}

int
change_record_tie(struct change *change, const struct guest_conf *conf)
{
    struct record_call call = {
        .change = change,
        .volume = change->volume,
        .op = CHANGE_RECORD_CREATE,
        .tied = conf,
    };
    return change_call(change, record_step, &call);
}
