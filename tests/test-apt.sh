#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# What ./setup installs starts and enables no service, and the user's services stay as they are.
# The real apt and dpkg install small packages of this test, into overlays that end with it.
set -euo pipefail
source "${srcdir:?}/tests/cli/common.sh"
source "$srcdir/lab/apt.sh"
[[ ${BOTELLA_SANDBOX:-} ]] || skip "needs root and a sandbox"
need apt-get dpkg-deb deb-systemd-helper
begin apt
chmod 755 "$dir"
cd "$dir"

for folder in /etc /usr; do
    mkdir -p /run/{upper,work}$folder
    mount -t overlay -o "lowerdir=$folder,upperdir=/run/upper$folder,workdir=/run/work$folder" \
        overlay $folder
done
for folder in /var/{lib,log,cache} /etc/apt; do mount -t tmpfs tmpfs "$folder"; done
mkdir -p /var/lib/dpkg /var/{lib,log,cache}/apt /etc/apt/{apt.conf,preferences}.d repository
echo "deb [trusted=yes] file:$dir/repository ./" >/etc/apt/sources.list

# The user's policy allows every start.
printf '#!/bin/sh\nexit 104\n' | install /dev/stdin /usr/sbin/policy-rc.d
cp /usr/sbin/policy-rc.d policy

# package NAME VERSION [FIELD]: with a service that it enables and restarts, as Debian's do.
package() {
    local tree=$1-$2

    printf '%s\n' "Package: $1" "Version: $2" "Architecture: all" "Maintainer: test" \
        "Description: test" "${@:3}" | install -D -m 644 /dev/stdin "$tree/DEBIAN/control"
    printf '%s\n' '#!/bin/sh -e' "update-rc.d $1 defaults" "deb-systemd-helper enable $1.service" \
        "invoke-rc.d $1 restart" | install /dev/stdin "$tree/DEBIAN/postinst"
    printf '%s\n' '#!/bin/sh' '### BEGIN INIT INFO' "# Provides: $1" '# Default-Start: 2 3 4 5' \
        '# Default-Stop: 0 1 6' '### END INIT INFO' "echo $1 >>$dir/started" |
        install -D /dev/stdin "$tree/etc/init.d/$1"
    printf '[Install]\nWantedBy=multi-user.target\n' |
        install -D -m 644 /dev/stdin "$tree/usr/lib/systemd/system/$1.service"

    dpkg-deb --build "$tree" "repository/$tree.deb"
    {
        cat "$tree/DEBIAN/control"
        echo "Filename: $tree.deb"
        echo "SHA256: $(sha256sum <"repository/$tree.deb" | cut -d' ' -f1)"
        stat --printf 'Size: %s\n\n' "repository/$tree.deb"
    } >>repository/Packages
}

# Prints how many of systemd and SysV init would start it at boot.
enabled() { find /etc/systemd/system /etc/rc2.d -name "$1.service" -o -name "S??$1" | wc -l; }

package theirs 1
package theirs 2
package indirect 1
package wanted 1 'Depends: indirect, theirs (>= 2)'
package rival 1 'Conflicts: theirs'
apt_get update -qq

echo "# the control: apt alone starts and enables a service"
apt_get install -y theirs=1
[[ $(<started) == theirs && $(enabled theirs) == 2 ]] || fail "the package has no service"
rm started

echo "# it says what it will install"
[[ $(missing_packages theirs wanted) == wanted ]] || fail "wrong packages are missing"
expect 0 "1 upgraded, 2 newly installed" describe_installation wanted

echo "# new services, also of dependencies, stay off; an upgraded one stays as it is"
install_without_services wanted
[[ -z $(missing_packages wanted indirect) ]] || fail "not installed"
[[ ! -e started ]] || fail "started: $(<started)"
[[ $(enabled wanted) == 0 && $(enabled indirect) == 0 ]] || fail "a new service is enabled"
[[ $(enabled theirs) == 2 ]] || fail "the user's service was disabled"
cmp policy /usr/sbin/policy-rc.d

echo "# no package of the user is removed"
expect 1 "apt would remove" install_without_services rival
[[ -z $(missing_packages theirs) ]] || fail "it was removed"
