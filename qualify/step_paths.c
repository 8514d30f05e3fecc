/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Cuts each path of this host under load: an iSCSI path in a relay, and a SCSI disk by taking it
 * offline.  An NVMe controller also serves other namespaces, so the administrator pulls its cable.
 */
#include "qualify/step.h"

#include "base/clock.h"
#include "base/scope.h"
#include "base/sysfs.h"
#include "lock/timeouts.h"
#include "lun/block/multipath.h"
#include "lun/iscsi/iscsi_source.h"
#include "qualify/load.h"
#include "qualify/relay.h"

#include <fcntl.h>
#include <string.h>
#include <sys/sysmacros.h>

#define SETTLE_MS 5000 /* for the mount to register a path that is back */
#define CABLE_MS 300000
#define SESSIONS 2 /* data and heartbeat */

static struct relay relays[ISCSI_PATHS_MAX];

struct paths {
    unsigned count;
    char source[4096];    /* to mount */
    struct multipath map; /* of a block device, at the start */
    uint32_t tested;
};

static bool
open_relays(struct step *step, struct paths *paths)
{
    struct iscsi_source source;
    char why[300] = "";
    if (iscsi_source_parse(step->source, &source, why, sizeof why))
        return step_error(step, "%s", why);
    paths->count = source.path_count;
    for (unsigned n = 0; n < source.path_count; n++) {
        int port = relay_open(&relays[n], source.portals[n]);
        if (port < 0)
            return step_error(step, "portal %s: %s", source.portals[n], bot_strerror(port));
        snprintf(source.portals[n], sizeof source.portals[n], "127.0.0.1:%d", port);
    }
    return !iscsi_source_format(&source, paths->source, sizeof paths->source);
}

static bool
find_paths(struct step *step, struct paths *paths)
{
    if (!step_open_volume(step))
        return false;
    enum lun_reach reach = step->lun->info.reach;
    step_close_lun(step);
    if (reach == LUN_REACH_BLOCK && !multipath_read(step->source, &paths->map, NULL, 0))
        paths->count = paths->map.path_count;
    snprintf(paths->source, sizeof paths->source, "%s", step->source);
    if (reach == LUN_REACH_ISCSI && !open_relays(step, paths))
        return false;
    return paths->count > 1 || step_error(step, "it has only one path to the LUN");
}

/* A bit for each. */
static uint32_t
paths_down(const struct paths *paths)
{
    const struct multipath *first = &paths->map;
    struct multipath now = { 0 };
    uint32_t down = 0;
    if (first->path_count && multipath_read(paths->source, &now, NULL, 0))
        now.path_count = 0;
    for (unsigned n = 0; n < paths->count; n++) {
        bool is_up = !first->path_count && relays[n].sessions >= SESSIONS;
        for (unsigned i = 0; i < now.path_count; i++)
            is_up |= !now.failed[i] && now.paths[i] == first->paths[n] &&
                     strcmp(now.nvme.names[i], first->nvme.names[n]) == 0;
        down |= (uint32_t)!is_up << n;
    }
    return down;
}

static bool
await_all_up(struct step *step, const struct paths *paths)
{
    uint64_t began_ms = clock_now_ms(), down_ms = began_ms;
    while (clock_now_ms() - down_ms < SETTLE_MS) {
        clock_sleep_ms(STEP_POLL_MS);
        uint32_t down = paths_down(paths);
        down_ms = down ? clock_now_ms() : down_ms;
        if (down && down_ms - began_ms > (paths->map.is_nvme ? CABLE_MS : STEP_WAIT_MS))
            return step_error(step, "path %d is down%s", __builtin_ctz(down) + 1,
                              paths->map.path_count ? "" : ", or its portal redirects");
    }
    return true;
}

static bool
set_offline(dev_t disk, bool offline)
{
    char folder[64], path[80], state[32];
    snprintf(folder, sizeof folder, "/sys/dev/block/%u:%u/device", major(disk), minor(disk));
    snprintf(path, sizeof path, "%s/state", folder);
    if ((strcmp(sysfs_text(folder, "state", state, sizeof state), "offline") == 0) == offline)
        return true;
    CLEANUP_CLOSE int fd = open(path, O_WRONLY | O_CLOEXEC);
    return fd >= 0 && dprintf(fd, "%s\n", offline ? "offline" : "running") > 0;
}

void
step_restore_paths(struct step *step)
{
    struct multipath map;
    if (!multipath_read(step->source, &map, NULL, 0) && !map.is_nvme)
        for (unsigned n = 0; n < map.path_count; n++)
            (void)set_offline(map.paths[n], false);
}

static void
set_cut(struct step *step, const struct paths *paths, unsigned n, bool cut)
{
    const struct multipath *map = &paths->map;
    if (map->is_nvme) {
        json_t *text = json_sprintf("on %s, %s the cable of path %s (see nvme list-subsys)",
                                    step->host, cut ? "pull" : "reconnect", map->nvme.names[n]);
        op_progress(&step->op, json_pack("{s:o}", "ask", text));
    } else if (!map->path_count) {
        relays[n].cut = cut;
    } else if (!set_offline(map->paths[n], cut)) {
        step_note(step, "error", "cannot change the state of path %u: %m", n + 1);
    }
}

/* One cable may carry several paths, and any cable that is still untested will do. */
static bool
await_cable(struct step *step, const struct paths *paths, unsigned *n)
{
    for (uint64_t until = clock_now_ms() + CABLE_MS; clock_now_ms() < until;) {
        uint32_t down = paths_down(paths) & ~paths->tested;
        if (down) {
            *n = (unsigned)__builtin_ctz(down);
            return true;
        }
        clock_sleep_ms(STEP_POLL_MS);
    }
    return step_error(step, "no cable was pulled within %d minutes", CABLE_MS / 60000);
}

static bool
survives_cut(struct step *step, struct paths *paths, unsigned n, struct load *load)
{
    struct lock_geometry times = { 0 };
    lock_times_fill(&times, op_has(&step->op, "fast") ? LOCK_PROFILE_FAST : LOCK_PROFILE_SAFE);
    set_cut(step, paths, n, true);
    if (paths->map.is_nvme && !await_cable(step, paths, &n))
        return false;
    clock_sleep_ms(times.lease_ms + times.suspect_ms);
    uint32_t down = paths_down(paths);
    bool good = load_advances(load, LOCK_GUEST_PATIENCE_MS - times.lease_ms) ||
                step_unsafe(step, "without path %u: %s", n + 1,
                            load->error ? strerror(load->error)
                                        : "writes wait too long for guests");
    if (good && !(paths_down(paths) >> n & 1))
        good = step_error(step, "path %u did not stay down", n + 1);
    paths->tested |= 1U << n | (paths->map.is_nvme ? down : 0);
    set_cut(step, paths, n, false);
    return good && await_all_up(step, paths);
}

bool
step_cut_paths(struct step *step)
{
    struct paths paths = { 0 };
    struct load load = { .fd = -1 };
    if (!find_paths(step, &paths) || !step_mount_from(step, paths.source))
        return false;
    bool good = await_all_up(step, &paths) && load_start(step, "paths", &load);
    for (unsigned n = 0; good && n < paths.count; n++)
        while (good && !(paths.tested >> n & 1))
            good = survives_cut(step, &paths, n, &load);
    good = load_stop(step, &load) && good;
    if (good && load.error)
        good = step_unsafe(step, "when a path came back: %s", strerror(load.error));
    load_report(step, &load);
    step_number(step, "paths", paths.count);
    return step_unmount(step) && good;
}
