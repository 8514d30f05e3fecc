# SPDX-License-Identifier: GPL-2.0-or-later
sbin_PROGRAMS += daemon/botellad
daemon_botellad_SOURCES = \
	daemon/agent.c daemon/agent.h \
	daemon/agent_events.c \
	daemon/agent_verbs.c \
	daemon/botellad.c \
	daemon/part_settings.c \
	daemon/parts.c daemon/parts.h \
	daemon/passive.c daemon/passive.h \
	daemon/preload.c daemon/preload.h \
	daemon/access/accounts.c \
	daemon/access/audit_list.c \
	daemon/access/authorize.c daemon/access/authorize.h \
	daemon/access/directory.c \
	daemon/access/factors.c daemon/access/factors.h \
	daemon/access/grants.c \
	daemon/access/groups.c daemon/access/groups.h \
	daemon/access/login.c \
	daemon/access/part_access.c \
	daemon/access/private.h \
	daemon/access/review.c \
	daemon/access/revocation.c \
	daemon/access/sessions.c \
	daemon/access/sids.c \
	daemon/access/sso.c daemon/access/sso.h \
	daemon/access/tokens.c \
	daemon/alarms/alarms.h \
	daemon/alarms/calls.c \
	daemon/alarms/part_alarms.c \
	daemon/alarms/private.h \
	daemon/alarms/sender.c \
	daemon/backup/backup_disk.c \
	daemon/backup/backup_undo.c \
	daemon/backup/backup_worker.c daemon/backup/backup_worker.h \
	daemon/backup/part_backup.c \
	daemon/backup/part_files.c \
	daemon/backup/part_integrity.c daemon/backup/integrity.h \
	daemon/backup/integrity_step.c daemon/backup/integrity_step.h \
	daemon/backup/target_rules.c \
	daemon/backup/targets.c daemon/backup/targets.h \
	daemon/balance/advice.c \
	daemon/balance/apply.c \
	daemon/balance/demand.c daemon/balance/demand.h \
	daemon/balance/gauges.c \
	daemon/balance/part_balance.c \
	daemon/balance/policy.c \
	daemon/balance/private.h \
	daemon/balance/crashed.c \
	daemon/balance/start.c daemon/balance/start.h \
	daemon/balance/survey.c daemon/balance/survey.h \
	daemon/bin/calls.c daemon/bin/calls.h \
	daemon/bin/part_bin.c daemon/bin/part_bin.h \
	daemon/calls/call.h \
	daemon/calls/caller.c daemon/calls/caller.h \
	daemon/calls/calls.c daemon/calls/calls.h \
	daemon/calls/defer.c daemon/calls/defer.h \
	daemon/calls/identity.c daemon/calls/identity.h \
	daemon/calls/originals.c daemon/calls/originals.h \
	daemon/calls/rules.c daemon/calls/rules.h \
	daemon/calls/viewer.c daemon/calls/viewer.h \
	daemon/dispatch/addresses.c daemon/dispatch/addresses.h \
	daemon/dispatch/audit.c \
	daemon/dispatch/call.c \
	daemon/dispatch/conf_args.c daemon/dispatch/conf_args.h \
	daemon/dispatch/definition.c daemon/dispatch/definition.h \
	daemon/dispatch/dispatch.c daemon/dispatch/dispatch.h \
	daemon/dispatch/durable.c \
	daemon/dispatch/filter.c \
	daemon/dispatch/gather.c daemon/dispatch/gather.h \
	daemon/dispatch/maximums.c daemon/dispatch/maximums.h \
	daemon/dispatch/names.c \
	daemon/dispatch/private.h \
	daemon/dispatch/quantities.c daemon/dispatch/quantities.h \
	daemon/dispatch/route.c daemon/dispatch/route.h \
	daemon/dispatch/rule_args.c \
	daemon/dispatch/shown.c \
	daemon/dispatch/subscribers.c daemon/dispatch/subscribers.h \
	daemon/dispatch/typos.c daemon/dispatch/mistakes.c daemon/dispatch/clashes.c \
	daemon/dispatch/review.c daemon/dispatch/review.h \
	daemon/dispatch/versions.c \
	daemon/guests/guests_calls.c \
	daemon/guests/guests_down.c \
	daemon/guests/guests_evacuate.c \
	daemon/guests/guests_migrate.c \
	daemon/guests/guests_private.h \
	daemon/guests/guests_status.c \
	daemon/guests/lun_server.c daemon/guests/lun_server.h \
	daemon/guests/part_guests.c \
	daemon/health/checklist.c daemon/health/checklist.h \
	daemon/health/isolation.c daemon/health/isolation.h \
	daemon/health/isolation_step.c daemon/health/isolation_step.h \
	daemon/health/letters.c daemon/health/letters.h \
	daemon/health/taker.c daemon/health/taker.h \
	daemon/health/part_checklist.c \
	daemon/health/part_health.c \
	daemon/health/part_uplinks.c \
	daemon/history/calls.c \
	daemon/history/exporter.c \
	daemon/history/overload.h \
	daemon/history/part_history.c \
	daemon/history/private.h \
	daemon/history/queue.c daemon/history/queue.h \
	daemon/history/recorder.c \
	daemon/history/sampler.c \
	daemon/hosts/machine.c daemon/hosts/machine.h \
	daemon/hosts/maintenance.c daemon/hosts/maintenance.h \
	daemon/hosts/part_facts.c \
	daemon/hosts/part_hosts.c \
	daemon/hosts/part_roster.c \
	daemon/import/batches.c daemon/import/batches.h \
	daemon/import/watches.c daemon/import/watches.h \
	daemon/import/part_import.c \
	daemon/interfaces/part_interfaces.c \
	daemon/interfaces/part_zone_bridge.c \
	daemon/inventory/catalog.c daemon/inventory/catalog.h \
	daemon/inventory/catalog_view.c \
	daemon/inventory/facts.c \
	daemon/inventory/first_names.c \
	daemon/inventory/inventory.c daemon/inventory/inventory.h \
	daemon/inventory/private.h \
	daemon/inventory/reader.c daemon/inventory/reader.h \
	daemon/inventory/selection.c daemon/inventory/selection.h \
	daemon/inventory/waits.c \
	daemon/inventory/zone_hardware.c daemon/inventory/zone_hardware.h \
	daemon/jobs/jobs.h \
	daemon/jobs/jobs_calls.c \
	daemon/jobs/jobs_guests.c \
	daemon/jobs/jobs_look.c \
	daemon/jobs/jobs_record.c \
	daemon/jobs/jobs_run.c \
	daemon/jobs/jobs_verdict.c \
	daemon/jobs/jobs_view.c \
	daemon/jobs/part_jobs.c \
	daemon/jobs/private.h \
	daemon/local/copies.c \
	daemon/local/guests.h \
	daemon/local/guests_hardware.c \
	daemon/local/guests_identity.c daemon/local/guests_identity.h \
	daemon/local/guests_qemu.c daemon/local/guests_qemu.h \
	daemon/local/guests_report.c \
	daemon/local/guests_clock.c \
	daemon/local/guests_watch.c daemon/local/guests_watch.h \
	daemon/local/net_lease.c daemon/local/net_lease.h \
	daemon/local/part_devices.c \
	daemon/local/starts.c \
	daemon/members/absence.c daemon/members/absence.h \
	daemon/members/address.c \
	daemon/members/members.h \
	daemon/members/part_members.c \
	daemon/migration/hook.c \
	daemon/migration/many.c \
	daemon/migration/migration.h \
	daemon/migration/part_migration.c \
	daemon/migration/private.h \
	daemon/migration/rolling.c \
	daemon/migration/rolling_check.c daemon/migration/rolling_check.h \
	daemon/migration/rolling_host.c daemon/migration/rolling_host.h \
	daemon/migration/rolling_lapse.c \
	daemon/migration/rolling_order.c daemon/migration/rolling_order.h \
	daemon/migration/rolling_record.c daemon/migration/rolling_record.h \
	daemon/migration/rolling_step.c daemon/migration/rolling_step.h \
	daemon/migration/rolling_task.h daemon/migration/rolling_upgrade.c \
	daemon/migration/updates.c \
	daemon/migration/updates_setting.c daemon/migration/updates_setting.h \
	daemon/migration/updates_survey.c daemon/migration/updates_survey.h \
	daemon/migration/upgrade_facts.c daemon/migration/upgrade_facts.h \
	daemon/migration/upgrade_plan.c daemon/migration/upgrade_plan.h \
	daemon/monitor/monitor_screen.c \
	daemon/monitor/monitor_top.c \
	daemon/monitor/part_monitor.c \
	daemon/monitor/private.h \
	daemon/notices/notices.c daemon/notices/notices.h \
	daemon/operations/certificate.c daemon/operations/certificate.h \
	daemon/operations/leave.c daemon/operations/leave.h \
	daemon/operations/part_accel.c \
	daemon/hosts/part_successors.c \
	daemon/operations/part_inspect.c \
	daemon/operations/part_operations.c \
	daemon/operations/depart.c daemon/operations/depart.h \
	daemon/operations/depart_step.c daemon/operations/depart_step.h \
	daemon/operations/shutdown.c \
	daemon/peers/confirm.c daemon/peers/confirm.h \
	daemon/peers/gossip.c daemon/peers/gossip.h \
	daemon/peers/protocol.c daemon/peers/protocol.h \
	daemon/peers/reach.c daemon/peers/reach.h \
	daemon/plan/calls.c \
	daemon/plan/capacity.c daemon/plan/capacity.h \
	daemon/plan/fit.c daemon/plan/fit.h \
	daemon/plan/fit_here.c \
	daemon/plan/fit_private.h \
	daemon/plan/fit_probe.c \
	daemon/plan/newcomers.c daemon/plan/newcomers.h \
	daemon/plan/part_plan.c \
	daemon/plan/plan.c daemon/plan/plan.h \
	daemon/plan/reason.c daemon/plan/reason.h \
	daemon/plan/rehearse.c daemon/plan/rehearse.h \
	daemon/plan/standby.c daemon/plan/standby.h \
	daemon/settings/form.c daemon/settings/form.h \
	daemon/settings/holders.c daemon/settings/holders.h \
	daemon/settings/job_ledger.c daemon/settings/job_ledger.h \
	daemon/settings/pairings.c daemon/settings/pairings.h \
	daemon/settings/part_credentials.c \
	daemon/settings/proofs.c daemon/settings/proofs.h \
	daemon/settings/settings.c daemon/settings/settings.h \
	daemon/settings/signed_roster.c daemon/settings/signed_roster.h \
	daemon/settings/stored_login.c daemon/settings/stored_login.h \
	daemon/settings/rebuild.c daemon/settings/rebuild.h \
	daemon/settings/zone_mounts.c daemon/settings/zone_mounts.h \
	daemon/sites/asks.c \
	daemon/sites/calls.c \
	daemon/sites/members.c \
	daemon/sites/part_sites.c \
	daemon/sites/permits.c \
	daemon/sites/private.h \
	daemon/sites/sites.h \
	daemon/sites/streams.c \
	daemon/sites/verdicts.c \
	daemon/sites/watches.c \
	daemon/sites/witnesses.c \
	daemon/snapshots/foresee.c \
	daemon/snapshots/hooks.c daemon/snapshots/hooks.h \
	daemon/snapshots/part_snapshots.c \
	daemon/snapshots/snapshots.h \
	daemon/snapshots/watch.c \
	daemon/state/compare.c daemon/state/compare.h \
	daemon/state/decode.c daemon/state/decode.h \
	daemon/state/find.c \
	daemon/state/identity.c daemon/state/identity.h \
	daemon/state/record.c daemon/state/record.h \
	daemon/state/select.c daemon/state/select.h \
	daemon/state/start_order.c daemon/state/start_order.h \
	daemon/state/table.c daemon/state/table.h \
	daemon/state/twin.c daemon/state/twin.h \
	daemon/state/view.c daemon/state/view.h \
	daemon/state/witness.c daemon/state/witness.h \
	daemon/storage/fanout.c daemon/storage/fanout.h \
	daemon/storage/fanout_part.c daemon/storage/fanout_part.h \
	daemon/storage/mounts.c daemon/storage/mounts.h \
	daemon/storage/part_fstab.c daemon/storage/part_fstab.h \
	daemon/storage/part_multipath.c \
	daemon/storage/part_outage.c \
	daemon/storage/part_qualify.c \
	daemon/storage/part_doubts.c \
	daemon/storage/part_space.c \
	daemon/storage/part_storage.c \
	daemon/storage/part_volumes.c \
	daemon/storage/rejoin.c daemon/storage/rejoin.h \
	daemon/storage/volume_create.c \
	daemon/storage/volume_job.c daemon/storage/volume_job.h \
	daemon/storage/volume_retire.c \
	daemon/streams/console.c \
	daemon/streams/part_streams.c \
	daemon/streams/stream.c daemon/streams/stream.h \
	daemon/bulk/actions.c daemon/bulk/bulk.h daemon/bulk/calls.c daemon/bulk/part_bulk.c \
	daemon/bulk/private.h daemon/bulk/run.c daemon/bulk/tag.c \
	daemon/tasks/calls.c \
	daemon/tasks/copies.c \
	daemon/tasks/private.h \
	daemon/tasks/store.c \
	daemon/tasks/tasks.c daemon/tasks/tasks.h \
	daemon/templates/browse.c daemon/templates/browse.h \
	daemon/templates/edit.c daemon/templates/edit.h \
	daemon/templates/part_provision.c \
	daemon/templates/part_templates.c \
	daemon/templates/referrers.c daemon/templates/referrers.h \
	daemon/templates/register.c \
	daemon/zones/bridges.c daemon/zones/bridges.h \
	daemon/zones/check.c \
	daemon/zones/confine.c \
	daemon/zones/crossing.c \
	daemon/zones/gate.c \
	daemon/zones/host_files.c \
	daemon/zones/joining.c \
	daemon/zones/latch.c \
	daemon/zones/networks.c \
	daemon/zones/part_zones.c \
	daemon/zones/private.h \
	daemon/zones/recorded.c \
	daemon/zones/report.c \
	daemon/zones/review.c \
	daemon/zones/uplinks.c daemon/zones/uplinks.h \
	daemon/zones/zones.h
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
