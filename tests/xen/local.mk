# SPDX-License-Identifier: GPL-2.0-or-later
xen_system_tests = tests/xen/test-hotplug.sh tests/xen/test-hotplug-faults.sh \
	tests/xen/test-export.sh tests/xen/test-xen.sh
SYSTEM_TESTS += $(xen_system_tests)
EXTRA_DIST += $(xen_system_tests) tests/xen/corpus tests/xen/dom0-init.sh tests/xen/dom0.sh \
	tests/xen/mock-xen.sh tests/xen/domains.sh tests/xen/transport.sh tests/xen/packages

check_PROGRAMS += tests/xen/test-xl tests/xen/fuzz-xl
TESTS += tests/xen/test-xl tests/xen/fuzz-xl
tests_xen_test_xl_SOURCES = tests/xen/test-xl.c
tests_xen_test_xl_LDADD = $(IMPORT_LIBS) $(CMOCKA_LIBS)
tests_xen_fuzz_xl_SOURCES = tests/xen/fuzz-xl.c tests/import/fuzz-plan.h $(FUZZ_DRIVER)
tests_xen_fuzz_xl_LDADD = $(IMPORT_LIBS)

# ./setup check --xen
XEN_TESTS = tests/xen/test-xl $(xen_system_tests)
