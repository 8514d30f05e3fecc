# SPDX-License-Identifier: GPL-2.0-or-later
"""events.py STRIDE [FIRST]: the general check of a move from vSphere.

A batch of two running guests is cut over and reverted.  One is on VMFS-5, whose files are
downloaded and need a consolidation, and one on VMFS-6, which is exported.  In each run, one event
happens at one request of each command.  The user then does what the messages say.  Of all pairs of
a request and an event, it tries every STRIDE-th from FIRST on.

After each command:
  * a guest that is reported as moved has equal bytes;
  * each guest runs in one place, the reported one, unless a person has turned it off;
  * at most one guest was disturbed in vain;
  * if it has died, an alarm says so.
In the end the batch is done, and no snapshot of ours is left.
"""
import sys
import time

import user
from estate import Datastore, Guest
from server import Fault, Hangup

EVENTS = "fault", "lost-reply", "task", "power", "snapshot", "death"


class Run:
    def __init__(self):
        self.server = user.new_server()
        self.server.lease_s = 3  # a lease whose holder has died blocks the guest for so long
        self.guests = [Guest(self.server, "five", merges=False),
                       Guest(self.server, "six", store=Datastore(self.server, "new", 6))]
        self.current = self.guests[0]  # the guest of the latest request that had one
        self.turned_off, self.turned_on = set(), set()  # by a person
        self.transcript = []

    def close(self):
        self.server.close()
        user.clear()

    # --- events

    def arm(self, event, number):
        server = self.server
        server.log.clear()

        def is_due():
            return len(server.log) == number + 1 and not self.has_happened

        def before(request):
            self.current = request.guest or self.current
            if is_due() and event != "lost-reply":
                self.happen(event, request)

        def after(request):
            if is_due():
                self.happen(event, request)

        self.has_happened = self.has_died = False
        self.began = time.time()
        server.before, server.after = [before], [after]

    def happen(self, event, request):
        guest = self.current
        self.has_happened = True
        self.transcript.append(f"# {event} at {request.name} {request.file} of {guest.name}")
        if event == "fault":
            raise Fault("SystemError")
        if event == "lost-reply":
            raise Hangup()
        if event == "task":
            guest.busy_until = time.time() + 0.4
        elif event == "death":
            self.has_died = True
            user.kill_helper()
        elif event == "snapshot" and guest.snapshots and not guest.is_busy():
            guest.delete_snapshot(guest.snapshots[0])
        elif event == "power" and guest.is_on:
            guest.power_off()
            self.turned_off.add(guest)
        elif event == "power" and not guest.is_busy():
            guest.power_on()
            self.turned_on.add(guest)

    # --- what must hold

    def places(self):
        user.wait_until(lambda: not any(guest.is_stopping for guest in self.guests))
        here = user.states()
        names = {(False, False): "nowhere", (True, False): "here", (False, True): "vmware",
                 (True, True): "both"}
        return {guest: names[here.get(guest.name) == "running", guest.is_on]
                for guest in self.guests}

    def judge(self, done, goal, count_outages):
        """'count_outages' says how often a guest was stopped at the side that it should leave."""
        result = done.json()
        entries = {one["name"]: one for one in result.get("guests", []) + result.get("failed", [])}
        finished = {one["name"] for one in result.get("guests", [])}
        places = self.places()
        assert done.status or len(finished) == 2 or len(self.transcript) > 2, "a guest is missing"

        for guest, place in places.items():
            reported = entries.get(guest.name, {}).get("runs")
            is_ours = guest not in self.turned_off | self.turned_on
            if is_ours and reported:
                assert place == reported, f"{guest.name} runs {place}, not {reported}"
            if is_ours and not self.has_died:
                assert place in ("here", "vmware"), f"{guest.name} runs {place}"
            if place == "both":
                assert guest in self.turned_on, f"{guest.name} runs twice"
            if guest.name in finished and is_ours:
                assert place == goal, f"{guest.name} is done, but runs {place}"
            if goal == "here" and guest.name in finished and place != "both":
                assert user.has_arrived(guest), f"{guest.name} has other bytes"
                assert not guest.connects, f"the original of {guest.name} can reach its network"

        in_vain = [guest for guest in self.guests if count_outages(guest) and places[guest] != goal
                   and guest not in self.turned_off]
        assert len(in_vain) <= 1, "both were disturbed in vain"
        if self.has_died:
            user.wait_until(lambda: user.has_alarm(self.began))

    # --- the user

    def command(self, action):
        done = user.move(self.server, "--all", action, "--json", "--timeout", "8s")
        self.transcript.append(done.text)
        return done

    def follow_advice(self, done):
        """A guest that runs at both sides needs a decision.  All else needs a repetition."""
        for guest, place in self.places().items():
            if place == "both" and "--cutover" in done.text:
                self.transcript.append(user.move(self.server, "--guest", guest.name,
                                                 "--revert").expect(0).text)
                assert f"botella delete {guest.name}" in self.transcript[-1]
                user.botella("delete", guest.name, "--yes", "--purge")

    def reach(self, action, goal, event, number):
        """Returns the number of requests of the first command."""
        shutdowns = {guest: guest.shutdowns for guest in self.guests}
        places = self.places()
        ran_here = {guest for guest in self.guests if places[guest] == "here"}

        def count_outages(guest):
            if goal == "here":
                return guest.shutdowns - shutdowns[guest]
            return guest in ran_here and "link = down" in user.conf(guest)

        # A guest that a person has turned off during the cutover need not run after the revert.
        self.turned_off = {guest for guest in self.turned_off if places[guest] == "nowhere"}
        self.turned_on.clear()
        self.arm(event, number)
        done = self.command(action)
        count = len(self.server.log)
        self.server.before, self.server.after = [], []
        self.judge(done, goal, count_outages)

        if done.status or "both" in self.places().values():
            assert not done.status or "repeat" in done.text or "--revert" in done.text, "no advice"
            self.has_died = False
            self.follow_advice(done)
            done = self.command(action)
            if goal == "here" or "nothing to undo" not in done.text:
                self.judge(done.expect(0), goal, count_outages)

        for guest, place in self.places().items():
            assert place == goal or guest in self.turned_off, f"{guest.name} ends {place}"
            assert not guest.snapshots, f"{guest.name} keeps a snapshot"
            assert not guest.leftovers, f"{guest.name} keeps a delta"
            assert guest.connects == (goal == "vmware"), f"the NIC of {guest.name}"
        return count


def try_event(event, number):
    """Returns the numbers of requests of both commands."""
    run = Run()
    try:
        forward = run.reach("--cutover", "here", event, number)
        run.transcript.clear()
        return forward, run.reach("--revert", "vmware", event, number)
    except AssertionError:
        print(f"### {event} at request {number}", *run.transcript, sep="\n", flush=True)
        raise
    finally:
        run.close()


def main(stride, first=0):
    counts = try_event("none", -1)
    print("# requests of --cutover and --revert:", *counts, flush=True)

    pairs = [(event, number) for number in range(max(counts)) for event in EVENTS]
    failed = 0
    for index in range(first, len(pairs), stride):
        try:
            try_event(*pairs[index])
            print("ok: pair {}: {} at request {}".format(index, *pairs[index]), flush=True)
        except AssertionError as error:
            print(f"FAILED: pair {index}: {error}", flush=True)
            failed += 1
    print(f"# {failed} of {len(range(first, len(pairs), stride))} runs have failed")
    return failed


sys.exit(bool(main(*map(int, sys.argv[1:]))))
