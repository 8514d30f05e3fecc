/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "daemon/settings/signed_roster.h"

#include "base/mutate.h"
#include "base/scope.h"
#include "base/table.h"
#include "base/writer.h"
#include "cluster/ca_signature.h"
#include "daemon/settings/settings.h"
#include "daemon/state/record.h"

#include <errno.h>
#include <string.h>

#define SECTION "roster"
#define KEY "signature"

json_t *
signed_roster_get(struct agent *agent)
{
    const struct host *host = &agent->host;
    char path[HOST_PATH_SIZE + 16];

    /* A roster leaves this host only once it is stored, or a crash could reuse its generation. */
    if (agent->signed_roster || !agent->settings ||
        writer_is_pending(host_path(host->conf_dir, "cluster.conf", path, sizeof path)))
        return agent->signed_roster;

    const char *signature = json_string_value(settings_get(agent->settings, SECTION, KEY));
    CLEANUP_FREE char *text = roster_text(host->roster);
    CLEANUP_FREE char *made = NULL;
    host_path(host->conf_dir, "pki", path, sizeof path);
    if (text && !ca_signature_is_good(path, text, signature)) {
        /* Only the host with the CA can sign.  The others have nothing to offer until it has. */
        if (strcmp(host->roster->ca_host, host->name) == 0)
            made = ca_signature_make(path, text);
        signature = made;
    }

    agent->signed_roster = json_pack("{s:s, s:s}", "roster", text, "signature", signature);
    if (made)
        (void)!settings_note(agent->settings, SECTION, KEY, json_string(made));
    return agent->signed_roster;
}

struct roster *
signed_roster_open(const struct agent *agent, const json_t *offer)
{
    const char *text = json_str(offer, "roster");
    char folder[HOST_PATH_SIZE + 16];
    struct conf_error ignored;
    struct roster *roster;

    host_path(agent->host.conf_dir, "pki", folder, sizeof folder);
    if (!ca_signature_is_good(folder, text, rpc_args_text(offer, "signature")) &&
        !MUTATE(ROSTER_UNSIGNED))
        return NULL;
    return roster_parse("roster", text, strlen(text), &roster, &ignored) ? NULL : roster;
}

void
signed_roster_replace(struct agent *agent, struct roster *roster)
{
    /* A roster by a host that was removed has no authority, whatever its term. */
    int kept = roster ? roster_keep_removals(roster, agent->host.roster) : -ENOMEM;
    if (kept < 0) {
        roster_free(roster);
        return;
    }

    if (!kept)
        json_decrefp(&agent->earlier_roster);
    else if (!agent->earlier_roster)
        agent->earlier_roster = json_incref(signed_roster_get(agent));
    (void)agent_set_roster(agent, roster); /* it reports a failure */
}

void
signed_roster_take_removals(struct agent *agent, const struct roster *roster)
{
    const struct roster *own = agent->host.roster;
    if (strcmp(own->ca_host, agent->host.name) != 0 || strcmp(own->uuid, roster->uuid) != 0)
        return;

    struct roster *next = roster_copy(own);
    if (!next || roster_keep_removals(next, roster) <= 0) {
        roster_free(next);
        return;
    }

    next->generation++;
    (void)agent_set_roster(agent, next); /* it reports a failure */
}

void
signed_roster_adopt(struct agent *agent, const struct roster *roster)
{
    if (!roster)
        return;

    if (record_supersedes(roster, agent->host.roster, agent->host.uuid))
        signed_roster_replace(agent, roster_copy(roster));
    else
        signed_roster_take_removals(agent, roster);
}
