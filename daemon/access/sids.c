/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Which directory account or group a name in a grant, or in the key "owner", stands for.  Names can
 * change and be reused, so managers record the SID when they first learn it:
 *
 *      NAME@DOMAIN or user:NAME@DOMAIN: { sid, now: its present name; "": it has lost this one }
 *
 * A user of single sign-on is recorded as user:NAME@DOMAIN: { subject }.  People may choose their
 * names at a provider, so the subject usually comes from an administrator: see enum sids_claim.
 * These are sections of their own, because rewriting a grant could undo its concurrent removal.
 */
#include "daemon/access/private.h"

#include "base/log.h"
#include "base/table.h"
#include "daemon/access/sso.h"
#include "daemon/inventory/inventory.h"
#include "daemon/peers/reach.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

static void
add_name(json_t *names, const char *group)
{
    char name[ACCESS_GROUP_SIZE];
    if (access_group_normalize(group, name) && strchr(name, '@'))
        json_object_set_new(names, name, json_true());
}

json_t *
sids_names_in_use(struct agent *agent)
{
    const struct inventory_table *table = agent->known;
    json_auto_t *grants = settings_list(agent->settings, SETTINGS_GRANTS);
    json_t *names = json_object();
    json_t *grant;
    const char *key;

    json_object_foreach(grants, key, grant)
        add_name(names, rpc_args_text(grant, "group"));
    for (size_t i = 0; i < table->count; i++)
        add_name(names, table->entries[i]->guest.owner);
    return names;
}

const char *
sids_find(const struct agent *agent, const char *name)
{
    return rpc_args_text(settings_get(agent->settings, SETTINGS_SIDS, name), "sid");
}

void
sids_record(struct agent *agent, const char *name, const char *sid, const char *now)
{
    char normal[ACCESS_GROUP_SIZE];
    json_auto_t *record = json_pack("{s:s, s:s}", "sid", sid, "now",
                                    access_group_normalize(now, normal) ? normal : "");
    const json_t *old = settings_get(agent->settings, SETTINGS_SIDS, name);

    if (!old || json_flag(old, "strict"))
        json_object_set_new(record, "strict", json_true());
    if (!record || json_equal(record, old))
        return;

    int error = settings_set(agent->settings, SETTINGS_SIDS, name, json_incref(record));
    if (error)
        log_warn("cannot record the SID of %s: %s", name, settings_strerror(error));
}

const char *
sids_other_name(const struct agent *agent, const char *name)
{
    const char *now = rpc_args_text(settings_get(agent->settings, SETTINGS_SIDS, name), "now");
    return now && strcmp(now, name) != 0 ? now : NULL;
}

void
sids_learn(struct agent *agent, json_t *sids)
{
    if (!sids || !zones_reaches_all(agent, agent->host.name))
        return;

    json_auto_t *names = sids_names_in_use(agent);
    char name[ACCESS_GROUP_SIZE];
    const char *sid;
    json_t *value;
    json_object_foreach(sids, sid, value) {
        if (!access_group_normalize(json_string_value(value), name) ||
            !json_object_get(names, name))
            continue;

        const char *known = sids_find(agent, name);
        if (!known || strcmp(known, sid) == 0)
            sids_record(agent, name, sid, name);
        else if (!sids_other_name(agent, name))
            sids_record(agent, name, known, NULL);
    }
}

static bool
has_only_old_grants(const struct agent *agent, const char *name)
{
    json_auto_t *grants = settings_list(agent->settings, SETTINGS_GRANTS);
    bool has_one = false;
    const char *key;
    json_t *grant;

    json_object_foreach(grants, key, grant) {
        if (!json_says(grant, "group", name))
            continue;
        if (json_flag(grant, "strict"))
            return false;
        has_one = true;
    }
    return has_one;
}

enum sids_claim
sids_claim_of(const struct agent *agent, const char *name)
{
    const json_t *provider = sso_provider(agent);
    const char *at = strrchr(name, '@');
    if (!at || strncmp(name, "user:", 5) != 0 || strcasecmp(at + 1, json_str(provider, "domain")))
        return SIDS_NO_USER;

    /* botella-login accepts an address only if the provider has verified it. */
    if (json_says(provider, "user_claim", "sub") || json_says(provider, "user_claim", "email"))
        return SIDS_BY_PROOF;

    const json_t *binding = settings_get(agent->settings, SETTINGS_SUBJECTS, name);
    if (json_flag(provider, "strict") || json_flag(binding, "strict"))
        return SIDS_BY_SUBJECT;
    return has_only_old_grants(agent, name) ? SIDS_BY_NAME : SIDS_BY_SUBJECT;
}

bool
sids_has_subject(const struct agent *agent, const char *name)
{
    return *json_str(settings_get(agent->settings, SETTINGS_SUBJECTS, name), "subject");
}

const char *
sids_sign_on(const struct agent *agent, const char *name)
{
    enum sids_claim claim = sids_claim_of(agent, name);
    if (claim == SIDS_NO_USER)
        return NULL;
    if (claim == SIDS_BY_PROOF || sids_has_subject(agent, name))
        return "bound";

    /* Unless it was passed on, a name with a strict SID needs that SID. */
    bool needs_sid = json_flag(settings_get(agent->settings, SETTINGS_SIDS, name), "strict") &&
                     !settings_get(agent->settings, SETTINGS_SUBJECTS, name);
    if (needs_sid)
        return "bound";
    return claim == SIDS_BY_NAME ? "name" : "unbound";
}

void
sids_learn_subject(struct agent *agent, const json_t *identity)
{
    const char *subject = rpc_args_text(identity, "subject");
    if (!subject || !zones_reaches_all(agent, agent->host.name))
        return;

    json_auto_t *names = sids_names_in_use(agent);
    const char *name;
    json_t *unused;
    json_object_foreach(names, name, unused) {
        if (strncmp(name, "user:", 5) != 0 ||
            !json_array_has_text(json_object_get(identity, "groups"), name) ||
            json_says(settings_get(agent->settings, SETTINGS_SUBJECTS, name), "subject", subject))
            continue;

        int error = settings_set(agent->settings, SETTINGS_SUBJECTS, name,
                                 json_pack("{s:s}", "subject", subject));
        if (error)
            log_warn("cannot record the subject of %s: %s", name, settings_strerror(error));
    }
}

static int
forget(struct agent *agent, const char *section, const char *name)
{
    if (!settings_get(agent->settings, section, name))
        return 0;
    return settings_set(agent->settings, section, name, NULL);
}

int
sids_release(struct agent *agent, const char *name)
{
    json_auto_t *names = sids_names_in_use(agent);
    if (!names || json_object_get(names, name))
        return 0;

    int error = forget(agent, SETTINGS_SIDS, name);
    if (error)
        return error;
    return forget(agent, SETTINGS_SUBJECTS, name);
}

static int
unbind(struct agent *agent, const char *name)
{
    int error = forget(agent, SETTINGS_SIDS, name);
    if (error)
        return error;

    if (sso_provider(agent) && strncmp(name, "user:", 5) == 0)
        return settings_set(agent->settings, SETTINGS_SUBJECTS, name,
                            json_pack("{s:b}", "strict", true));
    return forget(agent, SETTINGS_SUBJECTS, name);
}

/* The SID stays: the same person may also log in with a password. */
static void
bind_subject(struct agent *agent, struct rpc_request *request, const json_t *args)
{
    char name[ACCESS_GROUP_SIZE];
    const char *sub = json_str(args, "subject");

    if (!access_group_normalize(rpc_args_text(args, "group"), name) ||
        sids_claim_of(agent, name) == SIDS_NO_USER || !*sub) {
        rpc_request_error(request, -EINVAL,
                          "--subject takes the claim sub of a user:NAME@DOMAIN, with the domain "
                          "that botella sso show has");
        return;
    }

    json_t *binding = json_pack("{s:o}", "subject", sso_subject(sso_provider(agent), sub));
    int error = binding ? settings_set(agent->settings, SETTINGS_SUBJECTS, name, binding) : -ENOMEM;
    access_answer(request, error, json_pack("{s:s, s:s}", "group", name, "old_sid", "-"));
}

static void
on_rebind(struct rpc_request *request, json_t *args, void *data)
{
    struct agent *agent = data;
    char name[ACCESS_GROUP_SIZE];

    if (rpc_args_text(args, "subject")) {
        bind_subject(agent, request, args);
        return;
    }

    if (!access_group_normalize(rpc_args_text(args, "group"), name) ||
        (!sids_find(agent, name) && !settings_get(agent->settings, SETTINGS_SUBJECTS, name))) {
        rpc_request_error(
            request, -ENOENT,
            "no SID is recorded for %.200s, and no subject of single sign-on; see botella grant ls",
            json_text(args, "group"));
        return;
    }

    json_t *result = json_pack("{s:s, s:s}", "group", name, "old_sid",
                               text_or_dash(sids_find(agent, name)));
    int error = unbind(agent, name);
    access_answer(request, error, result);
}

int
sids_add_verbs(struct agent *agent)
{
    return rpc_verbs_add(agent->verbs, "directory.rebind", on_rebind, agent);
}
