# SPDX-License-Identifier: GPL-2.0-or-later
check_PROGRAMS += tests/health/test-compare
TESTS += tests/health/test-compare
tests_health_test_compare_SOURCES = tests/health/test-compare.c $(inventory_sources) \
	daemon/state/compare.c daemon/state/start_order.c daemon/state/witness.c \
	daemon/state/twin.c daemon/state/record.c
tests_health_test_compare_LDADD = $(ALARMS_LIBS) $(MIGRATE_LIBS) $(CLUSTER_LIBS) \
	$(HYPERVISOR_LIBS) $(TEST_LIBS)

check_PROGRAMS += tests/health/test-checklist
TESTS += tests/health/test-checklist
tests_health_test_checklist_SOURCES = tests/health/test-checklist.c daemon/health/checklist.c
tests_health_test_checklist_LDADD = $(BASE_LIBS) $(TEST_LIBS)

check_PROGRAMS += tests/health/test-isolation-step
TESTS += tests/health/test-isolation-step
tests_health_test_isolation_step_SOURCES = tests/health/test-isolation-step.c \
	daemon/health/isolation_step.c
tests_health_test_isolation_step_LDADD = $(BASE_LIBS) $(TEST_LIBS)

health_scripts = tests/health/test-backups.sh tests/health/test-go-live.sh \
	tests/health/test-guests.sh tests/health/test-isolation.sh tests/health/test-planned.sh \
	tests/health/test-host.sh tests/health/test-power.sh tests/health/test-uplinks.sh
SYSTEM_TESTS += $(health_scripts)
LONG_TESTS += tests/health/test-isolation.sh
dist_check_SCRIPTS += $(health_scripts)
EXTRA_DIST += tests/told.sh
