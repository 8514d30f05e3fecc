/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "daemon/settings/rebuild.h"

#include "base/json_member.h"
#include "daemon/settings/settings.h"
#include "zones/sections.h"

#include <errno.h>
#include <time.h>

static json_t *
setting(const struct agent *agent)
{
    return agent->settings ? settings_get(agent->settings, SECTION_REBUILD, SECTION_REBUILD_KEY)
                           : NULL;
}

bool
rebuild_is_passive(const struct agent *agent)
{
    return json_flag(setting(agent), "passive");
}

int
rebuild_activate(struct agent *agent)
{
    json_t *active = json_pack("{s:I}", "time_ms", json_number(setting(agent), "time_ms"));
    if (!active)
        return -ENOMEM;
    return settings_set(agent->settings, SECTION_REBUILD, SECTION_REBUILD_KEY, active);
}

json_t *
rebuild_doubt(const struct agent *agent)
{
    const json_t *rebuild = setting(agent);
    if (!rebuild)
        return NULL;

    const time_t taken = json_number(rebuild, "time_ms") / 1000;
    char date[32] = "";
    struct tm utc;
    if (gmtime_r(&taken, &utc))
        strftime(date, sizeof date, "%F %R UTC", &utc);

    return json_sprintf("the cluster was restored from a backup of %s; check its grants, jobs and "
                        "sites, then run botella cluster accept",
                        date);
}

int
rebuild_accept(struct agent *agent)
{
    if (!setting(agent))
        return 0;
    return settings_set(agent->settings, SECTION_REBUILD, SECTION_REBUILD_KEY, NULL);
}
