# SPDX-License-Identifier: GPL-2.0-or-later
"""What an administrator does and sees on a host of the rig: a, or RIG_HOST."""
import glob
import json
import os
import shutil
import subprocess
import time

from server import Server

DIR = os.getcwd()
HOST = os.getenv("RIG_HOST", "a")
VOLUME = f"{DIR}/{HOST}/{os.getenv('RIG_VOLUME', 'data')}"
CLI = os.environ["builddir"] + "/cli/botella"


class Done:
    """The outcome of a command."""

    def __init__(self, *args):
        done = subprocess.run([CLI, *args, "--root", f"{DIR}/{HOST}"], stdin=subprocess.DEVNULL,
                              capture_output=True, text=True, timeout=600)
        self.status, self.out = done.returncode, done.stdout
        self.text = f"$ botella {' '.join(args)}\n{done.stdout}{done.stderr}"
        if os.getenv("VERBOSE") and args[0] == "import":
            print(f"{self.text}[exit {self.status}]", flush=True)

    def expect(self, status, *words):
        assert self.status == status, f"exit status {self.status}, not {status}: {self.text}"
        for word in words:
            assert word in self.text.partition("\n")[2], f'no "{word}": {self.text}'
        return self

    def json(self):
        return json.loads(self.out)


def botella(*args):
    return Done(*args).expect(0)


def new_server(**options):
    return Server(f"{DIR}/vc/tls", **options)


def move(server, *args, network="br0", host="127.0.0.1", login=f"{DIR}/vc/login"):
    maps = network and not {"--inspect", "--revert", "--abandon"} & set(args)
    return Done("import", f"vsphere://{host}:{server.server_port}", "--credentials", login,
                *(["--network", network] if maps else []), *args)


def wait_until(condition):
    until = time.time() + 240
    while not condition():
        assert time.time() < until, "the condition has not come true"
        time.sleep(0.05)


def states():
    return {guest["name"]: guest["state"] for guest in botella("list", "--json").json()}


def has_alarm(since, words=""):
    return any(alarm["kind"] == "import.stopped" and words in alarm["values"]["why"] and
               alarm["values"]["started_ms"] >= since * 1000
               for alarm in Done("status", "--json").json()["alarm_details"])


def conf(guest, name=None):
    with open(f"{VOLUME}/vms/{name or guest.name}/guest.conf") as file:
        return file.read()


def has_arrived(guest, name=None):
    """Whether its copy has the bytes that it has last seen in VMware."""
    for number, disk in enumerate(guest.disks):
        path = f"{VOLUME}/vms/{name or guest.name}/disk{number}.img"
        if not os.path.exists(path):
            return False
        with open(path, "rb") as file:
            if file.read() != disk.seen:
                return False
    return True


def is_untouched(guest):
    return guest.is_on and guest.connects and not guest.shutdowns and not guest.snapshots


def has_moved(guest):
    return (has_arrived(guest) and states()[guest.name] == "running" and not guest.is_on and
            not guest.connects and not any("botella-" in s.name for s in guest.snapshots))


def kill_helper():
    """Kills the import, which is a child of botellad."""
    with open(f"{os.environ['BOTELLA_SANDBOX']}/{HOST}/daemons/cgroup.procs") as file:
        pids = file.read().split()
    for pid in pids:
        try:
            if os.path.basename(os.readlink(f"/proc/{pid}/exe")) == "botella-convert":
                os.kill(int(pid), 9)
        except OSError:
            pass  # it has ended with its parent


def clear():
    for name, state in states().items():
        if state != "stopped":
            botella("stop", name)
        wait_until(lambda: Done("delete", name, "--purge", "--yes").status == 0)
    for path in glob.glob(f"{VOLUME}/.warm") + glob.glob(f"{VOLUME}/.vsphere"):
        shutil.rmtree(path)
