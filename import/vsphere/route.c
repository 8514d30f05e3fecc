/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "import/vsphere/route.h"

#include "base/scope.h"
#include "import/candidates.h"
#include "import/vsphere/proof.h"

#include <inttypes.h>
#include <string.h>

#define BYTES_PER_MS UINT64_C(104858) /* 100 MiB/s, which is assumed until a pass is measured */
#define WRITING_SHARE 10              /* a guest is assumed to write a tenth as fast as that */

/* --- LUNs ------------------------------------------------------------------------------------- */

static void
add_device(struct lun_devices *devices, const char *path)
{
    size_t length = strlen(devices->others);

    if (*devices->first)
        snprintf(devices->others + length, sizeof devices->others - length, "%s%s",
                 length ? "," : "", path);
    else
        snprintf(devices->first, sizeof devices->first, "%s", path);
}

/* ESXi names a LUN by its identifier, and so does udev.  A multipath device is preferred. */
static bool
find_device(const char *name, char to[PATH_MAX])
{
    static const struct {
        const char *esxi, *udev; /* what precedes the identifier */
    } prefixes[] = {
        { "naa.", "dm-uuid-mpath-3" }, { "naa.", "wwn-0x" },    { "eui.", "dm-uuid-mpath-2" },
        { "eui.", "scsi-2" },          { "eui.", "nvme-eui." },
    };

    /* The server chooses the name, which becomes part of a path, and of a list of paths. */
    if (strpbrk(name, "/,"))
        return false;

    for (size_t i = 0; i < ARRAY_SIZE(prefixes); i++) {
        if (!has_prefix(name, prefixes[i].esxi))
            continue;
        const char *id = name + strlen(prefixes[i].esxi);
        int length = snprintf(to, PATH_MAX, "/dev/disk/by-id/%s%s", prefixes[i].udev, id);
        if (length < PATH_MAX && !access(to, F_OK))
            return true;
    }
    return false;
}

/* Whether this host has all LUNs of the datastore. */
static bool
find_own_devices(const json_t *store, struct lun_devices *devices)
{
    const json_t *extent;
    char path[PATH_MAX];

    soap_foreach(store, "info/vmfs/extent", i, extent) {
        if (!find_device(soap_text(extent, "diskName"), path))
            return false;
        add_device(devices, path);
    }
    return *devices->first != '\0';
}

/* Whether 'map', which is "DATASTORE=DEVICE,...", names the datastore.  "none" names none. */
static bool
find_mapped_devices(const json_t *store, const char *map, struct lun_devices *devices)
{
    const char *name = soap_text(store, "summary/name");
    size_t length = strlen(name);
    CLEANUP_FREE char *copy = strdup(map);
    bool is_mapped = false;

    for (char *rest = copy; rest;) {
        const char *entry = strsep(&rest, ",");
        if (!strncmp(entry, name, length) && entry[length] == '=') {
            add_device(devices, entry + length + 1);
            is_mapped = true;
        }
    }
    return is_mapped;
}

bool
route_find_lun(const struct remote *remote, const json_t *store, struct lun_devices *devices)
{
    const char *map = json_str(remote->journal.options, "luns");

    *devices->first = '\0';
    *devices->others = '\0';
    return *map ? find_mapped_devices(store, map, devices) : find_own_devices(store, devices);
}

static int
check_lun_entry(json_t *objects, const char *entry, struct why *why)
{
    json_auto_t *names = json_array();
    json_auto_t *volumes = json_object(); /* one datastore can be in several datacenters */
    struct candidates text;
    char id[ESTATE_ID_SIZE];
    const json_t *object;
    const char *key;

    json_object_foreach(objects, key, object) {
        const char *name = soap_text(object, "summary/name");
        if (!soap_is(object, "@type", "Datastore"))
            continue;
        json_array_append_new(names, json_string(name));
        if (!strncmp(entry, name, strlen(name)) && entry[strlen(name)] == '=')
            member_set_flag(volumes, estate_volume_id(object, id), true);
    }

    if (!json_object_size(volumes))
        return WHY(why, -ENOENT, "--luns: \"%s\" is not DATASTORE=DEVICE for one of %s", entry,
                   candidates_near(names, entry, &text));
    if (json_object_size(volumes) > 1)
        return WHY(why, BOT_EREFUSED,
                   "--luns: %zu datastores have the name in \"%s\": rename one, or leave the "
                   "option out to find LUNs by their WWN",
                   json_object_size(volumes), entry);
    return 0;
}

int
route_check_luns(json_t *objects, const char *map, struct why *why)
{
    CLEANUP_FREE char *copy = strdup(map);

    if (!strcmp(map, "none"))
        return 0;
    for (char *rest = copy; rest && *rest;) {
        int error = check_lun_entry(objects, strsep(&rest, ","), why);
        if (error)
            return error;
    }
    return 0;
}

/* --- the plan --------------------------------------------------------------------------------- */

struct route
route_plan(const struct remote *remote)
{
    const struct batch_args *args = &remote->batch->args;
    struct route route = {
        .is_warm = !remote_is_off(remote) && !args->cold && args->goal != GOAL_IMPORT,
        .exports_snapshot = remote->hides_files || remote->journal.is_exported,
    };
    struct lun_devices unused;
    uint64_t capacity = 0;
    bool has_luns = true;
    const json_t *disk;

    for (size_t i = 0; (disk = estate_disk(remote->vm, i)); i++) {
        const char *file = soap_text(disk, "backing/fileName");
        const json_t *store = estate_locate(remote->batch->client.objects, remote->vm, &file);
        bool has_lun = route_find_lun(remote, store, &unused);

        capacity += MIN_OF(soap_number(disk, "capacityInKB"), UINT64_C(1) << 40) << 10;
        has_luns &= has_lun;
        route.has_no_files |= has_prefix(soap_text(store, "summary/type"), "vsan");
        route.exports_snapshot |= !has_lun && soap_number(store, "info/vmfs/majorVersion") >= 6;
    }

    /* A download also has the unused parts of a thin disk. */
    uint64_t committed = soap_number(remote->vm, "summary.storage/committed");
    route.bytes = committed ? MIN_OF(committed, capacity) : capacity;
    route.cold_ms = (has_luns || route.has_no_files ? route.bytes : capacity) / BYTES_PER_MS + 1;
    route.cold_ms = MAX_OF(route.cold_ms, remote->journal.whole_ms);

    if (route.is_warm && route.exports_snapshot)
        route.downtime_ms = route.cold_ms / WRITING_SHARE + 1;
    else if (route.is_warm)
        route.downtime_ms = MIN_OF(route.cold_ms, ROUTE_SHORT_MS);
    else if (remote->sight.warmth == WARM_USABLE)
        route.downtime_ms = MAX_OF(remote->journal.expected_downtime_ms, route_backlog_ms(remote));
    else
        route.downtime_ms = route.cold_ms;
    return route;
}

static uint64_t
size_of_file(const json_t *vm, const char *key)
{
    const json_t *file;

    soap_foreach(vm, "layoutEx/file", i, file)
        if (soap_is(file, "key", key))
            return soap_number(file, "size");
    return 0;
}

uint64_t
route_backlog_ms(const struct remote *remote)
{
    const json_t *disk, *link, *key;
    uint64_t bytes = 0;

    /* The guest writes to the last link of a chain, and each later snapshot has frozen another. */
    size_t later = proof_count_later_snapshots(remote->journal.basis, remote->vm);
    soap_foreach(remote->vm, "layoutEx/disk", i, disk) {
        size_t last = 0;
        soap_foreach(disk, "chain", n, link)
            last = n;

        soap_foreach(disk, "chain", n, link) {
            if (n == 0 || n + later < last)
                continue;
            soap_foreach(link, "fileKey", k, key)
                bytes += size_of_file(remote->vm, soap_text(key, ""));
        }
    }
    return bytes / BYTES_PER_MS;
}

const char *
route_format_ms(uint64_t ms, char to[32])
{
    uint64_t seconds = ms / 1000 + 1;

    if (seconds < 120)
        snprintf(to, 32, "%" PRIu64 " s", seconds);
    else
        snprintf(to, 32, "%" PRIu64 " min", seconds / 60 + 1);
    return to;
}
