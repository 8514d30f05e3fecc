# SPDX-License-Identifier: GPL-2.0-or-later
site_tests = tests/sites/test-site-rules tests/sites/fuzz-site tests/sites/fuzz-wire \
	tests/sites/test-site-arrival tests/sites/test-site-unchanged tests/sites/test-replica-lock \
	tests/sites/test-site-permit
check_PROGRAMS += $(site_tests)
TESTS += $(site_tests)
site_test_libs = sites/libsite.a $(HYPERVISOR_LIBS)
tests_sites_test_site_rules_LDADD = $(site_test_libs) $(TEST_LIBS)
tests_sites_test_site_permit_LDADD = sites/libsite.a $(TEST_LIBS)
tests_sites_test_site_arrival_LDADD = $(site_test_libs) $(TEST_LIBS)
tests_sites_test_site_unchanged_LDADD = sites/libsite.a $(BACKUP_LIBS) $(HYPERVISOR_LIBS) $(TEST_LIBS)
tests_sites_test_replica_lock_SOURCES = tests/sites/test-replica-lock.c sites/replica.c \
	sites/folder.c sites/folder_call.c sites/folder_changes.c sites/point.c \
	backup/jobs/hook.c backup/worker/changes.c backup/worker/job.c
tests_sites_test_replica_lock_LDADD = $(backup_botella_backup_LDADD) $(TEST_LIBS)
tests_sites_fuzz_site_SOURCES = tests/sites/fuzz-site.c $(FUZZ_DRIVER)
tests_sites_fuzz_site_LDADD = $(site_test_libs)
tests_sites_fuzz_wire_SOURCES = tests/sites/fuzz-wire.c $(FUZZ_DRIVER)
tests_sites_fuzz_wire_LDADD = sites/libsite.a $(BACKUP_LIBS) $(HYPERVISOR_LIBS)

site_scripts = tests/sites/test-sites.sh tests/sites/test-site-failover.sh \
	tests/sites/test-site-faults.sh tests/sites/test-site-groups.sh tests/sites/test-site-handover.sh \
	tests/sites/test-site-register.sh \
	tests/sites/test-site-return.sh \
	tests/sites/test-site-space.sh \
	tests/sites/test-site-volumes.sh tests/sites/test-site-releases.sh \
	tests/sites/test-demo-sites.sh
site_scripts += tests/sites/test-site-checks.sh tests/sites/test-full-and-old.sh
site_scripts += tests/sites/test-maximums.sh tests/sites/test-clock-jumps.sh
site_scripts += tests/sites/test-site-changed.sh
site_scripts += tests/sites/test-site-silence.sh tests/sites/test-site-witness.sh \
	tests/sites/test-site-isolated.sh
SYSTEM_TESTS += $(site_scripts)
dist_check_SCRIPTS += $(site_scripts)
SYSTEM_TESTS += tests/sites/test-full-verbs.sh tests/sites/test-full-pool.sh
dist_check_SCRIPTS += tests/sites/test-full-verbs.sh tests/sites/test-full-pool.sh
EXTRA_DIST += tests/sites/corpus
