# SPDX-License-Identifier: GPL-2.0-or-later
trips_scripts = tests/trips/test-trips.sh tests/trips/test-trips-failover.sh \
	tests/trips/test-failover-batch.sh
dist_check_SCRIPTS += $(trips_scripts) tests/trips/test-count.sh
TESTS += tests/trips/test-count.sh
SYSTEM_TESTS += $(trips_scripts)
EXTRA_DIST += tests/trips/count.py tests/trips/limits.sh tests/trips/measure.sh bench/trips.sh
