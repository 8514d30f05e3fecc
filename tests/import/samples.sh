# SPDX-License-Identifier: GPL-2.0-or-later
# shellcheck shell=bash
# Public files from VMware, which are not part of this tree.  Sets $samples or skips the test.
samples=${BOTELLA_VMWARE_SAMPLES:-$(dirname "${BASH_SOURCE[0]}")/../../../shared/vmware}
[[ -f $samples/expected.tsv ]] || skip "no VMware samples; set BOTELLA_VMWARE_SAMPLES"
samples=$(cd "$samples" && pwd)
