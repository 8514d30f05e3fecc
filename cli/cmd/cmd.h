/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The runners and formatters that cli/verbs.c lists.  A runner returns an exit code. */
#ifndef BOTELLA_CLI_CMD_CMD_H
#define BOTELLA_CLI_CMD_CMD_H

#include "cli/verb.h"

verb_formatter show_cloned;
verb_formatter show_evacuated;
verb_formatter show_failover_history;
verb_formatter show_failover_status;
verb_formatter show_guest_accepted;
verb_formatter show_guest_created;
verb_formatter show_volume_accepted;
verb_formatter show_guest;
verb_formatter show_guest_state;
verb_formatter show_host;
verb_formatter show_host_list;
verb_formatter show_host_removed;
verb_formatter show_migrated;
verb_formatter show_rolled_back;
verb_formatter show_snapshot_created;
verb_formatter show_snapshot_deleted;
verb_formatter show_snapshot_list;
verb_formatter show_powered_off;
verb_formatter show_suspended;
verb_formatter show_task;
verb_formatter show_task_cancelled;
verb_formatter show_task_list;
verb_formatter show_zone;
verb_formatter show_zone_list;

int cmd_check(struct command *command);
int cmd_events(struct command *command);
int cmd_failover_arm(struct command *command);
int cmd_evacuate(struct command *command);
int cmd_guest_check(struct command *command);
int cmd_guest_console(struct command *command);
int cmd_guest_create(struct command *command);
int cmd_guest_list(struct command *command);
int cmd_guest_migrate(struct command *command);
int cmd_guest_set(struct command *command);
int cmd_guest_start(struct command *command);
int cmd_host_fence(struct command *command);
int cmd_host_maintenance(struct command *command);
int cmd_host_release(struct command *command);
int cmd_host_remove(struct command *command);
int cmd_init(struct command *command);
int cmd_join(struct command *command);
int cmd_lock_break(struct command *command);
int cmd_lock_ls(struct command *command);
int cmd_lock_show(struct command *command);
int cmd_snapshot(struct command *command);
int cmd_snapshot_create(struct command *command);
int cmd_snapshot_diff(struct command *command);
int cmd_status(struct command *command);
int cmd_task_wait(struct command *command);
int cmd_volume_df(struct command *command);
int cmd_volume_scrub(struct command *command);
int cmd_volume_grow(struct command *command);
int cmd_volume_id(struct command *command);
int cmd_volume_restart(struct command *command);
int cmd_volume_probe(struct command *command);
int cmd_volume_ls(struct command *command);
int cmd_volume_reservations(struct command *command);
int cmd_volume_resign(struct command *command);
int cmd_volume_debug(struct command *command);
int cmd_volume_scan(struct command *command);
int cmd_volume_show(struct command *command);

/* Makes the paths in the 'args' of a backup verb absolute, and checks its targets. */
int cmd_backup_paths(struct command *command, json_t *args);
int cmd_backup(struct command *command);
/* Returns the item of target.list for 'name', or with NULL the only one; NULL if there is none, or botellad does not tell. */
json_t *cmd_targets_find(const struct command *command, const char *name);

#endif
