/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Cuts each iSCSI path of this host under load. */
#include "qualify/step.h"

#include "base/clock.h"
#include "base/scope.h"
#include "lock/timeouts.h"
#include "lun/iscsi/iscsi_source.h"
#include "qualify/load.h"
#include "qualify/relay.h"

#include <string.h>

#define SETTLE_MS 5000 /* for the mount to register a path that is back */
#define SESSIONS 2     /* data and heartbeat */

static struct relay relays[ISCSI_PATHS_MAX];

struct paths {
    unsigned count;
    char source[4096]; /* to mount */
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
    if (reach == LUN_REACH_BLOCK)
        return step_error(step, "the paths of a block device cannot be cut; test them by hand");
    if (reach == LUN_REACH_ISCSI && !open_relays(step, paths))
        return false;
    return paths->count > 1 || step_error(step, "it has only one path to the LUN");
}

static bool
is_up(unsigned n)
{
    return relays[n].sessions >= SESSIONS;
}

static bool
await_all_up(struct step *step, const struct paths *paths)
{
    uint64_t began_ms = clock_now_ms(), down_ms = began_ms;
    while (clock_now_ms() - down_ms < SETTLE_MS) {
        clock_sleep_ms(STEP_POLL_MS);
        for (unsigned n = 0; n < paths->count; n++) {
            down_ms = is_up(n) ? down_ms : clock_now_ms();
            if (down_ms - began_ms > STEP_WAIT_MS)
                return step_error(step, "path %u is down, or its portal redirects", n + 1);
        }
    }
    return true;
}

static bool
survives_cut(struct step *step, const struct paths *paths, unsigned n, struct load *load)
{
    struct lock_geometry times = { 0 };
    lock_times_fill(&times, op_has(&step->op, "fast") ? LOCK_PROFILE_FAST : LOCK_PROFILE_SAFE);
    relays[n].cut = true;
    clock_sleep_ms(times.lease_ms + times.suspect_ms);
    bool good = load_advances(load, LOCK_GUEST_PATIENCE_MS - times.lease_ms) ||
                step_unsafe(step, "without path %u: %s", n + 1,
                            load->error ? strerror(load->error)
                                        : "writes wait too long for guests");
    if (good && is_up(n))
        good = step_error(step, "path %u did not stay down", n + 1);
    relays[n].cut = false;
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
        good = survives_cut(step, &paths, n, &load);
    good = load_stop(step, &load) && good;
    if (good && load.error)
        good = step_unsafe(step, "when a path came back: %s", strerror(load.error));
    load_report(step, &load);
    step_number(step, "paths", paths.count);
    return step_unmount(step) && good;
}
