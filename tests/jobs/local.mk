# SPDX-License-Identifier: GPL-2.0-or-later
check_PROGRAMS += tests/jobs/test-target tests/jobs/target-shell
TESTS += tests/jobs/test-target
THREAD_TESTS += tests/jobs/test-target
tests_jobs_test_target_LDADD = $(BACKUP_TARGET_LIBS) $(BASE_LIBS) $(TEST_LIBS)
tests_jobs_target_shell_LDADD = $(BACKUP_TARGET_LIBS) $(BASE_LIBS)

target_tests = tests/jobs/test-target-directory.sh tests/jobs/test-target-smb.sh \
	tests/jobs/test-target-nfs.sh tests/jobs/test-target-ftp.sh tests/jobs/test-target-ftps.sh \
	tests/jobs/test-target-sftp.sh
SYSTEM_TESTS += $(target_tests)
dist_check_SCRIPTS += $(target_tests)
EXTRA_DIST += tests/jobs/servers.sh tests/jobs/target-faults.sh
