#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# `./setup check` selects and resumes tests, and waits for apt.  Runs on a small tree of its own.
set -euo pipefail
source "${srcdir:?}/tests/cli/common.sh"
need git
begin setup
export MAKEFLAGS='' PATH=$dir/bin:$PATH
mkdir -p "$dir"/{bin,tree/{build,lab/debian,sites,vmfs,tests/{sites,base}}}
cd "$dir/tree"
cp -r "$srcdir"/{setup,build-aux} .
chmod -R u+w .
cp "$srcdir"/tests/{{run,queue,driver,watchdog,sandbox,select,parts}.sh,folders.txt} tests/

script() { printf '#!/bin/sh\n%s\n' "$2" | install /dev/stdin "$1"; }
script ../bin/dpkg-query "test -e '$dir/missing' || printf '<%s installed>' \"\$@\""
script ../bin/jq 'echo jq-1.7'
cp "$srcdir/lab/apt.sh" lab/
script lab/toolchain.sh "echo '$dir/toolchain'"
script lab/preflight.sh "test ! -e '$dir/unfit'"
script configure :
script build/config.status 'echo --enable-werror'
script lab/kernel.sh 'kernel_fetch() { :; }'
touch Makefile.in config.h.in lab/{lib.sh,packages,debian/packages} sites/send.c
quick=(tests/base/test-one.sh tests/sites/test-quick.sh tests/test-tree.sh)
long=tests/sites/test-long.sh
for test in "${quick[@]}" $long; do script "$test" "test ! -e ${test##*/}.broken"; done
cat >build/Makefile <<MAKEFILE
abs_srcdir = $PWD
BASIC_TIER = ${quick[0]}
QUICK_TIER = ${quick[*]}
TESTS = \$(QUICK_TIER) $long
all check: ; @:
$(sed -n '/^%.needs:/,/^check-unit/p' "$srcdir/tests/tiers.mk")
MAKEFILE
echo /build/ >.gitignore
git init -q -b main
commit() { git add -A && git -c user.name=test -c user.email=test@example.org commit -qm test; }
commit

# selects TESTS ARGUMENT...
selects() {
    expect 0 "" ./setup check --list "${@:2}"
    [[ $(xargs <"$dir/last.out") == "$1" ]] || fail "${*:2} does not select: $1"
}

echo "# tiers"
selects "${quick[0]}"
selects "${quick[*]}" --quick

echo "# folders"
selects "$long ${quick[1]}" sites
selects "${quick[*]::2}" tests/sites/ base --quick
expect 2 "unknown test or folder 'site'" ./setup check site

echo "# changes"
selects "" --changed
rm sites/send.c
selects "${quick[*]:1}" --changed
echo >>$long
commit
selects "$long ${quick[*]:1}" --changed HEAD~1
touch vmfs/new.c
selects "${quick[*]}" --changed
expect 2 "is not a commit" ./setup check --changed absent

echo "# a failed run is resumed, also after another one"
touch build/test-one.sh.broken
expect 1 "2 passed, 1 failed" ./setup check --quick
expect 0 "2 passed, 0 failed" ./setup check sites
expect 1 "0 passed, 1 failed" ./setup check --failed
rm build/test-one.sh.broken
expect 0 "1 passed, 0 failed" ./setup check --failed
expect 0 "no run has failed" ./setup check --failed

[[ ${BOTELLA_SANDBOX:-} ]] || skip "needs root and a sandbox for the remaining cases"

echo "# --full is resumed test by test, unless the sources have changed"
cp setup ../setup
sed -i '/^ .*part /{/--all-tests/!d}' setup # its one part with these tests
script "${quick[0]}" "echo one >>runs"
script $long "if [ -e hangs ]; then touch hung; sleep 600; fi; test ! -e fails"
has_passed() { grep -q "$1" build/unfinished/*/passed; }
touch build/{hangs,fails}
setsid ./setup check --full >"$dir/full.log" 2>&1 &
full=$!
wait_until test -e build/hung
for test in "${quick[@]}"; do wait_until has_passed "$test"; done
kill -- "-$full"
wait_until eval "! pgrep --session $full --runstates D,R,S"
rm build/hangs
expect 1 "3 tests have passed earlier" ./setup check --full
echo >>vmfs/new.c
expect 1 "3 passed, 1 failed" ./setup check --full
expect 1 "0 passed, 1 failed" ./setup check --full
rm build/fails
expect 0 "./setup check --all-tests (3 attempts)" ./setup check --full
[[ $(wc -l <build/runs) == 2 ]] || fail "a test has not run once for each state of the sources"
expect 0 "4 passed, 0 failed" ./setup check --full
cp ../setup setup

echo "# nothing is installed on an unfit machine"
mount -t tmpfs tmpfs /var/cache
script ../bin/apt-get "echo \"\$*\" >>'$dir/apt.calls'"
script lab/demo.sh :
touch ../missing ../unfit
for verb in demo check build preflight; do expect 1 "" ./setup $verb; done
[[ ! -e ../apt.calls ]] || fail "apt has run"
rm ../unfit

echo "# the README's commands need no browser, npm, Go or linter"
(cd "$srcdir" && cp --parents ./*/packages ./*/*/packages "$dir/tree")
expect 0 "installing these Debian packages" ./setup demo
expect 0 "1 passed" ./setup check
cp -r build build-tsan # .ci/run builds this beside the basic tests
echo "QUICK_THREAD_TESTS = ${quick[0]}" >>build-tsan/Makefile
expect 0 "building in $PWD/build-tsan" ./setup check --quick --sanitize thread --build-only
expect 1 "" grep -E 'chromium|npm|mkdocs|clang|shellcheck' ../apt.calls
expect 0 "chromium" ./setup check --quick

echo "# a faster jq is optional, and the basic tests do without it"
script ../bin/jq 'echo jq-1.6'
script ../bin/micromamba 'exit 1'
expect 0 "the tests use Debian's jq" ./setup check --quick
script ../bin/micromamba "install -D /bin/true \"\$5/bin/jq\""
script "${quick[0]}" "command -v jq >'$dir/tree/jq.used'"
expect 0 "conda-forge's jq" ./setup check --quick
expect 0 /var/cache/botella/ cat jq.used
expect 0 "1 passed" ./setup check
expect 1 "" grep /var/cache jq.used

echo "# apt's lock is waited for, but no other error"
script ../bin/apt-get "case \$* in *-qq*) ;; *) exit ;; esac
    ! mkdir '$dir'/\$1 || { echo 'E: Could not get lock x' >&2; exit 100; }"
expect 0 "waiting up to 20 minutes" ./setup build
script ../bin/apt-get "echo 'E: Unable to locate package' >&2; exit 100"
expect 1 "Unable to locate" ./setup build
