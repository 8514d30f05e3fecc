# SPDX-License-Identifier: GPL-2.0-or-later
"""cases.py quick|slow: situations of a move from vSphere, each against a new server.

The slow ones wait for a timer, or boot firmware.  CASES in the environment selects some by name.
"""
import glob
import hashlib
import json
import os
import socket
import ssl
import struct
import subprocess
import sys
import time

import user
from disks import Disk
from estate import Datastore, Guest, Managed, small_disk, typed
from server import Fault, Hangup
from user import botella, conf, has_arrived, has_moved, is_untouched, move, states

CASES = {"quick": {}, "slow": {}}


def quick(function):
    CASES["quick"][function.__name__] = function


def slow(function):
    CASES["slow"][function.__name__] = function


def shell(command):
    subprocess.run(command, shell=True, check=True, stdout=subprocess.DEVNULL)


def throw(error):
    raise error


def on(hooks, name, action, when=lambda request: True, times=1):
    """Calls 'action' at the next requests of that name.  Returns what is left of 'times'."""
    left = [times]

    def hook(request):
        if request.name == name and left[0] and when(request):
            left[0] -= 1
            action()

    hooks.append(hook)
    return left


def is_flat(request):
    return request.file.endswith("-flat.vmdk")


def count(server, name, when=lambda request: True):
    return sum(bool(request.name == name and when(request)) for request in server.log)


def folder(server, *names):
    parent = server.vm_folder
    for name in names:
        parent = Managed(server, "Folder", name, parent)
    return parent


def run_again(guest):
    guest.connects = True
    guest.power_on()


def edit_journal(change):
    [path] = glob.glob(f"{user.VOLUME}/.vsphere/*.json")
    with open(path) as file:
        journal = json.load(file)
    change(journal)
    with open(path, "w") as file:
        json.dump(journal, file)


def as_of_first_release(journal):
    for key in "origin", "basis", "content", "datastores":
        journal.pop(key, None)


# --- the estate and its names

@quick
def login(server):
    Guest(server, "web")
    with open(f"{user.DIR}/vc/tls/cert.pem") as file:
        print_ = hashlib.sha256(ssl.PEM_cert_to_DER_cert(file.read())).digest().hex(":").upper()
    shell("head -n 2 vc/login | install -m 600 /dev/stdin bare")
    bare = {"login": f"{user.DIR}/bare"}

    move(server, "--inspect", **bare).expect(3, "--fingerprint " + print_)
    move(server, "--inspect", "--fingerprint", print_[:20], **bare).expect(3, "another SHA-256")
    move(server, "--inspect", "--fingerprint", print_.lower(), **bare).expect(0, "web")
    shell("sed -i s/ß// bare")
    move(server, "--inspect", "--fingerprint", print_, **bare).expect(3, "user name or password")


@quick
def inspection(server):
    for number in range(8):
        Guest(server, f"plain{number}")
    Guest(server, "a", config={"keyId": {"keyId": 1}})
    Guest(server, "b", backing=typed("VirtualDiskRawDiskMappingVer1BackingInfo"))
    Guest(server, "c", devices=[typed("VirtualTPM", key=11000)])
    Guest(server, "d", store=Datastore(server, "objects", type="VVOL"))
    left = on(server.before, "ContinueRetrievePropertiesEx",
              lambda: (server.sessions.clear(), throw(Fault("NotAuthenticated"))))

    guests = move(server, "--inspect", "--json").expect(0).json()["guests"]
    assert left == [0] and [guest["nics"][0]["network"] for guest in guests] == ["DC0_DVPG0"] * 12
    for guest, words in zip(guests, ["encrypted", "raw disk", "vTPM", "VVOL"]):
        assert words in guest["problems"][0]
    move(server, "--cutover").expect(2, "select guests")
    move(server, "--guest", "c", "--cutover").expect(3, "vTPM")
    move(server, "--guest", "plain0").expect(3, "it is running")


@quick
def names_match_one_thing(server):
    test, live = (Guest(server, "web", folder(server, top, "Web")) for top in ("Test", "Live"))
    vapp = Managed(server, "VirtualApp", "Books", parentFolder=folder(server, "Área/1").ref)
    Guest(server, "ledger", vapp)
    server.tags = [("Tier", "gold &", [test]), ("Metal", "gold &", [live])]

    def selected(*options):
        guests = move(server, "--inspect", "--json", *options).expect(0).json()["guests"]
        return [guest["path"] for guest in guests]

    move(server, "--folder", "Web", "--cutover").expect(3, '"/DC0/Test/Web/"', '"/DC0/Live/Web/"')
    move(server, "--guest", "web", "--cutover").expect(3, '"DC0/Test/Web/web"')
    move(server, "--tag", "gold &", "--cutover").expect(3, '"Tier/gold &"', '"Metal/gold &"')
    move(server, "--folder", "Liv", "--cutover").expect(1, 'it has "/DC0/Live/"')
    move(server, "--guest", "ledgr", "--cutover").expect(1, 'it has "ledger"')
    move(server, "--tag", "gold", "--cutover").expect(1, '"gold &"')
    move(server, "--all", "--cutover", "--luns", "store=/dev/x").expect(1, '"datastore1 (1)"')
    assert selected("--folder", "Live/Web") == ["DC0/Live/Web/web"]
    assert selected("--folder", "/DC0/Test/Web/") == ["DC0/Test/Web/web"]
    assert selected("--tag", "Metal/gold &") == ["DC0/Live/Web/web"]
    assert selected("--folder", "Área/1") == ["DC0/Área%2f1/Books/ledger"]
    assert is_untouched(test) and is_untouched(live)


@quick
def networks_match_one_thing(server):
    web = Guest(server, "web", network=Managed(server, "Network", "DMZ 10"))
    Guest(server, "old", network=Managed(server, "Network", "old, slow"))
    Managed(server, "Network", "unused")

    for wrong, words in {
            "DMZ10=br1,br0": 'the source has "DMZ 10"', "DMZ 10:br1,br0": "several defaults",
            "'DMZ 10'=br1,br0": "no network", "br1=DMZ 10,br0": "no network",
            "old, slow=br1,br0": "several defaults", "DMZ 10=br1,dmz 10=br0": "twice",
            "DMZ 10:br1": "not the name of a bridge", "DMZ 10=,br0": "not the name"}.items():
        done = move(server, "--all", "--cutover", network=wrong)
        assert done.status and words in done.text and is_untouched(web), done.text

    done = move(server, "--all", "--cutover", "--dry-run", "--json",
                network=r"old\, slow=br1, unused=none, br0").expect(0, "gets the default, br0")
    assert [guest["conf"]["nic.0.network"] for guest in done.json()["guests"]] == ["br1", "br0"]

    Guest(server, "far", network=Managed(server, "Network", "DMZ 10"))
    move(server, "--all", "--cutover", network="DMZ 10=br1,br0").expect(3, "2 networks")


# --- the check before the first change

@quick
def dry_run_shows_paths(server):
    guests = [Guest(server, "five"), Guest(server, "six", store=Datastore(server, "new", 6))]
    move(server, "--all", "--cutover", "--dry-run").expect(
        0, "nic.0.slot = 192", "by HTTPS", "by an export", "expected downtime")
    move(server, "--guest", "six", "--cutover", "--cold", "--dry-run").expect(0, "for a cold copy")
    assert all(map(is_untouched, guests)) and not os.path.exists(f"{user.VOLUME}/.vsphere")


@quick
def privileges_and_license(server):
    guests = [Guest(server, name, store=Datastore(server, name, 6)) for name in ("one", "two")]
    for privilege in ("Network.Assign", "VirtualMachine.Config.EditDevice", "VApp.Export",
                      "VirtualMachine.State.RemoveSnapshot", "Datastore.FileManagement"):
        server.denied = {privilege}
        move(server, "--all", "--cutover").expect(1, "lacks the privilege " + privilege)
    server.denied, server.lacks = set(), {"ExportVm", "ExportSnapshot"}
    move(server, "--all", "--cutover").expect(1, "while it is down, for about 1 s", "--cold")
    assert all(map(is_untouched, guests)) and not count(server, "CreateSnapshot_Task")

    lone = user.new_server(is_vcenter=False)
    lone.edition, web = "esx.hypervisor.cpuPackageCoreLimited", Guest(lone, "web")
    move(lone, "--all", "--cutover", "--dry-run").expect(3, "import it without")
    web.power_off()
    move(lone, "--all").expect(0)
    assert has_arrived(web)


@quick
def license_that_does_not_say(server):
    web = Guest(server, "web")
    for method in "ShutdownGuest", "ReconfigVM_Task":
        on(server.before, method, lambda: throw(Fault("RestrictedVersion")), times=9)
    move(server, "--all", "--cutover", "--cold").expect(3, "import it without", "runs in VMware")
    web.power_off()
    move(server, "--all", "--cutover").expect(3, "import it without")
    move(server, "--all").expect(0)
    assert has_arrived(web)


@quick
def what_could_not_start_stays(server):
    botella("create", "other", "memory=32M", "display=none", "nic.0.network=br0",
            "nic.0.mac=00:50:56:01:01:01", "--disk", "1M")
    botella("start", "other")
    first = Guest(server, "a-first")
    refused = {
        Guest(server, "huge", memory=2 << 20): "memory",
        Guest(server, "clash", mac="00:50:56:01:01:01"): "is in use on network br0",
        Guest(server, "clone", uuid=first.uuid): "a-first has the UUID",
        Guest(server, "twin", mac=first.mac): "a-first has the MAC address",
        Guest(server, "lost", network=Managed(server, "Network", "far")): "network far",
        Guest(server, "vcenter", addresses=["127.0.0.1"]): "which the move needs",
        Guest(server, "pbx", has_tools=False): "VMware Tools are not running",
        Guest(server, "full", store=Datastore(server, "full")): "has only",
        Guest(server, "loose"): "snapshots do not freeze",
        Guest(server, "wide"): "not enough space",
    }
    by_name = {guest.name: guest for guest in refused}
    by_name["full"].store.free = 1
    by_name["loose"].disks[0].mode = "independent_persistent"
    by_name["wide"].config = {"hardware": by_name["wide"].hardware()}
    by_name["wide"].config["hardware"]["device"][1]["capacityInKB"] = 1 << 30
    by_name["wide"].values["summary"] = {"storage": {"committed": 1 << 40}}

    for options in ["--dry-run"], []:
        result = move(server, "--all", "--cutover", "--json", *options,
                      network="DC0_DVPG0=br0").expect(1).json()
        messages = {one["name"]: one["message"] for one in result["failed"]}
        for guest, words in refused.items():
            assert words in messages[guest.name] and is_untouched(guest), messages[guest.name]
    assert has_moved(first)


# --- proof

@quick
def rehearsal_is_copied_again(server):
    db = Guest(server, "db")
    move(server, "--all", "--cutover", "--no-start").expect(0)
    run_again(db)
    db.power_off()
    move(server, "--all", "--cutover", "--no-start").expect(0, "recycle bin")
    assert has_arrived(db)

    db.power_on()  # without its network, which the copy must have all the same
    move(server, "--all", "--warm").expect(0, "recycle bin", "expected downtime")
    move(server, "--all", "--cutover").expect(0)
    assert has_moved(db) and "link" not in conf(db)

    botella("stop", "db")
    move(server, "--all", "--cutover").expect(0, "an earlier run")
    assert states()["db"] == "stopped"
    run_again(db)
    db.power_off()
    move(server, "--all", "--cutover").expect(3, "botella delete db and repeat")
    botella("delete", "db", "--yes")
    move(server, "--all", "--cutover").expect(0)
    assert has_moved(db)


@quick
def snapshots_change(server):
    db = Guest(server, "db")
    db.disks.append(Disk(Datastore(server, "second"), "a", small_disk()))
    own = db.take_snapshot("mine")
    move(server, "--all", "--warm").expect(0)
    db.delete_snapshot(db.take_snapshot("backup"))
    move(server, "--all", "--warm").expect(0, "1 new, 2 from earlier passes")

    db.delete_snapshot(db.snapshots[-1])
    move(server, "--all", "--cutover").expect(0, "earlier warm copy was not used")
    assert has_moved(db) and db.snapshots == [own] and db.shutdowns == 1


@quick
def no_cold_copy_without_consent(server):
    db = Guest(server, "db")
    on(server.after, "ShutdownGuest", lambda: db.delete_snapshot(db.snapshots[0]))
    move(server, "--all", "--cutover").expect(3, "add --cold", "it runs in VMware")
    assert db.is_on and db.connects and count(server, "GET", is_flat) == 1


@quick
def same_instance_uuid(server):
    one, two = user.new_server(is_vcenter=False), user.new_server(is_vcenter=False)
    web = Guest(one, "web")
    shop = Guest(two, "shop", instance=web.instance)
    move(one, "--all", "--cutover", "--no-start").expect(0)
    move(two, "--all", "--cutover", "--no-start").expect(0)
    assert has_arrived(web) and has_arrived(shop)
    move(one, "--all", "--revert").expect(0)
    move(two, "--all", "--revert", host="vc.test").expect(0)
    assert web.is_on and shop.is_on


@quick
def same_bios_uuid(server):
    first = Guest(server, "first", shutdown_s=600)
    second = Guest(server, "second", uuid=first.uuid)
    move(server, "--guest", "first", "--cutover", "--timeout", "1s").expect(1, "may still")
    move(server, "--guest", "second", "--cutover").expect(0)

    first.power_off()
    move(server, "--guest", "first", "--cutover").expect(1, "--new-identity", "it runs in VMware")
    assert first.is_on and first.connects and has_moved(second)
    move(server, "--guest", "first", "--revert").expect(0)
    assert has_moved(second)

    # Nor does a finished move take a later clone's copy for its own, even under the same name.
    botella("stop", "second")
    botella("delete", "second", "--yes")
    first.shutdown_s = 0
    move(server, "--guest", "first", "--name", "second", "--cutover").expect(0)
    move(server, "--guest", "second", "--cutover").expect(1, "no longer here")
    move(server, "--guest", "second", "--revert").expect(0)
    assert states()["second"] == "running" and has_arrived(first, "second")


@quick
def journal_without_proof(server):
    db = Guest(server, "db")
    move(server, "--all", "--cutover", "--no-start").expect(0)
    edit_journal(as_of_first_release)
    move(server, "--all", "--cutover", "--no-start").expect(0, "was compared")

    edit_journal(as_of_first_release)
    db.power_on()
    db.power_off()
    move(server, "--all", "--cutover").expect(3, "botella delete db and repeat")
    assert states()["db"] == "stopped"
    botella("delete", "db", "--yes")
    move(server, "--all", "--cutover").expect(0)
    assert has_moved(db)


@quick
def original_runs_while_its_snapshot_is_deleted(server):
    guest = Guest(server, "db")
    on(server.before, "RemoveSnapshot_Task",
       lambda: (guest.power_on(), guest.power_off(), throw(Fault("TaskInProgress"))))
    move(server, "--all", "--cutover", "--no-start").expect(3, "has started it in VMware")
    move(server, "--all", "--cutover").expect(0)
    assert has_moved(guest)


@quick
def repeated_cutover_takes_its_options_seriously(server):
    guest = Guest(server, "db")
    move(server, "--all", "--cutover", "--no-start", "--verify").expect(0)
    move(server, "--all", "--cutover", "memory=64M").expect(3, "other keys")
    move(server, "--all", "--cutover", network="br1").expect(3, "another --network")
    assert states()["db"] == "stopped"

    with open(f"{user.VOLUME}/vms/db/disk0.img", "r+b") as file:
        file.seek(700000)
        file.write(b"wrong")
    move(server, "--all", "--cutover", "--verify").expect(0)
    assert has_moved(guest)


@quick
def warm_copy_is_compared_after_the_start(server):
    guest = Guest(server, "db")
    move(server, "--all", "--warm").expect(0)
    with open(f"{user.VOLUME}/.warm/db.stage/db/disk0.img", "r+b") as file:
        for offset in range(0, len(guest.disks[0].seen), 4096):
            file.seek(offset)
            file.write(b"wrong")
    since = time.time()
    move(server, "--all", "--cutover").expect(1, "may be running on wrong data")
    assert states()["db"] == "running"
    user.wait_until(lambda: user.has_alarm(since))
    move(server, "--all", "--cutover").expect(3, "its copy differs")

    botella("stop", "db")
    move(server, "--all", "--revert").expect(0)
    botella("delete", "db", "--yes")
    move(server, "--all", "--cutover").expect(0, "verified")
    assert has_moved(guest) and not botella("snapshot", "ls", "db", "--json").json()


@quick
def plain_import_is_never_taken_for_current(server):
    guest = Guest(server, "db")
    guest.power_off()
    move(server, "--all").expect(0)
    guest.power_on()
    for is_on in True, False:
        for options in [], ["--warm"], ["--cutover"], ["--cutover", "--name", "other"]:
            assert move(server, "--guest", "db", *options).status, options
        assert guest.is_on == is_on and guest.connects and states() == {"db": "stopped"}
        if is_on:
            guest.power_off()


@quick
def snapshot_above_an_old_export(server):
    guest = Guest(server, "db", store=Datastore(server, "six", 6))
    move(server, "--all", "--warm").expect(0)
    guest.take_snapshot("before the move")
    guest.unmeasured["layoutEx"] = {
        "file": [{"key": 7, "size": 1 << 40}, {"key": 8, "size": 1 << 20}],
        "disk": {"chain": [{"fileKey": key} for key in (1, 7, 8)]}}
    on(server.after, "RemoveSnapshot_Task", guest.values.clear)
    move(server, "--all", "--cutover").expect(0)
    assert count(server, "ExportSnapshot") == 2 and has_arrived(guest)


@quick
def revert_starts_what_has_run_here(server):
    guest = Guest(server, "db", data=bytearray(1 << 20), has_tools=False, is_on=False)
    move(server, "--all", "--cutover", "shutdown.timeout=1s").expect(0)
    botella("start", "db")

    guest.is_template = True
    move(server, "--all", "--revert").expect(3, "is a template")
    guest.is_template = False

    move(server, "--all", "--revert").expect(1, "botella stop db")
    botella("stop", "db")
    move(server, "--all", "--revert").expect(0)
    assert guest.is_on


@quick
def advice_about_a_copy_that_has_run(server):
    Guest(server, "db")
    move(server, "--all", "--cutover", "--no-start").expect(0)
    edit_journal(as_of_first_release)
    botella("start", "db")
    botella("stop", "db")
    with open(f"{user.VOLUME}/vms/db/disk0.img", "r+b") as file:
        file.write(b"its own data")
    done = move(server, "--all", "--cutover").expect(3, "may have run here", "--abandon")
    assert "the original has run" not in done.text

    botella("rename", "db", "ledger")
    move(server, "--all", "--cutover").expect(3, "botella delete ledger and")
    move(server, "--all", "--revert").expect(0, "botella delete ledger")


@quick
def consolidation_after_an_export(server):
    db = Guest(server, "db", store=Datastore(server, "six", 6), merges=False)
    db.delete_snapshot(db.take_snapshot("backup"))
    move(server, "--all", "--warm").expect(0)
    db.consolidate()
    move(server, "--all", "--cutover").expect(0, "earlier warm copy was not used")
    assert has_moved(db) and db.shutdowns == 1 and not db.leftovers


# --- paths of the data

@quick
def bad_line(server):
    """A move and its way back, through a cut download, an overload and expired sessions."""
    name, here = "Nómina 100% a/b", "Nomina-100-a-b"
    server.center.name = "R&D"
    pay = Guest(server, name, folder(server, "Área 1"), Datastore(server, "RAID1+0 50%"),
                small_disk() + os.urandom(9 << 20 | 512), notes="two\nlines <&>",
                folder="Nómina 100%25 #?", addresses=["192.0.2.7"])
    own = pay.take_snapshot("botella-mine")
    server.tags = [("Tier", "gold &", [pay])]
    faults = [on(server.after, "GET", lambda: throw(Hangup()), is_flat),
              on(server.before, "HEAD", lambda: throw(Fault("", 503))),
              on(server.after, "RefreshDatastore", server.sessions.clear),
              on(server.after, "HEAD", server.sessions.clear),
              on(server.after, "ShutdownGuest", server.sessions.clear)]

    botella("credentials", "set", "vc", "--credentials", "vc/login")
    move(server, "--tag", "gold &", "--warm", login="vc").expect(0, "expected downtime")
    move(server, "--guest", name, "--cutover", "--verify", "--timeout", "3s", network="").expect(
        0, "had the address 192.0.2.7/24", "verified", "QEMU runs, but the guest has not answered")
    assert faults == [[0]] * 5 and has_arrived(pay, here) and pay.snapshots == [own]
    shown = botella("show", here, "--json").json()
    assert (shown["description"], shown["tags"]) == ("two lines <&>", "gold,Area-1")

    move(server, "--guest", here, "--revert").expect(0, "back in VMware")
    assert pay.is_on and pay.connects and "nic.0.link = down" in conf(pay, here)
    shell("! grep -rl 'ß s' a.log a/var/lib/botella/*.json* a/var/lib/botella/tasks "
          "a/data/.vsphere | grep -v settings.json")


@quick
def file_shrinks(server):
    """A .vmx file is written anew at a power-off."""
    for server.honors_ranges in True, False:
        guest = Guest(server, f"db{len(server.guests())}")
        on(server.after, "HEAD", guest.power_off, lambda request: guest.snapshots)
        move(server, "--guest", guest.name, "--cutover").expect(0)
        assert has_moved(guest)


@quick
def cold_batch_in_order(server):
    server.honors_ranges = False
    running = [Guest(server, name) for name in ("app", "db")]
    clone = Guest(server, "clone", has_absolute_paths=True)
    clone.take_snapshot("base")
    clone.power_off()
    template = Guest(server, "template", is_on=False, is_template=True)

    result = move(server, "--all", "--cutover", "--cold", "--order", "db,app", "--json").expect(0)
    assert [one["name"] for one in result.json()["guests"] if one.get("started")] == ["db", "app"]
    assert all(map(has_moved, running)) and has_arrived(clone) and has_arrived(template)
    assert "template = yes" in conf(template) and not count(server, "CreateSnapshot_Task")


@quick
def export_of_a_snapshot(server):
    """It comes from another server, for which vCenter gives a SHA-1 fingerprint."""
    db = Guest(server, "db", store=Datastore(server, "new", 6), bus=2)
    holes = bytearray(9 << 20) + os.urandom(70000) + bytearray((5 << 20) + 3728)
    db.disks.append(Disk(db.store, "b", holes))
    db.take_snapshot("mine")
    with open(f"{user.DIR}/vc/tls/cert.pem") as file:
        sha1 = hashlib.sha1(ssl.PEM_cert_to_DER_cert(file.read())).digest().hex(":")

    server.export_host = f"localhost:{server.server_port}", "00" + sha1[2:-2] + "00"
    move(server, "--all", "--cutover").expect(3, "fingerprint", "it runs in VMware")
    assert len(db.snapshots) == 1 and not db.shutdowns and not db.is_busy()

    server.export_host = f"localhost:{server.server_port}", sha1
    on(server.after, "NFC", lambda: throw(Hangup()), lambda request: count(server, "NFC") == 2)
    move(server, "--all", "--warm").expect(0, "by an export")
    assert count(server, "NFC") == 3, "the first disk was exported again"
    read_while_down = []
    on(server.before, "RemoveSnapshot_Task",
       lambda: read_while_down.append(count(server, "GET", is_flat)))
    move(server, "--all", "--cutover").expect(0, "1 new, 2 from earlier passes")
    assert has_moved(db) and count(server, "NFC") == 3 and read_while_down == [0]


@quick
def old_export_is_repeated(server):
    db = Guest(server, "db", store=Datastore(server, "new", 6))
    move(server, "--all", "--warm", "--verify").expect(0, "verified")
    db.unmeasured["layoutEx"] = {"file": {"key": 7, "size": 1 << 40},
                                 "disk": {"chain": [{"fileKey": 1}, {"fileKey": [6, 7]}]}}
    on(server.after, "RemoveSnapshot_Task", db.values.clear)
    move(server, "--all", "--cutover", "--verify").expect(0)
    assert has_moved(db) and count(server, "CreateSnapshot_Task") == 2


@quick
def vsan(server):
    db = Guest(server, "db", store=Datastore(server, "vsanDatastore", type="vsan"))
    move(server, "--all", "--cutover").expect(3, "vSAN", "--cutover --cold")
    on(server.before, "ExportVm", lambda: throw(Fault("NotSupported")))
    move(server, "--all", "--cutover", "--cold").expect(1, "NotSupported")

    with socket.socket() as closed:
        closed.bind(("127.0.0.1", 0))
        server.host.values["summary"]["config"]["port"] = closed.getsockname()[1]
        move(server, "--all", "--cutover", "--cold").expect(1, "ESXi host", "cannot reach")
    server.host.values["summary"]["config"]["port"] = server.server_port
    assert is_untouched(db)

    move(server, "--all", "--cutover", "--cold", "--verify").expect(0, "by an export", "verified")
    assert has_moved(db)


@quick
def hidden_files_are_exported(server):
    db = Guest(server, "db")
    on(server.before, "HEAD", lambda: throw(Fault("")), lambda it: is_flat(it) and db.is_on, 999)
    move(server, "--all", "--cutover", "--timeout", "1s").expect(0)
    assert has_moved(db) and count(server, "NFC") == 1


@quick
def lun(server):
    """The LUN is found by its name, read, and compared with the downloads."""
    db = Guest(server, "db", store=Datastore(server, "san", 6), folder="a")
    db.store.lun, server.lacks = "naa.6001", {"ExportVm", "ExportSnapshot"}

    def write_lun(flips=False):
        os.makedirs("tree/a", exist_ok=True)
        for name, (read, _) in db.files(db.store).items():
            data = bytearray(read())
            data[0] ^= flips and name.endswith("-flat.vmdk")
            with open(f"tree/a/{name}", "wb") as file:
                file.write(data)
        shell('"$builddir/tests/import/make-datastore" 6 4 tree lun.img')

    write_lun()
    move(server, "--all", "--cutover", "--dry-run").expect(0, "by its LUN")
    move(server, "--all", "--cutover", "--luns", "san=/dev/null").expect(1, "the LUN of san")
    assert is_untouched(db)

    on(server.after, "CreateSnapshot_Task", write_lun, times=9)
    server.changed = lambda guest: write_lun(flips=True)
    move(server, "--all", "--cutover", "--luns", f"san={user.DIR}/lun.img").expect(
        1, "differs from what ESXi sends", "it runs in VMware")
    server.changed = lambda guest: write_lun()
    move(server, "--all", "--cutover", "--luns", "").expect(0, "is read from its LUN")
    assert has_moved(db)


# --- failures after a change

@quick
def last_copy_fails(server):
    guests = [Guest(server, name) for name in ("one", "two")]
    began = time.time()
    on(server.before, "HEAD", lambda: throw(Fault("", 403)), lambda it: "delta" in it.file)
    result = move(server, "--all", "--cutover", "--json").expect(1, "Datastore.Browse").json()
    assert result["failed"][0]["runs"] == "vmware" and "not touched" in str(result["failed"][1])
    assert guests[0].is_on and guests[0].connects and is_untouched(guests[1])
    user.wait_until(lambda: user.has_alarm(began))

    move(server, "--all", "--abandon").expect(0)
    assert not guests[0].snapshots and not states() and not glob.glob("a/data/.warm/*.stage")


@quick
def copy_does_not_start(server):
    guests = [Guest(server, name) for name in ("one", "two")]
    on(server.after, "ShutdownGuest", lambda: shell("ip link del br1"))
    move(server, "--all", "--cutover", network="br1").expect(1, "does not start", "runs in VMware")
    shell("ip link add br1 up type bridge")
    assert guests[0].is_on and guests[0].connects and is_untouched(guests[1]) and not states()
    assert not guests[0].snapshots


@quick
def original_does_not_start(server):
    guests = [Guest(server, name) for name in ("one", "two")]
    move(server, "--all", "--cutover").expect(0)
    before = list(map(conf, guests))
    server.host.values["runtime"] = {"inMaintenanceMode": True}
    move(server, "--all", "--revert").expect(1, "maintenance mode")
    del server.host.values["runtime"]

    on(server.before, "PowerOnVM_Task", lambda: throw(Fault("NotEnoughLicenses")), times=9)
    move(server, "--all", "--revert").expect(1, "it runs here", "batch has stopped")
    assert all(map(has_moved, guests)) and count(server, "PowerOnVM_Task") == 1
    assert [sorted(conf(guest).split("\n")) for guest in guests] == [
        sorted(text.split("\n")) for text in before]


@quick
def original_asks_a_question(server):
    db = Guest(server, "db", asks="Was it moved or copied?")
    move(server, "--all", "--cutover").expect(0)
    move(server, "--all", "--revert").expect(3, "Was it moved or copied?", "off at both sides")
    move(server, "--all", "--revert").expect(3, "asks a question")
    assert states()["db"] == "stopped"

    db.answer()
    move(server, "--all", "--revert").expect(0)
    assert db.is_on and db.is_plugged and db.boots == 1


@quick
def nic_connected_by_hand(server):
    db = Guest(server, "db", connects=False, is_plugged=True)
    on(server.before, "HEAD", lambda: throw(Fault("", 403)), lambda it: not db.is_on)
    move(server, "--all", "--cutover").expect(3, "it runs in VMware")
    assert db.boots == 1 and db.is_plugged and not db.connects

    move(server, "--all", "--cutover").expect(0)
    assert has_moved(db) and "link" not in conf(db)
    move(server, "--all", "--revert").expect(0)
    assert db.boots == 2 and db.is_plugged and not db.connects


@quick
def clean_up_fails(server):
    db = Guest(server, "db", merges=False)
    refusals = on(server.before, "ConsolidateVMDisks_Task", lambda: throw(Fault("NoDiskSpace")),
                  times=99)
    move(server, "--all", "--cutover", "--no-start").expect(1, "consolidate its disks")
    assert has_arrived(db) and not db.is_on and db.leftovers

    refusals[0] = 0
    move(server, "--all", "--cutover").expect(0)
    assert has_moved(db) and not db.leftovers and db.shutdowns == 1


@quick
def slow_shutdown(server):
    db = Guest(server, "db", shutdown_s=600)
    on(server.after, "ShutdownGuest", lambda: throw(Hangup()))
    move(server, "--all", "--cutover", "--timeout", "1s").expect(1, "may still", "repeat --cutover")
    assert db.shutdowns == count(server, "ShutdownGuest") == 1

    # The way back must not take it for running.
    polls = count(server, "RetrievePropertiesEx", lambda it: it.guest)
    on(server.after, "RetrievePropertiesEx", db.power_off,
       lambda request: count(server, request.name, lambda it: it.guest) > polls + 4)
    move(server, "--all", "--revert").expect(0)
    assert db.is_on and db.boots == 1


@quick
def shut_down_by_hand(server):
    pbx = Guest(server, "pbx", has_tools=False)
    move(server, "--all", "--cutover", "--timeout", "1s").expect(3, "not shut down within")
    on(server.before, "GET", pbx.power_off, lambda request: "delta" in request.file)
    move(server, "--all", "--cutover").expect(0)
    assert has_moved(pbx) and not pbx.boots


@quick
def datastore_fills(server):
    app, db = Guest(server, "app"), Guest(server, "db")
    move(server, "--guest", "app", "--warm").expect(0)
    server.store.free = 1
    move(server, "--all", "--warm").expect(1, "from filling")
    assert is_untouched(app) and is_untouched(db)


@quick
def name_server_moves(server):
    """It is down from its shutdown on, also for the command that continues the move."""
    dns = Guest(server, "dns")
    on(server.after, "ShutdownGuest", lambda: shell("echo 127.0.0.1 localhost >hosts"))
    on(server.before, "GET", user.kill_helper, lambda request: not dns.is_on)
    move(server, "--all", "--cutover", host="vc.test").expect(4, "repeat the command")
    move(server, "--all", "--cutover", host="vc.test").expect(0)
    shell("echo 127.0.0.1 localhost vc.test >hosts")
    assert has_moved(dns)


@slow
def snapshots_are_watched_between_commands(server):
    db, began = Guest(server, "db"), time.time()
    move(server, "--all", "--warm").expect(0)
    server.store.free = 1
    user.wait_until(lambda: user.has_alarm(began, "from filling"))
    assert is_untouched(db)
    assert time.time() - began >= 60, "the first look has come at the heels of the command"


@slow
def revert_waits_for_the_copy(server):
    db = Guest(server, "db", data=bytearray(1 << 20))  # it ignores its power button
    move(server, "--all", "--cutover", "shutdown.timeout=1s").expect(0)
    done = move(server, "--all", "--revert")
    assert done.status and "botella stop db" in done.text and not db.is_on, done.text
    botella("stop", "db")
    move(server, "--all", "--revert").expect(0)
    assert db.is_on


# --- booting

def uefi_disk(*paths, options="-T 12288 -h 2 -s 32", mib=8):
    """The loader at the first path says LOADED on the serial port.  Any others are no programs."""
    code = b"\x66\xba\xf8\x03" + b"".join(b"\xb0%c\xee" % byte for byte in b"LOADED") + b"\xeb\xfe"
    image = bytearray(512) + code.ljust(512, b"\0")
    struct.pack_into("<2s58xI4s2H12x2H", image, 0, b"MZ", 64, b"PE", 0x8664, 1, 240, 0x22)
    for offset, value in {0: 0x20b, 16: 4096, 20: 4096, 32: 4096, 36: 512, 56: 8192, 60: 512,
                          68: 10, 108: 16}.items():  # of the optional header
        struct.pack_into("<I", image, 88 + offset, value)
    struct.pack_into("<8s4I12xI", image, 328, b".text", 512, 4096, 512, 512, 0x60000020)
    with open("loader", "wb") as file:
        file.write(image)

    shell(f"rm -rf esp files; truncate -s {mib}M esp; mformat -i esp@@1M {options} ::;"
          f"echo 2048,,U | sfdisk -q --no-tell-kernel -X gpt -W never esp 2>&1")
    for number, path in enumerate(paths):
        shell(f"install -D {'vc/login' if number else 'loader'} 'files/EFI/{path}'")
    shell("mcopy -s -i esp@@1M files/EFI ::")
    with open("esp", "rb") as file:
        return bytearray(file.read())


@quick
def loaders_are_found(server):
    fat16, fat32 = {"options": "-T 12288 -h 2 -s 32 -c 1"}, {"options": "-F -T 69632", "mib": 36}
    many = [f"debian/a long name {number}.mod" for number in range(40)]
    for name, data, words in [
            ("a", uefi_disk("debian/grubx64.efi", "debian/shimx64.efi"), r"\EFI\debian\shimx64"),
            ("b", uefi_disk(*many, "debian/systemd-bootx64.efi", **fat16), "systemd-bootx64.efi"),
            ("c", uefi_disk("Microsoft/Boot/bootmgfw.efi", **fat32), r"Microsoft\Boot\bootmgfw"),
            ("d", uefi_disk("tools/memtest.efi"), "it may not boot")]:
        guest = Guest(server, name, data=data, firmware="efi", is_on=False)
        done = move(server, "--guest", name).expect(0)
        assert words.lower() in done.out.lower(), done.text
        assert has_arrived(guest)

    Guest(server, "e", data=uefi_disk("BOOT/BOOTX64.EFI", "debian/shimx64.efi"), firmware="efi",
          is_on=False)
    assert "boot" not in move(server, "--guest", "e").expect(0).out


@slow
def uefi_guest_boots(server):
    Guest(server, "efi", data=uefi_disk("debian/shimx64.efi"), firmware="efi", memory=256,
          writes=False)
    move(server, "--all", "--cutover", "serial=yes").expect(0, "new UEFI boot entry")
    user.wait_until(lambda: console_has("efi", b"LOADED"))

    # With Secure Boot, the firmware finds the loader, and refuses it as it has no signature.
    Guest(server, "signed", data=uefi_disk("debian/shimx64.efi"), firmware="efi", memory=256,
          writes=False)
    botella("stop", "efi")
    move(server, "--guest", "signed", "--cutover", "serial=yes", "secure-boot=yes").expect(0)
    user.wait_until(lambda: console_has("signed", b'"Imported boot loader"'))


def console_has(name, words):
    with open(f"a/var/lib/botella/log/{name}.console.log", "rb") as file:
        return words in file.read()


def main(tier):
    cases = {**CASES["quick"], **CASES["slow"]}
    for name in os.getenv("CASES", "").split() or CASES[tier]:
        print("#", time.strftime("%T"), name, flush=True)
        server = user.new_server()
        cases[name](server)
        server.close()
        user.clear()


main(sys.argv[1])
