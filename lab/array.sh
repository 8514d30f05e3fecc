# SPDX-License-Identifier: GPL-2.0-or-later
# shellcheck shell=bash
# The lab's disk array: a LUN of each image file, on port 3260 of the array's address.  Uses lab/lib.sh and lab/kernel.sh.
#
#   lio   the Linux SCSI target in a guest of its own with Debian's kernel (the array keeps its data when its guest is killed:
#         the image is written through the host's page cache).  Two portals, 3260 and 3261.  compare-and-write and
#         persistent reservations work.
#         As lio-aptpl it also keeps, on a disk of its own, the registrations that asked for that (APTPL), as real arrays do; the
#         kernel writes them down, but nothing on an ordinary Linux target reads them again.
#   uml   the same target in User-mode Linux, which needs no emulated CPU.  For labs with many hosts, and benchmarks.
#   tgt   the user-space target: RESERVE(6) only.
#
# The LUNs are masked if $LAB_DIR/array/admitted exists: the array admits only the initiator names in that file.

. "$(dirname "${BASH_SOURCE[0]}")/like/like.sh"

array_start() {
    local kind=$1 size=$2 luns=$3 masked=$4 n
    node_start array
    [[ -z ${LAB_NO_CAW:-} ]] || : >"$LAB_DIR/array/no-caw"
    [[ $masked == no ]] || : >"$LAB_DIR/array/admitted"
    node_link array san0 btl-san
    mkdir -p "$LAB_DATA"
    for ((n = 0; n < luns; n++)); do
        [[ -e $LAB_DATA/lun$n.img ]] || truncate -s "$size" "$LAB_DATA/lun$n.img"
    done
    if [[ $kind == lio-aptpl ]]; then
        kind=lio
        array_remembers
    fi
    echo "$kind" >"$LAB_DIR/array/kind"
    array_power_on
}

# What it must know without power is kept from its next start on, or not any more.  With a journal, as it is switched off at any moment.
array_remembers() { truncate -s 16M "$LAB_DATA/state.img" && mke2fs -q -t ext3 "$LAB_DATA/state.img"; }
array_forgets() { rm -f "$LAB_DATA/state.img"; }

array_power_on() {
    "array_$(cat "$LAB_DIR/array/kind")_start" || return
    # shellcheck disable=SC2046 # one name a line
    ! array_is_masked || array_send_names $(<"$LAB_DIR/array/admitted")
}

array_is_masked() { [[ -e $LAB_DIR/array/admitted ]]; }
array_options() { echo "$(! array_is_masked || echo array.masked)$([[ ! -e $LAB_DIR/array/no-caw ]] || echo " array.no-caw")"; }

# array_admit NAME...: maps all LUNs to these initiator names, also after a restart.
array_admit() {
    local name
    array_is_masked || return 0
    for name; do
        [[ $name =~ ^(iqn|eui|naa)\.[A-Za-z0-9.:-]+$ ]] || lab_die "$name is neither a host nor an initiator name"
    done
    printf '%s\n' "$@" >>"$LAB_DIR/array/admitted"
    ! lab_alive array || array_send_names "$@"
}

# array_admit_listed <JSON: the names that `botella lun initiators --json` has printed on a host.
array_admit_listed() {
    local names
    mapfile -t names < <(jq -r '.[] | select(.transport == "iscsi").name')
    ((${#names[@]})) || lab_die "the host does not tell its initiator names"
    array_admit "${names[@]}"
}
array_admit_host() { ! array_is_masked || lab_on "$1" botella lun initiators --json | array_admit_listed; }

array_send_names() {
    local name
    if [[ $(<"$LAB_DIR/array/kind") != tgt ]]; then
        lab_wait 60 "the array to admit $*" array_lio_admit "$*"
        return
    fi
    for name; do
        lab_on array tgtadm --lld iscsi --op bind --mode target --tid 1 --initiator-name "$name"
    done
}

# Switches a dead array on again, on the same disk.
array_restart() {
    lab_alive array && lab_die "the array is on"
    node_start array
    node_link array san0 btl-san
    array_power_on
}

# array_source [N]: the address of LUN number N (0).
array_source() {
    local n=${1:-0}
    case $(cat "$LAB_DIR/array/kind") in
    lio | uml) echo "iscsi://$(like_address):3260/$TARGET_IQN/$n" ;;
    tgt) echo "iscsi://$(like_address):3260/$TARGET_IQN/$((n + 1))" ;;
    esac
}

# A real array has processors of its own: with many guests on the machine, this one goes first.
array_favor() {
    local id
    while read -r id; do
        renice -n -15 -p "$id" >/dev/null 2>&1 || continue
        [[ $(<"/proc/$id/comm") != @(qemu*|linux*) || ! -e /proc/$id/autogroup ]] || echo -15 2>/dev/null >"/proc/$id/autogroup" || :
    done <"$(lab_cgroup_root)/array/cgroup.threads"
}

array_listens() { timeout 1 nsenter -t "$(lab_pid net)" -n bash -c "exec 3<>/dev/tcp/$ARRAY_ADDRESS/3260" 2>/dev/null; }

# --- LIO ------------------------------------------------------------------------------------------------------------------

array_lio_admit() {
    local ask='exec 3<>"/dev/tcp/$1/3259" && echo "$2" >&3 && cat <&3'
    [[ $(lab_net_on net timeout 30 bash -c "$ask" - "$ARRAY_ADDRESS" "$1" 2>/dev/null) == admitted ]]
}

array_tap() {
    if ! lab_net_on array ip link show tap0 >/dev/null 2>&1; then
        lab_net_on array ip link add br0 type bridge forward_delay 0 mcast_snooping 0
        lab_net_on array ip link set br0 up
        lab_net_on array ip link set san0 master br0
        lab_net_on array ip tuntap add tap0 mode tap
        lab_net_on array ip link set tap0 master br0 up
    fi
}

array_lio_start() {
    local dir=$LAB_DIR/array kver image drives=()
    kver=$(kernel_version)
    for image in "$LAB_DATA"/lun?.img; do
        drives+=(-drive "file=$image,format=raw,if=virtio,cache=${LAB_ARRAY_CACHE:-unsafe},discard=unmap")
    done
    [[ ! -e $LAB_DATA/state.img ]] || drives+=(-drive "file=$LAB_DATA/state.img,format=raw,if=none,id=state,cache=unsafe"
        -device "virtio-blk-pci,drive=state,serial=state")
    [[ -e $dir/initramfs.gz ]] || array_lio_initramfs "$dir" "$kver"
    array_tap
    : >"$dir/console.log"
    # maxcpus=2: with one possible CPU, TCG leaves out memory barriers, and the virtio card stands still some day (hypervisor/qemu/qemu.c).
    # qemu64 and the kernel options: less to emulate for each command.  "max" would copy memory byte by byte.
    # cache=unsafe: data survives the end of this QEMU in the page cache, which is all a lab needs.
    lab_spawn array "$dir/qemu.log" qemu-system-x86_64 -name lab-array -machine q35 -accel tcg,thread=multi -cpu qemu64 \
        -smp 1,maxcpus=2 -m 256 -nodefaults -no-user-config -display none -no-reboot \
        -kernel "$LAB_CACHE/kernel/boot/vmlinuz-$kver" -initrd "$dir/initramfs.gz" \
        -append "console=ttyS0 quiet no_timer_check panic=-1 mitigations=off init_on_alloc=0 hardened_usercopy=off \
tsc=reliable psi=0 nowatchdog preempt=none nosmp array.ip=$ARRAY_ADDRESS/24 $(array_options)" \
        "${drives[@]}" \
        -netdev tap,id=n0,ifname=tap0,script=no,downscript=no -device virtio-net-pci,netdev=n0,romfile= \
        -serial "file:$dir/console.log" -serial "unix:$dir/shell.sock,server=on,wait=off" \
        -qmp "unix:$dir/qmp.sock,server=on,wait=off"
    lab_wait 90 "the array (see $dir/console.log, $dir/qemu.log)" grep -q LAB-ARRAY-READY "$dir/console.log"
}

array_uml_start() {
    local dir=$LAB_DIR/array image drives=()
    for image in "$LAB_DATA"/lun?.img; do
        drives+=("ubd${#drives[@]}=$image")
    done
    [[ -e $dir/initramfs.gz ]] || uml_module_files configfs target_core_mod target_core_iblock iscsi_target_mod | array_initramfs "$dir"
    array_tap
    : >"$dir/console.log"
    # Its memory is an executable mapping of a file in TMPDIR.  It needs a periodic timer: while no timer is armed, its idle loop spins.
    lab_on array sh -c 'mkdir -p "$1" && mount -t tmpfs tmpfs "$1"' sh "$dir/memory"
    lab_spawn array "$dir/console.log" env "TMPDIR=$dir/memory" "$LAB_CACHE/uml/usr/bin/linux.uml" mem=512M "uml_dir=$dir/memory" \
        "initrd=$dir/initramfs.gz" "${drives[@]}" vec0:transport=tap,ifname=tap0,depth=128,gro=1,mac=52:54:00:12:34:56 \
        con=null con0=null,fd:1 ssl=null quiet panic=-1 nohz=off highres=off "array.ip=$ARRAY_ADDRESS/24" array.uml $(array_options)
    lab_wait 90 "the array (see $dir/console.log)" grep -q LAB-ARRAY-READY "$dir/console.log"
}

array_lio_initramfs() {
    kernel_module_files "$2" virtio_pci virtio_blk virtio_net configfs ext4 target_core_mod target_core_iblock iscsi_target_mod |
        array_initramfs "$1"
}

# array_initramfs DIR [INIT] <MODULE-FILES
array_initramfs() {
    local dir=$1 root=$1/initramfs module
    rm -rf "$root"
    mkdir -p "$root"/{bin,modules}
    cp "$(command -v busybox)" "$root/bin/busybox"
    while read -r module; do
        cp "$module" "$root/modules/"
        basename "$module" >>"$root/modules/order"
    done
    sed -e "s|@IQN@|$TARGET_IQN|g" "${2:-$lab_top/lab/array-init.sh}" >"$root/init"
    chmod +x "$root/init"
    (cd "$root" && find . | cpio --quiet -o -H newc -R 0:0 | gzip -1) >"$dir/initramfs.gz"
    rm -rf "$root"
}

# --- tgt ------------------------------------------------------------------------------------------------------------------

array_tgt_start() {
    local dir=$LAB_DIR/array
    lab_net_on array ip addr replace "$ARRAY_ADDRESS/24" dev san0
    lab_on array bash -c 'mount -t tmpfs tmpfs /var/run/tgtd 2>/dev/null || { mkdir -p /var/run/tgtd; mount -t tmpfs tmpfs /var/run/tgtd; }'
    lab_spawn array "$dir/tgtd.log" tgtd -f --iscsi "portal=$ARRAY_ADDRESS:3260"
    lab_wait 20 "tgtd (see $dir/tgtd.log)" array_tgt_configure
}

array_tgt_configure() {
    local image lun=0
    lab_on array tgtadm --lld iscsi --op show --mode sys >/dev/null 2>&1 || return 1
    lab_on array tgtadm --lld iscsi --op new --mode target --tid 1 -T "$TARGET_IQN"
    for image in "$LAB_DATA"/lun?.img; do
        lab_on array tgtadm --lld iscsi --op new --mode logicalunit --tid 1 --lun $((++lun)) -b "$image"
        lab_on array tgtadm --lld iscsi --op update --mode logicalunit --tid 1 --lun $lun --params thin_provisioning=1
    done
    array_is_masked || lab_on array tgtadm --lld iscsi --op bind --mode target --tid 1 -I ALL
}
