#!/usr/bin/python3
"""Measures how long a BACnet connector with default options takes to read 100 scripted devices
with 10 points each: at its start, and in a later round. A device takes 30 ms for a request.

direct: each device has its own address.
plain:  none has ReadPropertyMultiple.
silent: every tenth never answers.
router: all are on one network behind a router, which passes one request at a time.
router-plain, router-silent: both of these. They have no target.

See bench/README.md. Exit code: 0 if every target was met, 1 if not, 2 if a part could not run.
"""

import argparse
import contextlib
import functools
import json
import sys
import time
from collections.abc import Iterator
from statistics import median
from typing import Any

import lib.bacnet_device as b
from cluster_targets import Verdict
from clusters import running
from connector_nodes import Nodes, Part, note, parser_of, run_parts
from flow_clients import Connection

POINTS = 10
DELAY_SECONDS = 0.03
LOADS = ("direct", "plain", "silent", "router", "router-plain", "router-silent")


def start_devices(load: str, count: int,
                  stack: contextlib.ExitStack) -> tuple[list[Any], list[b.Device]]:
    """The `devices` of the definition, and those that answer."""
    def station() -> b.Station:
        return stack.enter_context(contextlib.closing(b.Station(delay=DELAY_SECONDS)))
    router = station() if "router" in load else None
    defined, answering = [], []
    for number in range(count):
        at = router or station()
        defined.append({
            "name": f"d{number}", "address": at.address, "instance": number,
            "points": [{"name": f"p{n}", "object": f"analog-input:{n}"} for n in range(POINTS)],
            **({"network": 1, "mac": f"{number:02x}"} if router else {})})
        if "silent" not in load or number % 10 != 9:
            answering.append(b.Device(number, {(b.ANALOG_INPUT, n): b.analog(1)
                                               for n in range(POINTS)}, "plain" not in load))
            at.devices[(1, bytes([number])) if router else b.LOCAL] = answering[-1]
    return defined, answering


def arrivals(subscriber: Connection, value: int, count: int) -> tuple[float, float]:
    """When the first and the last of so many points got this value."""
    topics: set[bytes] = set()
    first, deadline = 0.0, time.monotonic() + 600
    while len(topics) < count:
        if time.monotonic() > deadline:
            raise RuntimeError(f"only {len(topics)} of {count} points were read")
        for _, body in subscriber.read():
            end = 2 + int.from_bytes(body[:2], "big")
            if json.loads(body[body.index(b"{", end):]).get("value") == value:
                first = first or time.monotonic()
                topics.add(body[2:end])
    return first, time.monotonic()


def measure(load: str, options: argparse.Namespace) -> tuple[float, float, float]:
    """Seconds from `put` to the last point, and of the next round; CPU seconds of the node."""
    with contextlib.ExitStack() as stack:
        count = min(max(round(100 * options.scale), 1), 250)
        defined, answering = start_devices(load, count, stack)
        node = stack.enter_context(running(Nodes(options.quorate, 1)))
        subscriber = stack.enter_context(
            Connection(int(node.hosts().rsplit(":", 1)[1]), "readings", durable=False))
        subscriber.subscribe("site/+/+", qos=0)
        subscriber.socket.settimeout(120)
        began, cpu = time.monotonic(), node.cpu_seconds()
        node.put("site", {"to": "site", "bacnet": {"bind": "127.0.0.1", "devices": defined}})
        start = arrivals(subscriber, 1, POINTS * len(answering))[1] - began
        for device in answering:
            device.objects = {name: b.analog(2) for name in device.objects}
        first, last = arrivals(subscriber, 2, POINTS * len(answering))
        cpu = node.cpu_seconds() - cpu
    return start, last - first, cpu


def run_load(load: str, options: argparse.Namespace) -> Iterator[Verdict]:
    runs = [measure(load, options) for _ in range(options.runs)]
    start, later, cpu = (median(run[part] for run in runs) for part in range(3))
    note(f"{load}: {start:.1f} s at the start, {later:.1f} s in a later round, {cpu:.2f} s of CPU")
    if not load.startswith("router-"):
        yield Verdict(f"BACnet, {load}: seconds until every point is read", start, "<=", 10)


PARTS: dict[str, Part] = {load: functools.partial(run_load, load) for load in LOADS}

if __name__ == "__main__":
    sys.exit(run_parts(PARTS, parser_of(__doc__, LOADS).parse_args()))
