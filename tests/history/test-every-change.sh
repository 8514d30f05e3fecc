#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# Each verb that changes something records old and new values, or is listed here with a reason.
source "$(dirname "$0")/../rig/rig.sh"

# They start, stop or run something, and leave no setting changed.
operations=(guest.{start,shutdown,stop,reboot,reset,pause,suspend,resume,migrate,export,accept}
    backup.{run,verify,prune,copy,assign,accept,repair} job.{run,test}
    site.{sync,test,proceed} task.{cancel,retry} migrate.many
    host.{evacuate,rolling,release,fence,renew,invite} cluster.{upgrade,shutdown,accept,take_over}
    alarm.{ack,test} history.test directory.check failover.rehearse balance.apply drill.{run,forget}
    volume.{restart,qualify,accept} lock.break session.revoke interface.confirm zone.release)
# They add or remove a whole object, which their arguments name.
objects=(guest.{create,delete,undelete,import,register} snapshot.{create,delete,clone} bin.purge
    iso.{add,remove} zone.restore host.{remove,leave,copy_ca,take_ca}
    volume.{create,mount,retire,forget} site.{failover,switchover,failback,demote,remove})
# They make the calls guest.edit and interface.set.
indirect=(guest.tag zone.bridge)
# They need more than this rig.  The first write cluster settings, like grant.add.
elsewhere=(directory.{set,rebind,remove} sso.{set,remove} otp.{invite,reset}
    history.set token.enable
    site.{invite,pair,set,unpair,protect,unprotect}
    interface.{add,set,remove} host.require_kvm guest.upgrade_hardware)

add_bridges br0
cluster lab a b --zone here
volume one a b
volume two a b
stopped_guest a web --volume one
mkdir "$dir/backups" "$dir/a/one/iso"
truncate -s 1M "$dir/a/one/vms/web/cd.iso"
tried=()

# records CALL KEY COMMAND...: the command's record has the values of a key that matches KEY, and a
# page that shows it.
records() {
    local changed=".changes | any(.key | test(\"$2\"))"
    expect 0 "" a "${@:3}"
    assert ".records[-1] | ($changed) and (.guest or .about)" a history audit --type "$1"
    [[ $(get '.records[-1].guest' a history audit --type "$1") == null ]] ||
        assert ".records[-1] | $changed" a history events --changes
    tried+=("$1")
}

a snapshot create web before >/dev/null
records guest.set memory set web memory=64M
records snapshot.rollback memory snapshot rollback web before --yes
records snapshot.set description snapshot set web before --description tested
records guest.resize memory resize web --memory 48M
records guest.template template template web
a template web --undo >/dev/null
records disk.add disk.1.file disk add web 4M
records disk.grow disk.1.size disk grow web 1 8M
records disk.move disk.1.volume disk move web 1 two
records disk.remove disk.1.file disk remove web 1
records network.add vlan network add tagged --bridge br0 --vlan 5
records network.remove vlan network remove tagged
a network add lan --bridge br0 >/dev/null
records nic.add nic.0.network nic add web lan
records nic.set nic.0.link nic set web 0 --link down
records nic.remove nic.0.network nic remove web 0
records cdrom.insert cdrom.0 cdrom insert web cd.iso
records cdrom.eject cdrom.0 cdrom eject web
sed '$a owner = root' "$dir/a/one/vms/web/guest.conf" >"$dir/edited"
records guest.edit owner edit web --file "$dir/edited"
records guest.move volume move web two
records guest.rename name rename web shop

records target.add url target add disk "$dir/backups"
records target.set url target set disk --url "$dir/elsewhere"
a target set disk --url "$dir/backups" >/dev/null
a backup run shop --to disk >/dev/null
a set shop memory=96M >/dev/null
records backup.restore memory restore shop --from disk --replace
records target.remove url target remove disk
records job.create keep job create hourly schedule=manual guests=shop snapshot=disks keep=3
records job.set keep job set hourly keep=5
records job.delete keep job delete hourly --yes

records bin.retention retention bin retention 3d --volume one
truncate -s +256M "$dir/two.lun"
records volume.grow size volume grow two
records host.maintenance maintenance host maintenance b on
records host.capacity capacity host capacity b 2G
records failover.disarm failover failover disarm
records failover.arm failover failover arm
records zone.uplink stay zone uplink here stay
records zone.manager managers zone manager b on
records balance.set mode balance set here advise
records alarm.set alarms alarm set mail-from=botella@example.org
records updates.set proxy updates set --proxy http://127.0.0.1:3128
records credentials.set login credentials set db --credentials "$(secret_file login password=x)"
records credentials.remove login credentials rm db
records token.create tokens token create ada
records grant.add role grant add token:ada viewer --cluster
records grant.remove role grant remove token:ada --cluster
records token.revoke tokens token revoke ada
records otp.require otp otp require on
ip address add 10.0.9.2/24 dev br0
records host.set address2 host set b --address2 10.0.9.2

"$builddir/api/describe/describe" verbs | sed '1,/VERBS/c[' | sed '$s/;$//' |
    jq 'map(select(.mutates and .call))' >"$dir/verbs.json"
is "$(printf '%s\n' "${tried[@]}" "${operations[@]}" "${objects[@]}" "${indirect[@]}" \
    "${elsewhere[@]}" | sort | diff - <(jq -r '.[].call' "$dir/verbs.json" | sort -u))" "" \
    "the verbs that are not accounted for"

echo "# the console has a name for each, and Spanish for their arguments"
for call in $(jq -r '.[].call' "$dir/verbs.json"); do
    check grep -qF "'$call':" "$srcdir"/web/console/src/i18n/{actions,labels}.ts
done
for key in $(jq -r '[.[].params[] | select(.clientOnly or .secret | not).key] | unique[]' \
    "$dir/verbs.json"); do
    check grep -q "^  $key: " "$srcdir/web/console/src/i18n/keys.ts"
done
