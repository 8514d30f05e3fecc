# SPDX-License-Identifier: GPL-2.0-or-later
backup_tests = tests/backup/test-chain tests/backup/test-retention tests/backup/fuzz-manifest \
	tests/backup/test-overlay
check_PROGRAMS += $(backup_tests)
TESTS += $(backup_tests)
THREAD_TESTS += tests/backup/test-chain tests/backup/test-overlay
backup_test_libs = backup/libbackup.a $(ZSTD_LIBS) $(NETTLE_LIBS) $(BASE_LIBS)
tests_backup_test_chain_SOURCES = tests/backup/test-chain.c backup/jobs/claim.c \
	tests/backup/memory-target.c tests/backup/memory-target.h
tests_backup_test_chain_LDADD = $(backup_test_libs) $(TEST_LIBS)
tests_backup_test_overlay_LDADD = $(backup_test_libs) $(TEST_LIBS)
tests_backup_test_retention_LDADD = $(backup_test_libs) $(TEST_LIBS)
tests_backup_fuzz_manifest_SOURCES = tests/backup/fuzz-manifest.c $(FUZZ_DRIVER)
tests_backup_fuzz_manifest_LDADD = $(backup_test_libs)

backup_scripts = tests/backup/test-backup.sh tests/backup/test-backup-faults.sh \
	tests/backup/test-backup-hosts.sh tests/backup/test-restore-live.sh \
	tests/backup/test-backup-disks.sh tests/backup/test-backup-keeps.sh \
	tests/backup/test-released-owner.sh tests/backup/test-scrub-data.sh \
	tests/backup/test-repair-data.sh tests/backup/test-sums-faults.sh \
	tests/backup/test-backup-trust.sh tests/backup/test-restore-checks.sh
SYSTEM_TESTS += $(backup_scripts)
dist_check_SCRIPTS += $(backup_scripts)
EXTRA_DIST += tests/backup/points.sh tests/backup/corpus tests/backup/format-1

check_PROGRAMS += tests/backup/fuzz-bundle
TESTS += tests/backup/fuzz-bundle
tests_backup_fuzz_bundle_SOURCES = tests/backup/fuzz-bundle.c backup/bundle.c $(FUZZ_DRIVER)
tests_backup_fuzz_bundle_LDADD = zones/libzones.a backup/jobs/libjobs.a $(BACKUP_LIBS) $(CLUSTER_LIBS)
SYSTEM_TESTS += tests/backup/test-rebuild.sh
dist_check_SCRIPTS += tests/backup/test-rebuild.sh

check_PROGRAMS += tests/backup/test-cost
TESTS += tests/backup/test-cost
tests_backup_test_cost_SOURCES = tests/backup/test-cost.c \
	tests/backup/memory-target.c tests/backup/memory-target.h
tests_backup_test_cost_LDADD = $(backup_test_libs) $(TEST_LIBS)

check_PROGRAMS += tests/backup/test-finish
TESTS += tests/backup/test-finish
tests_backup_test_finish_SOURCES = tests/backup/test-finish.c backup/worker/serve.c \
	backup/worker/unfinished.c
tests_backup_test_finish_LDADD = $(backup_botella_backup_LDADD) $(TEST_LIBS)
