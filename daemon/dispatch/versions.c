/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Refuses a call that would store what an older host cannot read (daemon/peers/protocol.h). */
#include "daemon/dispatch/private.h"

#include "base/scope.h"
#include "base/table.h"
#include "daemon/dispatch/conf_args.h"
#include "daemon/dispatch/quantities.h"
#include "daemon/peers/protocol.h"
#include "hypervisor/conf/guest_protocol.h"
#include "zones/sections.h"

#include <stdio.h>
#include <string.h>

/* What a call needs. */
struct need {
    unsigned version;
    char what[128];
};

static void
need_key(void *arg, const char *key, const char *value)
{
    struct need *need = arg;
    unsigned version = value && *value ? guest_protocol_of(key, value) : 1;
    if (version <= need->version)
        return;

    need->version = version;
    snprintf(need->what, sizeof need->what, "this value of %.64s", key);
}

static void
need_since(struct need *need, const struct api_since *since, const char *value)
{
    if (since->like_key)
        need_key(need, since->like_key, value);
    if (since->version <= need->version || (since->unless && strcmp(since->unless, value) == 0))
        return;

    need->version = since->version;
    snprintf(need->what, sizeof need->what, "%s", since->what ? since->what : "this command");
}

static struct need
need_of(const struct api_verb *verb, json_t *args)
{
    struct need need = { .version = 1 };

    if (verb->since)
        need_since(&need, verb->since, "");
    for (const struct api_param *param = verb->params; param->key; param++)
        if (param->since && rpc_args_text(args, param->key))
            need_since(&need, param->since, rpc_args_text(args, param->key));
    conf_args_each(verb, args, need_key, &need);
    return need;
}

/* Botella 0.3.0 would ignore the setting or refuse the guest.conf. */
static int
check_days(struct agent *agent, const struct api_verb *verb, const json_t *args, char *why,
           size_t why_size)
{
    json_auto_t *key = quantities_stored_in_days(verb, args);
    const char *name = key ? protocol_host_before(agent, 4) : NULL;
    if (!name)
        return 0;

    snprintf(why, why_size,
             "%s in days or weeks needs Botella 0.4.0 on every host, but host %s is older or "
             "has not reported yet: give it in hours, such as 48h",
             json_string_value(key), name);
    return BOT_EREFUSED;
}

static int
check_dry_run(struct agent *agent, const struct api_verb *verb, const json_t *args, char *why,
              size_t why_size)
{
    const char *name = rpc_args_text(args, "host");
    if (!(verb->flags & API_DRY_RUN_0_4) || !json_flag(args, "dry_run"))
        return 0;
    if (!name || !roster_find(agent->host.roster, name) || protocol_release_of(agent, name) >= 4)
        return 0;

    snprintf(why, why_size,
             "--dry-run needs Botella 0.4.0, but host %s is older or has not reported yet", name);
    return BOT_EREFUSED;
}

static int
check_protocol(struct agent *agent, const struct api_verb *verb, json_t *args, char *why,
               size_t why_size)
{
    const struct roster *roster = agent->host.roster;
    struct need need = need_of(verb, args);

    for (unsigned i = 0; need.version > 1 && i < roster->host_count; i++) {
        unsigned has = protocol_of(agent, roster->hosts[i].name);
        if (has >= need.version)
            continue;

        if (has)
            snprintf(why, why_size,
                     "%s needs protocol version %u on every host, but host %s has %u: upgrade it "
                     "first",
                     need.what, need.version, roster->hosts[i].name, has);
        else
            snprintf(why, why_size,
                     "%s needs protocol version %u on every host, but the version of host %s is "
                     "unknown: start its botellad, or remove it with botella host remove",
                     need.what, need.version, roster->hosts[i].name);
        return BOT_EREFUSED;
    }
    return 0;
}

static int
check_section(struct agent *agent, const struct api_verb *verb, const json_t *args, char *why,
              size_t why_size)
{
    /* Switching a feature off may be the way back in. */
    unsigned release = 0;
    if (verb->section && !json_says(args, "state", "off"))
        release = section_find(verb->section)->since;

    const char *old = protocol_host_before(agent, release);
    if (old) {
        snprintf(why, why_size,
                 "this command needs Botella 0.%u.0 on every host, but host %s is older "
                 "or has not reported yet",
                 release, old);
        return BOT_EREFUSED;
    }

    if (release)
        protocol_remember(agent);
    return 0;
}

int
protocol_check_call(struct agent *agent, const struct api_verb *verb, json_t *args, char *why,
                    size_t why_size)
{
    int error = check_protocol(agent, verb, args, why, why_size);
    if (error)
        return error;
    error = check_section(agent, verb, args, why, why_size);
    if (error)
        return error;
    error = check_dry_run(agent, verb, args, why, why_size);
    if (error)
        return error;
    return check_days(agent, verb, args, why, why_size);
}
