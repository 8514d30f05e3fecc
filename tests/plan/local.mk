# SPDX-License-Identifier: GPL-2.0-or-later
check_PROGRAMS += tests/plan/test-placing
TESTS += tests/plan/test-placing
tests_plan_test_placing_LDADD = $(MIGRATE_LIBS) $(HYPERVISOR_LIBS) $(TEST_LIBS)

plan_system_tests = tests/plan/test-fit.sh tests/plan/test-restart.sh tests/plan/test-rehearse.sh \
	tests/plan/test-many-defined.sh tests/plan/test-no-zone.sh tests/plan/test-prestart.sh \
	tests/plan/test-start.sh \
	tests/plan/test-elsewhere.sh
SYSTEM_TESTS += $(plan_system_tests)
dist_check_SCRIPTS += $(plan_system_tests)
