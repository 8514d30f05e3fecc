# SPDX-License-Identifier: GPL-2.0-or-later
check_PROGRAMS += tests/bin/test-entries tests/bin/fuzz-names
TESTS += tests/bin/test-entries tests/bin/fuzz-names
tests_bin_test_entries_LDADD = $(HYPERVISOR_LIBS) $(TEST_LIBS)
tests_bin_test_entries_LDFLAGS = $(AM_LDFLAGS) -Wl,--wrap=renameat2,--wrap=mkdir,--wrap=unlinkat \
	-Wl,--wrap=fsetxattr,--wrap=lsetxattr,--wrap=fsync
tests_bin_fuzz_names_SOURCES = tests/bin/fuzz-names.c $(FUZZ_DRIVER)
tests_bin_fuzz_names_LDADD = $(HYPERVISOR_LIBS)
EXTRA_DIST += tests/bin/corpus tests/bin/common.sh

bin_system_tests = tests/bin/test-undelete.sh tests/bin/test-delete-proof.sh \
	tests/bin/test-full-volume.sh
dist_check_SCRIPTS += $(bin_system_tests)
SYSTEM_TESTS += $(bin_system_tests)
