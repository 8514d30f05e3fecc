# SPDX-License-Identifier: GPL-2.0-or-later
web_tests = tests/web/test-request tests/web/fuzz-request
check_PROGRAMS += $(web_tests)
TESTS += $(web_tests)
tests_web_test_request_LDADD = $(WEB_LIBS) $(TEST_LIBS)
tests_web_fuzz_request_SOURCES = tests/web/fuzz-request.c $(FUZZ_DRIVER)
tests_web_fuzz_request_LDADD = $(WEB_LIBS)

web_scripts = tests/web/test-http.sh tests/web/test-limits.sh tests/web/test-guests.sh \
	tests/web/test-certificate.sh
dist_check_SCRIPTS += $(web_scripts)
SYSTEM_TESTS += $(web_scripts)
QUICK_SYSTEM_TESTS += tests/web/test-http.sh
EXTRA_DIST += tests/web/common.sh tests/web/corpus tests/web/lib.sh tests/web/websocket.pl
