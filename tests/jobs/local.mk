# SPDX-License-Identifier: GPL-2.0-or-later
check_PROGRAMS += tests/jobs/test-target
TESTS += tests/jobs/test-target
THREAD_TESTS += tests/jobs/test-target
tests_jobs_test_target_LDADD = $(BACKUP_TARGET_LIBS) $(BASE_LIBS) $(TEST_LIBS)
