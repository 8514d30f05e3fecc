/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "zones/sections.h"

#include "base/mutate.h"
#include "base/redact.h"
#include "base/table.h"

#include <dirent.h>
#include <errno.h>
#include <fnmatch.h>
#include <string.h>
#include <unistd.h>

const struct section sections[] = {
    { "alarm-acks", SECTION_NOTICED, SECTION_STATE },
    { "alarm-state", SECTION_MANAGERS, SECTION_STATE },
    { "alarms", SECTION_ALL },
    { "balance", SECTION_ALL },
    { "credentials", SECTION_CHOSEN, .secrets = { "login", "ssh_key" }, .files = "credentials.*" },
    { "directory", SECTION_ALL, SECTION_ACCESS },
    { "directory-sids", SECTION_ALL, SECTION_STATE },
    { "drill-backup", SECTION_ZONE, SECTION_STATE | SECTION_BY_ZONES },
    { "drill-failover", SECTION_ZONE, SECTION_STATE | SECTION_BY_ZONES },
    { "drill-replica", SECTION_ZONE, SECTION_STATE | SECTION_BY_ZONES },
    { "granted-guests", SECTION_BY_KEY, SECTION_STATE },
    { "grants", SECTION_GUEST, SECTION_ACCESS },
    { "history", SECTION_ALL },
    { "maintenance", SECTION_ALL, SECTION_STATE | SECTION_OF_HOSTS },
    { "maintenance-orders", SECTION_ALL, SECTION_STATE | SECTION_OF_HOSTS },
    { "managers", SECTION_ALL },
    { "mounts", SECTION_ZONE, SECTION_NAMES_ZONE, .secrets = { "chap" }, .files = "chap-*" },
    { "networks", SECTION_ALL, SECTION_NAMES_ZONE },
    { "otp", SECTION_ALL, SECTION_ACCESS },
    { "otp-secrets", SECTION_MANAGERS, SECTION_STATE, .secrets = { "*" } },
    { "otp-users", SECTION_ALL },
    { "proofs", SECTION_MANAGERS, SECTION_STATE | SECTION_OF_HOSTS },
    { SECTION_REBUILD, SECTION_ALL, SECTION_STATE | SECTION_OF_HOSTS },
    { "roster", SECTION_ALL, SECTION_STATE | SECTION_OF_HOSTS },
    { "site-rules", SECTION_ZONE },
    { "sites", SECTION_ZONE, SECTION_NAMES_ZONE, .secrets = { "key" } },
    { "sso", SECTION_CHOSEN, SECTION_ACCESS, .secrets = { "secret" } },
    { "sso-subjects", SECTION_ALL, SECTION_STATE },
    { "targets", SECTION_CHOSEN, .secrets = { "login", "ssh_key", "passphrase*" },
      .files = "target.*" },
    { "tokens", SECTION_ALL, SECTION_DIGESTS | SECTION_ACCESS, .secrets = { "sha256" } },
    { "updates", SECTION_CHOSEN, .secrets = { "proxy_password" }, .files = "updates.proxy*" },
    { "uplinks", SECTION_ALL },
    { "volumes", SECTION_ZONE, SECTION_STATE | SECTION_NAMES_ZONE },
    { "zones", SECTION_ALL, SECTION_STATE },
    { .holders = SECTION_MANAGERS, .secrets = { "*" } },
};

const struct section *
section_find(const char *name)
{
    const struct section *section = sections;
    size_t length = strcspn(name, "/");
    while (section->name && (strncmp(section->name, name, length) != 0 || section->name[length]))
        section++;
    return section;
}

bool
section_is_secret(const struct section *section, const char *field)
{
    for (const char *const *secret = section->secrets; *secret; secret++)
        if (fnmatch(*secret, field, 0) == 0)
            return true;
    return false;
}

int
section_remove_files(const struct section *section, const char *run_dir)
{
    if (MUTATE(SECRET_FILES_STAY))
        return 0;

    if (!section->files)
        return 0;
    DIR *dir = opendir(run_dir);
    if (!dir)
        return errno == ENOENT ? 0 : -errno;

    int error = 0;
    for (const struct dirent *entry; (entry = readdir(dir));) {
        if (fnmatch(section->files, entry->d_name, 0) != 0)
            continue;
        if (unlinkat(dirfd(dir), entry->d_name, 0))
            error = -errno;
    }
    closedir(dir);
    return error;
}

void
sections_redact(json_t *file)
{
    if (MUTATE(SECRET_UNREDACTED))
        return;

    const char *field;
    json_t *entry, *content;
    size_t i;
    json_array_foreach(json_object_get(file, "entries"), i, entry) {
        json_t *value = json_object_get(entry, "value");
        const struct section *section = section_find(json_str(entry, "key"));
        json_object_foreach(value, field, content)
            if (section_is_secret(section, field))
                json_object_set_new(value, field, json_string(REDACTED));
    }
}

void
sections_omit_hosts(json_t *file)
{
    json_t *entries = json_object_get(file, "entries");
    for (size_t i = json_array_size(entries); i-- > 0;)
        if (section_find(json_str(json_array_get(entries, i), "key"))->flags & SECTION_OF_HOSTS)
            json_array_remove(entries, i);
}
