#!/usr/bin/python3
"""Measures what a tenant's message costs, what tenants cost beside others' data, and runs a fleet.

    bench/tenants.py --baseline BINARY
    bench/tenants.py --only fleet --nodes 3

See bench/README.md. Exit code: 0 if every target was met, 1 if not, 2 if a load could not run.
"""

import argparse
import asyncio
import base64
import hashlib
import json
import os
import signal
import statistics
import subprocess
import sys
import time
from collections.abc import Callable, Sequence
from functools import partial
from pathlib import Path

from async_client import Client, Message
from cluster_tables import cell, number, print_table, print_verdicts
from cluster_targets import Verdict
from clusters import BIN, Quorate, absolute_path, key_value, raise_file_limit, running
from events import in_lanes
from node_usage import proc_fields
from reconnect import SESSION_SECONDS, positive, together

USERS = {"auth.cluster_users": "true", "limits.connect_timeout": "1m"}
PASSWORD, SALT = b"secret", bytes(12)
# In mosquitto's format, which is quick to verify.
HASH = "$7$101$" + "$".join(base64.b64encode(each).decode() for each in (
    SALT, hashlib.pbkdf2_hmac("sha512", PASSWORD, SALT, 101)))
DEVICES, WAVE_TENANTS = 20, 500
BURST = 500
MESSAGES = {0: 200_000, 1: 20_000}  # by QoS


def add_tenants(cluster: Quorate, names: list[str]) -> None:
    """Each has quotas that the load stays within, and one user of its own name."""
    folder = Path(cluster.home, "tenants")
    folder.mkdir()
    (folder / "tenants.json").write_text(json.dumps({"tenants": [
        {"name": name, "max_connections": 100, "max_sessions": 100, "max_retained": 100,
         "max_queued_bytes": "1GiB"} for name in names]}), encoding="utf-8")
    (folder / "users").write_text("".join(f"{name}:{HASH}:$tenant:{name}\n" for name in names),
                                  encoding="utf-8")
    cluster.ctl("apply", "-f", str(folder))


class Counted(Quorate):
    """One node under Callgrind, since virtual machines seldom count instructions."""

    def command(self, number: int) -> list[str]:
        return ["valgrind", "--tool=callgrind", "--fair-sched=yes", "--instr-atstart=no",
                f"--callgrind-out-file={self.home}/counts", *super().command(number)]

    def control(self, *words: str) -> None:
        subprocess.run(["callgrind_control", *words, str(self.pids()[0])], check=True,
                       capture_output=True)

    def instructions(self) -> int:
        """Since the last call."""
        self.control("--dump")
        newest = max(Path(self.home).glob("counts.*"), key=lambda path: int(path.suffix[1:]))
        return int(newest.read_text(encoding="utf-8").rpartition("totals:")[2])


async def message_cost(node: Counted, user: str, qos: int, scale: float) -> float:
    """In bursts, so that the node's timers weigh little. QoS 1 goes to a durable session."""
    sender, receiver = Client(), Client()
    await sender.connect(node.mqtt[0], "sender", login=(user, PASSWORD))
    await receiver.connect(node.mqtt[0], f"receiver{qos}", qos * SESSION_SECONDS,
                           login=(user, PASSWORD))
    await receiver.subscribe(f"plant/{qos}/+/temperature", qos)
    message = Message(f"plant/{qos}/line-7/temperature", bytes(64))

    async def bursts(count: int) -> None:
        for _ in range(count):
            await together(sender.publish(message, qos) for _ in range(BURST))
            for _ in range(BURST):
                if await receiver.receive() is None:
                    raise RuntimeError("a message did not arrive")
    await bursts(2)
    node.instructions()
    count = max(1, int(MESSAGES[qos] * scale) // BURST)
    await bursts(count)
    used = node.instructions()
    await together((sender.disconnect(), receiver.disconnect()))
    return used / (count * BURST)


def cost(chosen: argparse.Namespace) -> list[Verdict]:
    settings = ["baseline"] * bool(chosen.baseline) + ["none", "tenant"]
    counts: dict[tuple[str, int], list[float]] = {}
    for setting in settings * chosen.runs:
        binary = chosen.baseline if setting == "baseline" else chosen.quorate
        options = {**USERS, "node.loops": "1", "cluster.shards": "6", **dict(chosen.set)}
        with running(Counted(binary, 1, options)) as node:
            if setting == "tenant":
                add_tenants(node, ["acme"])
            else:
                node.ctl("user", "put", given=f"acme:{HASH}\n")
            node.control("--instr=on")
            for qos in MESSAGES:
                counts.setdefault((setting, qos), []).append(
                    asyncio.run(message_cost(node, "acme", qos, chosen.scale)))
    print_table(["tenants", *(f"instructions at QoS {qos}" for qos in MESSAGES)],
                [[each, *(cell(counts[each, qos], True) for qos in MESSAGES)] for each in settings])
    return [Verdict(f"{own}: QoS {qos}, ratio to {over}",
                    statistics.median(counts[own, qos]) / statistics.median(counts[over, qos]),
                    "<=", limit)
            for own, over, limit in (("none", "baseline", 1.03), ("tenant", "none", 1.1))
            for qos in MESSAGES if over in settings]


async def wave(cluster: Quorate, names: list[str]) -> int:
    """All tenants use the same IDs and topics. Returns how many devices got a wrong answer."""
    devices = [(name, f"pump-{at}", Client()) for name in names for at in range(DEVICES)]
    wrong = 0

    async def arrive(index: int) -> None:
        name, device, client = devices[index]
        await client.connect(cluster.mqtt[index % cluster.nodes], device, SESSION_SECONDS,
                             login=(name, PASSWORD))
        await client.subscribe(f"state/{device}", 1)

    async def report(index: int) -> None:
        nonlocal wrong
        name, device, client = devices[index]
        message = Message(f"state/{device}", name.encode())
        await client.publish(message, 1, retain=True)
        wrong += await client.receive() != message or client.session_present

    await in_lanes(len(devices), arrive)
    await in_lanes(len(devices), report)
    await in_lanes(len(devices), lambda index: devices[index][2].disconnect())
    return wrong + sum(client.inbox.qsize() > 1 for _, _, client in devices)


def fleet(chosen: argparse.Namespace) -> list[Verdict]:
    names = [f"customer-{at}" for at in range(max(2, int(10_000 * chosen.scale)))]
    with running(Quorate(chosen.quorate, chosen.nodes, {**USERS, **dict(chosen.set)})) as cluster:
        times = [time.monotonic()]
        add_tenants(cluster, names)
        times.append(time.monotonic())
        wrong = sum(asyncio.run(wave(cluster, names[at:at + WAVE_TENANTS]))
                    for at in range(0, len(names), WAVE_TENANTS))
        times.append(time.monotonic())

        def miscounted() -> int:
            listed = json.loads(cluster.ctl("-o", "json", "tenant", "list", "--limit",
                                            str(len(names))))["tenants"]
            return len(names) - sum(each["usage"]["sessions"] == each["usage"]["retained"]
                                    == DEVICES for each in listed)
        cluster.until(lambda: miscounted() == 0, "tenant list to show every device")
        series = sum(name.startswith("quorate_tenant") for name in cluster.scrape(0))
        resident = max(int(proc_fields(Path(f"/proc/{pid}/status"))["RssAnon"].split()[0])
                       for pid in cluster.pids())
    print_table(["tenants", "devices", "apply, s", "devices a second", "MiB of a node"],
                [[number(each) for each in (
                    len(names), DEVICES * len(names), times[1] - times[0],
                    DEVICES * len(names) / (times[2] - times[1]), resident / 1024)]])
    return [Verdict("devices with a foreign or missing message", wrong, "<=", 0),
            Verdict("series of tenants", series, "<=", 1500)]


async def store_devices(node: Quorate, numbers: range) -> None:
    """Each leaves a session with a subscription, and a retained message."""
    async def visit(index: int) -> None:
        client, name = Client(), f"device-{numbers[index]}"
        await client.connect(node.mqtt[0], name, SESSION_SECONDS, login=("plain", PASSWORD))
        await client.subscribe(f"site/{name}/in", 1)
        await client.publish(Message(f"site/{name}/state", b"on"), 1, retain=True)
        await client.disconnect()
    await in_lanes(len(numbers), visit)


def milliseconds_of(node: Quorate, action: Callable[[], object]) -> float:
    """The node's CPU time. The scheduler's figure is finer than that of /proc/PID/stat."""
    def used() -> int:
        return sum(int((task / "schedstat").read_text(encoding="utf-8").split()[0])
                   for task in Path(f"/proc/{node.pids()[0]}/task").iterdir())
    before = used()
    action()
    return (used() - before) / 1e6


def beside(chosen: argparse.Namespace) -> list[Verdict]:
    sizes = [max(1, int(each * chosen.scale)) for each in (10_000, 100_000)]
    seconds = min(10, 100 * chosen.scale)
    costs: dict[str, list[float]] = {}
    for size in sizes:
        with running(Quorate(chosen.quorate, 1, {**USERS, **dict(chosen.set)})) as node:
            node.ctl("user", "put", given=f"plain:{HASH}\n")
            asyncio.run(store_devices(node, range(size)))
            idle = [partial(time.sleep, seconds)] * 3
            actions: dict[str, Sequence[Callable[[], object]]] = {"idle without tenants": idle}
            for verb, count in (("create", 10), ("show", 5), ("remove --yes", 5)):
                actions[f"tenant {verb}"] = [partial(node.ctl, "tenant", *verb.split(), f"t{at}")
                                             for at in range(count)]
            actions["idle with tenants"] = idle
            for name, runs in actions.items():
                costs.setdefault(name, []).append(
                    statistics.median(milliseconds_of(node, each) for each in runs))
    print_table(["CPU ms", *(f"beside {number(size)} devices" for size in sizes)],
                [[name, *map(number, each)] for name, each in costs.items()])
    return [Verdict("idle, ratio with tenants to without",
                    costs["idle with tenants"][1] / costs["idle without tenants"][1], "<=", 1.2),
            *(Verdict(f"{name}, ratio beside ten times as much", large / small, "<=", 2)
              for name, (small, large) in costs.items() if name.startswith("tenant"))]


def main() -> int:
    parts = {"cost": cost, "beside": beside, "fleet": fleet}
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    add = parser.add_argument
    add("--quorate", type=absolute_path, default=os.path.join(BIN, "quorate"), metavar="BINARY")
    add("--baseline", type=absolute_path, metavar="BINARY", help="a build to compare with")
    add("--only", choices=list(parts))
    add("--runs", type=positive, default=3, help="of the part `cost`")
    add("--nodes", type=positive, default=3, help="of the part `fleet`")
    add("--scale", type=float, default=1, help="multiplies the tenants, devices and messages")
    add("--set", type=key_value, action="append", default=[], metavar="KEY=VALUE")
    chosen = parser.parse_args()
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(2))  # so that the brokers are stopped
    raise_file_limit()
    try:
        verdicts = [each for name, part in parts.items() if chosen.only in (None, name)
                    for each in part(chosen)]
    except (RuntimeError, OSError, subprocess.CalledProcessError) as error:
        print(f"tenants.py: {str(error) or 'timed out waiting for a broker'}", file=sys.stderr)
        return 2
    print_verdicts(verdicts)
    return 0 if all(verdict.met for verdict in verdicts) else 1


if __name__ == "__main__":
    sys.exit(main())
