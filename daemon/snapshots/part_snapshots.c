/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Registers the verbs of hypervisor/snapshot/, and checks their arguments. */
#include "daemon/snapshots/snapshots.h"

#include "base/scope.h"
#include "base/text.h"
#include "daemon/parts.h"
#include "daemon/snapshots/hooks.h"
#include "hypervisor/files/guest_memory.h"
#include "hypervisor/files/snapshot_tree.h"

#include <errno.h>
#include <string.h>

#define NAME_RULE                                                                                \
    " has a name of 1 to 63 letters, digits, dots, dashes and underscores, that begins with no " \
    "dot or dash"

static const struct snapshot_verb verbs[] = {
    { "snapshot.create", snapshot_create },
    { "snapshot.create_memory", snapshot_create_memory, .saves_memory = true },
    { "snapshot.list", snapshot_list },
    { "snapshot.set", snapshot_set, .needs_name = true },
    { "snapshot.delete", snapshot_delete, .needs_name = true },
    { "snapshot.diff", snapshot_diff, .needs_name = true },
    { "snapshot.clone", snapshot_clone },
    { "snapshot.rollback", snapshot_rollback, .needs_name = true },
    { "guest.suspend", snapshot_suspend, .saves_memory = true },
};

/* In UTF-8, the control characters U+0080 to U+009F begin with the byte 0xc2. */
static bool
has_control(const char *text)
{
    for (const unsigned char *at = (const unsigned char *)text; *at; at++)
        if (*at < ' ' || *at == 0x7f || (*at == 0xc2 && at[1] < 0xa0))
            return true;
    return false;
}

/* Returns what is wrong with the arguments, or NULL. */
static const char *
check(const struct snapshot_verb *verb, const json_t *args)
{
    const char *guest = rpc_args_text(args, "guest");
    const char *to = rpc_args_text(args, "to");
    const char *description = rpc_args_text(args, "description");
    const char *snapshot = rpc_args_text(args, "snapshot");
    const char *job = rpc_args_text(args, "job");
    bool creates = verb->run == snapshot_create || verb->run == snapshot_create_memory;

    if (!guest || text_check_name(guest))
        return "a valid guest name is required";
    if (description && (strlen(description) > SNAPSHOT_DESCRIPTION_MAX || has_control(description)))
        return "a description is one line of at most 1024 bytes";
    if (job && text_check_name(job))
        return "a valid job name is required";
    if (snapshot ? text_check_name(snapshot) : verb->needs_name)
        return "a snapshot" NAME_RULE;
    if (snapshot && creates && !strcmp(snapshot, GUEST_SUSPENDED))
        return "the name " GUEST_SUSPENDED " is reserved for botella suspend";
    if (verb->run == snapshot_set && !description && !json_object_get(args, "keep"))
        return "nothing to change: give --description or --keep";
    if (verb->run == snapshot_clone && (!to || text_check_name(to)))
        return "a guest" NAME_RULE;
    return NULL;
}

static void
begin(struct agent *agent, const struct snapshot_verb *verb, struct rpc_request *request,
      const json_t *args)
{
    struct changes *changes = agent->volumes ? agent_part_self(agent, &part_devices) : NULL;
    if (!changes) {
        rpc_request_error(request, -ESHUTDOWN, "botellad is stopping");
        return;
    }

    struct snapshot_op *s = snapshot_op_new(changes, verb, request, args);
    if (!s)
        return;
    s->hooks = &snapshots_hooks;
    s->context = agent;
    text_copy(s->host, agent->host.name);

    if (volumes_copy(agent->volumes, VOLUME_MOUNTED, &s->mounted))
        change_answer(&s->change, -ENOMEM);
    else
        snapshot_op_start(s);
}

static void
on_call(struct rpc_request *request, json_t *args, void *agent)
{
    const struct snapshot_verb *verb = verbs;
    while (strcmp(verb->call, rpc_request_verb(request)) != 0)
        verb++;

    const char *wrong = check(verb, args);
    if (wrong)
        rpc_request_error(request, -EINVAL, "%s", wrong);
    else
        begin(agent, verb, request, args);
}

void
snapshots_resume(struct agent *agent, struct rpc_request *request, json_t *args, const char *volume)
{
    static const struct snapshot_verb verb = { "guest.resume", snapshot_resume };
    json_auto_t *own = json_copy(args);
    json_object_set_new(own, "volume", json_string(volume));
    begin(agent, &verb, request, own);
}

void
snapshots_stop(struct agent *agent, struct rpc_request *request, const char *guest,
               const char *volume, bool was_wanted)
{
    static const struct snapshot_verb verb = { "guest.stop", snapshot_stop };
    json_auto_t *args = json_pack("{s:s, s:s, s:b}", "guest", guest, "volume", volume, "was_wanted",
                                  was_wanted);
    begin(agent, &verb, request, args);
}

static void
close_part(void *self)
{
    snapshot_watch_close(((struct snapshots *)self)->watch);
    free(self);
}

static int
open_part(struct agent *agent, void **ret_self)
{
    for (size_t i = 0; i < ARRAY_SIZE(verbs); i++) {
        int error = rpc_verbs_add(agent->verbs, verbs[i].call, on_call, agent);
        if (error)
            return error;
    }

    struct snapshots *part = calloc(1, sizeof *part);
    if (!part)
        return -ENOMEM;
    part->agent = agent;
    *ret_self = part;
    return 0;
}

const struct agent_part part_snapshots = {
    .name = "snapshots",
    .open = open_part,
    .close = close_part,
    .status = snapshot_watch_status,
    .inventory = snapshot_watch_tick,
};
