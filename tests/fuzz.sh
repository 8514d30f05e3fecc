#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# Lets libFuzzer search with the targets tests/FOLDER/fuzz-NOUN.c, one after the other (docs/internals/fuzzing.md).  Called by ./setup fuzz, which
# has configured build-fuzz/ for clang.
set -euo pipefail
top=$(cd "$(dirname "${BASH_SOURCE[0]}")/.." && pwd)
readonly BUILD=$top/build-fuzz CORPORA_KIB=400

fuzz_usage() {
    cat <<'HELP'
Usage: ./setup fuzz [OPTION]... [TARGET]...
Feeds what reads foreign bytes with changed input, guided by coverage, under the address and undefined behaviour sanitizers.

  TARGET          such as vmfs/image; all if none is named
  --minutes M     of CPU time for each target (1)
  --jobs N        processes at a time (1)
  --merge         afterwards, add to the corpora in the sources what reaches code that they do not reach
  --list          the targets, with the size of their corpora
It goes on where the last search has ended (build-fuzz/corpus/).  At the end it says what each target did, and how to repeat what it found.
Exit status: 0 nothing found, 1 something was found or went wrong, 2 usage.
HELP
}

die_usage() { echo "setup: fuzz: $*" >&2; exit 2; }

# Targets by name: FOLDER/NOUN.
all_targets() {
    local file
    for file in $(cd "$top" && grep -l LLVMFuzzerTestOneInput tests/*/fuzz-*.c); do
        file=${file#tests/} file=${file%.c}
        echo "${file/fuzz-/}"
    done
}

program_of() { echo "tests/${1%/*}/fuzz-${1#*/}"; }
corpus_of() { echo "tests/${1%/*}/corpus/${1#*/}"; }

list_targets() {
    local target
    for target in $(all_targets); do
        printf '%-24s %4d files, %4d KiB\n' "$target" "$(find "$top/$(corpus_of "$target")" -type f | wc -l)" \
            "$(corpus_kib "$(corpus_of "$target")")"
    done
}

# What is in the files of the named folders, without what a filesystem adds.
corpus_kib() { find "$@" -type f -printf '%s\n' | awk '{ sum += $1 } END { print int((sum + 1023) / 1024) }'; }

parse() {
    local known
    known=" $(all_targets | tr '\n' ' ')"
    seconds=60 jobs=1 merge='' targets=()
    while (($#)); do
        case $1 in
        --minutes)
            seconds=$([[ ${2:-} =~ ^[0-9]{1,5}(\.[0-9]+)?$ ]] && awk -v m="$2" 'BEGIN { print int(60 * m) }') || seconds=0
            ((seconds)) || die_usage "--minutes wants a number such as 0.5 or 60"
            shift
            ;;
        --jobs)
            [[ ${2:-} =~ ^[1-9][0-9]{0,2}$ ]] || die_usage "--jobs wants a number from 1 on"
            jobs=$2
            shift
            ;;
        --merge) merge=1 ;;
        --list) list_targets; exit ;;
        --help | -h) fuzz_usage; exit ;;
        -*) die_usage "what is $1? see ./setup fuzz --help" ;;
        *)
            [[ $known == *" $1 "* ]] || die_usage "there is no target $1; ./setup fuzz --list names them"
            targets+=("$1")
            ;;
        esac
        shift
    done
    ((${#targets[@]})) || mapfile -t targets < <(all_targets)
}

# Only these programs: the others have a main() of their own, and libFuzzer's is linked to all.
make_targets() {
    local target programs=()
    for target in "${targets[@]}"; do programs+=("$(program_of "$target")"); done
    make -C "$BUILD" -s -j"$jobs" LDFLAGS=-fsanitize=fuzzer "${programs[@]}"
}

cpu_seconds() { awk '/^CPU seconds: / { sum += $3 + $5 } END { print sum + 0 }' "$1"; }

# search TARGET: as long as wanted, whatever is found; its findings are files in build-fuzz/found/.
# libFuzzer's limit is wall time, so on a busy machine it runs again for the rest.
search() {
    local work=$BUILD/corpus/$1 found=$BUILD/found/$1 log=$BUILD/found/$1.log used=0 before=-1
    mkdir -p "$work" "$found"
    local TIMEFORMAT='CPU seconds: %0U + %0S'
    : >"$log"
    while ((used < seconds && used > before)); do
        { time "$BUILD/$(program_of "$1")" -fork="$jobs" -ignore_crashes=1 -ignore_timeouts=1 -ignore_ooms=1 -timeout=60 \
            -report_slow_units=60 -rss_limit_mb=4096 -max_total_time=$(((seconds - used) / jobs + 5)) \
            -artifact_prefix="$found/" "$work" "$top/$(corpus_of "$1")"; } >>"$log" 2>&1 </dev/null || true
        before=$used used=$(cpu_seconds "$log")
    done
    report "$1" "$log"
}

# report TARGET LOG: a line on what was done, from libFuzzer's own lines, "#RUNS: cov: EDGES ft: FEATURES ..."; a feature is an edge
# that was taken about so often.
report() {
    local runs first last
    runs=$(awk -F '[#:]' '/^#[0-9]*: cov: / { last = $2 } /^CPU seconds: / { sum += last; last = 0 }
                          END { if (sum) printf "%d", sum }' "$2")
    first=$(sed -n 's/^#[0-9]*: cov: [0-9]* ft: \([0-9]*\) .*/\1/p' "$2" | head -1)
    last=$(sed -n 's/^#[0-9]*: cov: [0-9]* ft: \([0-9]*\) .*/\1/p' "$2" | tail -1)
    if [[ -z $runs ]]; then
        echo "$1: did not run; see $2"
        failed=1
        return
    fi
    printf '%-24s %9d runs in %4d s of CPU, %6d features of the code reached, %d of them new\n' "$1" "$runs" \
        "$(cpu_seconds "$2")" "$last" $((last - first))
}

merge_corpus() {
    "$BUILD/$(program_of "$1")" -merge=1 -use_counters=0 "$top/$(corpus_of "$1")" "$BUILD/corpus/$1" >"$BUILD/found/$1.merge" 2>&1 </dev/null
}

# Every file that made a target end: of this search and of those before it, until it is removed.
tell_findings() {
    local target files
    for target in "${targets[@]}"; do
        mapfile -t files < <(find "$BUILD/found/$target" -type f)
        ((${#files[@]})) || continue
        failed=1
        echo "$target: ${#files[@]} findings in $BUILD/found/$target/; this repeats one, and another file another:"
        echo "    srcdir=$top $BUILD/$(program_of "$target") ${files[0]}"
    done
}

main() {
    local target kib
    cd "$top"
    [[ ${1:-} != --only-check ]] || { shift; parse "$@"; return; }
    parse "$@"
    failed=0
    make_targets
    export srcdir=$top UBSAN_OPTIONS=print_stacktrace=1 CMOCKA_TEST_ABORT=1
    for target in "${targets[@]}"; do search "$target"; done
    if [[ $merge ]]; then
        for target in "${targets[@]}"; do merge_corpus "$target" || { echo "$target: cannot be merged"; failed=1; }; done
        kib=$(corpus_kib tests/*/corpus)
        echo "corpora: $kib KiB"
        ((kib <= CORPORA_KIB)) || { echo "more than $CORPORA_KIB KiB: remove the longest files that were added"; failed=1; }
    fi
    tell_findings
    echo "fuzz: $( ((failed)) && echo FAILED || echo ok)"
    return "$failed"
}

main "$@"
