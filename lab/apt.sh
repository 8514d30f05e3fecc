# SPDX-License-Identifier: GPL-2.0-or-later
# shellcheck shell=bash
# Installs Debian packages for ./setup, which sources this file.  Labs and tests start their own
# servers, so no service of the machine is started, stopped or restarted, and no new one is enabled.

# A machine that has just booted often runs apt itself.  apt-get can wait for dpkg's lock, but not
# for those of its lists and its cache.
apt_get() {
    local errors told='' deadline=$((SECONDS + 1200))

    until errors=$(LC_ALL=C apt-get "$@" 2>&1 >/dev/null </dev/null); do
        if [[ $errors != *"Could not get lock"* ]] || ((SECONDS >= deadline)); then
            echo "$errors" >&2
            return 1
        fi
        [[ $told ]] ||
            echo "setup: waiting up to 20 minutes for another package manager: ${errors%%$'\n'*}"
        told=1
        sleep 2
    done
    [[ -z $errors ]] || echo "$errors" >&2
}

# missing_packages PACKAGE...: prints those that are not installed.
missing_packages() {
    local package installed

    # Debian 13 has added t64 to the names of some libraries.
    installed=$(dpkg-query -W -f '<${Package} ${db:Status-Status}>' "$@" "${@/%/t64}" 2>/dev/null ||
        :)
    for package; do
        [[ $installed =~ "<$package"(t64)?" installed>" ]] || echo "$package"
    done | sort -u
}

# describe_installation PACKAGE...: prints the names, and apt's totals with the dependencies.
describe_installation() {
    echo "$*" | fold -s -w 96 | sed 's/^/    /'
    { LC_ALL=C apt-get install --print-uris -y --no-install-recommends "$@" 2>/dev/null || :; } |
        sed -nE 's/^([0-9]+ upgraded, [0-9]+ newly installed).*/    With dependencies: \1./p
            s/^After this operation, /    /p'
}

# disable_services PACKAGE...: only the links to these packages' own files are changed.
# `systemctl disable` would also hit a unit of the same name that the user has written.
disable_services() {
    local file link

    while IFS= read -r file; do
        case ${file#/usr} in
        /lib/systemd/*/*.*)
            [[ -d /etc/systemd ]] || continue
            find /etc/systemd \( -lname "${file#/usr}" -o -lname "/usr${file#/usr}" \) -delete
            ;;
        /etc/init.d/*)
            for link in /etc/rc?.d/S[0-9][0-9]"${file##*/}"; do
                [[ ! -L $link ]] || mv "$link" "${link/.d\/S/.d/K}"
            done
            ;;
        esac
    done < <(dpkg-query -L "$@" 2>/dev/null)

    [[ ! -d /run/systemd/system ]] || systemctl daemon-reload
}

# install_without_services PACKAGE...
install_without_services() (
    plan=$(LC_ALL=C apt-get install --simulate --no-install-recommends "$@") || exit 1
    removed=$(awk '$1 == "Remv" { print $2 }' <<<"$plan" | xargs)
    if [[ $removed ]]; then
        echo "setup: nothing was installed, because apt would remove $removed." \
            "If you can do without, run \`apt-get remove $removed\` and try again." >&2
        exit 1
    fi
    # An upgrade has the old version in brackets as its third word.
    mapfile -t new < <(awk '$1 == "Inst" && $3 !~ /^\[/ { print $2 }' <<<"$plan")

    # Packages control services through these two commands.  Unlike a policy-rc.d, a PATH applies
    # to this one run of apt, and leaves the machine's own policy as it is.  /tmp may be noexec.
    inert=$(mktemp -d /var/cache/botella-apt.XXXXXX) || exit 1
    trap 'rm -rf "$inert"; disable_services "${new[@]}"' EXIT
    trap 'exit 1' INT TERM HUP
    ln -s /bin/true "$inert/invoke-rc.d"
    ln -s /bin/true "$inert/deb-systemd-invoke"

    export DEBIAN_FRONTEND=noninteractive NEEDRESTART_SUSPEND=1
    apt_get install -y -qq --no-install-recommends --no-remove \
        -o "DPkg::Path=$inert:/usr/sbin:/usr/bin:/sbin:/bin" "$@" || exit 1
)
