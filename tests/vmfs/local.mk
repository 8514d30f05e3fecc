# SPDX-License-Identifier: GPL-2.0-or-later
VMFS_TEST_LIBS = $(VMFS_LIBS) $(LOCK_LIBS) tests/lun/libmemory.a $(LUN_LIBS) $(BASE_LIBS) $(BLKID_LIBS) $(TEST_LIBS)
vmfs_samples = tests/vmfs/sample.c tests/vmfs/sample.h
vmfs_format_tests = tests/vmfs/test-format tests/vmfs/fuzz-block
check_PROGRAMS += $(vmfs_format_tests)
TESTS += $(vmfs_format_tests)
tests_vmfs_test_format_SOURCES = tests/vmfs/test-format.c $(vmfs_samples)
tests_vmfs_test_format_LDADD = $(VMFS_TEST_LIBS)
tests_vmfs_fuzz_block_SOURCES = tests/vmfs/fuzz-block.c $(vmfs_samples)
tests_vmfs_fuzz_block_LDADD = $(VMFS_TEST_LIBS)
vmfs_volume_fixture = tests/vmfs/volume_fixture.c tests/vmfs/volume_fixture.h \
	tests/vmfs/fake_lockspace.c tests/vmfs/fake_lockspace.h tests/vmfs/ram_lun.c tests/vmfs/ram_lun.h
include tests/vmfs/journal.mk

# Trees.  Each program twice: -small with the sources compiled for small nodes.
vmfs_tree_fake = tests/vmfs/fake_core.c tests/vmfs/fake_core.h
vmfs_tree_model = $(vmfs_tree_fake) tests/vmfs/tree_model.c tests/vmfs/tree_model.h \
	tests/vmfs/tree_walk.c tests/vmfs/tree_walk.h
vmfs_tree_sources = tests/vmfs/small.h vmfs/tree/cut.c vmfs/tree/dead.c vmfs/tree/extents.c vmfs/tree/leaf.c vmfs/space/list.c vmfs/tree/node.c \
	vmfs/tree/snap.c vmfs/tree/snapdiff.c vmfs/tree/snaptable.c
vmfs_small_flags = -include $(srcdir)/tests/vmfs/small.h $(AM_CPPFLAGS)
vmfs_tree_tests = tests/vmfs/test-extents tests/vmfs/test-extents-small tests/vmfs/test-snap tests/vmfs/test-snap-small \
	tests/vmfs/test-dir tests/vmfs/test-dir-small
check_PROGRAMS += $(vmfs_tree_tests)
TESTS += $(vmfs_tree_tests)
tests_vmfs_test_extents_SOURCES = tests/vmfs/test-extents.c $(vmfs_tree_model)
tests_vmfs_test_extents_LDADD = $(VMFS_TEST_LIBS)
tests_vmfs_test_extents_small_SOURCES = tests/vmfs/test-extents.c $(vmfs_tree_model) $(vmfs_tree_sources)
tests_vmfs_test_extents_small_CPPFLAGS = $(vmfs_small_flags)
tests_vmfs_test_extents_small_LDADD = $(VMFS_TEST_LIBS)
tests_vmfs_test_snap_SOURCES = tests/vmfs/test-snap.c $(vmfs_tree_model)
tests_vmfs_test_snap_LDADD = $(VMFS_TEST_LIBS)
tests_vmfs_test_snap_small_SOURCES = tests/vmfs/test-snap.c $(vmfs_tree_model) $(vmfs_tree_sources)
tests_vmfs_test_snap_small_CPPFLAGS = $(vmfs_small_flags)
tests_vmfs_test_snap_small_LDADD = $(VMFS_TEST_LIBS)
tests_vmfs_test_dir_SOURCES = tests/vmfs/test-dir.c $(vmfs_tree_fake)
tests_vmfs_test_dir_LDADD = $(VMFS_TEST_LIBS)
tests_vmfs_test_dir_small_SOURCES = tests/vmfs/test-dir.c tests/vmfs/small_hash.c $(vmfs_tree_fake) $(vmfs_tree_sources) vmfs/tree/dir.c
tests_vmfs_test_dir_small_CPPFLAGS = $(vmfs_small_flags)
tests_vmfs_test_dir_small_LDADD = $(VMFS_TEST_LIBS)
check_PROGRAMS += tests/vmfs/fuzz-tree
TESTS += tests/vmfs/fuzz-tree
tests_vmfs_fuzz_tree_SOURCES = tests/vmfs/fuzz-tree.c tests/vmfs/small_hash.c $(vmfs_tree_model) $(vmfs_tree_sources) vmfs/tree/dir.c \
	$(FUZZ_DRIVER)
tests_vmfs_fuzz_tree_CPPFLAGS = $(vmfs_small_flags)
tests_vmfs_fuzz_tree_LDADD = $(VMFS_TEST_LIBS)
check_PROGRAMS += tests/vmfs/test-tree-crash
TESTS += tests/vmfs/test-tree-crash
tests_vmfs_test_tree_crash_SOURCES = tests/vmfs/test-tree-crash.c tests/vmfs/tree_walk.c tests/vmfs/tree_walk.h \
	tests/vmfs/space_check.c tests/vmfs/space_check.h $(vmfs_volume_fixture)
tests_vmfs_test_tree_crash_LDADD = $(VMFS_TEST_LIBS)

include tests/vmfs/files.mk

# Space.
vmfs_space_check = tests/vmfs/space_check.c tests/vmfs/space_check.h
vmfs_space_tests = tests/vmfs/test-group tests/vmfs/test-space-crash tests/vmfs/test-mkfs tests/vmfs/test-super
check_PROGRAMS += $(vmfs_space_tests)
TESTS += $(vmfs_space_tests)
tests_vmfs_test_group_SOURCES = tests/vmfs/test-group.c $(vmfs_space_check) $(vmfs_volume_fixture)
tests_vmfs_test_group_LDADD = $(VMFS_TEST_LIBS)
tests_vmfs_test_space_crash_SOURCES = tests/vmfs/test-space-crash.c $(vmfs_space_check) $(vmfs_volume_fixture)
tests_vmfs_test_space_crash_LDADD = $(VMFS_TEST_LIBS)
tests_vmfs_test_mkfs_SOURCES = tests/vmfs/test-mkfs.c $(vmfs_space_check) $(vmfs_volume_fixture)
tests_vmfs_test_mkfs_LDADD = $(VMFS_TEST_LIBS)
tests_vmfs_test_super_SOURCES = tests/vmfs/test-super.c $(vmfs_samples) tests/vmfs/ram_lun.c tests/vmfs/ram_lun.h
tests_vmfs_test_super_LDADD = $(VMFS_TEST_LIBS)
dist_check_SCRIPTS += tests/vmfs/test-mkfs-program.sh
TESTS += tests/vmfs/test-mkfs-program.sh
EXTRA_DIST += tests/vmfs/image.sh tests/vmfs/list-files.sh
dist_check_SCRIPTS += tests/vmfs/test-dumper.sh tests/vmfs/dump-volume.pl tests/vmfs/test-paths.sh
SYSTEM_TESTS += tests/vmfs/test-dumper.sh tests/vmfs/test-paths.sh
vmfs_block_samples = tests/vmfs/block_samples.c tests/vmfs/block_samples.h $(vmfs_mount_fixture)
vmfs_repair_fixture = tests/vmfs/repair_fixture.c tests/vmfs/repair_fixture.h $(vmfs_block_samples)
vmfs_fsck_tests = tests/vmfs/test-debug tests/vmfs/test-fsck tests/vmfs/test-repair tests/vmfs/test-repair-space
check_PROGRAMS += $(vmfs_fsck_tests)
TESTS += $(vmfs_fsck_tests)
tests_vmfs_test_debug_SOURCES = tests/vmfs/test-debug.c $(vmfs_block_samples)
tests_vmfs_test_debug_LDADD = $(VMFS_TEST_LIBS)
tests_vmfs_test_fsck_SOURCES = tests/vmfs/test-fsck.c $(vmfs_block_samples)
tests_vmfs_test_fsck_LDADD = $(VMFS_TEST_LIBS)
tests_vmfs_test_repair_SOURCES = tests/vmfs/test-repair.c vmfs/fsck/fsck_recover.c $(vmfs_repair_fixture)
tests_vmfs_test_repair_LDADD = $(VMFS_TEST_LIBS)
tests_vmfs_test_repair_space_SOURCES = tests/vmfs/test-repair-space.c $(vmfs_repair_fixture)
tests_vmfs_test_repair_space_LDADD = $(VMFS_TEST_LIBS)
check_PROGRAMS += tests/vmfs/test-scrub
TESTS += tests/vmfs/test-scrub
THREAD_TESTS += tests/vmfs/test-scrub
tests_vmfs_test_scrub_SOURCES = tests/vmfs/test-scrub.c $(vmfs_block_samples)
tests_vmfs_test_scrub_LDADD = $(VMFS_TEST_LIBS)

check_PROGRAMS += tests/vmfs/test-mirror
TESTS += tests/vmfs/test-mirror tests/vmfs/test-mirror-crash.sh
LONG_TESTS += tests/vmfs/test-mirror-crash.sh
THREAD_TESTS += tests/vmfs/test-mirror
EXTRA_DIST += tests/vmfs/test-mirror-crash.sh
vmfs_mirror_fixture = tests/vmfs/mirror_fixture.c tests/vmfs/mirror_fixture.h $(vmfs_block_samples)
tests_vmfs_test_mirror_SOURCES = tests/vmfs/test-mirror.c $(vmfs_mirror_fixture)
tests_vmfs_test_mirror_LDADD = $(VMFS_TEST_LIBS)
check_PROGRAMS += tests/vmfs/test-upkeep
TESTS += tests/vmfs/test-upkeep
THREAD_TESTS += tests/vmfs/test-upkeep
tests_vmfs_test_upkeep_SOURCES = tests/vmfs/test-upkeep.c $(vmfs_mirror_fixture)
tests_vmfs_test_upkeep_LDADD = $(VMFS_TEST_LIBS)
tests/vmfs/test-mirror-crash.needs: tests/vmfs/test-snapshot-crash$(EXEEXT) tests/vmfs/test-clone$(EXEEXT)

check_PROGRAMS += tests/vmfs/test-logbook tests/vmfs/test-doubt-notes
TESTS += tests/vmfs/test-logbook tests/vmfs/test-doubt-notes
tests_vmfs_test_doubt_notes_SOURCES = tests/vmfs/test-doubt-notes.c $(vmfs_mount_fixture)
tests_vmfs_test_doubt_notes_LDADD = $(VMFS_TEST_LIBS)
tests_vmfs_test_logbook_SOURCES = tests/vmfs/test-logbook.c $(vmfs_samples) \
	tests/vmfs/ram_lun.c tests/vmfs/ram_lun.h
tests_vmfs_test_logbook_LDADD = $(VMFS_TEST_LIBS)

check_PROGRAMS += tests/vmfs/test-patrol
TESTS += tests/vmfs/test-patrol
tests_vmfs_test_patrol_SOURCES = tests/vmfs/test-patrol.c vmfs/mount/patrol_step.c
tests_vmfs_test_patrol_LDADD = $(BASE_LIBS) $(TEST_LIBS)

# Fuzz targets whose corpora are run.
vmfs_fuzz = tests/vmfs/fuzz-doubts tests/vmfs/fuzz-image tests/vmfs/fuzz-super tests/vmfs/fuzz-vhost
check_PROGRAMS += $(vmfs_fuzz)
TESTS += $(vmfs_fuzz)
EXTRA_DIST += tests/vmfs/volume.deflate
tests_vmfs_fuzz_image_SOURCES = tests/vmfs/fuzz-image.c tests/vmfs/use_volume.c tests/vmfs/use_volume.h $(FUZZ_DRIVER) \
	vmfs/fsck/fsck_recover.c $(vmfs_block_samples)
tests_vmfs_fuzz_image_LDADD = $(VMFS_TEST_LIBS)
tests_vmfs_fuzz_vhost_SOURCES = tests/vmfs/fuzz-vhost.c tests/vmfs/vhost_guest.c tests/vmfs/vhost_guest.h $(FUZZ_DRIVER) \
	$(vmfs_mount_fixture)
tests_vmfs_fuzz_vhost_LDADD = $(VMFS_TEST_LIBS)
tests_vmfs_fuzz_doubts_SOURCES = tests/vmfs/fuzz-doubts.c $(FUZZ_DRIVER) $(vmfs_samples)
tests_vmfs_fuzz_doubts_LDADD = $(VMFS_TEST_LIBS)
tests_vmfs_fuzz_super_SOURCES = tests/vmfs/fuzz-super.c $(FUZZ_DRIVER) $(vmfs_samples)
tests_vmfs_fuzz_super_LDADD = $(VMFS_TEST_LIBS)

SYSTEM_TESTS += tests/vmfs/test-previous-journal.sh
LONG_TESTS += tests/vmfs/test-previous-journal.sh
EXTRA_DIST += tests/vmfs/test-previous-journal.sh

SYSTEM_TESTS += tests/vmfs/test-repair-mounted.sh
EXTRA_DIST += tests/vmfs/test-repair-mounted.sh

# Damage to a range of the LUN.
check_PROGRAMS += tests/vmfs/test-ranges
TESTS += tests/vmfs/test-ranges
tests_vmfs_test_ranges_SOURCES = tests/vmfs/test-ranges.c tests/vmfs/ranges.h \
	tests/vmfs/ranges_census.c tests/vmfs/ranges_judge.c tests/vmfs/ranges_live.c tests/vmfs/ranges_lun.c \
	tests/vmfs/ranges_volume.c vmfs/fsck/fsck_recover.c $(vmfs_mount_fixture)
tests_vmfs_test_ranges_LDADD = $(VMFS_TEST_LIBS)
SYSTEM_TESTS += tests/vmfs/test-gpt.sh
EXTRA_DIST += tests/vmfs/test-gpt.sh

SYSTEM_TESTS += tests/vmfs/test-damaged-copy.sh
EXTRA_DIST += tests/vmfs/test-damaged-copy.sh
vmfs_range_scripts = tests/vmfs/test-overwritten.sh tests/vmfs/test-ranges-all.sh
SYSTEM_TESTS += $(vmfs_range_scripts)
LONG_TESTS += $(vmfs_range_scripts)
EXTRA_DIST += $(vmfs_range_scripts)
tests/vmfs/test-ranges-all.needs: tests/vmfs/test-ranges$(EXEEXT)

check_PROGRAMS += tests/vmfs/test-flow
TESTS += tests/vmfs/test-flow
tests_vmfs_test_flow_LDADD = $(VMFS_LIBS) $(BASE_LIBS) $(TEST_LIBS)
tests_vmfs_test_flow_LDFLAGS = $(AM_LDFLAGS) -Wl,--wrap=clock_now_ns
