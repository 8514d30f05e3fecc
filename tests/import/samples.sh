# SPDX-License-Identifier: GPL-2.0-or-later
# shellcheck shell=bash disable=SC2154 # the rig sets the shared variables
# Copies the files of samples/sources.tsv from $BOTELLA_VMWARE_SAMPLES to $samples, and verifies
# them.  Without that variable, the test is skipped; with it, a missing or changed file is a
# failure.
[[ -n ${BOTELLA_VMWARE_SAMPLES:-} ]] ||
    skip "BOTELLA_VMWARE_SAMPLES is not set; tests/import/fetch-samples.sh downloads the samples"
[[ $BOTELLA_VMWARE_SAMPLES == /* ]] || fail "BOTELLA_VMWARE_SAMPLES must be an absolute path"
samples=$dir/samples

# copy_sample FILE SHA-256: the folder may hold it compressed, as FILE.gz.
copy_sample() {
    local from=$BOTELLA_VMWARE_SAMPLES/$1 to=$samples/$1
    local advice="run tests/import/fetch-samples.sh $BOTELLA_VMWARE_SAMPLES"

    mkdir -p "${to%/*}"
    if [[ -f $from ]]; then
        cp "$from" "$to"
    elif [[ -f $from.gz ]]; then
        zcat "$from.gz" >"$to"
    else
        fail "$from is missing: $advice (tests cannot see /tmp and /var/tmp)"
    fi

    [[ $(sha256sum <"$to") == "$2  -" ]] || fail "$from has the wrong checksum: $advice"
}

while read -r file checksum _; do
    [[ $file == '#' ]] || copy_sample "$file" "$checksum"
done <"$srcdir/tests/import/samples/sources.tsv"
