# SPDX-License-Identifier: GPL-2.0-or-later
# Which tests run when (docs/internals/testing.md).  tests/test-tiers.sh checks these lists.

QUICK_SYSTEM_TESTS += tests/lab/test-demo-quick.sh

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
	tests/sim/test-mutations.sh tests/models/test-models.sh

# Quick tests that run under this sanitizer only without --quick: they mostly wait for timeouts,
# become slow with it, or run no compiled code.
SLOW_UNDER_ASAN = $(tree_tests) tests/test-wording.sh tests/lab/test-chaos.sh \
	$(addprefix tests/lun/test-,block iscsi probe) \
	$(addprefix tests/lock/test-,caw-watch hiccups lockspace outage power registrations) \
	$(addprefix tests/vmfs/test-,dir dir-small flock group many orphan places scrub vhost) \
	tests/vmfs/fuzz-tree tests/sim/test-seeds.sh \
	tests/cluster/fuzz-roster tests/cluster/test-ring-corosync.sh \
	tests/migrate/test-migration tests/cli/test-botella.sh
SLOW_UNDER_TSAN = tests/lun/test-block tests/lun/test-probe \
	$(addprefix tests/lock/test-,lockspace lost-places) \
	$(addprefix tests/vmfs/test-,full many names orphan pairs partial places replay scrub) \
	$(addprefix tests/vmfs/test-,flock snapshot vhost xattr) tests/backup/test-chain

# Long tests that have failed on Debian 13 while they passed on Debian 12.  --full runs them there.
TRIXIE_TESTS = tests/access/test-directory.sh tests/hypervisor/test-firmware.sh \
	tests/console/test-pages.sh \
	tests/ansible/test-modules.sh tests/files/test-libguestfs.sh tests/vmfs/test-libvirt.sh \
	tests/vmfs/bypass-guest.sh tests/lun/block-guest.sh tests/devices/test-hotplug.sh \
	tests/ansible/test-sanity.sh tests/import/test-virtio.sh tests/cli/test-copy.sh \
	$(addprefix tests/jobs/test-,backup-s3.sh target-s3.sh target-nfs.sh target-replies.sh)

UNIT_TESTS = $(filter-out $(SYSTEM_TESTS),$(TESTS))
QUICK_UNIT_TESTS = $(filter-out $(LONG_TESTS),$(UNIT_TESTS))
QUICK_TIER = $(QUICK_UNIT_TESTS) $(QUICK_SYSTEM_TESTS)
LONG_TIER = $(sort $(LONG_TESTS) $(filter-out $(QUICK_SYSTEM_TESTS),$(SYSTEM_TESTS)))
QUICK_ASAN_TESTS = $(filter-out $(SLOW_UNDER_ASAN),$(QUICK_UNIT_TESTS))
QUICK_THREAD_TESTS = $(filter-out $(LONG_TESTS) $(SLOW_UNDER_TSAN),$(THREAD_TESTS))

# The time limit of the test whose log is being made.  It only ends a test that hangs.
test_seconds = $(if $(filter $(@:.log=) $(@:.log=.sh),$(LONG_TIER)),7200,900)

SERIAL_TESTS = $(filter $(ALONE) $(SYSTEM_TESTS),$(TESTS))
PARALLEL_TESTS = $(filter-out $(SERIAL_TESTS),$(TESTS))
# Most system tests spend their time waiting, so they run in two lanes, in two stages.  First the
# one that is nearly idle, beside those that need all cores or compare the machine before and after.
STAGE1_LANE1 = tests/lab/test-lab-outage.sh
STAGE1_LANE2 = tests/lab/test-demo.sh $(HOSTS_TESTS) tests/lab/test-lab-clean.sh \
	tests/xen/test-xen.sh tests/nvme/test-nvme.sh $(KVM_TESTS) tests/lab/test-demo-quick.sh
# Then those that use the lab or only storage, beside those that start guests outside of the lab.
stage2_tests = $(filter-out $(STAGE1_LANE1) $(STAGE1_LANE2),$(SYSTEM_TESTS))
STAGE2_LANE1 = $(filter tests/lab/% tests/lun/% tests/lock/% tests/vmfs/% \
	tests/console/test-story.sh tests/console/test-first-day.sh \
	tests/monitor/test-lab-vmware.sh tests/model-based/test-fixed-seed.sh \
	tests/torture/test-torture.sh \
	tests/daemon/test-cluster-view.sh tests/daemon/test-random-verbs.sh,$(stage2_tests))
STAGE2_LANE2 = $(filter-out $(STAGE2_LANE1),$(stage2_tests))
LANE_TESTS = $(STAGE1_LANE1) $(STAGE1_LANE2) $(STAGE2_LANE1) $(STAGE2_LANE2)

# What tests call.  The simulator is built only for its own tests.
TEST_HELPERS = $(filter-out $(TESTS) sim/botella-sim,$(check_PROGRAMS))
NAMED_TESTS = $(LONG_TESTS) $(QUICK_SYSTEM_TESTS) $(THREAD_TESTS) $(SLOW_UNDER_ASAN) \
	$(SLOW_UNDER_TSAN) $(STAGE1_LANE1) $(STAGE1_LANE2) $(TRIXIE_TESTS)

# `make list-VARIABLE` prints one word per line.
list-%:
	@$(if $(strip $($*)),printf '%s\n' $($*),:)

check-unit:
	@$(top_srcdir)/tests/run.sh $(UNIT_TESTS)
check-threads:
	@$(top_srcdir)/tests/run.sh $(THREAD_TESTS)
check-system:
	@$(top_srcdir)/tests/run.sh $(SYSTEM_TESTS)
.PHONY: check-unit check-threads check-system
