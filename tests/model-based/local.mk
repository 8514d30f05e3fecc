# SPDX-License-Identifier: GPL-2.0-or-later
dist_check_SCRIPTS += tests/model-based/test-fixed-seed.sh tests/model-based/test-second-site.sh
SYSTEM_TESTS += tests/model-based/test-fixed-seed.sh tests/model-based/test-second-site.sh
dist_check_SCRIPTS += tests/model-based/test-balance.sh tests/model-based/test-full-volumes.sh
SYSTEM_TESTS += tests/model-based/test-balance.sh tests/model-based/test-full-volumes.sh
dist_check_SCRIPTS += tests/model-based/test-faults.sh tests/model-based/test-members.sh
SYSTEM_TESTS += tests/model-based/test-faults.sh tests/model-based/test-members.sh
EXTRA_DIST += docs/internals/model-test.md tests/model-based/helpers.sh \
	tests/model-based/faults.sh tests/model-based/members.sh \
	$(wildcard $(srcdir)/tests/model-based/*.py)
