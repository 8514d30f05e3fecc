# SPDX-License-Identifier: GPL-2.0-or-later
check_PROGRAMS += tests/templates/test-stage
TESTS += tests/templates/test-stage
tests_templates_test_stage_LDADD = $(HYPERVISOR_LIBS) $(TEST_LIBS)
