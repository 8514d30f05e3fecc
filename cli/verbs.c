/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The verbs that have a runner or a formatter of their own; see cli/verb.h. */
#include "cli/verb.h"

#include "base/scope.h"
#include "cli/cmd/cmd.h"
#include "cli/cmd/cmd_qualify.h"
#include "cli/several.h"

static const struct verb_code codes[] = {
    { NULL, "list", cmd_guest_list },
    { NULL, "show", .show = show_guest },
    { NULL, "create", cmd_guest_create, show_guest_created },
    { NULL, "set", cmd_guest_set },
    { NULL, "start", cmd_guest_start, show_guest_state },
    { NULL, "shutdown", .show = show_powered_off },
    { NULL, "stop", .show = show_powered_off },
    { NULL, "reboot", .show = show_guest_state },
    { NULL, "reset", .show = show_guest_state },
    { NULL, "pause", .show = show_guest_state },
    { NULL, "suspend", .show = show_suspended },
    { NULL, "resume", .show = show_guest_state },
    { NULL, "console", cmd_guest_console },
    { NULL, "clone", cmd_snapshot, show_cloned },
    { NULL, "rollback", cmd_snapshot, show_rolled_back },
    { "snapshot", "create", cmd_snapshot_create, show_snapshot_created },
    { "snapshot", "ls", cmd_snapshot, show_snapshot_list },
    { "snapshot", "delete", cmd_snapshot, show_snapshot_deleted },
    { "snapshot", "diff", cmd_snapshot_diff },

    { NULL, "migrate", cmd_guest_migrate, show_migrated },
    { NULL, "evacuate", cmd_evacuate, show_evacuated },
    { "failover", "status", .show = show_failover_status },
    { "failover", "history", .show = show_failover_history },
    { "failover", "arm", cmd_failover_arm },
    { "failover", "disarm", cmd_failover_arm },
    { NULL, "tasks", .show = show_task_list },
    { "task", "show", .show = show_task },
    { "task", "wait", cmd_task_wait },
    { "task", "cancel", .show = show_task_cancelled },
    { "task", "retry", .show = several_show },

    { NULL, "init", cmd_init },
    { NULL, "join", cmd_join },
    { NULL, "status", cmd_status },
    { NULL, "check", cmd_check },
    { NULL, "events", cmd_events },
    { "host", "ls", .show = show_host_list },
    { "host", "show", .show = show_host },
    { "host", "remove", cmd_host_remove, show_host_removed },
    { "host", "maintenance", cmd_host_maintenance },
    { "zone", "ls", .show = show_zone_list },
    { "zone", "show", .show = show_zone },

    { "host", "release", cmd_host_release },
    { "host", "fence", cmd_host_fence },
    { "volume", "ls", cmd_volume_ls },
    { "volume", "show", cmd_volume_show },
    { "volume", "df", cmd_volume_df },
    { "volume", "scrub", cmd_volume_scrub },
    { "volume", "grow", cmd_volume_grow },
    { "volume", "accept", .show = show_volume_accepted },
    { NULL, "accept", .show = show_guest_accepted },
    { "volume", "restart", cmd_volume_restart },
    { "volume", "reservations", cmd_volume_reservations },
    { "volume", "scan", cmd_volume_scan },
    { NULL, "qualify", cmd_qualify },
    { "volume", "probe", cmd_volume_probe },
    { "volume", "resign", cmd_volume_resign },
    { "volume", "id", cmd_volume_id },
    { "volume", "debug", cmd_volume_debug },
    { "lock", "ls", cmd_lock_ls },
    { "lock", "show", cmd_lock_show },
    { "lock", "break", cmd_lock_break },
    { 0 },
};

const struct verb_code *
verb_code(const struct api_verb *verb)
{
    static const struct verb_code none;
    static const struct verb_code *const lists[] = {
        codes, bin_codes, devices_codes, monitor_codes, templates_codes, import_codes, backup_codes, jobs_codes,
        updates_codes,
        plan_codes, migration_codes, zones_codes, alarms_codes, access_codes, history_codes, operations_codes, sites_codes,
        files_codes, volumes_codes, balance_codes, interfaces_codes, targets_codes, drills_codes,
        management_codes,
    };
    for (size_t i = 0; i < ARRAY_SIZE(lists); i++)
        for (const struct verb_code *code = lists[i]; code->name; code++)
            if (api_verb_by_name(code->noun, code->name) == verb)
                return code;
    return &none;
}
