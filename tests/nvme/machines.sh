# SPDX-License-Identifier: GPL-2.0-or-later
# shellcheck shell=bash disable=SC2154,SC2317 # what tests/lab/common.sh defines and calls
# Makes the lab's hosts and its array emulated machines, with the kernel of trixie-backports.
# It replaces those functions of the lab that reach into a host.

kernel=$LAB_CACHE/backports lab_slowness=8
readonly NQN=nqn.2026-11.lab:array PORTS=("$ARRAY_ADDRESS" "$SAN_PREFIX.2")

backports_fetch() (
    ! compgen -G "$kernel/lib/modules/*/kernel/drivers/scsi" >/dev/null || exit 0
    test_say "downloading the kernel of trixie-backports"
    rm -rf "$kernel"{,.new}
    mkdir -p "$kernel.new/apt/partial"
    cd "$kernel.new" || exit
    "${BOTELLA_ONLINE:-env}" apt-get update -qq
    # shellcheck disable=SC2016 # apt's own variables
    apt-get indextargets --format '$(REPO_URI) trixie-backports main' 'Label: Debian' |
        sed -n '1s,^,deb [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg] ,p' >apt.list
    options=(-o "Dir::Etc::SourceList=$PWD/apt.list" -o Dir::Etc::SourceParts=-
        -o "Dir::State::Lists=$PWD/apt" -o "Dir::Cache=$PWD/apt" -o APT::Sandbox::User=root
        -o Acquire::Check-Valid-Until=false)
    "${BOTELLA_ONLINE:-env}" apt-get -qq "${options[@]}" update
    apt-cache "${options[@]}" depends --important --recurse linux-image-amd64 |
        grep -E '^linux-[a-z]+-[0-9]' |
        xargs "${BOTELLA_ONLINE:-env}" apt-get -qq "${options[@]}" download
    for package in *.deb; do
        dpkg-deb --fsys-tarfile "$package" |
            tar -x --exclude={gpu,sound,media,wireless,ethernet,staging,usb,iio,hwmon,doc}
    done
    ln -s usr/lib lib
    find . -name '*.ko.xz' -exec unxz {} +
    depmod -b . "$(ls lib/modules/)"
    cp "$(find . -type f -name 'vmlinuz*' -print -quit)" vmlinuz
    rm -r ./*.deb apt apt.list
    mv "$kernel.new" "$kernel"
)

# Runs a function of the lab without the replacements below.
unreplaced() { bash -c '. "$1" && "${@:2}"' - "$lab_sh" "$@"; }

machines_prepare() {
    lab_claim
    mkdir -p "$LAB_DATA" "$LAB_CACHE"
    backports_fetch
    kernel_fetch
    cluster_programs_link
    unreplaced node_net_start
    echo safe >"$LAB_DIR/profile"
    truncate -s 2G "$LAB_DATA/lun0.img"
    module_files "$kernel" "$(ls "$kernel/lib/modules/")" virtio_{pci,net} 9p{,net_virtio} overlay |
        array_initramfs "$LAB_DATA" "$srcdir/tests/nvme/init.sh"
}

machine_number() { if [[ $1 == array ]]; then echo 10; else echo $((10 + ${1#h})); fi; }

# machine_on NAME SAN-ADDRESS QEMU-OPTION...: a node of the lab, to be frozen and killed as usual.
# The machines have many equal pages.  KSM would split their huge pages to merge those.
machine_on() {
    local net nics=() i=0 n
    n=$(machine_number "$1")
    mkdir -p "$LAB_DIR/$1"/{log,var-lib-botella}
    unreplaced node_start "$1"
    for net in lan san; do
        lab_net_on net ip tuntap add "$1-${net}0" mode tap 2>/dev/null || :
        lab_net_on net ip link set "$1-${net}0" master "btl-$net" up
        nics+=(-netdev "tap,id=$net,ifname=$1-${net}0,script=no,downscript=no"
            -device "virtio-net-pci,netdev=$net,romfile=,mac=52:54:00:77:0$((i++)):$n")
    done
    (
        lab_close_inherited
        echo "$BASHPID" >"$(lab_cgroup_root)/$1/cgroup.procs"
        lab_net_on net qemu-system-x86_64 -machine q35,mem-merge=off -accel tcg -smp 1,maxcpus=2 \
            -m 1280 -nodefaults -display none -no-reboot "${nics[@]}" "${@:3}" \
            -kernel "$kernel/vmlinuz" -initrd "$LAB_DATA/initramfs.gz" -append "console=ttyS0 \
            loglevel=5 no_timer_check panic=-1 norandmaps $GUEST_FRUGAL name=$1 lab=$LAB_DIR \
            transparent_hugepage=never \
            kernel=$kernel lan=$LAN_PREFIX.$n san=$2" -serial "file:$LAB_DIR/$1/log/kernel.log" \
            -virtfs local,path=/,mount_tag=root,security_model=none,readonly=on,multidevs=remap \
            -virtfs "local,path=$LAB_DIR,mount_tag=lab,security_model=none"
    ) >>"$LAB_DIR/$1/log/qemu.log" 2>&1 </dev/null &
    disown
    until_true 40 "the boot of $1" machine_is_up "$1"
}
machine_is_up() { on "$1" 5 true 2>/dev/null; }

# Output goes through files, as daemons may keep it open.
on() {
    local out status command=("${@:3}")
    out=$(mktemp "$LAB_DIR/output.XXXXXX")
    status=$({ echo "${command[*]@Q} >$out 2>$out.2; echo \$?" && cat; } |
        lab_net_on net socat -t $((lab_slowness * $2)) - \
            "TCP:$LAN_PREFIX.$(machine_number "$1"):8001,connect-timeout=10") || :
    cat "$out"
    [[ ! -e $out.2 ]] || cat "$out.2" >&2
    rm -f "$out"{,.2}
    return "${status:-124}"
}
lab_on() { on "$1" 60 "${@:2}"; }
at() { on "$1" 60 bash -ec "$2"; }
# shellcheck disable=SC2016 # for the shell there
lab_spawn() { on "$1" 20 sh -c 'exec setsid -f "$@" >>"$0" 2>&1 </dev/null' "${@:2}"; }
gone() { ! on "$1" 20 pgrep -f "^[^ ]*mount.botella .*${2#mount.botella}" >/dev/null; }
array_source() { echo "/dev/ns${1:-1}"; }

target_on() {
    machine_on array "${PORTS[0]}" -cpu qemu64,+rdrand \
        -drive "file=$LAB_DATA/lun0.img,format=raw,if=virtio,cache=unsafe,discard=unmap"
    lab_on array "$srcdir/tests/nvme/target.sh" "$NQN" "${PORTS[@]}" nqn.2026-11.lab:h{1,2,3}
}

# host_on HOST: its kernel provides KVM.  Its clock is sampled beside ours, for the judge.
# Without AES, migrations use ChaCha20, which is cheaper to emulate.
host_on() {
    local theirs ours
    machine_on "$1" "$SAN_PREFIX.$(machine_number "$1")" -cpu EPYC,+svm,+npt,+vgif,-aes
    at "$1" 'modprobe -a nvme-tcp kvm_amd fuse tun vhost_net'
    lab_net_on net nsenter -t "$(lab_pid net)" -p socat -u "TCP:$(cluster_address "$1"):8002" - |
        while read -r theirs && read -r ours _ </proc/uptime; do
            echo "$theirs $ours"
        done >"$LAB_DIR/$1/clock" &
    disown
}

# our_time HOST COLUMN...: converts these columns from the host's clock, by the least delayed
# sample nearby.
our_time() {
    awk -v columns="${*:2}" 'BEGIN { split(columns, column) }
        NR == FNR {
            for (s = int($1) - 10; s <= $1 + 10; s++)
                if (!(s in ahead) || $2 - $1 < ahead[s]) ahead[s] = $2 - $1
            next
        }
        {
            s = int($column[1] / 1e9)
            if (s in ahead) offset = ahead[s]
            for (c in column) $column[c] = sprintf("%.0f", $column[c] + offset * 1e9)
            print
        }' "$LAB_DIR/$1/clock" -
}
