# SPDX-License-Identifier: GPL-2.0-or-later
check_PROGRAMS += tests/balance/test-balance tests/balance/test-demand
TESTS += tests/balance/test-balance tests/balance/test-demand
tests_balance_test_balance_LDADD = $(MIGRATE_LIBS) $(BASE_LIBS) $(TEST_LIBS)
tests_balance_test_demand_SOURCES = tests/balance/test-demand.c daemon/balance/demand.c
tests_balance_test_demand_LDADD = $(HYPERVISOR_LIBS) $(BASE_LIBS) $(TEST_LIBS)

balance_system_tests = tests/balance/test-busy.sh tests/balance/test-modes.sh
SYSTEM_TESTS += $(balance_system_tests)
dist_check_SCRIPTS += $(balance_system_tests)
EXTRA_DIST += tests/balance/common.sh
