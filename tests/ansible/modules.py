# SPDX-License-Identifier: GPL-2.0-or-later
"""Every module and the inventory plugin, against the cluster of test-modules.sh."""

import json
import os
import random
import subprocess
from typing import Any
from unittest import mock

from ansible_collections.botella.cluster.plugins.module_utils import api
from harness import DIR, VMS, Case, botella, wait_until

MIB = 1 << 20
# Enables the ACPI power button, prints "@", waits for the button and powers off.
BOOT_SECTOR = bytes.fromhex("ba0206 b80001 ef  baf803 b040 ee  ba0006 fb f4 ed f6c401 74f8"
                            "b204 b80020 ef f4").ljust(510) + b"\x55\xaa"


def write_disk(guest: str, data: bytes) -> None:
    with (VMS / guest / "disk0.img").open("r+b") as disk:
        disk.write(data)


def conf(guest: str) -> str:
    return (VMS / guest / "guest.conf").read_text()


class Guests(Case):
    def test_life_cycle(self) -> None:
        self.converges("guest", name="one", volume="fast", memory="32M", disks=["4M"],
                       tags=["x", "y"], settings={"failover": False, "os": None})
        self.assertFalse(botella("show", "one")["failover"]["restart"])
        botella("set", "one", "rtc=local")
        self.keeps("guest", name="one", memory="32768 KiB", tags=["y", "x"], cpus=1)
        self.converges("guest", name=botella("show", "one")["uuid"], tags=[], cpus=2,
                       settings={"failover": None, "cpu.sockets": 2})
        self.assertIn("rtc = local", conf("one"))
        self.assertNotRegex(conf("one"), "failover|tags")
        botella("start", "one")
        self.refuses("not stopped", "guest", name="one", state="absent", purge=True)
        self.refuses("must be stopped", "guest", name="one", is_template=True, cpus=4)
        self.converges("guest", name="one", state="absent", force=True)
        botella("undelete", "one")
        self.converges("guest", name="one", state="absent", purge=True)
        self.assertNotIn('"one"', json.dumps([botella("bin", "ls"), botella("list")]))

    def test_running(self) -> None:
        self.guest("hot", "cpu.max=2")
        botella("start", "hot")
        pid = botella("show", "hot")["process"]["pid"]
        result = self.converges("guest", name="hot", cpus=2, memory="64M")
        self.assertIn("next start: memory", result["warnings"][0])
        shown = botella("show", "hot")
        self.assertEqual((shown["cpus"], shown["process"]["pid"]), (2, pid))

    def test_templates(self) -> None:
        self.guest("base", "tags=templates")
        write_disk("base", b"system")
        self.converges("guest", name="base", is_template=True)
        secret = "#cloud-config\npassword: hunter2\n# " + "\u20ac" * 3000
        result = self.converges("guest", name="copy", template="base", volume="slow", full=True,
                                tags=[], first_boot={"user_data": secret})
        self.assertNotIn("hunter2", json.dumps(result))
        self.assertIn(secret.encode(), (DIR / "a/slow/vms/copy/cloud-init.iso").read_bytes())
        self.assertEqual((DIR / "a/slow/vms/copy/disk0.img").read_bytes()[:6], b"system")
        self.refuses("colour", "guest", check=True, name="c", template="base",
                     settings={"colour": 1})
        self.converges("guest", name="base", is_template=False)

    def test_text_stays_text(self) -> None:
        self.guest("text")
        dice = random.Random(1)
        for _ in range(12):
            text = "".join(dice.choices('a #"\\=\t\u00f1\u00a0\u2003', k=dice.randint(1, 8)))
            self.converges("guest", name="text", description=text)
            self.assertEqual(botella("show", "text")["description"], text)

    def test_rules_are_stored_by_uuid(self) -> None:
        self.guest("left")
        self.guest("right")
        self.converges("guest", name="left", settings={"apart": ["right", "later"]})
        self.assertIn(botella("show", "right")["uuid"], conf("left"))

    def test_namesakes(self) -> None:
        self.guest("twin")
        self.refuses("exists on volume fast", "guest", name="twin", volume="slow", memory="32M")
        self.guest("twin", volume="slow")
        self.refuses("several guests", "guest", name="twin", state="absent")
        self.converges("guest", name="twin", volume="slow", state="absent", keep_disks=True)
        self.assertEqual(botella("show", "twin")["volume_label"], "fast")
        self.assertTrue((DIR / "a/slow/vms/twin/disk0.img").exists())

    def test_unmounted_is_not_absent(self) -> None:
        self.guest("away", volume="spare")
        wait_until(lambda: subprocess.run(["umount", DIR / "a/spare"]).returncode == 0)
        wait_until(lambda: not botella("list", "--filter", "name=away"))
        self.refuses("not available", "guest", name="away", volume="fast", memory="32M")
        self.refuses("not available", "guest", name="away", state="absent")
        botella("volume", "forget", "spare", "--yes")
        self.keeps("guest", name="away", state="absent")

    def test_bad_input(self) -> None:
        self.guest("bad")
        self.refuses("cannot be the name", "guest", name="b*", state="absent")
        self.refuses("nowhere", "guest", name="bad", volume="nowhere", state="absent")
        self.refuses("give memory", "guest", name="new")
        self.refuses("option cpus", "guest", name="bad", settings={"cpu.count": 2})
        self.refuses("dictionary", "guest", name="bad", settings={"cpu": {"max": 2}})
        self.refuses("colour", "guest", check=True, name="bad", settings={"colour": "red"})
        before = conf("bad")
        self.assertFalse(self.fails("memory", "guest", name="bad", memory="x", cpus=2)["changed"])
        self.assertEqual(conf("bad"), before)


class Power(Case):
    def test_states(self) -> None:
        self.guest("acpi")
        write_disk("acpi", BOOT_SECTOR)
        log = DIR / "b/var/lib/botella/log/acpi.console.log"
        self.refuses("not running", "guest_power", guest="acpi", state="paused")
        for state in ("running", "paused", "running"):
            self.converges("guest_power", guest="acpi", state=state, host="b")
            self.assertEqual(botella("show", "acpi")["state"], state)
        for boots, state in enumerate(("rebooted", "reset", "stopped"), 1):
            wait_until(lambda: log.read_bytes().count(b"@") == boots)
            self.acts("guest_power", guest="acpi", state=state)
        self.keeps("guest_power", guest="acpi", state="stopped")
        self.keeps("guest_power", guest="acpi", state="powered_off")

    def test_power_off_is_explicit(self) -> None:
        self.guest("deaf", "shutdown.timeout=1s")
        botella("start", "deaf")
        self.fails("deaf", "guest_power", guest="deaf", state="stopped")
        self.assertEqual(botella("show", "deaf")["state"], "running")
        self.converges("guest_power", guest="deaf", state="stopped", force=True)
        botella("set", "deaf", "shutdown.timeout=1h")
        botella("start", "deaf")
        self.fails("task continues", "guest_power", guest="deaf", state="stopped", task_timeout=4)
        self.converges("guest_power", guest="deaf", state="powered_off")


class Devices(Case):
    def test_disks(self) -> None:
        self.guest("disks")
        disk: Any = dict(module="guest_disk", guest="disks", number=1)
        path = VMS / "disks/disk1.img"
        self.converges(**disk, size="4M", serial="d", readonly=False, settings={"backup": False})
        self.converges(**disk, size="8M", bus="scsi", disk_volume="fast")
        self.refuses("cannot shrink", **disk, size="4M", serial="other")
        self.refuses("total size", **disk, size="+4M")
        for other in ({"file": "other.img"}, {"disk_volume": "slow"}, {"serial": "other"}):
            self.refuses("check number", **disk, **other, state="absent", delete=True)
        self.refuses("at most 59", "guest_disk", guest="disks", number=60, size="4M", check=True)
        self.converges(**disk, state="absent", serial="d", disk_volume="fast")
        self.assertEqual(path.stat().st_size, 8 * MIB)
        self.converges(**disk, file="disk1.img", disk_volume="fast")
        self.converges(**disk, disk_volume="slow", size="8M")
        self.assertEqual(botella("show", "disks")["disks"][1]["volume"], "slow")
        self.converges(**disk, disk_volume="fast")
        self.converges(**disk, state="absent", delete=True)
        self.assertFalse(path.exists())

    def test_disks_of_a_running_guest(self) -> None:
        self.guest("busy")
        botella("start", "busy")
        self.converges("guest_disk", guest="busy", number=0, size="8M")
        self.converges("guest_disk", guest="busy", number=1, size="4M")
        self.converges("guest_disk", guest="busy", number=2, size="4M", bus="sata")
        result = self.fails("not deleted", "guest_disk", guest="busy", number=0, state="absent",
                            delete=True)
        self.assertTrue(result["changed"])
        self.assertEqual((VMS / "busy/disk0.img").stat().st_size, 8 * MIB)

    def test_nics(self) -> None:
        self.guest("nics")
        botella("start", "nics")
        nic: Any = dict(module="guest_nic", guest="nics", number=0)
        self.refuses("give network", **nic)
        self.converges(**nic, network="br0", mac="52:54:00:AA:00:01")
        self.converges(**nic, link="down")
        self.keeps(**nic, mac="5254.00aa.0001")
        self.converges(**nic, network="br1", link="up", settings={"limit": "1M"})
        shown = botella("show", "nics")
        self.assertEqual(shown["nics"][0]["network"], "br1")
        self.assertEqual(shown["pending"], [])
        self.converges(**nic, state="absent", timeout=0)
        self.assertNotIn("nic.0", conf("nics"))

    def test_a_new_nic_never_runs_without_its_settings(self) -> None:
        self.guest("filtered")
        botella("start", "filtered")
        nic: Any = dict(module="guest_nic", guest="filtered", network="br0")
        self.fails("filter", **nic, number=0, settings={"filter": "wrong"})
        self.assertNotIn("nic.0", conf("filtered"))
        self.converges(**nic, number=0, settings={"filter": "mac"})
        result = self.converges(**nic, number=1, link="down")
        self.assertIn("pending", result["warnings"][0])
        self.assertEqual(botella("show", "filtered")["nics"], [])

    def test_failed_freeze(self) -> None:
        self.guest("mute", "agent=yes")
        botella("start", "mute")
        result = self.converges("guest_snapshot", guest="mute", name="s", freeze_timeout=1)
        self.assertIn("crash-consistent", result["warnings"][0])

    def test_snapshots(self) -> None:
        self.guest("snap")
        snapshot: Any = dict(module="guest_snapshot", guest="snap", name="first")
        write_disk("snap", b"old")
        self.converges(**snapshot)
        write_disk("snap", b"new")
        botella("start", "snap")
        self.fails("snap", **snapshot, state="reverted")
        botella("stop", "snap")
        self.assertEqual((VMS / "snap/disk0.img").read_bytes()[:3], b"new")
        self.acts(**snapshot, state="reverted")
        self.assertEqual((VMS / "snap/disk0.img").read_bytes()[:3], b"old")
        self.converges(**snapshot, state="absent")
        self.assertEqual(botella("snapshot", "ls", "snap"), [])

    def test_memory(self) -> None:
        self.guest("mind")
        snapshot: Any = dict(module="guest_snapshot", guest="mind", name="first")
        self.refuses("not running", "guest_power", guest="mind", state="suspended")
        botella("start", "mind")
        self.converges(**snapshot, memory=True, description="warm")
        self.assertEqual(botella("snapshot", "ls", "mind")[0]["description"], "warm")
        self.converges("guest_power", guest="mind", state="suspended")
        self.assertTrue(botella("show", "mind")["suspended"])
        self.converges("guest_power", guest="mind", state="running", discard_memory=True)
        botella("stop", "mind")
        self.acts(**snapshot, state="reverted", disks_only=True)
        self.assertEqual(botella("show", "mind")["state"], "stopped")
        self.acts(**snapshot, state="reverted", host="b")
        self.assertEqual(botella("show", "mind")["host"], "b")
        botella("stop", "mind")


class Hosts(Case):
    def test_migration_and_maintenance(self) -> None:
        self.guest("mover")
        self.refuses("not running", "guest_migration", guest="mover", to="b")
        self.refuses("no host c", "guest_migration", guest="mover", away_from="c")
        botella("start", "mover", "--on", "b")
        self.converges("guest_migration", guest="mover", away_from="b")
        self.converges("guest_migration", guest="mover", to="b", on_timeout="pause")
        self.converges("host_maintenance", host="b", state="maintenance")
        self.assertEqual(botella("show", "mover")["host"], "b")
        self.refuses("at most 8", "host_maintenance", host="b", state="evacuated", parallel=9)
        self.converges("host_maintenance", host="b", state="evacuated")
        result = self.fails("mover", "host_maintenance", host="a", state="evacuated")
        self.assertTrue(result["changed"])
        shown = botella("show", "mover")
        self.assertEqual((shown["host"], shown["state"]), ("a", "running"))
        for host in "ab":
            self.converges("host_maintenance", host=host, state="active")


class Settings(Case):
    def test_networks(self) -> None:
        net: Any = dict(module="network", name="lan", zone="default")
        self.refuses("at most 4094", **net, bridge="br0", vlan=4095)
        self.converges(**net, bridge="br0")
        self.refuses("set replace", **net, bridge="br1")
        self.refuses("at most 4094", **net, vlan=4095, replace=True)
        self.fails("subnet", **net, subnet="wrong", replace=True)
        self.keeps(**net, bridge="br0", role="guests")
        self.guest("user", "nic.0.network=lan")
        botella("start", "user")
        self.fails("is running", **net, state="absent")
        self.converges(**net, vlan=7, replace=True, force=True)
        self.assertEqual([(n["bridge"], n["vlan"]) for n in botella("network", "ls")], [("br0", 7)])
        self.converges(**net, state="absent", force=True)

    def test_grants(self) -> None:
        self.guest("granted")
        before = botella("grant", "ls")
        grant: Any = dict(module="grant", group="Team@Example.org")
        self.refuses("exactly one", **grant, role="viewer", cluster=False)
        for scope in ({"guest": "granted"}, {"tag": "t"}, {"zone": "default"}, {"cluster": True}):
            self.converges(**grant, **scope, role="owner")
            self.converges(**grant, **scope, role="viewer")
            self.converges(**grant, **scope, state="absent")
        for _ in range(2):  # a new guest of that name needs its own grant
            self.converges(**grant, guest="granted", role="viewer")
            botella("delete", "granted", "--yes")
            self.guest("granted")
        botella("delete", "granted", "--yes")
        self.converges(**grant, guest="granted", state="absent")
        self.assertEqual(botella("grant", "ls"), before)

    def test_jobs(self) -> None:
        self.guest("saved")
        job: Any = dict(module="backup_job", name="nightly")
        self.refuses("give schedule", **job, tag="t")
        self.converges(**job, schedule="manual", to=f"{DIR}/backups", guests=["saved"], keep=7,
                       enabled=True, settings={"max-age": False, "retries": 0})
        self.keeps(**job, guests=[botella("show", "saved")["uuid"]])
        self.converges(**job, all=True, enabled=False, settings={"max-age": None})
        self.assertEqual(botella("job", "show", "nightly")["settings"], dict(
            schedule="manual", to=f"{DIR}/backups", keep="7", retries="0", all="yes", enabled="no"))
        self.converges(**job, state="absent")


class Access(Case):
    def test_connection(self) -> None:
        with mock.patch.dict(os.environ):
            del os.environ["BOTELLA_CA_PATH"]
            self.refuses("CERTIFICATE_VERIFY_FAILED", "cluster_info")
            self.keeps("cluster_info", validate_certs=False)
        url = os.environ["BOTELLA_URL"]
        self.refuses("https://", "cluster_info", api_url=url.replace("https", "http"))
        self.refuses("no file", "cluster_info", ca_path=f"{DIR}/none")
        self.refuses("not a token", "cluster_info", api_token="two\nlines")
        result = self.fails("token", "guest", name="x", state="absent", api_token="0" * 40)
        self.assertNotIn("0" * 40, json.dumps(result))

    def test_roles_of_the_guide(self) -> None:
        self.guest("ours", "tags=team")
        token = botella("token", "create", "team", "--groups", "team")["token"]
        botella("grant", "add", "team", "viewer", "--tag", "team")
        self.keeps("cluster_info", api_token=token)
        self.assertEqual(len(self.keeps("guest_info", details=True, api_token=token)["guests"]), 1)
        self.refuses("operator", "guest_power", guest="ours", state="running", api_token=token)
        botella("grant", "add", "team", "operator", "--tag", "team")
        self.converges("guest_power", guest="ours", state="running", api_token=token)
        self.converges("guest_migration", guest="ours", to="b", api_token=token)
        botella("grant", "add", "team", "owner", "--tag", "team")
        self.converges("guest", name="ours", description="mine", api_token=token)
        self.converges("guest", name="mine", volume="fast", memory="32M", is_template=True,
                       api_token=token)
        self.converges("guest", name="mine2", template="mine", api_token=token)


class Facts(Case):
    def test_info(self) -> None:
        names = [f"page{n}" for n in range(5)]
        for name in names:
            self.guest(name)
        with mock.patch.object(api, "PAGE_SIZE", 2):
            found = self.keeps("guest_info", filter="name=page*", check=True)["guests"]
        self.assertEqual([guest["name"] for guest in found], names)
        guest, = self.keeps("guest_info", guest="page0", details=True)["guests"]
        self.assertEqual((guest["disks"][0]["size_bytes"], guest["snapshots"]), (4 * MIB, []))
        self.refuses("nowhere", "guest_info", volume="nowhere", check=True)
        facts = self.keeps("cluster_info", gather="zones,networks,jobs,grants,space")["cluster"]
        self.assertEqual([host["name"] for host in facts["hosts"]], ["a", "b"])
        self.assertCountEqual(facts["grants"], botella("grant", "ls")["grants"])
        self.assertIn("fast", [volume["label"] for volume in facts["space"]])

    def test_inventory(self) -> None:
        for name, volume in (("same", "fast"), ("same", "slow"), ("localhost", "fast")):
            self.guest(name, "tags=in-list", "description={{ 6 * 7 }}", volume=volume)
        (DIR / "botella.yml").write_text(json.dumps(dict(
            plugin="botella.cluster.guests", filter="tags=in-list", details=True, strict=True,
            compose={"text": "botella_description"},
            keyed_groups=[{"key": "botella_cpus | string", "prefix": "cpus"}])))
        output = subprocess.check_output(
            ["ansible", "-i", DIR / "botella.yml", "tag_in_list:&cpus_1", "-c", "local", "-m",
             "debug", "-a", "msg='{{ inventory_hostname }} {{ botella_description }} {{ text }}'"],
            text=True, timeout=240)
        for name in ("same@fast", "same@slow", "localhost@fast"):
            self.assertIn(name + " {{ 6 * 7 }} {{ 6 * 7 }}", output)
