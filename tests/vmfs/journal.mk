# SPDX-License-Identifier: GPL-2.0-or-later
# Cache, locks, transactions, journal.
vmfs_journal_tests = tests/vmfs/test-journal tests/vmfs/test-journal-crash tests/vmfs/test-journal-merge tests/vmfs/test-replay \
	tests/vmfs/test-tx tests/vmfs/test-vlock tests/vmfs/test-vlock-readers
check_PROGRAMS += $(vmfs_journal_tests)
TESTS += $(vmfs_journal_tests)
# Without the crash test: thousands of replays, of which each is one thread's.
THREAD_TESTS += $(filter-out %-crash,$(vmfs_journal_tests))
tests_vmfs_test_journal_crash_SOURCES = tests/vmfs/test-journal-crash.c $(vmfs_volume_fixture)
tests_vmfs_test_journal_crash_LDADD = $(VMFS_TEST_LIBS)
tests_vmfs_test_journal_merge_LDADD = $(VMFS_TEST_LIBS)
tests_vmfs_test_tx_SOURCES = tests/vmfs/test-tx.c $(vmfs_volume_fixture)
tests_vmfs_test_tx_LDADD = $(VMFS_TEST_LIBS)
tests_vmfs_test_vlock_SOURCES = tests/vmfs/test-vlock.c tests/vmfs/vlock_fixture.h $(vmfs_volume_fixture)
tests_vmfs_test_vlock_LDADD = $(VMFS_TEST_LIBS)
tests_vmfs_test_vlock_readers_SOURCES = tests/vmfs/test-vlock-readers.c $(vmfs_volume_fixture)
tests_vmfs_test_vlock_readers_LDADD = $(VMFS_TEST_LIBS)
tests_vmfs_test_journal_SOURCES = tests/vmfs/test-journal.c $(vmfs_volume_fixture)
tests_vmfs_test_journal_LDADD = $(VMFS_TEST_LIBS)
tests_vmfs_test_replay_SOURCES = tests/vmfs/test-replay.c $(vmfs_volume_fixture)
tests_vmfs_test_replay_LDADD = $(VMFS_TEST_LIBS)
# The fuzz target with its corpus.
check_PROGRAMS += tests/vmfs/fuzz-journal
TESTS += tests/vmfs/fuzz-journal.sh
EXTRA_DIST += tests/vmfs/fuzz-journal.sh tests/vmfs/corpus
tests_vmfs_fuzz_journal_SOURCES = tests/vmfs/fuzz-journal.c $(vmfs_samples)
tests_vmfs_fuzz_journal_LDADD = $(VMFS_TEST_LIBS)
