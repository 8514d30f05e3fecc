# SPDX-License-Identifier: GPL-2.0-or-later
check_PROGRAMS += tests/snapshots/test-tree tests/snapshots/test-memory-file
TESTS += tests/snapshots/test-tree tests/snapshots/test-memory-file
tests_snapshots_test_tree_LDADD = $(HYPERVISOR_LIBS) $(TEST_LIBS)
tests_snapshots_test_memory_file_LDADD = $(HYPERVISOR_LIBS) $(TEST_LIBS)
snapshot_tests = tests/snapshots/test-memory.sh tests/snapshots/test-memory-faults.sh \
	tests/snapshots/test-notes.sh tests/snapshots/test-quiesce-volumes.sh \
	tests/snapshots/test-suspended.sh tests/snapshots/test-deleted.sh
dist_check_SCRIPTS += $(snapshot_tests)
SYSTEM_TESTS += $(snapshot_tests)
EXTRA_DIST += tests/snapshots/common.sh
check_PROGRAMS += tests/snapshots/fuzz-notes
TESTS += tests/snapshots/fuzz-notes
tests_snapshots_fuzz_notes_SOURCES = tests/snapshots/fuzz-notes.c $(FUZZ_DRIVER)
tests_snapshots_fuzz_notes_LDADD = $(HYPERVISOR_LIBS)
EXTRA_DIST += tests/snapshots/corpus
SYSTEM_TESTS += tests/console/test-snapshot-page.sh
EXTRA_DIST += tests/console/test-snapshot-page.sh tests/console/snapshots.mjs
