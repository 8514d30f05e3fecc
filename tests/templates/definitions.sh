# SPDX-License-Identifier: GPL-2.0-or-later
# shellcheck shell=bash disable=SC2154 # the rig sets the shared variables
# Three hosts with the volume "here"; alpha and beta also have "cold".

# conf GUEST [VOLUME]: the path of its guest.conf.
conf() { echo "$dir/a/${2:-here}/vms/$1/guest.conf"; }
# value GUEST KEY [VOLUME]: as it is stored.
value() { sed -n "s/^$2 = //p" "$(conf "$1" "${3:-}")"; }
new() { stopped_guest a "$@" --volume here; }

ip link add lan type bridge
cluster bottle a=alpha b=beta --zone here
add_host c=gamma --standby
volume here a b c
for host in a b c; do wait_until sees_alive $host 2; done
volume cold a b
wait_until knows_mounts c 5
