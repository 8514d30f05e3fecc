# SPDX-License-Identifier: GPL-2.0-or-later
check_PROGRAMS += tests/history/test-settings
TESTS += tests/history/test-settings
tests_history_test_settings_SOURCES = tests/history/test-settings.c daemon/settings/settings.c
tests_history_test_settings_LDADD = $(BASE_LIBS) $(TEST_LIBS)
