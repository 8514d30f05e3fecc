# SPDX-License-Identifier: GPL-2.0-or-later
EXTRA_DIST += tests/import/common.sh $(import_system_tests)
import_system_tests = tests/import/test-import.sh tests/import/test-sources.sh \
	tests/import/test-interrupted.sh
SYSTEM_TESTS += $(import_system_tests)
QUICK_SYSTEM_TESTS += tests/import/test-import.sh
