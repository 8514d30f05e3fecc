# SPDX-License-Identifier: GPL-2.0-or-later
check_PROGRAMS += tests/qualify/test-verdict
TESTS += tests/qualify/test-verdict
tests_qualify_test_verdict_LDADD = $(QUALIFY_LIBS) $(TEST_LIBS)
tests_qualify_test_verdict_LDFLAGS = $(AM_LDFLAGS) -Wl,--wrap=clock_sleep_ms
check_PROGRAMS += tests/qualify/test-public
TESTS += tests/qualify/test-public
tests_qualify_test_public_LDADD = $(QUALIFY_LIBS) $(TEST_LIBS)
check_PROGRAMS += tests/qualify/test-lun-steps
TESTS += tests/qualify/test-lun-steps
tests_qualify_test_lun_steps_SOURCES = tests/qualify/test-lun-steps.c qualify/step_lun.c
tests_qualify_test_lun_steps_LDADD = $(qualify_botella_qualify_LDADD) $(HYPERVISOR_LIBS) \
	$(TEST_LIBS)
tests_qualify_test_lun_steps_LDFLAGS = $(AM_LDFLAGS) -Wl,--wrap=lun_read,--wrap=lun_run
qualify_tests = tests/qualify/test-qualify.sh tests/qualify/test-arrays.sh \
	tests/qualify/test-multipath.sh
dist_check_SCRIPTS += $(qualify_tests)
SYSTEM_TESTS += $(qualify_tests)
EXTRA_DIST += tests/qualify/common.sh
