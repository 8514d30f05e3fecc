# SPDX-License-Identifier: GPL-2.0-or-later
# shellcheck shell=bash disable=SC2154 # the variables of image.sh
# The host's root file system, which the installer copies to the disk.

system_packages=(linux-image-amd64 systemd-sysv udev dbus libpam-systemd kmod
    initramfs-tools zstd e2fsprogs dosfstools fdisk libparted-fs-resize0t64 attr login passwd ucf
    debconf-i18n tzdata netbase grub2-common efibootmgr mokutil console-setup kbd
    ifupdown iputils-ping ethtool chrony openssh-server openssl
    multipath-tools open-iscsi nvme-cli sg3-utils
    intel-microcode amd64-microcode
    firmware-{bnx2,bnx2x,intel-misc,linux-free,misc-nonfree,netxen,qlogic,realtek}
    ca-certificates fuse3 libldap-common libsmbclient0 logrotate nbdkit ovmf python3-virt-firmware
    swtpm bash-completion less man-db sudo nano pciutils procps usbutils eject needrestart)
boot_loaders=(grub-pc grub-pc-bin grub-efi-amd64{,-bin,-signed,-unsigned}
    shim-{signed,signed-common,unsigned,helpers-amd64-signed})

# put PATH [MODE]: writes standard input to a file of the system.
put() { install -D -m "${2:-644}" /dev/stdin "$system$1"; }

system_install() {
    local package options=()
    for package in "$release"/apt/pool/main/botella{,-fs,-web,-archive-keyring}_*.deb; do
        options+=("--include=$package")
    done
    [[ ! -e $debian/etc/apt/apt.conf.d/99mmdebstrap ]] ||
        options+=("--aptopt=$debian/etc/apt/apt.conf.d/99mmdebstrap")
    mkdir "$work/pool"
    # The initramfs must suit any machine: it gets all microcode, and leaves the NICs' names to
    # the pins that the installer writes.
    local -x AMD64UCODE_INITRAMFS=early IUCODE_TOOL_INITRAMFS=early IUCODE_TOOL_SCANCPUS=no
    options+=("--setup-hook=install -D -m 644 '$top/release/host/98-botella.link' \
        -t \"\$1/etc/systemd/network\"")
    sed 's/ main$/ main non-free-firmware/' "$debian/etc/apt/sources.list" |
        mmdebstrap --variant=apt --format=directory --architectures=amd64 \
            --dpkgopt=force-unsafe-io --hook-dir=/usr/share/mmdebstrap/hooks/file-mirror-automount \
            "${options[@]}" --include="${system_packages[*]}" \
            --customize-hook="cd '$work/pool' && APT_CONFIG=\$MMDEBSTRAP_APT_CONFIG \
                apt-get download ${boot_loaders[*]}" trixie "$system" -
}

system_configure() {
    put /etc/nftables.conf 755 <<'END'
#!/usr/sbin/nft -f
# A "flush ruleset" would also remove the table that isolates the guests of a fenced host.
table inet botella_ports
delete table inet botella_ports
include "/etc/botella/botella.nft"
END
    mkdir -p "$system/etc/multipath/conf.d"
    ln -s ../../botella/multipath.conf "$system/etc/multipath/conf.d/botella.conf"
    sed -i -E 's/^(node\.startup =).*/\1 automatic/
        s/^(node\.conn\[0\]\.timeo\.noop_out_(interval|timeout) =).*/\1 3/' \
        "$system/etc/iscsi/iscsid.conf"
    echo 'path-exclude=/usr/share/locale/*/*' | put /etc/dpkg/dpkg.cfg.d/botella
    rm -r "$system"/usr/share/locale/*/
    rm "$system/var/lib/man-db/auto-update" # its daily timer is enough
    echo LANG=C.UTF-8 | put /etc/locale.conf
    # If a squashfs has no extended attribute at all, the installer logs an error for each file.
    chroot "$system" setfattr -n user.origin -v installer /etc/locale.conf || :
    chroot "$system" systemctl -q --root / enable nftables botella-{first-boot,banner}.service
    echo false | put /var/lib/botella-console/manager # see host/console.sh
    # The initramfs suits any machine.  The installer turns its updates on again.
    sed -i 's/^update_initramfs=.*/update_initramfs=no/' \
        "$system/etc/initramfs-tools/update-initramfs.conf"
}

# Removes what must differ between hosts, and what comes from this machine.
system_generalize() {
    rm -rf "$system"/etc/{ssh/ssh_host_*,nvme/host{nqn,id},hostname,hosts,resolv.conf} \
        "$system"/etc/{apt/sources.list,{apt/apt.conf.d,dpkg/dpkg.cfg.d}/99mmdebstrap} \
        "$system"/var/{lib/dbus/machine-id,lib/systemd/random-seed,lib/swtpm-localca/*} \
        "$system"/var/{lib/apt/lists/*,cache/apt/*.bin,cache/debconf/*-old,cache/ldconfig/*} \
        "$system"/{root/.[!bp]*,tmp/*,run/*}
    find "$system/var/log" -type f -delete
    : | put /etc/machine-id 444
    echo GenerateName=yes | put /etc/iscsi/initiatorname.iscsi 600
}

# Leaves the list of the firmware in $work/firmware.
system_check_hardware() {
    local files file
    "$top/release/firmware.sh" "$system" "$kernel" >"$work/firmware"
    files=$(chroot "$system" lsinitramfs "/boot/initrd.img-$kernel")
    for file in microcode/{AuthenticAMD,GenuineIntel}.bin network/98-botella.link; do
        [[ $files == *"$file"* ]] || die "the initramfs lacks $file"
    done
}

# Fails if a file that the packages did not bring names this machine's mirrors or proxy.
system_check_private() {
    local names found
    names=$(cat "$debian"/etc/apt/{sources.list,apt.conf.d/99mmdebstrap} 2>/dev/null |
        grep -oP '://([^/@]*@)?\K[^/:"]+' | sort -u)
    found=$(cd "$system" && grep -rlF "${names:?}" etc root var --exclude-dir=info) || return 0
    die "these files of the image name this machine's package sources: $found"
}
