# SPDX-License-Identifier: GPL-2.0-or-later
sbin_PROGRAMS += cli/botella
cli_botella_SOURCES = \
	cli/botella.c \
	cli/command.c cli/command.h \
	cli/complete.c cli/complete.h \
	cli/action.c cli/action.h \
	cli/doubts.c cli/doubts.h \
	cli/fields.c cli/fields.h \
	cli/help.c cli/help.h \
	cli/interrupt.c cli/interrupt.h \
	cli/parse.c \
	cli/redact_lines.c cli/redact_lines.h \
	cli/run.c cli/run.h \
	cli/syntax.c cli/syntax.h \
	cli/verb.h \
	cli/verbs.c \
	cli/cmd/cmd.h \
	cli/cmd/cmd_backup.c \
	cli/cmd/cmd_devices.c \
	cli/cmd/cmd_import.c \
	cli/cmd/cmd_jobs.c \
	cli/cmd/cmd_operations.c \
	cli/cmd/cmd_history_db.c \
	cli/cmd/cmd_access.c \
	cli/cmd/cmd_alarms.c \
	cli/cmd/cmd_zones.c \
	cli/cmd/cmd_migration.c \
	cli/cmd/cmd_plan.c cli/cmd/cmd_balance.c \
	cli/cmd/cmd_monitor.c \
	cli/cmd/cmd_templates.c \
	cli/cmd/cmd_check.c \
	cli/cmd/cmd_debug.c \
	cli/cmd/cmd_df.c \
	cli/cmd/cmd_events.c \
	cli/cmd/cmd_fence.c \
	cli/cmd/cmd_grow.c \
	cli/cmd/cmd_guest.c \
	cli/cmd/cmd_history.c \
	cli/cmd/cmd_host.c \
	cli/cmd/cmd_id.c \
	cli/cmd/cmd_join.c \
	cli/cmd/cmd_lock.c \
	cli/cmd/cmd_move.c \
	cli/cmd/cmd_probe.c \
	cli/cmd/cmd_reservations.c \
	cli/cmd/cmd_resign.c \
	cli/cmd/cmd_doubts.c cli/cmd/cmd_restart.c \
	cli/cmd/cmd_luns.c \
	cli/cmd/cmd_scan.c \
	cli/cmd/cmd_scrub.c \
	cli/cmd/cmd_snapshot.c \
	cli/cmd/cmd_status.c \
	cli/cmd/cmd_task.c \
	cli/cmd/cmd_volume.c \
	cli/cmd/file_snapshots.c cli/cmd/file_snapshots.h \
	cli/cmd/guest_table.c cli/cmd/guest_table.h \
	cli/cmd/storage_session.c cli/cmd/storage_session.h \
	cli/cmd/volume_source.c \
	cli/cmd/volumes_here.h
cli_botella_LDADD = $(STORAGE_LIBS) $(HYPERVISOR_LIBS) $(VMFS_LIBS) $(LOCK_LIBS) $(LUN_LIBS) $(CLUSTER_LIBS) $(BLKID_LIBS)

# LABEL= and UUID= for volumes on block devices.
udevdir = $(prefix)/lib/udev/rules.d
nodist_udev_DATA = cli/61-botella.rules
EXTRA_DIST += cli/61-botella.rules.in
CLEANFILES += cli/61-botella.rules
cli/61-botella.rules: cli/61-botella.rules.in Makefile
	@$(MKDIR_P) cli
	$(AM_V_GEN)sed 's|[@]sbindir[@]|$(sbindir)|' $(srcdir)/cli/61-botella.rules.in >$@

# bash-completion loads botella.bash from here on first use.
completiondir = $(datadir)/bash-completion/completions
dist_completion_DATA = cli/botella.bash
cli_botella_SOURCES += cli/hints.c cli/hints.h cli/several.c cli/several.h \
	cli/cmd/guest_page.c cli/cmd/guest_page.h
