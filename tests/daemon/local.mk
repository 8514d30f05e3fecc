# SPDX-License-Identifier: GPL-2.0-or-later
include tests/daemon/storage.mk
daemon_tests = tests/daemon/test-integrity-step \
	tests/daemon/test-caller tests/daemon/test-history tests/daemon/test-inventory \
	tests/daemon/fuzz-inventory
check_PROGRAMS += $(daemon_tests)
TESTS += $(daemon_tests) tests/daemon/test-dispatch.sh
inventory_sources = daemon/state/decode.c daemon/state/decode.h \
	daemon/state/table.c daemon/state/view.c daemon/state/find.c
tests_daemon_test_integrity_step_SOURCES = tests/daemon/test-integrity-step.c \
	daemon/backup/integrity_step.c
tests_daemon_test_integrity_step_LDADD = $(BASE_LIBS) $(TEST_LIBS)
tests_daemon_test_caller_SOURCES = tests/daemon/test-caller.c daemon/calls/caller.c
tests_daemon_test_caller_LDADD = $(API_LIBS) $(BASE_LIBS) $(TEST_LIBS)
tests_daemon_test_history_LDADD = $(MIGRATE_LIBS) $(BASE_LIBS) $(TEST_LIBS)
tests_daemon_test_inventory_SOURCES = tests/daemon/test-inventory.c $(inventory_sources)
tests_daemon_test_inventory_LDADD = $(API_LIBS) $(BASE_LIBS) $(TEST_LIBS)
tests_daemon_fuzz_inventory_SOURCES = tests/daemon/fuzz-inventory.c $(inventory_sources) \
	daemon/inventory/facts.c $(FUZZ_DRIVER)
tests_daemon_fuzz_inventory_LDADD = $(API_LIBS) $(MIGRATE_LIBS) $(HYPERVISOR_LIBS)

daemon_lab_tests = tests/daemon/test-random-verbs.sh tests/daemon/test-cluster-view.sh
SYSTEM_TESTS += $(daemon_lab_tests)
dist_check_SCRIPTS += $(daemon_lab_tests) tests/daemon/test-dispatch.sh
EXTRA_DIST += tests/daemon/lab.sh tests/daemon/corpus

check_PROGRAMS += tests/daemon/test-guest-outage
TESTS += tests/daemon/test-guest-outage
tests_daemon_test_guest_outage_LDADD = $(HYPERVISOR_LIBS) $(TEST_LIBS)
dist_check_SCRIPTS += tests/daemon/test-fstab.sh tests/daemon/test-idle.sh
SYSTEM_TESTS += tests/daemon/test-fstab.sh tests/daemon/test-idle.sh

SYSTEM_TESTS += tests/daemon/test-bulk.sh
EXTRA_DIST += tests/daemon/test-bulk.sh
