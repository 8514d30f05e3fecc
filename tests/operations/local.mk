# SPDX-License-Identifier: GPL-2.0-or-later
operations_tests = tests/operations/test-removed.sh \
	tests/operations/test-drain.sh tests/operations/test-lifecycle.sh \
	tests/operations/test-drain-retry.sh tests/operations/test-standalone.sh \
	tests/operations/test-join-many.sh tests/operations/test-shutdown-spreads.sh \
	tests/operations/test-shutdown-ends.sh
SYSTEM_TESTS += $(operations_tests)
dist_check_SCRIPTS += $(operations_tests)

check_PROGRAMS += tests/operations/test-depart-step
TESTS += tests/operations/test-depart-step
tests_operations_test_depart_step_SOURCES = tests/operations/test-depart-step.c \
	daemon/operations/depart_step.c
tests_operations_test_depart_step_LDADD = $(BASE_LIBS) $(TEST_LIBS)

check_PROGRAMS += tests/operations/short-certificate
tests_operations_short_certificate_SOURCES = tests/operations/short-certificate.c
tests_operations_short_certificate_LDADD = $(CLUSTER_LIBS)
