# SPDX-License-Identifier: GPL-2.0-or-later
# Files, names, guests, whole mounts.
vmfs_file_tests = tests/vmfs/test-bypass tests/vmfs/test-clone tests/vmfs/test-damage tests/vmfs/test-data tests/vmfs/test-first tests/vmfs/test-flock tests/vmfs/test-flush tests/vmfs/test-fuse-scan tests/vmfs/test-fuse \
	tests/vmfs/test-flock-image tests/vmfs/test-fuse-data tests/vmfs/test-unheld tests/vmfs/test-loads tests/vmfs/test-first-cost \
	tests/vmfs/test-fuse-flock tests/vmfs/test-fuse-hurry tests/vmfs/test-fuse-readers tests/vmfs/test-fuse-relay tests/vmfs/test-grow tests/vmfs/test-guest tests/vmfs/test-io-errors \
	tests/vmfs/test-abort tests/vmfs/test-ageing \
	tests/vmfs/test-full tests/vmfs/test-overlap \
	tests/vmfs/test-many tests/vmfs/test-mode tests/vmfs/test-names tests/vmfs/test-places tests/vmfs/test-punch tests/vmfs/test-readcache \
	tests/vmfs/test-data-repair tests/vmfs/test-orphan tests/vmfs/test-pairs tests/vmfs/test-partial tests/vmfs/test-relay tests/vmfs/test-resign tests/vmfs/test-snapshot tests/vmfs/test-snapshot-crash tests/vmfs/test-spans tests/vmfs/test-together tests/vmfs/test-unmount tests/vmfs/test-vhost tests/vmfs/test-vhost-dirty tests/vmfs/test-xattr
vmfs_mount_fixture = tests/vmfs/mount_fixture.c tests/vmfs/mount_fixture.h \
	tests/vmfs/fake_lockspace.c tests/vmfs/fake_lockspace.h tests/vmfs/ram_lun.c tests/vmfs/ram_lun.h
check_PROGRAMS += $(vmfs_file_tests) tests/vmfs/exercise tests/vmfs/posix
TESTS += $(vmfs_file_tests)
# Those that mount hundreds of times run for minutes under the thread sanitizer.
THREAD_TESTS += $(filter-out %/test-ageing %/test-clone %/test-first-cost %/test-io-errors %/test-resign %/test-snapshot-crash,$(vmfs_file_tests))
SYSTEM_TESTS += tests/vmfs/test-bad-input.sh tests/vmfs/test-growing.sh tests/vmfs/test-mount.sh tests/vmfs/test-pause.sh tests/vmfs/test-posix.sh tests/vmfs/test-snapshots.sh \
	tests/vmfs/test-unmap.sh tests/vmfs/test-unmap-lio.sh
EXTRA_DIST += tests/vmfs/test-bad-input.sh tests/vmfs/test-growing.sh tests/vmfs/test-mount.sh tests/vmfs/test-pause.sh tests/vmfs/test-posix.sh tests/vmfs/test-snapshots.sh \
	tests/vmfs/test-unmap.sh tests/vmfs/test-unmap-lio.sh
tests_vmfs_test_bypass_SOURCES = tests/vmfs/test-bypass.c $(vmfs_mount_fixture)
tests_vmfs_test_bypass_LDADD = $(VMFS_TEST_LIBS)
tests_vmfs_test_vhost_SOURCES = tests/vmfs/test-vhost.c tests/vmfs/vhost_guest.c tests/vmfs/vhost_guest.h $(vmfs_mount_fixture)
tests_vmfs_test_vhost_LDADD = $(VMFS_TEST_LIBS)
tests_vmfs_test_vhost_dirty_LDADD = $(VMFS_TEST_LIBS)
tests_vmfs_test_clone_SOURCES = tests/vmfs/test-clone.c tests/vmfs/clone_model.c tests/vmfs/clone_model.h \
	$(vmfs_mount_fixture)
tests_vmfs_test_clone_LDADD = $(VMFS_TEST_LIBS)
tests_vmfs_test_damage_SOURCES = tests/vmfs/test-damage.c $(vmfs_mount_fixture)
tests_vmfs_test_damage_LDADD = $(VMFS_TEST_LIBS)
tests_vmfs_test_data_SOURCES = tests/vmfs/test-data.c tests/vmfs/fake_core.c tests/vmfs/fake_core.h \
	tests/vmfs/fake_locks.c tests/vmfs/fake_locks.h
tests_vmfs_test_data_LDADD = $(VMFS_TEST_LIBS)
tests_vmfs_test_first_SOURCES = tests/vmfs/test-first.c $(vmfs_mount_fixture)
tests_vmfs_test_first_LDADD = $(VMFS_TEST_LIBS)
tests_vmfs_test_loads_SOURCES = tests/vmfs/test-loads.c $(vmfs_mount_fixture)
tests_vmfs_test_loads_LDADD = $(VMFS_TEST_LIBS)
tests_vmfs_test_first_cost_SOURCES = tests/vmfs/test-first-cost.c $(vmfs_mount_fixture)
tests_vmfs_test_first_cost_LDADD = $(VMFS_TEST_LIBS)
tests_vmfs_test_unheld_SOURCES = tests/vmfs/test-unheld.c $(vmfs_mount_fixture)
tests_vmfs_test_unheld_LDADD = $(VMFS_TEST_LIBS)
check_PROGRAMS += tests/vmfs/test-undo
TESTS += tests/vmfs/test-undo
tests_vmfs_test_undo_SOURCES = tests/vmfs/test-undo.c $(vmfs_mount_fixture)
tests_vmfs_test_undo_LDADD = $(VMFS_TEST_LIBS)
tests_vmfs_test_pairs_SOURCES = tests/vmfs/test-pairs.c $(vmfs_mount_fixture)
tests_vmfs_test_pairs_LDADD = $(VMFS_TEST_LIBS)
tests_vmfs_test_data_repair_SOURCES = tests/vmfs/test-data-repair.c $(vmfs_mount_fixture)
tests_vmfs_test_data_repair_LDADD = $(VMFS_TEST_LIBS)
tests_vmfs_test_partial_SOURCES = tests/vmfs/test-partial.c $(vmfs_mount_fixture)
tests_vmfs_test_partial_LDADD = $(VMFS_TEST_LIBS)
tests_vmfs_test_flock_SOURCES = tests/vmfs/test-flock.c $(vmfs_mount_fixture)
tests_vmfs_test_flock_LDADD = $(VMFS_TEST_LIBS)
tests_vmfs_test_flock_image_SOURCES = tests/vmfs/test-flock-image.c $(vmfs_mount_fixture)
tests_vmfs_test_flock_image_LDADD = $(VMFS_TEST_LIBS)
tests_vmfs_test_flush_LDADD = $(VMFS_TEST_LIBS)
tests_vmfs_test_fuse_flock_SOURCES = tests/vmfs/test-fuse-flock.c vmfs/mount/fuse_flock.c $(vmfs_mount_fixture)
tests_vmfs_test_fuse_flock_LDADD = $(VMFS_TEST_LIBS) $(FUSE_LIBS)
# The front end with the kernel's part played by a socket.
tests_vmfs_test_fuse_data_SOURCES = tests/vmfs/test-fuse-data.c $(vmfs_mount_fixture) vmfs/mount/fuse_data.c vmfs/mount/fuse_flock.c \
	vmfs/mount/fuse_nodes.c vmfs/mount/fuse_op.c vmfs/mount/fuse_request.c vmfs/mount/fuse_statx.c vmfs/mount/fuse_view.c vmfs/mount/fuse_batch.c vmfs/mount/fuse_copy.c vmfs/mount/fuse_xattr.c \
	vmfs/mount/fuse_instant.c vmfs/mount/fuse_scan.c vmfs/mount/fuse_send.c
tests_vmfs_test_fuse_data_LDADD = $(VMFS_TEST_LIBS) $(FUSE_LIBS)
tests_vmfs_test_fuse_hurry_SOURCES = tests/vmfs/test-fuse-hurry.c $(vmfs_mount_fixture) vmfs/mount/fuse_data.c vmfs/mount/fuse_flock.c \
	vmfs/mount/fuse_nodes.c vmfs/mount/fuse_op.c vmfs/mount/fuse_request.c vmfs/mount/fuse_statx.c vmfs/mount/fuse_view.c vmfs/mount/fuse_batch.c vmfs/mount/fuse_copy.c vmfs/mount/fuse_xattr.c \
	vmfs/mount/fuse_instant.c vmfs/mount/fuse_scan.c vmfs/mount/fuse_send.c
tests_vmfs_test_fuse_hurry_LDADD = $(VMFS_TEST_LIBS) $(FUSE_LIBS)
tests_vmfs_test_fuse_SOURCES = tests/vmfs/test-fuse.c $(vmfs_mount_fixture) vmfs/mount/fuse.c vmfs/mount/fuse_data.c vmfs/mount/fuse_flock.c \
	vmfs/mount/fuse_nodes.c vmfs/mount/fuse_op.c vmfs/mount/fuse_request.c vmfs/mount/fuse_statx.c vmfs/mount/fuse_view.c vmfs/mount/fuse_batch.c vmfs/mount/fuse_copy.c vmfs/mount/fuse_xattr.c \
	vmfs/mount/fuse_instant.c vmfs/mount/fuse_scan.c vmfs/mount/fuse_send.c vmfs/mount/fuse_readers.c
tests_vmfs_test_fuse_LDADD = $(VMFS_TEST_LIBS) $(FUSE_LIBS)
tests_vmfs_test_fuse_readers_SOURCES = tests/vmfs/test-fuse-readers.c vmfs/mount/fuse_readers.c
tests_vmfs_test_fuse_readers_LDADD = $(VMFS_TEST_LIBS)
tests_vmfs_test_fuse_scan_SOURCES = tests/vmfs/test-fuse-scan.c vmfs/mount/fuse_scan.c
tests_vmfs_test_fuse_scan_LDADD = $(VMFS_TEST_LIBS)
tests_vmfs_test_fuse_relay_SOURCES = tests/vmfs/test-fuse-relay.c tests/vmfs/ram_lun.c tests/vmfs/ram_lun.h vmfs/mount/fuse_nodes.c \
	vmfs/mount/fuse_request.c vmfs/mount/fuse_send.c
tests_vmfs_test_fuse_relay_LDADD = $(VMFS_TEST_LIBS) $(FUSE_LIBS)
tests_vmfs_test_ageing_SOURCES = tests/vmfs/test-ageing.c $(vmfs_mount_fixture)
tests_vmfs_test_ageing_LDADD = $(VMFS_TEST_LIBS)
tests_vmfs_test_grow_SOURCES = tests/vmfs/test-grow.c $(vmfs_mount_fixture)
tests_vmfs_test_grow_LDADD = $(VMFS_TEST_LIBS)
tests_vmfs_test_full_SOURCES = tests/vmfs/test-full.c $(vmfs_mount_fixture)
tests_vmfs_test_full_LDADD = $(VMFS_TEST_LIBS)
check_PROGRAMS += tests/vmfs/test-thin tests/vmfs/test-twin
TESTS += tests/vmfs/test-thin tests/vmfs/test-twin
tests_vmfs_test_thin_SOURCES = tests/vmfs/test-thin.c $(vmfs_mount_fixture)
tests_vmfs_test_thin_LDADD = $(VMFS_TEST_LIBS)
tests_vmfs_test_twin_SOURCES = tests/vmfs/test-twin.c $(vmfs_mount_fixture)
tests_vmfs_test_twin_LDADD = $(VMFS_TEST_LIBS)
check_PROGRAMS += tests/vmfs/test-lost-locks
TESTS += tests/vmfs/test-lost-locks
THREAD_TESTS += tests/vmfs/test-lost-locks
tests_vmfs_test_lost_locks_SOURCES = tests/vmfs/test-lost-locks.c $(vmfs_mount_fixture)
tests_vmfs_test_lost_locks_LDADD = $(VMFS_TEST_LIBS)
tests_vmfs_test_guest_SOURCES = tests/vmfs/test-guest.c vmfs/mount/ctl_disks.c $(vmfs_mount_fixture)
tests_vmfs_test_guest_LDADD = $(VMFS_TEST_LIBS)
tests_vmfs_test_io_errors_SOURCES = tests/vmfs/test-io-errors.c $(vmfs_mount_fixture)
tests_vmfs_test_io_errors_LDADD = $(VMFS_TEST_LIBS)
tests_vmfs_test_many_SOURCES = tests/vmfs/test-many.c $(vmfs_mount_fixture)
tests_vmfs_test_many_LDADD = $(VMFS_TEST_LIBS)
tests_vmfs_test_unmount_SOURCES = tests/vmfs/test-unmount.c $(vmfs_mount_fixture)
tests_vmfs_test_unmount_LDADD = $(VMFS_TEST_LIBS)
tests_vmfs_test_mode_SOURCES = tests/vmfs/test-mode.c $(vmfs_mount_fixture)
tests_vmfs_test_mode_LDADD = $(VMFS_TEST_LIBS)
tests_vmfs_test_names_SOURCES = tests/vmfs/test-names.c $(vmfs_mount_fixture)
tests_vmfs_test_names_LDADD = $(VMFS_TEST_LIBS)
tests_vmfs_test_places_SOURCES = tests/vmfs/test-places.c $(vmfs_mount_fixture)
tests_vmfs_test_places_LDADD = $(VMFS_TEST_LIBS)
tests_vmfs_test_punch_LDADD = $(VMFS_TEST_LIBS)
tests_vmfs_test_overlap_SOURCES = tests/vmfs/test-overlap.c $(vmfs_mount_fixture)
tests_vmfs_test_overlap_LDADD = $(VMFS_TEST_LIBS)
tests_vmfs_test_orphan_SOURCES = tests/vmfs/test-orphan.c $(vmfs_mount_fixture)
tests_vmfs_test_orphan_LDADD = $(VMFS_TEST_LIBS)
tests_vmfs_test_abort_SOURCES = tests/vmfs/test-abort.c $(vmfs_mount_fixture)
tests_vmfs_test_relay_SOURCES = tests/vmfs/test-relay.c $(vmfs_mount_fixture)
tests_vmfs_test_abort_LDADD = $(VMFS_TEST_LIBS)
tests_vmfs_test_relay_LDADD = $(VMFS_TEST_LIBS)
tests_vmfs_test_resign_SOURCES = tests/vmfs/test-resign.c $(vmfs_mount_fixture)
tests_vmfs_test_resign_LDADD = $(VMFS_TEST_LIBS)
tests_vmfs_test_xattr_SOURCES = tests/vmfs/test-xattr.c $(vmfs_mount_fixture)
tests_vmfs_test_xattr_LDADD = $(VMFS_TEST_LIBS)
tests_vmfs_test_snapshot_SOURCES = tests/vmfs/test-snapshot.c $(vmfs_mount_fixture)
tests_vmfs_test_snapshot_LDADD = $(VMFS_TEST_LIBS)
tests_vmfs_test_snapshot_crash_SOURCES = tests/vmfs/test-snapshot-crash.c $(vmfs_mount_fixture)
tests_vmfs_test_snapshot_crash_LDADD = $(VMFS_TEST_LIBS)
tests_vmfs_test_readcache_LDADD = $(VMFS_TEST_LIBS)
tests_vmfs_test_spans_LDADD = $(VMFS_TEST_LIBS)
tests_vmfs_test_together_SOURCES = tests/vmfs/test-together.c $(vmfs_mount_fixture)
tests_vmfs_test_together_LDADD = $(VMFS_TEST_LIBS)
tests_vmfs_exercise_LDADD = $(BASE_LIBS)
tests_vmfs_posix_SOURCES = tests/vmfs/posix.c tests/vmfs/posix.h tests/vmfs/posix_acls.c tests/vmfs/posix_between.c \
	tests/vmfs/posix_compare.c tests/vmfs/posix_data.c \
	tests/vmfs/posix_locks.c tests/vmfs/posix_maps.c tests/vmfs/posix_modes.c tests/vmfs/posix_names.c \
	tests/vmfs/posix_renames.c tests/vmfs/posix_space.c tests/vmfs/posix_times.c tests/vmfs/posix_xattrs.c

SYSTEM_TESTS += tests/vmfs/test-in-use.sh
EXTRA_DIST += tests/vmfs/test-in-use.sh

# Real mounts, a few seconds each.
vmfs_quick_mount_tests = tests/vmfs/test-file-data.sh tests/vmfs/test-image-locks.sh tests/vmfs/test-umount.sh \
	tests/vmfs/test-read-batch.sh tests/vmfs/test-copies.sh
SYSTEM_TESTS += $(vmfs_quick_mount_tests)
EXTRA_DIST += $(vmfs_quick_mount_tests) tests/vmfs/mounts.sh

SYSTEM_TESTS += tests/vmfs/test-turns-lio.sh
EXTRA_DIST += tests/vmfs/test-turns-lio.sh

SYSTEM_TESTS += tests/vmfs/test-libvirt.sh tests/vmfs/test-standalone.sh
EXTRA_DIST += tests/vmfs/test-libvirt.sh tests/vmfs/test-standalone.sh

# The kernel's way past a mount, in a machine of its own.
check_PROGRAMS += tests/vmfs/bypass-use
tests_vmfs_bypass_use_SOURCES = tests/vmfs/bypass-use.c
tests_vmfs_bypass_use_LDADD = $(LUN_LIBS) $(BASE_LIBS)
SYSTEM_TESTS += tests/vmfs/bypass-guest.sh
EXTRA_DIST += tests/vmfs/bypass-guest.sh tests/vmfs/bypass-init.sh

TESTS += tests/vmfs/test-partial-crash.sh
LONG_TESTS += tests/vmfs/test-partial-crash.sh tests/vmfs/test-ageing
EXTRA_DIST += tests/vmfs/test-partial-crash.sh
tests/vmfs/test-partial-crash.needs: tests/vmfs/test-snapshot-crash$(EXEEXT) tests/vmfs/test-clone$(EXEEXT)

# Errors of the array, with the real lock layer.
check_PROGRAMS += tests/vmfs/test-array-errors
TESTS += tests/vmfs/test-array-errors
SYSTEM_TESTS += tests/vmfs/test-array-errors-all.sh
EXTRA_DIST += tests/vmfs/test-array-errors-all.sh
tests_vmfs_test_array_errors_LDADD = $(VMFS_TEST_LIBS)

check_PROGRAMS += tests/vmfs/test-cost
TESTS += tests/vmfs/test-cost
tests_vmfs_test_cost_SOURCES = tests/vmfs/test-cost.c $(vmfs_mount_fixture)
tests_vmfs_test_cost_LDADD = $(VMFS_TEST_LIBS)
check_PROGRAMS += tests/vmfs/test-reused-place
TESTS += tests/vmfs/test-reused-place
tests_vmfs_test_reused_place_SOURCES = tests/vmfs/test-reused-place.c $(vmfs_mount_fixture)
tests_vmfs_test_reused_place_LDADD = $(VMFS_TEST_LIBS)

check_PROGRAMS += tests/vmfs/test-budget tests/vmfs/test-windows
TESTS += tests/vmfs/test-budget tests/vmfs/test-windows
tests_vmfs_test_budget_SOURCES = tests/vmfs/test-budget.c $(vmfs_mount_fixture)
tests_vmfs_test_budget_LDADD = $(VMFS_TEST_LIBS)
tests_vmfs_test_windows_SOURCES = tests/vmfs/test-windows.c $(vmfs_mount_fixture)
tests_vmfs_test_windows_LDADD = $(VMFS_TEST_LIBS)
