# SPDX-License-Identifier: GPL-2.0-or-later
migration_scripts = tests/migration/test-released.sh
EXTRA_DIST += tests/migration/hosts.sh
dist_check_SCRIPTS += $(migration_scripts)
SYSTEM_TESTS += $(migration_scripts)

# test-released.sh keeps its build of the release there.
distclean-local: distclean-released
.PHONY: distclean-released
distclean-released:
	rm -rf released
