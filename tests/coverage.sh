#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# Prints line and branch coverage per folder, from the counters that tests have left in a build with
# --enable-coverage, and writes the uncovered lines of each file to BUILD/coverage.txt.
#
#     coverage.sh TREE BUILD
set -euo pipefail
(($# == 2)) || { echo "usage: coverage.sh TREE BUILD" >&2; exit 2; }
tree=$(realpath "$1")
cd "$2"

# The simulator compiles parts of the product again, with its mutations as extra branches.
find . \( -name 'sim_botella_sim-*' -o -path './tests/*' \) -name '*.gc[dn][ao]' -delete
gcovr --root "$tree" --object-directory . --exclude "$tree/(tests|lab|bench|sim)/" \
    --exclude "$PWD/" --exclude-branches-by-pattern '.*\bassert\(.*' \
    --txt coverage.txt --csv coverage.csv .
echo '| Folder | Lines | Covered | Branches | Covered |'
echo '|-|-|-|-|-|'
LC_ALL=C awk -F, '
    function add(name) { lines[name] += $2; hit[name] += $3; ways[name] += $5; taken[name] += $6 }
    function percent(part, all) { return all ? sprintf("%.1f %%", 100 * part / all) : "" }
    NR > 1 { sub(/\/.*/, "/", $1); add($1); add("All") }
    END {
        for (name in lines)
            printf "| %s | %d | %s | %d | %s |\n", name, lines[name],
                percent(hit[name], lines[name]), ways[name], percent(taken[name], ways[name])
    }' coverage.csv | LC_ALL=C sort
echo "The uncovered lines are in $PWD/coverage.txt."
