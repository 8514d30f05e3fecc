#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# Runs clang-format and clang-tidy on C files, shellcheck on scripts and flake8 on Python, except
# for the files in tests/lint-exempt.  Python below a mypy.ini also gets mypy.
# `./setup lint` calls it.
# Perl files go to perlcritic.
#
#     lint.sh TREE BUILD [--fix] [--changed | --analyze-changed | FILE...]
#
# --changed reads paths from standard input, and checks only those files and their includers.
# --analyze-changed checks all files, but limits clang-tidy's path analysis to those.
# BUILD is a configured build directory.  Exit status: 0 clean, 1 findings, 2 usage.
set -euo pipefail

readonly COLUMNS_MAX=100 BATCH_MAX=24 EXEMPT_LIST=tests/lint-exempt
declare -A exempt typed changed batch_of size_of
failed=0

die_usage() {
    echo "lint: $*" >&2
    exit 2
}

# nearest FILE NAME: sets the caller's "folder" to the nearest one above FILE that has such a file,
# or to nothing.  The top of the tree does not count.
nearest() {
    folder=$1
    while [[ $folder == */* ]]; do
        folder=${folder%/*}
        [[ ! -f $folder/$2 ]] || return 0
    done
    folder=
}

# Sets the caller's "kind" for a C file.  Files of one kind get the same options of clang-tidy.
# They also have the same .clang-tidy, or the checks that one disables would be lost for the others.
classify_c() {
    local folder text
    nearest "$1" .clang-tidy
    kind=c:$folder
    if [[ $scope == --analyze-changed && -z ${changed[$1]:-} ]]; then
        kind+=:pathless
        return
    fi

    IFS= read -r -d '' text <"$1" || true
    [[ $text != *CLEANUP_FREE* && $text != *'(cleanup('* ]] || kind+=:cleanup
    [[ ! $text =~ va_(list|start|copy|arg|end) ]] || kind+=:variadic
}

# Sets it for any file; to nothing if no linter reads the file.
classify() {
    local first=
    kind=
    case ${1##*/} in
    *.c | *.h) classify_c "$1" ;;
    *.sh | *.bash) kind=shell ;;
    *.py) kind=python ;;
    *.pl | *.pm) kind=perl ;;
    *.*) ;;
    *)
        IFS= read -r -n 80 first <"$1" || true
        [[ ! $first =~ ^#!.*[/\ ](ba|da)?sh( |$) ]] || kind=shell
        ;;
    esac
}

# Every file of the tree but generated ones and fuzzing corpora.  Needs no git.
list_tree() {
    find . \( -name .git -o -name corpus -o -name node_modules \
        -o -path ./build -o -path './build-*' \
        -o -path ./autom4te.cache -o -path ./configure -o -path './configure~' \
        -o -type d ! -path . -exec test -e '{}/config.status' \; \) -prune \
        -o -type f -printf '%P\n' | LC_ALL=C sort
}

read_exempt_list() {
    local file
    while IFS= read -r file; do
        [[ $file && $file != '#'* ]] || continue
        exempt[$file]=1
        [[ ! -f $file ]] || continue
        echo "$EXEMPT_LIST: $file does not exist: enter its new name, or delete the line"
        failed=1
    done <"$EXEMPT_LIST"
}

# Fills "changed" with the paths on standard input, and with the files that include or source them,
# also indirectly.  New settings of a linter change every file.
read_changes() {
    local file fresh all patterns
    mapfile -t all < <(list_tree)
    mapfile -t fresh
    [[ ! ${fresh[*]} =~ \.(clang-|shellcheckrc|perlcriticrc)|mypy\.ini ]] || fresh=("${all[@]}")
    while ((${#fresh[@]})); do
        patterns=()
        for file in "${fresh[@]}"; do
            [[ $file && -z ${changed[$file]:-} ]] || continue
            changed[$file]=1
            case $file in
            *.[ch] | *.def) patterns+=("#include \"$file\"" "#include \"${file##*/}\"") ;;
            *.sh) patterns+=("source=$file" "/${file#tests/}\"" ")/${file##*/}\"") ;;
            esac
        done
        ((${#patterns[@]})) || break
        mapfile -t fresh < <(printf '%s\n' "${patterns[@]}" | grep -lIFf - -- "${all[@]}")
    done
}

# clang-format leaves long strings and very large initializers as they are.
check_width() {
    perl -CSD -lne 'BEGIN { $max = shift }
        if (length > $max) { print "$ARGV:$.: longer than $max columns"; $wide = 1 }
        close ARGV if eof;
        END { exit !!$wide }' "$COLUMNS_MAX" "$@"
}

# run_clang_tidy KIND FILE...
run_clang_tidy() {
    local kind=$1 checks='' nodes=20000
    shift
    # The analyzer's checks that need no paths still run.
    [[ $kind != *:pathless* ]] || nodes=1
    # It ignores the cleanup attribute and would report each such variable as a leak.
    [[ $kind != *:cleanup* ]] || checks+=,-clang-analyzer-unix.Malloc
    # This checker can mistake functions in all but a process's first file, so its files run alone.
    [[ $kind == *:variadic* ]] || checks+=,-clang-analyzer-security.VAList

    # The analyzer knows only the va_start() of the standards before C23.
    (cd "$build" && clang-tidy-22 --quiet --checks="$checks" "${@/#/$tree/}" -- -x c \
        "${compiler_flags[@]}" -D__builtin_c23_va_start=__builtin_va_start -Wreserved-identifier \
        -fno-caret-diagnostics -Xclang -analyzer-config -Xclang max-nodes=$nodes) 2>&1 |
        sed '/^\[[0-9]*\/[0-9]*\] Processing file /d'
}

# A test that sources ../rig/rig.sh then finds the outline, and is checked in a third of the time.
make_outline() {
    outline=$(mktemp -d)
    trap 'rm -rf "$outline"' EXIT
    mkdir "$outline"/{folder,rig}
    [[ ! -e tests/rig/outline.pl ]] || perl tests/rig/outline.pl >"$outline/rig/rig.sh"
}

note_typed() {
    local folder
    nearest "$1" mypy.ini
    [[ -z $folder ]] || typed[$folder]=1
}

# lint_batch KIND FILE...: prints the findings in one piece, as several batches run in parallel.
lint_batch() {
    local kind=$1 findings status=0
    shift
    findings=$(
        exec 2>&1
        case $kind in
        python) flake8 --isolated --jobs=1 --max-line-length="$COLUMNS_MAX" "$@" || status=1 ;;
        perl) perlcritic --quiet --profile .perlcriticrc "$@" || status=1 ;;
        shell) shellcheck --format=gcc --source-path="$outline/folder" "$@" || status=1 ;;
        *)
            [[ -z $fix ]] || clang-format-22 -i "$@" || status=1
            clang-format-22 --dry-run --Werror --ferror-limit=3 "$@" || status=1
            run_clang_tidy "$kind" "$@" || status=1
            ;;
        esac
        check_width "$@" || status=1
        exit $status
    ) || status=1
    [[ -z $findings ]] || echo "$findings"
    return $status
}

# start_batch KIND: lints the files that wait in its batch, in the background.
start_batch() {
    local batch
    mapfile -t batch < <(printf %s "${batch_of[$1]}")
    unset "batch_of[$1]" "size_of[$1]"

    if ((${#running[@]} >= jobs_max)); then
        wait "${running[0]}" || failed=1
        running=("${running[@]:1}")
    fi
    lint_batch "$1" "${batch[@]}" &
    running+=($!)
}

# add_to_batch KIND FILE: most linters take longer to start than to check a file.
add_to_batch() {
    batch_of[$1]+=$2$'\n'
    size_of[$1]=$((${size_of[$1]:-0} + 1))
    if [[ $1 == *:variadic* ]] || ((size_of[$1] == BATCH_MAX)); then
        start_batch "$1"
    fi
}

(($# >= 2)) || die_usage "usage: lint.sh TREE BUILD [--fix] [FILE...]"
tree=$(realpath "$1") build=$(realpath "$2") fix='' scope='' files=()
shift 2
for argument; do
    case $argument in
    --fix) fix=1 ;;
    --changed | --analyze-changed) scope=$argument ;;
    -*) die_usage "unknown option $argument; see ./setup --help" ;;
    *)
        [[ -f $argument ]] || die_usage "$argument: no such file"
        files+=("$(realpath --relative-base="$tree" "$argument")")
        [[ ${files[-1]} != /* ]] || die_usage "$argument is outside the source tree"
        ;;
    esac
done
cd "$tree"
[[ -z $scope || ${#files[@]} == 0 ]] || die_usage "$scope cannot be combined with file names"
read_exempt_list
[[ -z $scope ]] || read_changes
((${#files[@]})) || mapfile -t files < <(list_tree)
flags=$(make -C "$build" -rs --no-print-directory V=1 print-lint-flags)
mapfile -t compiler_flags <<<"$flags"
make_outline

# A batch waits for the oldest job, so with one job per core a slow one would leave cores idle.
checked=0 skipped=0 running=() jobs_max=$((2 * $(nproc)))
for file in "${files[@]}"; do
    [[ $scope != --changed || ${changed[$file]:-} ]] || continue
    if [[ ${exempt[$file]:-} ]]; then
        skipped=$((skipped + 1))
        continue
    fi
    classify "$file"
    [[ $kind ]] || continue
    [[ $kind != python ]] || note_typed "$file"
    add_to_batch "$kind" "$file"
    checked=$((checked + 1))
done
for kind in "${!batch_of[@]}"; do start_batch "$kind"; done
for job in "${running[@]}"; do
    wait "$job" || failed=1
done
for folder in "${!typed[@]}"; do
    (cd "$folder" && mypy --cache-dir=/dev/null --no-error-summary --show-absolute-path) || failed=1
done
result=clean
((failed == 0)) || result="FAILED (./setup lint --fix corrects the C formatting)"
echo "lint: $checked files checked, $skipped exempt: $result"
exit $failed
