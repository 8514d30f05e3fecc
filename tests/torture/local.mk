# SPDX-License-Identifier: GPL-2.0-or-later
check_PROGRAMS += tests/torture/volatile-luns
tests_torture_volatile_luns_SOURCES = tests/torture/volatile-luns.c
tests_torture_volatile_luns_LDADD = $(FUSE_LIBS) $(BASE_LIBS)
dist_check_SCRIPTS += tests/torture/test-torture.sh
SYSTEM_TESTS += tests/torture/test-torture.sh
EXTRA_DIST += docs/internals/torture.md tests/torture/helpers.sh \
	$(wildcard $(srcdir)/tests/torture/*.py)
