# SPDX-License-Identifier: GPL-2.0-or-later
# shellcheck shell=bash
# Accounts for botella login that do not touch those of the machine.

# pam_account CONF_DIR USER PASSWORD: then PAM knows only such accounts on that host.
pam_account() {
    local folder=$1/pam.d
    mkdir -p "$folder/accounts"
    printf %s "$3" | sha256sum >"$folder/accounts/$2"
    cat >"$folder/check" <<'SCRIPT'
#!/bin/sh
test "$(tr -d '\0' | sha256sum)" = "$(cat "${0%/*}/accounts/$PAM_USER")"
SCRIPT
    chmod -R go= "$folder"
    cat >"$folder/botella" <<PAM
auth    required pam_exec.so quiet expose_authtok /bin/sh $folder/check
account required pam_permit.so
PAM
}
