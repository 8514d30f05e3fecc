# SPDX-License-Identifier: GPL-2.0-or-later
check_PROGRAMS += tests/zones/test-zone
TESTS += tests/zones/test-zone
tests_zones_test_zone_LDADD = $(ZONES_LIBS) $(TEST_LIBS)

zones_tests = tests/zones/test-reach tests/zones/test-network tests/zones/test-nic \
	tests/zones/test-appoint tests/zones/test-policy tests/zones/fuzz-zones
check_PROGRAMS += $(zones_tests)
TESTS += $(zones_tests)
zones_test_libs = $(ZONES_LIBS) $(HYPERVISOR_LIBS) $(CLUSTER_LIBS) $(BASE_LIBS)
tests_zones_test_reach_LDADD = $(zones_test_libs) $(TEST_LIBS)
tests_zones_test_appoint_LDADD = $(zones_test_libs) $(TEST_LIBS)
tests_zones_test_network_LDADD = $(zones_test_libs) $(TEST_LIBS)
tests_zones_test_policy_LDADD = $(zones_test_libs) $(TEST_LIBS)
tests_zones_test_nic_LDADD = $(zones_test_libs) $(TEST_LIBS)
tests_zones_fuzz_zones_SOURCES = tests/zones/fuzz-zones.c $(FUZZ_DRIVER)
tests_zones_fuzz_zones_LDADD = $(zones_test_libs)

check_PROGRAMS += tests/zones/test-addresses tests/zones/fuzz-addresses
TESTS += tests/zones/test-addresses tests/zones/fuzz-addresses
tests_zones_test_addresses_SOURCES = tests/zones/test-addresses.c daemon/dispatch/addresses.c
tests_zones_test_addresses_LDADD = backup/target/libtargeturl.a hypervisor/libhypervisor.a \
	$(ZONES_LIBS) $(TEST_LIBS)
tests_zones_fuzz_addresses_SOURCES = tests/zones/fuzz-addresses.c daemon/dispatch/addresses.c \
	$(FUZZ_DRIVER)
tests_zones_fuzz_addresses_LDADD = backup/target/libtargeturl.a hypervisor/libhypervisor.a \
	$(ZONES_LIBS)

zones_system_tests = tests/zones/test-zones.sh tests/zones/test-standby.sh \
	tests/zones/test-managers.sh tests/zones/test-targets.sh tests/zones/test-second-zone.sh \
	tests/zones/test-confine.sh tests/zones/test-exposed.sh \
	tests/zones/test-links.sh tests/zones/test-uplinks.sh tests/zones/test-forged-report.sh
dist_check_SCRIPTS += $(zones_system_tests)
SYSTEM_TESTS += $(zones_system_tests)
EXTRA_DIST += tests/zones/corpus tests/zones/uplinks-init.sh

check_PROGRAMS += tests/zones/test-logs
TESTS += tests/zones/test-logs
tests_zones_test_logs_LDADD = $(HYPERVISOR_LIBS) $(BASE_LIBS) $(TEST_LIBS)
tests/zones/test-uplinks.needs: tests/zones/test-nic$(EXEEXT)
