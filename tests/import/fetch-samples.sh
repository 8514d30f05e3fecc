#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# Downloads the files of samples/sources.tsv.
set -euo pipefail

usage() {
    cat <<USAGE
Usage: $0 FOLDER

Downloads the public VMware samples (13 MB) into FOLDER, and verifies their checksums.
Files that are already correct are kept.  Choose a folder outside the repository, and not
in /tmp or /var/tmp, which tests cannot see.
USAGE
}

die() {
    echo "fetch-samples: $*" >&2
    exit 1
}

# has_checksum FILE SHA-256
has_checksum() { [[ -f $1 && $(sha256sum <"$1") == "$2  -" ]]; }

# download FILE SHA-256 ADDRESS
download() {
    curl -fsSL --create-dirs -o "$1.part" "$3" ||
        die "cannot download $3; run this command again to continue"
    has_checksum "$1.part" "$2" || die "$3 does not have the SHA-256 $2; see $1.part"
    mv "$1.part" "$1"
}

if [[ ${1:-} == --help || ${1:-} == -h ]]; then
    usage
    exit 0
fi
if [[ $# != 1 || $1 != [!-]* ]]; then
    usage >&2
    exit 2
fi
command -v curl >/dev/null || die "curl is missing; install the package curl"

folder=$(realpath -m "$1")
while read -r file checksum address; do
    [[ $file != '#' ]] || continue
    has_checksum "$folder/$file" "$checksum" || download "$folder/$file" "$checksum" "$address"
done <"$(dirname "$0")/samples/sources.tsv"

echo "The samples are complete.  To run their tests:"
printf '    sudo BOTELLA_VMWARE_SAMPLES=%q ./setup check %s\n' "$folder" \
    'tests/import/test-samples.sh tests/import/test-datastore.sh'
