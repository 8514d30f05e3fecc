/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Refuses a call that would store what an older host cannot read (daemon/peers/protocol.h), or that
 * would work with a mount.botella which is too old.
 */
#include "daemon/dispatch/private.h"

#include "api/args.h"
#include "base/scope.h"
#include "base/table.h"
#include "daemon/dispatch/conf_args.h"
#include "daemon/peers/protocol.h"
#include "hypervisor/conf/guest_key.h"
#include "migrate/volumes.h"

#include <stdio.h>
#include <string.h>

/* What a call needs. */
struct need {
    unsigned release; /* 0: nothing */
    char what[128];
};

static void
need_key(void *arg, const char *key, const char *value)
{
    struct need *need = arg;
    struct guest_key_ref ref;
    char why[GUEST_TEXT_SIZE];
    if (!value || !*value || guest_key_find(key, &ref, why, sizeof why) ||
        ref.key->since <= need->release)
        return;

    need->release = ref.key->since;
    snprintf(need->what, sizeof need->what, "the key %.64s", key);
}

static void
need_since(struct need *need, const struct api_since *since, const char *value)
{
    if (since->release <= need->release || (since->unless && strcmp(since->unless, value) == 0))
        return;

    need->release = since->release;
    snprintf(need->what, sizeof need->what, "%s", since->what ? since->what : "this command");
}

static struct need
need_of(const struct api_verb *verb, json_t *args)
{
    struct need need = { 0 };

    if (verb->since)
        need_since(&need, verb->since, "");
    for (const struct api_param *param = verb->params; param->key; param++)
        if (param->since && (rpc_args_text(args, param->key) || json_flag(args, param->key)))
            need_since(&need, param->since, json_str(args, param->key));
    conf_args_each(verb, args, need_key, &need);
    return need;
}

/* Whether it changes guests or volumes, and is no way out of an old mount. */
static bool
needs_current_mounts(const struct call *call)
{
    static const char *const ways_out[] = { "volume.restart", "guest.shutdown", "guest.stop",
                                            "guest.depart" };
    const struct api_verb *verb = call->verb;

    for (size_t i = 0; i < ARRAY_SIZE(ways_out); i++)
        if (strcmp(verb->call, ways_out[i]) == 0)
            return false;

    bool uses_volumes = verb->object == API_OBJECT_GUEST || verb->object == API_OBJECT_VOLUME ||
                        verb->flags & API_ADDS_GUESTS || call->route.volume[0];
    return uses_volumes && api_mutates(verb, call->args);
}

int
protocol_check_call(struct agent *agent, const struct call *call, char *why, size_t why_size)
{
    const struct volume *old = volumes_too_old(agent->volumes);
    if (old && needs_current_mounts(call)) {
        snprintf(why, why_size, VOLUME_TOO_OLD_TEXT, agent->host.name, old->label, old->label);
        return BOT_EREFUSED;
    }

    struct need need = need_of(call->verb, call->args);
    return need.release ? protocol_require(agent, need.release, need.what, why, why_size) : 0;
}
