# SPDX-License-Identifier: GPL-2.0-or-later
sbin_PROGRAMS += daemon/botellad
daemon_botellad_SOURCES = \
	daemon/agent.c daemon/agent.h \
	daemon/agent_events.c \
	daemon/agent_verbs.c \
	daemon/botellad.c \
	daemon/gossip.c daemon/gossip.h \
	daemon/guests_calls.c \
	daemon/guests_down.c \
	daemon/guests_evacuate.c \
	daemon/guests_hardware.c \
	daemon/guests_identity.c daemon/guests_identity.h \
	daemon/guests_migrate.c \
	daemon/guests_private.h \
	daemon/guests_report.c \
	daemon/guests_status.c \
	daemon/guests_watch.c daemon/guests_watch.h \
	daemon/logfile.c daemon/logfile.h \
	daemon/lun_server.c daemon/lun_server.h \
	daemon/maintenance.c daemon/maintenance.h \
	daemon/mounts.c daemon/mounts.h \
	daemon/net_lease.c daemon/net_lease.h \
	daemon/part_backup.c \
	daemon/part_devices.c \
	daemon/part_import.c \
	daemon/part_jobs.c \
	daemon/part_operations.c \
	daemon/part_history.c \
	daemon/part_access.c \
	daemon/part_alarms.c \
	daemon/part_zones.c \
	daemon/part_migration.c \
	daemon/part_plan.c \
	daemon/part_monitor.c \
	daemon/part_templates.c \
	daemon/part_guests.c \
	daemon/part_hosts.c \
	daemon/part_fstab.c \
	daemon/part_outage.c \
	daemon/part_roster.c \
	daemon/part_snapshots.c \
	daemon/part_space.c \
	daemon/part_storage.c \
	daemon/parts.c daemon/parts.h \
	daemon/rejoin.c daemon/rejoin.h \
	daemon/sequence.c daemon/sequence.h \
	daemon/zone_hardware.c daemon/zone_hardware.h \
	daemon/dispatch/audit.c \
	daemon/dispatch/call.h \
	daemon/dispatch/caller.c daemon/dispatch/caller.h \
	daemon/dispatch/dispatch.c daemon/dispatch/dispatch.h \
	daemon/dispatch/gather.c daemon/dispatch/gather.h \
	daemon/dispatch/protocol.c daemon/dispatch/protocol.h \
	daemon/dispatch/names.c \
	daemon/dispatch/route.c daemon/dispatch/route.h \
	daemon/dispatch/shown.c \
	daemon/inventory/facts.c \
	daemon/inventory/find.c \
	daemon/inventory/first_names.c \
	daemon/inventory/identity.c daemon/inventory/identity.h \
	daemon/inventory/inventory.c daemon/inventory/inventory.h \
	daemon/inventory/private.h \
	daemon/inventory/reader.c daemon/inventory/reader.h \
	daemon/inventory/table.c daemon/inventory/table.h \
	daemon/inventory/view.c daemon/inventory/view.h \
	daemon/inventory/waits.c \
	daemon/tasks/calls.c \
	daemon/tasks/private.h \
	daemon/tasks/store.c \
	daemon/tasks/tasks.c daemon/tasks/tasks.h
hypervisor_libhypervisor_a_SOURCES += hypervisor/guest_outage.h hypervisor/guest_state_outage.c
daemon_botellad_LDADD = $(STORAGE_LIBS) $(MIGRATE_LIBS) zones/libzones.a $(HYPERVISOR_LIBS) \
	$(CLUSTER_LIBS) $(VMFS_LIBS) $(LOCK_LIBS) $(LUN_LIBS) $(BASE_LIBS)

# KillMode=process in it lets guests live on.
systemddir = $(prefix)/lib/systemd/system
nodist_systemd_DATA = daemon/botellad.service
EXTRA_DIST += daemon/botellad.service.in
CLEANFILES += daemon/botellad.service
daemon/botellad.service: daemon/botellad.service.in Makefile
	@$(MKDIR_P) daemon
	$(AM_V_GEN)sed 's|[@]sbindir[@]|$(sbindir)|' $(srcdir)/daemon/botellad.service.in >$@
