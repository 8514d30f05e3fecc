# SPDX-License-Identifier: GPL-2.0-or-later
EXTRA_DIST += tests/import/common.sh tests/import/samples.sh $(import_system_tests)
import_system_tests = tests/import/test-import.sh tests/import/test-sources.sh \
	tests/import/test-interrupted.sh tests/import/test-samples.sh tests/import/test-datastore.sh
SYSTEM_TESTS += $(import_system_tests)
QUICK_SYSTEM_TESTS += tests/import/test-import.sh

import_tests = tests/import/test-definitions tests/import/fuzz-vmx tests/import/fuzz-xml
check_PROGRAMS += $(import_tests)
TESTS += $(import_tests) tests/import/test-inspect.sh
EXTRA_DIST += tests/import/test-inspect.sh tests/import/corpus
tests_import_test_definitions_SOURCES = tests/import/test-definitions.c
tests_import_test_definitions_LDADD = $(IMPORT_LIBS) $(CMOCKA_LIBS)
tests_import_fuzz_vmx_SOURCES = tests/import/fuzz-vmx.c tests/import/fuzz-plan.h $(FUZZ_DRIVER)
tests_import_fuzz_vmx_LDADD = $(IMPORT_LIBS)
tests_import_fuzz_xml_SOURCES = tests/import/fuzz-xml.c tests/import/fuzz-plan.h $(FUZZ_DRIVER)
tests_import_fuzz_xml_LDADD = $(IMPORT_LIBS)
