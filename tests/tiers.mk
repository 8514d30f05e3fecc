# SPDX-License-Identifier: GPL-2.0-or-later
# Which tests run when (docs/internals/testing.md).  tests/test-tiers.sh checks these lists.

# $(call scripts,FOLDER,NAME...) and $(call tests_that_source,FOLDER/NAME)
scripts = $(patsubst %,tests/$(1)/test-%.sh,$(2))
tests_that_source = \
	$(shell cd $(srcdir) && grep -l '^source .*/$(1).sh' $(filter %.sh,$(TESTS)))

# Exhaustive searches, stress tests, and runs against slow iSCSI targets or many QEMU processes.
LONG_TESTS += \
	tests/lun/conform-istgt.sh tests/lun/conform-lio.sh tests/lun/paths-tgt.sh \
	tests/lock/hammer-file.sh tests/lock/test-heir tests/lock/test-keys \
	tests/vmfs/test-journal-crash tests/vmfs/test-tree-crash tests/vmfs/test-space-crash \
	tests/vmfs/test-snapshot-crash tests/vmfs/test-io-errors tests/vmfs/test-clone \
	tests/vmfs/test-grow tests/vmfs/test-resign tests/vmfs/fuzz-journal.sh \
	tests/vmfs/test-snap-small tests/vmfs/test-repair-space \
	tests/vmfs/test-repair tests/cluster/test-membership-corosync.sh \
	tests/hypervisor/test-guest tests/cli/test-bad-input.sh tests/cli/test-restart.sh \
	tests/sim/test-mutations.sh tests/models/test-models.sh tests/test-lint.sh

# System tests that use much CPU time, or need a `long` package, an earlier release or the Debian
# guest.  Four of the busy ones are quick all the same, as they stand for their kind.
LONG_TESTS += $(filter-out tests/lab/test-demo-quick.sh tests/model-based/test-fixed-seed.sh \
	tests/torture/test-torture.sh tests/console/test-console.sh,$(BUSY_TESTS)) $(ALONE_TESTS) \
	$(call tests_that_source,rig/released) tests/lock/hammer-istgt.sh tests/lock/hammer-tgt.sh \
	$(call scripts,access,directory every-call) \
	$(call scripts,alarms,alone causes ring) \
	$(call scripts,ansible,contract modules sanity) \
	$(call scripts,backup,backup-disks backup-faults backup-hosts backup-keeps \
		backup-trust rebuild repair-data restore-checks restore-live sums-faults) \
	$(call scripts,bin,full-volume) \
	$(call scripts,cli,cluster-corosync copy full-volume input operability rejoin) \
	$(call scripts,daemon,hung-peer loop-files) \
	$(call scripts,devices,identity move-proof move-snapshots spread) \
	$(call scripts,files,files) \
	$(call scripts,guards,record) \
	$(call scripts,health,go-live planned power uplinks) \
	$(call scripts,history,migrated postgresql) \
	$(call scripts,hypervisor,certificates qemu-trouble) \
	$(call scripts,import,datastore incomplete interrupted layouts samples sources \
		vsphere vsphere-batch vsphere-events-all vsphere-slow vsphere-unproven warm) \
	$(call scripts,jobs,backup-outage backup-over-network backup-rclone backup-s3 bacula \
		backup-seaweedfs job-claims job-trust \
		target-ftp target-ftps target-nfs target-replies target-s3 \
		target-seaweedfs target-servers target-sftp target-smb) \
	$(call scripts,members,lockouts reconnect rehearsed revoked secrets) \
	$(call scripts,operations,drain-retry shutdown-ends shutdown-spreads) \
	$(call scripts,migration,cluster-upgrade machines outcomes recorded rolling-lapse stalls \
		updates) \
	$(call scripts,plan,elsewhere many-defined start) \
	$(call scripts,pve,recovery tpm) \
	$(call scripts,qualify,qualify) \
	$(call scripts,sites,clock-jumps demo-sites full-and-old full-verbs site-checks \
		site-failover site-faults site-groups site-handover site-return site-space \
		site-volumes site-changed site-silence site-witness site-isolated) \
	$(call scripts,snapshots,memory-faults) \
	$(call scripts,storage,late-write mkfs-race volumes) \
	$(call scripts,templates,concurrent create deploy-faults rules) \
	$(call scripts,trips,failover-batch trips-failover) \
	$(call scripts,vmfs,array-errors-all bad-input dumper growing in-use libvirt mount \
		paths pause posix snapshots standalone unmap) \
	$(call scripts,web,client guests limits) \
	$(call scripts,xen,export hotplug-faults) \
	$(call scripts,zones,confine links second-zone)

# Quick tests that run under this sanitizer only without --quick: they mostly wait for timeouts,
# become slow with it, or run no compiled code.
SLOW_UNDER_ASAN = $(tree_tests) tests/test-wording.sh tests/lab/test-chaos.sh \
	$(addprefix tests/lun/test-,block iscsi probe) \
	$(addprefix tests/lock/test-,caw-watch hiccups lockspace outage power registrations) \
	$(addprefix tests/vmfs/test-,dir dir-small flock group many orphan places scrub vhost) \
	$(addprefix tests/vmfs/test-,mirror ranges snap upkeep) \
	tests/vmfs/fuzz-tree tests/sim/test-seeds.sh \
	tests/cluster/fuzz-roster tests/cluster/test-ring-corosync.sh \
	tests/migrate/test-migration tests/cli/test-botella.sh
SLOW_UNDER_TSAN = tests/lun/test-block tests/lun/test-probe \
	$(addprefix tests/lock/test-,lockspace lost-places) \
	$(addprefix tests/vmfs/test-,full many names orphan pairs partial places replay scrub) \
	$(addprefix tests/vmfs/test-,flock-image guest journal loads lost-locks overlap relay) \
	$(addprefix tests/vmfs/test-,flock mirror snapshot upkeep vhost xattr) tests/backup/test-chain \
	tests/daemon/test-storage-faults.sh

# Long tests that have failed on Debian 13 while they passed on Debian 12.  --full runs them there.
TRIXIE_TESTS = tests/access/test-directory.sh tests/hypervisor/test-firmware.sh \
	tests/console/test-pages.sh tests/hypervisor/test-ports.sh \
	tests/ansible/test-modules.sh tests/files/test-libguestfs.sh tests/vmfs/test-libvirt.sh \
	tests/vmfs/bypass-guest.sh tests/lun/block-guest.sh tests/devices/test-hotplug.sh \
	tests/ansible/test-sanity.sh tests/import/test-virtio.sh tests/cli/test-copy.sh \
	$(addprefix tests/jobs/test-,backup-s3.sh target-s3.sh target-nfs.sh target-replies.sh)
# Most of this one needs a package that Debian 12 lacks.
TRIXIE_TESTS += tests/hypervisor/test-certificates.sh

UNIT_TESTS = $(filter-out $(SYSTEM_TESTS),$(TESTS))
QUICK_UNIT_TESTS = $(filter-out $(LONG_TESTS),$(UNIT_TESTS))
QUICK_SYSTEM_TESTS = $(filter-out $(LONG_TESTS),$(SYSTEM_TESTS))
QUICK_TIER = $(QUICK_UNIT_TESTS) $(QUICK_SYSTEM_TESTS)
LONG_TIER = $(sort $(LONG_TESTS))
RIG_TESTS = $(call tests_that_source,rig/rig)
# Sanitized builds have no console, and would take too long for the stored data of all releases.
ASAN_RIG_TESTS = $(filter-out $(LONG_TESTS) tests/console/% tests/stored/%,$(RIG_TESTS))
ASAN_TESTS = $(sort $(UNIT_TESTS) $(ASAN_RIG_TESTS))
# These stand for them in CI, which runs them only under the address sanitizer.
ASAN_SAMPLE = tests/access/test-rights.sh tests/backup/test-scrub-data.sh \
	tests/devices/test-devices.sh tests/guards/test-replicas.sh tests/import/test-import.sh \
	tests/history/test-every-change.sh tests/migration/test-evacuate.sh
QUICK_ASAN_TESTS = $(sort $(filter-out $(SLOW_UNDER_ASAN) $(RIG_TESTS),$(QUICK_UNIT_TESTS)) \
	$(ASAN_SAMPLE))
# These call no program but those of NAME.needs, so the thread sanitizer builds nothing else.
QUICK_THREAD_TESTS = $(filter-out $(LONG_TESTS) $(SLOW_UNDER_TSAN),$(THREAD_TESTS))

# The README's `./setup check`: a part of the quick tier that needs only the `basic` packages, and
# at most 480 s of CPU time.  The demo formats, mounts, migrates and fails over.
BASIC_SYSTEM_TESTS = tests/lab/test-demo-quick.sh tests/vmfs/test-file-data.sh \
	tests/backup/test-backup.sh
# These need other packages, check the tree rather than the product, or take long.
NOT_BASIC = $(tree_tests) tests/test-wording.sh tests/guards/test-table.sh tests/release/% \
	tests/sim/% tests/lab/test-chaos.sh tests/cli/test-botella.sh tests/daemon/test-dispatch.sh \
	tests/cluster/fuzz-roster tests/vmfs/fuzz-tree
BASIC_TIER = $(filter-out $(NOT_BASIC),$(QUICK_UNIT_TESTS)) $(BASIC_SYSTEM_TESTS)
# CI runs these before or after the plain build's quick tier.
CI_RUNS_ELSEWHERE = $(BASIC_TIER) $(ASAN_SAMPLE)

# The time limit of the test whose log is being made.  It only ends a test that hangs.
test_seconds = $(if $(filter $(@:.log=) $(@:.log=.sh),$(LONG_TIER)),7200,900)

# These boot Linux, run a browser, or compute for a long time.  One of them runs per core.
BUSY_TESTS = $(filter tests/lab/test-demo% tests/lab/test-lab-% tests/model-based/%.sh \
	tests/torture/%.sh tests/console/%.sh %-lio.sh,$(TESTS)) \
	$(call tests_that_source,rig/linux) tests/lun/block-guest.sh tests/vmfs/bypass-guest.sh \
	$(call scripts,daemon,cluster-view random-verbs) \
	$(call scripts,monitor,debian-agent lab-vmware) tests/import/test-vsphere-boot.sh \
	tests/alarms/test-watchdog.sh tests/files/test-libguestfs.sh tests/import/test-boot.sh \
	tests/interfaces/test-kinds.sh tests/migration/test-upgrade.sh tests/qualify/test-arrays.sh \
	tests/templates/test-cloud-init.sh tests/zones/test-uplinks.sh tests/devices/test-move-vhost.sh \
	tests/release/test-guest.sh tests/hypervisor/test-guest tests/operations/test-join-many.sh \
	tests/hypervisor/test-qemu-trouble.sh

# These emulate several machines, which need all cores to keep their heartbeats.
ALONE_TESTS = $(HOSTS_TESTS) $(KVM_TESTS) tests/xen/test-xen.sh tests/nvme/test-nvme.sh \
	tests/release/test-cluster.sh tests/release/test-esxi.sh \
	tests/lab/test-transports.sh tests/qualify/test-multipath.sh
# This one measures the load of the CPUs.
ALONE_TESTS += tests/balance/test-busy.sh
# These compare the whole machine before and after: its files, or its number of inodes.
ALONE_TESTS += tests/lab/test-demo.sh tests/lab/test-lab-clean.sh tests/sites/test-maximums.sh

# What tests call.  The simulator is built only for its own tests.
TEST_HELPERS = $(filter-out $(TESTS) sim/botella-sim,$(check_PROGRAMS))
NAMED_TESTS = $(LONG_TESTS) $(THREAD_TESTS) $(SLOW_UNDER_ASAN) $(ASAN_SAMPLE) \
	$(SLOW_UNDER_TSAN) $(BUSY_TESTS) $(ALONE_TESTS) $(TRIXIE_TESTS) $(BASIC_SYSTEM_TESTS)

# A rule for NAME.needs lists what else the script NAME.sh needs to have been built.
%.needs:
	@:

# `make list-VARIABLE` prints one word per line; named-VARIABLE puts the name before each.
named-%:
	@printf '$* %s\n' $($*)
list-%:
	@$(if $(strip $($*)),printf '%s\n' $($*),:)

check-unit:
	@$(top_srcdir)/tests/run.sh $(UNIT_TESTS)
check-threads:
	@$(top_srcdir)/tests/run.sh $(THREAD_TESTS)
check-system:
	@$(top_srcdir)/tests/run.sh $(SYSTEM_TESTS)
.PHONY: check-unit check-threads check-system
