# SPDX-License-Identifier: GPL-2.0-or-later
"""A round: the workers run while the volume fills up and faults strike; then all is checked."""
import errno
import os
import threading
import time
from contextlib import ExitStack
from random import Random
from typing import Callable

import counters
import verify
from cluster import HOSTS, SMALL, TIMEOUT_S, Cluster, retry
from reference import MIB, Failure
from worker import Worker

FAULTS = [(), ("kill_mount", "kill_botellad"), ("kill_host",), ("kill_mount", "kill_host"),
          ("cut_power",), ("kill_mount", "cut_power"), ("kill_host", "cut_power")]


class Rounds:
    def __init__(self, cluster: Cluster, dice: Random) -> None:
        self.cluster, self.dice = cluster, dice
        self.workers = [Worker(cluster, dice.getrandbits(64)) for _ in HOSTS]
        self.fill_dice = Random(dice.getrandbits(64))
        self.ended = threading.Event()
        self.errors: list[Exception] = []
        self.deck: list[tuple[str, ...]] = []
        counters.age_volume(cluster.media / SMALL, dice)

    def fill(self) -> None:
        """Takes all space for a moment, and now and then grows the full volume."""
        cluster, dice = self.cluster, self.fill_dice
        if self.ended.wait(dice.uniform(2, 14)):
            return
        host = dice.choice(cluster.alive or HOSTS)
        try:
            with ExitStack() as stack:
                stack.callback(verify.remove_filler, cluster, host)
                file = stack.enter_context(cluster.path(host, f"/vmfs/{SMALL}/filler").open("wb"))
                cluster.log(f"{host}: filling the volume")
                try:
                    for offset in range(0, 1 << 40, 4 * MIB):
                        os.posix_fallocate(file.fileno(), offset, 4 * MIB)
                finally:
                    cluster.totals["fill the volume"] += 1
                    self.ended.wait(dice.uniform(0.5, 3))
                    if dice.random() < 0.1:
                        cluster.grow(host, 32)
                        cluster.totals["grow the volume"] += 1
                    cluster.log(f"{host}: removing the filler")
        except OSError as error:
            if error.errno != errno.ENOSPC and not cluster.disturbed:
                raise

    def repeat(self, step: Callable[[], None]) -> None:
        try:
            while not self.ended.is_set() and self.cluster.alive:
                step()
        except Exception as error:
            self.errors.append(error)
            self.ended.set()

    def load(self, faults: tuple[str, ...]) -> None:
        self.ended.clear()
        threads = [threading.Thread(target=self.repeat, args=(step,), daemon=True)
                   for step in (self.fill, *(worker.step for worker in self.workers))]
        for thread in threads:
            thread.start()
        try:
            self.ended.wait(self.dice.uniform(8, 30))
            for fault in faults:
                if not self.errors:
                    self.cluster.disturbed = True
                    self.cluster.log(fault)
                    getattr(self.cluster, fault)(self.dice)
                    self.cluster.totals[fault.replace("_", " ")] += 1
                    self.ended.wait(self.dice.uniform(0, 5) * bool(self.cluster.alive))
        finally:
            self.ended.set()
        deadline = time.monotonic() + TIMEOUT_S + 20
        for thread in threads:
            thread.join(deadline - time.monotonic())
        if self.errors:
            raise self.errors[0]
        if any(thread.is_alive() for thread in threads):
            raise Failure("an operation hangs")

    def run(self) -> None:
        cluster = self.cluster
        self.deck = self.deck or self.dice.sample(FAULTS, len(FAULTS))
        cluster.helper("mount_on", *HOSTS)
        self.load(self.deck.pop())
        cluster.recover()
        verify.remove_filler(cluster, "h1")
        retry(lambda: verify.stop_guests(cluster))
        for worker in self.workers:
            worker.guests = [guest for guest in worker.guests if verify.settle(cluster, guest)]
        guests = [guest for worker in self.workers for guest in worker.guests]
        verify.check_names(cluster, guests)
        dice = Random(self.dice.getrandbits(64))  # the number of guests must not shift the faults
        for guest in guests:
            verify.check_guest(cluster, guest, dice)
        disks = [(guest.volume, guest.path(cluster, "h1").stat().st_ino) for guest in guests]
        verify.check_volumes(cluster)
        for volume, inode in dice.sample(disks, (len(disks) + 1) // 2):
            counters.age_file(cluster.media / volume, inode, dice)
        cluster.totals["rounds"] += 1
