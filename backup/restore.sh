#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
# Recovery script of a Botella restore point (format version 1). Run it with: bash restore.sh
#
# This text is the same for every restore point. It reads manifest.json, catalog and ../data/.
set -euo pipefail
shopt -s extglob
export LC_ALL=C
umask 077

here=$(cd -- "$(dirname -- "${BASH_SOURCE[0]}")" && pwd -P)
key_file='' data_key='' scratch='' salvage='' fault='' losses=0
pack_name='^[0-9a-fTZ-]+/[0-9]+$'

usage() {
    cat <<'HELP'
Usage: bash restore.sh [--key-file FILE] [--point DIRECTORY]
                       [--extract DIRECTORY [--salvage] [FILE...]]

Without --extract, describes this restore point and guides through a restore.

  --extract DIRECTORY  rebuild the raw disks, guest.conf and the other files there, or only
                       the named ones; Botella is not needed, and no file is overwritten
  --salvage            continue after damage: leave zeros, print each lost range, and exit
                       with status 1 if there is any
  --point DIRECTORY    read that restore point instead of the one beside this script
  --key-file FILE      the passphrase of an encrypted backup; without it, it is asked for

Needs the Debian packages jq and zstd, and openssl for an encrypted backup. Mount or download
the guest's whole directory: the one above this script.
HELP
}

die() { printf 'restore.sh: %s\n' "$*" >&2; exit 1; }
need() { command -v "$1" >/dev/null || die "$1 is missing: apt-get install $1"; }
get() { jq -r "$1" "$manifest"; }
sha() { local sum; sum=$(sha256sum); echo "${sum%% *}"; }
# Numbers are checked before the shell computes with them.
numbers() {
    local word
    for word; do [[ $word =~ ^(0|[1-9][0-9]{0,16})$ ]] || die "the index is damaged"; done
}

cleanup() {
    [[ -z $scratch ]] || rm -rf -- "$scratch"
}

# pad KEY BYTE: the hexadecimal KEY, filled up to 64 bytes, each combined with BYTE.
pad() {
    local i escape
    for ((i = 0; i < 64; i++)); do
        printf -v escape '\\x%02x' $((16#0${1:2*i:2} ^ $2))
        printf '%b' "$escape"
    done
}

# hmac KEY: HMAC-SHA256 of standard input. openssl would need the key on its command line.
hmac() {
    local inner i
    inner=$({ pad "$1" 0x36; cat; } | sha)
    { pad "$1" 0x5c; for ((i = 0; i < 64; i += 2)); do printf '%b' "\\x${inner:i:2}"; done; } | sha
}

# first_line FILE: sets $line. UTF-16 has zero bytes, and comes out without its byte order mark.
first_line() {
    local bytes encoding=''
    bytes=$(od -An -v -tx1 "$1" | tr -d '\n')
    case $bytes in
    ' ff fe'*' 00'* | ' '??' 00'*) encoding=UTF-16LE ;;
    ' fe ff'*' 00'* | ' 00'*) encoding=UTF-16BE ;;
    esac
    if [[ -n $encoding ]]; then
        line=$(printf '%b' "${bytes// /\\x}" | iconv -f "$encoding" -t UTF-8) ||
            die "$1 is neither UTF-8 nor valid UTF-16: save it as UTF-8"
        line=${line#"$bom"}
    else
        line=$(printf '%b' "${bytes// /\\x}")
    fi
    line=${line%%[$'\r\n']*}
}

# An editor may have added or removed a byte order mark or blanks since the backup was made.
unlock() {
    local line='' bom=$'\xef\xbb\xbf' bare passphrase master manifest_key
    local blank="@( |"$'\t|\xc2\xa0|\xe2\x80[\x87\x89\x8b\xaf]|\xe3\x80\x80'"|$bom)"
    need openssl
    if [[ -n $key_file ]]; then
        [[ -r $key_file ]] || die "cannot read $key_file"
        first_line "$key_file"
    else
        [[ -t 0 ]] || die "this backup is encrypted: use --key-file"
        IFS= read -rsp 'Passphrase: ' line
        echo >&2
    fi
    # shellcheck disable=SC2295 # $blank is a pattern
    bare=${line##+($blank)} bare=${bare%%+($blank)}
    for passphrase in "$line" "$bare" "$bom${line#"$bom"}" "${line#"$bom"}" "$bare "; do
        [[ $passphrase ]] || continue
        master=$(printf '%s\n' "$passphrase" |
            openssl enc -aes-256-ctr -pbkdf2 -md sha256 -iter "$(get .encryption.iterations)" \
                -S "$(get .encryption.salt)" -pass stdin -P | sed -n 's/^key=//p')
        manifest_key=$(printf manifest | hmac "$master")
        if [[ $(tail -n +2 "$manifest" | hmac "$manifest_key") == "$(get .hmac)" ]]; then
            data_key=$(printf data | hmac "$master")
            return
        fi
    done
    die "wrong key, or the manifest was altered" \
        "(spaces and tabs around the original passphrase are part of it)"
}

# fetch FILE AT STORED SHA256: copies a frame to $scratch/frame; fails if it cannot be read whole.
fetch() {
    { dd if="$1" bs=1M iflag=skip_bytes,count_bytes skip="$2" count="$3" 2>/dev/null || true; } |
        cat >"$scratch/frame" || die "cannot write to $scratch"
    [[ $(sha <"$scratch/frame") == "$4" ]]
}

# decode PACK AT STORED RAW SHA256 OUTPUT [SECOND_COPY AT]: sets $fault if a salvage gives it up.
decode() {
    local pack=$here/../data/$1.pack frame=$scratch/frame nonce
    [[ $1 =~ $pack_name ]] || die "the index is damaged"
    numbers "$2" "$3" "$4"
    fault=''
    if ! fetch "$pack" "$2" "$3" "$5"; then
        [[ -r $manifest && (-r $pack || ! -e $pack) ]] || die "cannot access data/$1.pack"
        fault="data/$1.pack is damaged at offset $2"
        [[ -f $pack ]] || fault="data/$1.pack is missing"
        [[ -n $salvage ]] || die "$fault; --salvage recovers the rest"
        if [[ -z ${7-} ]] || ! fetch "$7" "$8" "$3" "$5"; then return 0; fi
        fault=''
    fi
    if [[ -n $data_key ]]; then
        nonce=$(od -An -v -N16 -tx1 "$frame")
        tail -c +17 "$frame" |
            openssl enc -d -aes-256-ctr -pbkdf2 -md sha256 -iter 1 -nosalt -pass fd:3 \
                3< <(printf '%s\n' "$data_key${nonce// /}") | zstd -dcq >"$6"
    else
        zstd -dcq <"$frame" >"$6"
    fi
}

# extract_file NUMBER OUTPUT SIZE: lines "OFFSET LENGTH WHY" of what is lost go to $scratch/lost.
extract_file() {
    local kind file gib page offset length skip frame decoded spare=0 second last=()
    local -A twins=()
    : >"$scratch/lost"
    while read -r kind file gib page; do
        if [[ $kind == pack && $page == '0 '* ]]; then # it holds only pages
            [[ $file =~ $pack_name ]] || die "the index is damaged"
            [[ $page != "${last[1]-}" ]] || twins[${last[0]}]=$file
            last=("$file" "$page")
        fi
        [[ $kind == page ]] || continue
        read -ra page <<<"$page"
        [[ ${page[0]} =~ $pack_name ]] || die "the index is damaged"
        numbers "$gib" "${page[2]}"
        if [[ ${twins[${page[0]}]-} ]]; then
            second=("$here/../data/${twins[${page[0]}]}.pack" "${page[1]}")
        else
            second=("$here/pages" "$spare") spare=$((spare + page[2]))
        fi
        [[ $file == "$1" ]] || continue
        decoded=''
        decode "${page[@]:0:5}" "$scratch/page" "${second[@]}"
        if [[ -n $fault ]]; then
            offset=$((gib << 30)) length=$(($3 - (gib << 30)))
            echo "$offset $((length < 1 << 30 ? length : 1 << 30)) index" >>"$scratch/lost"
            continue
        fi
        sort -k4,4 -k5,5n -o "$scratch/page" "$scratch/page"
        while read -r offset length skip frame; do
            numbers "$offset" "$length" "$skip"
            read -ra page <<<"$frame"
            [[ $frame == "$decoded" ]] || decode "${page[@]:0:5}" "$scratch/data"
            decoded=$frame
            if [[ -n $fault ]]; then
                echo "$offset $length data" >>"$scratch/lost"
                continue
            fi
            dd if="$scratch/data" of="$2" bs=64K iflag=skip_bytes,count_bytes oflag=seek_bytes \
                skip="$skip" count="$length" seek="$offset" conv=notrunc,sparse status=none
        done <"$scratch/page"
    done <"$here/catalog"
}

# show_lost NAME: joins neighboring ranges.
show_lost() {
    local offset length why begin=0 end=0 cause=''
    sort -n -o "$scratch/lost" "$scratch/lost"
    echo "0 0 end" >>"$scratch/lost"
    while read -r offset length why; do
        if [[ $offset != "$end" || $why != "$cause" ]]; then
            ((end == 0)) || printf '  lost: %q offset %s length %s (%s)\n' \
                "$1" "$begin" $((end - begin)) "$cause"
            begin=$offset cause=$why
        fi
        end=$((offset + length)) losses=$((losses + length))
    done <"$scratch/lost"
}

# extract DIRECTORY [FILE...]
extract() {
    local directory=$1 number chosen=() name size
    shift
    need zstd
    [[ $(sha <"$here/catalog") == "$(get .catalog_sha256)" ]] || die "catalog is damaged"
    if [[ $(get '.encryption != null') == true ]]; then
        unlock
    elif [[ -n $key_file ]]; then
        die "this backup is not encrypted: leave out --key-file"
    fi
    for name; do
        number=$(jq --arg name "$name" '.files | map(.name) | index([$name])' "$manifest")
        [[ $number != null ]] || die "there is no file ${name@Q} in this restore point"
        chosen+=("$number")
    done
    (($#)) || mapfile -t chosen < <(get '.files | keys[]')
    [[ $directory == /* ]] || directory=$PWD/$directory
    mkdir -p "$directory"
    scratch=$(mktemp -d "$directory/.restore.XXXXXX")
    for number in "${chosen[@]}"; do
        name=$(jq -j ".files[$number].name + \"/\"" "$manifest")
        name=${name%/} size=$(get ".files[$number].size")
        [[ $name && $name != .* && $name != */* ]] || die "the manifest is damaged"
        numbers "$size"
        [[ ! -e $directory/$name && ! -L $directory/$name ]] || die "${name@Q} exists already"
        printf 'Rebuilding %q (%s bytes)\n' "$name" "$size"
        truncate -s "$size" "$scratch/output"
        extract_file "$number" "$scratch/output" "$size"
        show_lost "$name"
        sync "$scratch/output"
        mv -T "$scratch/output" "$directory/$name"
    done
    ((losses == 0)) || die "$losses bytes are lost and read as zeros; the rest is in $directory"
    printf 'Done. The disks in %q are raw images.\n' "$directory"
}

describe() {
    jq -r '"Guest:          \(.guest) (\(.uuid))",
        "Zone, volume:   \(.zone), \(.volume)",
        "Restore point:  \(.point), session \(.session), \(.consistency)",
        "Encrypted:      \(if .encryption then "yes" else "no" end)",
        (.files[] | "File:           \(.name | @json), \(.size) bytes"),
        (.left_out[]? | "Left out:       \(.disk): \(.why)")' "$manifest" |
        tr -d '\000-\011\013-\037'
}

guide() {
    local command answer
    command=(botella restore "$(get .uuid)" --from "$(cd "$here/../../.." && pwd)"
        --session "$(basename "$(cd "$here/../.." && pwd)")" --at "$(get .point)")
    [[ $(get '.encryption != null') == false ]] || command+=(--key-file "${key_file:-FILE}")
    describe
    printf '\n1. To restore it as a new guest, on a Botella host:\n  '
    printf ' %q' "${command[@]}"
    printf '\n2. To rebuild the raw disks, without Botella:\n   bash %q --extract DIRECTORY\n' \
        "$here/restore.sh"
    [[ -t 0 ]] || return 0
    read -rp $'\nWhich one (1, 2, or Enter to quit)? ' answer
    case $answer in
    1)
        command -v botella >/dev/null || die "Botella is not installed here"
        if [[ ${command[-1]} == FILE ]]; then
            read -rp 'Key file: ' answer
            command[-1]=$answer
        fi
        read -rp 'Name of the new guest (Enter: the same)? ' answer
        "${command[@]}" ${answer:+--as "$answer"}
        ;;
    2)
        read -rp 'Into which directory? ' answer
        [[ -z $answer ]] || extract "$answer"
        ;;
    esac
}

directory='' files=()
while (($#)); do
    case $1 in
    -h | --help) usage; exit 0 ;;
    --key-file) key_file=${2:?--key-file needs a file}; shift ;;
    --extract) directory=${2:?--extract needs a directory}; shift ;;
    --salvage) salvage=yes ;;
    --point) here=$(cd -- "${2:?--point needs a directory}" && pwd -P); shift ;;
    --) shift; files+=("$@"); break ;;
    -*) usage >&2; exit 2 ;;
    *) files+=("$1") ;;
    esac
    shift
done
manifest=$here/manifest.json
[[ -n $directory || (${#files[@]} == 0 && -z $salvage) ]] || { usage >&2; exit 2; }
trap cleanup EXIT
trap 'exit 1' INT TERM HUP
need jq
[[ -f $manifest ]] || die "manifest.json is missing: this backup is not complete"
[[ $(tail -n +2 "$manifest" | sha) == "$(get .sha256 2>/dev/null)" ]] ||
    die "manifest.json is damaged"
[[ $(get .version) == 1 ]] || die "this script reads only version 1 of the format"
if [[ -n $directory ]]; then extract "$directory" "${files[@]}"; else guide; fi
