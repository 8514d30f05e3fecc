#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# `ansible-test sanity`, without the network.
set -euo pipefail
# shellcheck source=tests/ansible/common.sh
source "$(dirname "$0")/common.sh"
unshare --net true || { echo "SKIP: needs a network namespace"; exit 77; }
[[ -n ${BOTELLA_TEST_NET-} ]] || BOTELLA_TEST_NET=1 exec unshare --net "$0"
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
collection_install "$work"
export HOME=$work ANSIBLE_COLLECTIONS_PATH=$work/collections
collection=ansible_collections/botella/cluster
cd "$ANSIBLE_COLLECTIONS_PATH/$collection"
root=$(python3 -c 'import ansible_test; print(ansible_test.__path__[0])')
version=$(python3 -c 'import sys; print("%d.%d" % sys.version_info[:2])')

# A test that has requirements downloads them.
selected=()
for name in $(ansible-test sanity --list-tests); do
    compgen -G "$root/_data/requirements/sanity.$name.*" >/dev/null || selected+=(--test "$name")
done
((${#selected[@]}))
ansible-test sanity --local --python "$version" "${selected[@]}"

# The checkers of most of those also work with Debian's libraries.
# prints OUTPUT CHECKER ARGUMENT...
prints() {
    local output
    echo "Running $2"
    if ! output=$(python3 "$root/_util/controller/sanity/$2" "${@:3}") ||
        [[ ${output//[[:space:]]/} != "$1" ]]; then
        echo "FAILED: $output"
        exit 1
    fi
}
validate=(validate-modules/validate.py --arg-spec --collection "$collection")
if grep -qs antsibull-docs-parser "$root/_data/requirements/sanity.validate-modules.in" &&
    ! python3 -c 'import antsibull_docs_parser' 2>/dev/null; then
    echo "Not running validate-modules: it needs antsibull-docs-parser, which Debian 13 lacks"
else
    prints '' "${validate[@]}" plugins/modules/*.py
    prints '' "${validate[@]}" --plugin-type inventory plugins/inventory/*.py
fi
prints '' code-smell/runtime-metadata.py meta/runtime.yml
prints '{"messages":[]}' yamllint/yamllinter.py meta/*.yml plugins/*/*.py
mapfile -t modules < <(basename -s .py plugins/modules/*.py)
ansible-doc --json "${modules[@]/#/botella.cluster.}" | jq -e "length == ${#modules[@]}"
ansible-doc --json -t inventory botella.cluster.guests | jq -e 'length == 1'
