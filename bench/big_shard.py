"""The part `big` of history.py: one large history on three nodes with the Helm chart's memory.

Under a steady load, a follower catches up by a snapshot, a backup is taken, and a node is replaced.
Then the backup is restored. Errors are RuntimeError and OSError.
"""

import argparse
import contextlib
import os
import shutil
import subprocess
import sys
import time
from collections.abc import Callable, Iterator

from cluster_targets import Verdict
from clusters import running, total
from connector_nodes import (STEP_SECONDS, TOPICS, Nodes, Probe, Publisher, bystander, note,
                             random_payloads)
from lib.cgroup import CgroupUnavailable, MemoryCgroup
from node_usage import MIB, file_bytes, resident_bytes

POD_BYTES = 1 << 30
PAYLOAD_BYTES = 4000
VICTIM = 2
LAG_MAX = 100  # Raft entries


class Pods(Nodes):
    """Each node is in a memory cgroup, if this process may create them."""

    def __init__(self, binary: str, nodes: int, stack: contextlib.ExitStack) -> None:
        super().__init__(binary, nodes, {"log.level": "warn"})
        try:
            self.groups = [stack.enter_context(MemoryCgroup(POD_BYTES)) for _ in range(nodes)]
        except CgroupUnavailable as error:
            print(f"the nodes have no memory limit: {error}", file=sys.stderr)
            self.groups = []

    def command(self, number: int) -> list[str]:
        plain = super().command(number)
        return self.groups[number].command(plain) if self.groups else plain

    def largest(self, measure: Callable[[int], float]) -> float:
        return max(map(measure, self.processes))

    def await_leaders(self) -> None:
        """After a kill: until the two other nodes lead every group."""
        def led() -> bool:
            counts = self.scrape_all()
            return 2 * counts['quorate_raft_groups{role="leader"}'] == total(
                counts, "quorate_raft_groups")
        self.until(led, "new leaders")

    def await_replicas(self) -> None:
        self.ctl("cluster", "wait", "--for", "settled", "--timeout", f"{STEP_SECONDS}s")
        self.until(lambda: self.largest(
            lambda number: total(self.scrape(number), "quorate_raft_follower_lag")) < LAG_MAX,
            "the followers to catch up", STEP_SECONDS)


def under_load(pods: Pods, case: str, step: Callable[[], object]) -> Iterator[Verdict]:
    """The history gets 2 MB a second."""
    def leaderless() -> float:
        return total(pods.scrape(0), "quorate_raft_leaderless_seconds_total")

    before = leaderless()
    writer = Publisher(pods.mqtt[0], "steady", TOPICS, random_payloads(PAYLOAD_BYTES))
    with Probe(writer, 10, 0.02) as own, bystander(pods) as other:
        began = time.monotonic()
        step()
        seconds = time.monotonic() - began
    peak = pods.largest(lambda number: resident_bytes(pods.processes[number].pid, peak=True)) / MIB
    disk = pods.largest(lambda number: file_bytes(pods.data_dir(number))) / MIB
    note(f"{case}: {seconds:.1f} s; PUBACK p99 {own.quantile_ms(0.99):.0f} ms and at most "
         f"{own.quantile_ms(1):.0f} ms, of other topics {other.quantile_ms(0.99):.0f} and "
         f"{other.quantile_ms(1):.0f} ms; {leaderless() - before:.0f} s without a leader; "
         f"peak memory {peak:.0f} MiB; disk {disk:,.0f} MiB")
    # A lost leader or lease would take longer.
    yield Verdict(f"{case}: longest PUBACK of other topics, ms", other.quantile_ms(1), "<", 1000)
    yield Verdict(f"{case}: peak memory, MiB", peak, "<", POD_BYTES / MIB)


def rejoin(pods: Pods, size: int) -> None:
    pods.restart(VICTIM)
    pods.until(lambda: file_bytes(pods.data_dir(VICTIM)) >= size, "the data", STEP_SECONDS)
    pods.await_replicas()


def check_kept(nodes: Nodes, count: int) -> None:
    if (kept := nodes.recorded()) < count:
        raise RuntimeError(f"the history has {kept} of {count} messages")


def restore(binary: str, backup: str, count: int) -> None:
    with contextlib.ExitStack() as stack:
        node = Pods(binary, 1, stack)
        stack.callback(shutil.rmtree, node.home, ignore_errors=True)
        began = time.monotonic()
        done = subprocess.run([*node.command(0), "--restore", backup], capture_output=True,
                              text=True, check=False)
        if done.returncode != 0:
            raise RuntimeError(f"the restore exited with {done.returncode}: {done.stderr}")
        restored = time.monotonic()
        with running(node):
            note(f"Restore: {restored - began:.1f} s, and {time.monotonic() - restored:.1f} s to "
                 "start")
            check_kept(node, count)


def big(options: argparse.Namespace) -> Iterator[Verdict]:
    size = int(options.big_mib * options.scale * MIB)
    count = size // PAYLOAD_BYTES
    with contextlib.ExitStack() as stack:
        pods = stack.enter_context(running(Pods(options.quorate, 3, stack)))
        # The steady load soon fills the rest, so segments are deleted during the transfers.
        pods.put_history(size * 9 // 8 + MIB)
        pods.kill(VICTIM)
        pods.await_leaders()
        with contextlib.closing(Publisher(pods.mqtt[0], "fill", TOPICS,
                                          random_payloads(PAYLOAD_BYTES))) as publisher:
            began = time.monotonic()
            publisher.publish(count)
        note(f"Recording {size // MIB:,} MiB on two of three nodes: "
             f"{time.monotonic() - began:.1f} s")
        yield from under_load(pods, "The load alone", lambda: time.sleep(5 * options.scale))
        yield from under_load(pods, "Snapshot for a follower", lambda: rejoin(pods, size))
        backup = os.path.join(pods.home, "big.backup")
        yield from under_load(pods, "Backup", lambda: pods.ctl("backup", "create", backup))
        pods.kill(VICTIM)
        shutil.rmtree(pods.data_dir(VICTIM))
        pods.await_leaders()
        yield from under_load(pods, "Replaced node", lambda: rejoin(pods, size))
        check_kept(pods, count)
        pods.stop()
        restore(options.quorate, backup, count)
