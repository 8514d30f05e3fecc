# SPDX-License-Identifier: GPL-2.0-or-later
check_PROGRAMS += tests/api/test-verbs tests/api/fuzz-args
TESTS += tests/api/test-verbs tests/api/fuzz-args
tests_api_test_verbs_LDADD = $(API_LIBS) $(BASE_LIBS) $(TEST_LIBS)
check_PROGRAMS += tests/api/test-results tests/api/test-page
TESTS += tests/api/test-results tests/api/test-page
tests_api_test_results_LDADD = $(API_LIBS) $(BASE_LIBS) $(TEST_LIBS)
tests_api_test_page_LDADD = $(API_LIBS) $(BASE_LIBS) $(TEST_LIBS)
tests_api_fuzz_args_SOURCES = tests/api/fuzz-args.c $(FUZZ_DRIVER)
tests_api_fuzz_args_LDADD = $(API_LIBS) $(BASE_LIBS)
EXTRA_DIST += tests/api/corpus
dist_check_SCRIPTS += tests/api/test-completion.sh tests/api/test-output.sh
TESTS += tests/api/test-completion.sh tests/api/test-output.sh
dist_check_SCRIPTS += tests/api/test-lists.sh
SYSTEM_TESTS += tests/api/test-lists.sh
