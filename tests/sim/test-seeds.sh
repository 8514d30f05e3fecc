#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# The seeds that once failed, and a fixed set of others, keep all promises; a run is a function of its seed.
set -euo pipefail
sim=$builddir/sim/botella-sim
"$sim" --list "$srcdir/tests/sim/seeds"
"$sim" --seed 1 --seeds 2000 --trace
"$sim" --seed 1 --seeds 60 --hosts 9 --trace
"$sim" --seed 1000000000000 --seeds 1000 --trace        # locks by intents
first=$("$sim" --seed 77 --trace | cksum)
again=$("$sim" --seed 77 --trace | cksum)
[[ $first == "$again" ]] || { echo "seed 77 went two ways: $first, $again"; exit 1; }
