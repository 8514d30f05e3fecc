# SPDX-License-Identifier: GPL-2.0-or-later
sim_scripts = tests/sim/test-seeds.sh tests/sim/test-mutations.sh
TESTS += $(sim_scripts)
EXTRA_DIST += $(sim_scripts) tests/sim/seeds tests/sim/noticed docs/internals/simulator.md
tests/sim/test-seeds.needs tests/sim/test-mutations.needs: sim/botella-sim
