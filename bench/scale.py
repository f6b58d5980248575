#!/usr/bin/python3
"""Measures how the costs of a cluster of three nodes grow with its data.

For each size, a new cluster gets that many offline durable sessions with one subscription each,
and as many retained messages. It is backed up, loses a node to SIGKILL, restarts it, and takes a
fourth node. Then a sample of the sessions and retained messages is checked.

Exit code: 1 if a step fails, or if a figure grows faster than the data.
"""

import argparse
import asyncio
import collections
import contextlib
import hashlib
import os
import signal
import socket
import struct
import subprocess
import sys
import time
from collections.abc import Callable
from pathlib import Path

import lib.mqtt_wire as wire
from async_client import Client, Message
from clusters import BIN, Quorate, running, total
from node_usage import MIB, cpu_seconds, file_bytes, resident_bytes

STEP_SECONDS = 900
CONNECTS_IN_FLIGHT = 900  # within the usual limit of 1,024 open files
PUBLISHES_IN_FLIGHT = 1000
PROBED_DEVICES = 256  # enough to meet nearly every shard
PROBE_SECONDS = 5.0  # includes the time when the shards learn that the node is down
CHECKED_DEVICES = 200
TOLERANCE = 1.1
SESSION_CREATED = b"\x20\x02\0\0\x90\x03\0\1\1"  # CONNACK and SUBACK


def state_of(device: int) -> Message:
    """64 bytes that do not compress."""
    return Message(f"devices/{device}/state", hashlib.blake2b(b"%d" % device).digest())


def command_for(device: int) -> Message:
    return Message(f"devices/{device}/command", b"go")


def dial(port: int, client_id: str, clean: bool, then: bytes = b"") -> socket.socket:
    """Sends CONNECT of MQTT 3.1.1. Closing resets the socket, so that its port is free at once."""
    line = socket.socket()
    line.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
    line.setsockopt(socket.SOL_SOCKET, socket.SO_RCVTIMEO, struct.pack("ll", 60, 0))
    line.connect(("127.0.0.1", port))
    line.sendall(wire.connect(client_id, version=4, clean=clean, keep_alive=0) + then)
    return line


def create_sessions(ports: list[int], count: int, wildcard: bool) -> None:
    lines: collections.deque[socket.socket] = collections.deque()

    def finish_oldest() -> None:
        with lines.popleft() as line:
            answer = line.recv(len(SESSION_CREATED), socket.MSG_WAITALL)
        if answer != SESSION_CREATED:
            raise RuntimeError(f"CONNECT and SUBSCRIBE were answered with '{answer.hex()}'")

    for device in range(count):
        wanted = command_for(device).topic + ("/#" if wildcard else "")
        subscribe = wire.subscribe(1, [(wanted, 1)], version=4)
        lines.append(dial(ports[device % len(ports)], f"device-{device}", False, subscribe))
        if len(lines) == CONNECTS_IN_FLIGHT:
            # In batches, which cost the broker less than single connections.
            for _ in range(CONNECTS_IN_FLIGHT // 3):
                finish_oldest()
    while lines:
        finish_oldest()


def create_retained(ports: list[int], count: int) -> None:
    with contextlib.ExitStack() as stack:
        lines = [stack.enter_context(dial(port, f"writer-{port}", True)) for port in ports]
        owed = [1] * len(lines)  # packets of four bytes; CONNACK is the first

        def collect(turn: int) -> None:
            if len(lines[turn].recv(4 * owed[turn], socket.MSG_WAITALL)) != 4 * owed[turn]:
                raise RuntimeError("a retained message was refused")

        for number, first in enumerate(range(0, count, PUBLISHES_IN_FLIGHT)):
            turn = number % len(lines)
            states = map(state_of, range(first, min(count, first + PUBLISHES_IN_FLIGHT)))
            batch = [wire.publish(each.topic, each.payload, qos=1, retain=True, packet_id=n,
                                  version=4) for n, each in enumerate(states, 1)]
            collect(turn)
            lines[turn].sendall(b"".join(batch))
            owed[turn] = len(batch)
        for turn in range(len(lines)):
            collect(turn)


async def failover_gap(cluster: Quorate, victim: int) -> float:
    """The longest time that a round of publishes to durable sessions takes after SIGKILL."""
    client = Client()
    await client.connect(cluster.mqtt[(victim + 1) % cluster.nodes], "probe")

    async def one_round() -> float:
        began = time.monotonic()
        await asyncio.gather(*(client.publish(command_for(n), 1) for n in range(PROBED_DEVICES)))
        return time.monotonic() - began

    await one_round()
    # Waiting for its exit would hide the time in which the kernel frees its memory.
    cluster.processes[victim].kill()
    longest, until = 0.0, time.monotonic() + PROBE_SECONDS
    while time.monotonic() < until:
        longest = max(longest, await one_round())
        await asyncio.sleep(0.05)
    await client.disconnect()
    cluster.kill(victim)
    return longest


async def check_device(port: int, device: int) -> None:
    client = Client()
    await client.connect(port, f"device-{device}", expiry=3600)
    await client.publish(command_for(device), 1)
    if not client.session_present or await client.receive() != command_for(device):
        raise RuntimeError(f"device {device} has lost its session or its subscription")
    await client.subscribe(state_of(device).topic, 1)
    if await client.receive() != state_of(device):
        raise RuntimeError(f"device {device} has lost its retained message")
    await client.disconnect()


async def check_sample(port: int, count: int) -> None:
    step = max(1, count // CHECKED_DEVICES)
    await asyncio.gather(*(check_device(port, n) for n in range(PROBED_DEVICES, count, step)))


class Trial:
    """The steps on one cluster. Each figure is printed as soon as it is known."""

    def __init__(self, cluster: Quorate, count: int, options: argparse.Namespace) -> None:
        self.cluster, self.count, self.options = cluster, count, options
        self.figures: dict[str, float] = {}

    def note(self, name: str, value: float) -> None:
        self.figures[name] = value
        print(f"{self.count:,}: {name}: {value:,.2f}", file=sys.stderr, flush=True)

    def timed(self, name: str, step: Callable[[], None]) -> None:
        began = time.monotonic()
        step()
        self.note(f"{name}, s", time.monotonic() - began)

    def control(self, *words: str) -> None:
        done = subprocess.run(
            [self.options.quoratectl, "--server", self.cluster.admin_address(),
             "--timeout", f"{STEP_SECONDS}s", *words], capture_output=True, text=True, check=False)
        if done.returncode != 0:
            raise RuntimeError(f"quoratectl {' '.join(words)} failed: {done.stderr.strip()}")

    def led(self, node: int) -> float:
        return self.cluster.scrape(node).get('quorate_raft_groups{role="leader"}', 0.0)

    def wait_share(self, node: int) -> None:
        def leads_its_share() -> bool:
            led = [self.led(each) for each in range(self.cluster.nodes)]
            return led[node] >= int(0.8 * sum(led) / len(led))

        self.cluster.until(leads_its_share, f"node {node} to lead its share", STEP_SECONDS)

    def fill(self) -> None:
        cluster, pids = self.cluster, self.cluster.pids()
        empty, cpu = sum(map(resident_bytes, pids)), sum(map(cpu_seconds, pids))
        self.timed("creating the sessions",
                   lambda: create_sessions(cluster.mqtt, self.count, self.options.wildcard))
        self.note("memory per node for the sessions, MiB",
                  (sum(map(resident_bytes, pids)) - empty) / 3 / MIB)
        self.timed("writing the retained messages",
                   lambda: create_retained(cluster.mqtt, self.count))
        self.note("CPU time of all nodes for both, s", sum(map(cpu_seconds, pids)) - cpu)
        self.note("memory per node, MiB", sum(map(resident_bytes, pids)) / 3 / MIB)
        self.note("disk per node, MiB",
                  sum(file_bytes(cluster.data_dir(node)) for node in range(3)) / 3 / MIB)

    def back_up(self) -> None:
        folder = Path(self.cluster.home, "backups")
        folder.mkdir(mode=0o700)
        self.timed("backup", lambda: self.control("backup", "create", "--to", str(folder)))
        self.note("backup, MiB", file_bytes(str(folder)) / MIB)

    def fail_and_restart(self) -> None:
        cluster, victim = self.cluster, 2
        self.note("fail-over gap, s", asyncio.run(failover_gap(cluster, victim)))
        began = time.monotonic()
        cluster.restart(victim)
        self.note("restart until ready, s", time.monotonic() - began)
        self.wait_share(victim)
        self.note("restart until it leads its share, s", time.monotonic() - began)
        self.note("memory after the restart, MiB", resident_bytes(cluster.pids()[victim]) / MIB)

    def join(self) -> None:
        self.wait_share(self.cluster.add())
        self.control("cluster", "wait", "--for", "settled")

    def check(self) -> None:
        def all_there() -> bool:
            metrics = self.cluster.scrape_all()
            return all(total(metrics, name) >= self.count
                       for name in ("quorate_sessions", "quorate_retained_messages"))

        self.cluster.until(all_there, "the metrics to show all sessions and retained messages")
        asyncio.run(check_sample(self.cluster.mqtt[-1], self.count))

    def run(self) -> dict[str, float]:
        self.fill()
        self.back_up()
        self.fail_and_restart()
        self.timed("joining a fourth node until balanced", self.join)
        self.note("highest memory of any node, MiB",
                  max(resident_bytes(pid, peak=True) for pid in self.cluster.pids()) / MIB)
        self.check()
        return self.figures


def report(results: dict[int, dict[str, float]]) -> bool:
    """Prints the table. Returns whether no figure grew faster than the data."""
    small, large = min(results), max(results)
    print("| Sessions, and retained messages | " + " | ".join(f"{size:,}" for size in results)
          + f" | Growth (data: {large / small:.1f}) |")
    print("|---" * (len(results) + 2) + "|")
    passed = True
    for name, base in results[small].items():
        growth = results[large][name] / base
        too_fast = growth > TOLERANCE * large / small
        passed = passed and not too_fast
        values = " | ".join(f"{figures[name]:,.2f}" for figures in results.values())
        print(f"| {name} | {values} | {growth:.1f}{', faster than the data' if too_fast else ''} |")
    return passed


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--sizes", type=int, nargs="+", default=[100_000, 1_000_000], metavar="N")
    parser.add_argument("--wildcard", action="store_true",
                        help="subscribe with a wildcard, whose route every node stores")
    parser.add_argument("--quorate", default=os.path.join(BIN, "quorate"))
    parser.add_argument("--quoratectl", help="default: the one beside --quorate")
    options = parser.parse_args()
    if min(options.sizes) < 1000:
        parser.error("a size is at least 1000")
    binary, results = os.path.abspath(options.quorate), {}
    options.quoratectl = options.quoratectl or str(Path(binary).with_name("quoratectl"))
    try:
        for count in sorted(options.sizes):
            settings = {"mqtt.retained_max": str(2 * count)}
            with running(Quorate(binary, settings=settings)) as cluster:
                results[count] = Trial(cluster, count, options).run()
    except (RuntimeError, OSError) as error:
        print(f"scale.py: {error!r}", file=sys.stderr)
        return 1
    return 0 if report(results) else 1


if __name__ == "__main__":
    signal.signal(signal.SIGTERM, signal.default_int_handler)  # so that the nodes are stopped
    sys.exit(main())
