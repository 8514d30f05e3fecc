#!/bin/sh
# SPDX-License-Identifier: GPL-2.0-or-later
# make-guest.sh DIR: puts vmlinuz and initrd.gz of a small guest into DIR: Debian's cloud kernel, busybox, and an init that says
# READY on the console, beats every 100 ms, writes to /dev/vda, and powers off when the power button is pressed.
# The kernel package is downloaded once into BOTELLA_CACHE (default: what the lab uses, or ~/.cache/botella).
set -eu
dir=$1
busybox=$(command -v busybox)
cache=${BOTELLA_CACHE:-}
for candidate in ${XDG_CACHE_HOME:-/var/cache}/botella "$HOME/.cache/botella"; do
    [ -n "$cache" ] || { [ -e "$candidate/kernel/version" ] && cache=$candidate; } || :
done
cache=${cache:-$HOME/.cache/botella}
if [ ! -e "$cache/kernel/version" ]; then
    package=$(apt-cache depends linux-image-cloud-amd64 | awk '/Depends: linux-image-[0-9]/ { print $2; exit }')
    [ -n "$package" ] || { echo "apt does not know linux-image-cloud-amd64" >&2; exit 77; }
    rm -rf "$cache/kernel.$$"
    mkdir -p "$cache/kernel.$$"
    (cd "$cache/kernel.$$" && "${BOTELLA_ONLINE:-env}" apt-get -qq -o APT::Sandbox::User=root download "$package" &&
        dpkg-deb -x ./*.deb . && rm ./*.deb) ||
        { rm -rf "$cache/kernel.$$"; exit 77; }
    depmod -b "$cache/kernel.$$" "${package#linux-image-}"
    echo "${package#linux-image-}" >"$cache/kernel.$$/version"
    mv "$cache/kernel.$$" "$cache/kernel"
fi
version=$(cat "$cache/kernel/version")
modules=$(for module in virtio_pci virtio_blk virtio_net button evdev; do
    modprobe -d "$cache/kernel" -S "$version" --show-depends $module 2>/dev/null || :
done | awk '$1 == "insmod" && !seen[$2]++ { print $2 }')
root=$dir/root
mkdir -p "$root/bin" "$root/modules"
cp "$busybox" "$root/bin/busybox"
for module in $modules; do
    cp "$module" "$root/modules/"
    basename "$module" >>"$root/modules/order"
done
cat >"$root/init" <<'INIT'
#!/bin/busybox sh
bb=/bin/busybox
$bb mkdir -p /proc /sys /dev /tmp
$bb mount -t proc proc /proc
$bb mount -t sysfs sysfs /sys
$bb mount -t devtmpfs dev /dev 2>/dev/null
while read -r module; do $bb insmod /modules/"$module"; done </modules/order
# The power button: key code 116 in an input event of 24 bytes.
for event in /dev/input/event*; do
    [ -e "$event" ] && (while $bb dd if="$event" bs=24 count=1 2>/dev/null | $bb hexdump -v -e '1/1 "%02x"' |
        $bb grep -q '010074000[1]'; [ $? != 0 ]; do :; done; echo POWER-BUTTON; $bb poweroff -f) &
done
echo READY
n=0
while :; do
    echo "beat $n"
    if [ -b /dev/vda ]; then
        echo "beat $n" | $bb dd of=/dev/vda bs=512 count=1 seek=$((n % 1000)) conv=sync,fsync 2>/dev/null || echo "write $n failed"
    fi
    n=$((n + 1))
    $bb usleep 100000
done
INIT
chmod +x "$root/init"
(cd "$root" && find . | cpio --quiet -o -H newc -R 0:0 | gzip -1) >"$dir/initrd.gz"
cp "$cache/kernel/boot/vmlinuz-$version" "$dir/vmlinuz"
rm -rf "$root"
