# SPDX-License-Identifier: GPL-2.0-or-later
check_PROGRAMS += tests/zones/test-zone
TESTS += tests/zones/test-zone
tests_zones_test_zone_LDADD = $(ZONES_LIBS) $(TEST_LIBS)

check_PROGRAMS += tests/zones/test-reach
TESTS += tests/zones/test-reach
tests_zones_test_reach_LDADD = zones/libzones.a $(CLUSTER_LIBS) $(BASE_LIBS) $(TEST_LIBS)

zones_system_tests = tests/zones/test-zones.sh tests/zones/test-standby.sh
dist_check_SCRIPTS += $(zones_system_tests)
SYSTEM_TESTS += $(zones_system_tests)
QUICK_SYSTEM_TESTS += tests/zones/test-zones.sh
EXTRA_DIST += tests/zones/hosts.sh
