#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# repository.sh FOLDER PACKAGE...: makes a new apt repository for Debian 13, signed with the
# default key of $GNUPGHOME.  With --unsigned first, it makes the package pool of the image.
set -euo pipefail
readonly SUITE=trixie

signed=yes
[[ $1 != --unsigned ]] || { signed= && shift; }
mkdir "$1"
mkdir -p "$1/pool/main" "$1/dists/$SUITE/main/binary-amd64"
cp "${@:2}" "$1/pool/main/"
cd "$1"
apt-ftparchive packages pool >dists/$SUITE/main/binary-amd64/Packages
gzip -9nk dists/$SUITE/main/binary-amd64/Packages
options=()
for field in Origin=Botella Label=Botella Suite=$SUITE Codename=$SUITE Architectures=amd64 \
    Components=main; do
    options+=(-o "APT::FTPArchive::Release::$field")
done
apt-ftparchive "${options[@]}" release dists/$SUITE >Release
mv Release dists/$SUITE/
[[ $signed ]] || exit 0
gpg -q --clearsign -o dists/$SUITE/InRelease dists/$SUITE/Release
signer=$(gpg --status-fd 1 --verify dists/$SUITE/InRelease 2>/dev/null |
    awk '$2 == "VALIDSIG" { print $NF }')
gpg -q --export-options export-minimal --export "${signer:?}" >botella-archive-keyring.gpg
