/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "daemon/settings/pairings.h"

#include "base/json_member.h"
#include "daemon/settings/settings.h"
#include "sites/pairing.h"

json_t *
sites_paired(const struct agent *agent)
{
    json_t *all = settings_list(agent->settings, SITE_SECTION);
    json_t *pairing;
    const char *name;
    void *next;
    json_object_foreach_safe(all, next, name, pairing)
        if (json_number(pairing, "format") != SITE_FORMAT || json_number(pairing, "expires_ms"))
            json_object_del(all, name);
    return all;
}

json_t *
sites_copy_pairings(const struct agent *agent)
{
    json_auto_t *all = agent->sites ? settings_list(agent->settings, SITE_SECTION) : NULL;
    return json_deep_copy(all);
}

json_t *
sites_claims(const struct agent *agent)
{
    if (!agent->sites)
        return json_object();

    json_auto_t *paired = sites_paired(agent);
    json_t *claims = json_object();
    json_t *pairing;
    const char *site;
    json_object_foreach(paired, site, pairing) {
        const json_t *theirs = json_object_get(json_object_get(agent->site_watches, site),
                                               "generations");
        json_object_set_new(claims, site,
                            theirs && site_allows(pairing, "takeover") ? json_deep_copy(theirs)
                                                                       : json_object());
    }
    return claims;
}
