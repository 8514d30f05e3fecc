/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "daemon/settings/zone_mounts.h"

#include "base/table.h"
#include "base/volume_name.h"
#include "daemon/settings/settings.h"

#include <stdio.h>
#include <string.h>

#define GRACE_MS 5000

json_t *
zone_mounts_find(const struct agent *agent, const char *name)
{
    json_auto_t *all = agent->settings ? settings_list(agent->settings, ZONE_MOUNTS_SECTION) : NULL;
    const char *label;
    json_t *entry;
    json_object_foreach(all, label, entry)
        if (volume_name_fit(name, json_str(entry, "uuid"), label, NULL))
            return settings_get(agent->settings, ZONE_MOUNTS_SECTION, label);
    return NULL;
}

int
zone_mounts_remove(struct agent *agent, const char *uuid)
{
    json_auto_t *entry = json_incref(zone_mounts_find(agent, uuid));
    if (!entry)
        return 0;
    return settings_set(agent->settings, ZONE_MOUNTS_SECTION, json_str(entry, "label"), NULL);
}

/* The length of --root in front of the configuration directory. */
static int
root_length(const struct host *host)
{
    return (int)(strlen(host->conf_dir) - strlen(BOTELLA_SYSCONFDIR));
}

const char *
zone_mounts_dir(const struct agent *agent, const char *label, char to[PATH_MAX])
{
    snprintf(to, PATH_MAX, "%.*s/vmfs/%s", root_length(&agent->host), agent->host.conf_dir, label);
    return to;
}

void
zone_mounts_run(struct agent *agent, struct runner *runner, const char *step, json_t *args,
                struct run_config config)
{
    const struct host *host = &agent->host;
    char dir[PATH_MAX];

    /* Without a label, the mount point is vmfs/-, and not vmfs/ itself. */
    json_auto_t *input =
        json_pack("{s:s, s:s, s:s, s:s, s:s#, s:s, s:o}", "step", step, "host", host->name,
                  "host_uuid", host->uuid, "run_dir", host->run_dir, "root", host->conf_dir,
                  root_length(host), "mount_point",
                  zone_mounts_dir(agent, text_or_dash(json_str(args, "label")), dir), "volumes",
                  volumes_encode(agent->volumes, VOLUME_RESPONDING));

    const char *uuid = json_str(args, "uuid");
    const struct volume *mounted = agent->volumes && *uuid ? volumes_find(agent->volumes, uuid)
                                                           : NULL;
    json_object_set_new(input, "socket", mounted ? json_string(mounted->path) : json_null());
    json_object_update_missing(input, args);

    config.idle_ms = ZONE_MOUNTS_STEP_MS;
    config.process.helper = HELPER_LUN;
    config.process.args = input;
    config.process.grace_ms = GRACE_MS;
    (void)run_start(runner, &config);
}
