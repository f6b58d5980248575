#!/usr/bin/python3
"""Measures an OPC UA connector on one node, with Basic256Sha256 and encryption.

load: 1,000 points that change ten times a second, and one subscriber at QoS 0.
idle: a point that never changes.

The server is opcua_load_server. Exit code: 0 if every target was met, 1 if not, 2 if a part could
not run.
"""

import argparse
import contextlib
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from pathlib import Path
from statistics import median
from typing import Any

from cluster_targets import Verdict
from clusters import answers, free_ports, running
from connector_nodes import Nodes, Part, note, parser_of, run_parts
from flow_clients import Connection
from process_counters import Sample

POINTS, HERTZ, SECONDS = 1000, 10, 20
CONSTANT = 1_000_000  # the node that never changes


@contextlib.contextmanager
def gateway(options: argparse.Namespace, numbers: list[int]) -> Iterator[tuple[Nodes, Connection]]:
    """A node that reads these variables, and a subscriber that has their first readings."""
    with contextlib.ExitStack() as stack:
        folder = stack.enter_context(tempfile.TemporaryDirectory())
        node = stack.enter_context(running(Nodes(options.quorate, 1)))
        for name in ("server", "client"):
            subprocess.run(node.ctl_command("cert", "opcua", name, "--dir", folder), check=True,
                           stdout=subprocess.DEVNULL)
        port, = free_ports(1)
        server = stack.enter_context(subprocess.Popen(
            [options.server or Path(options.quorate).with_name("opcua_load_server"), str(port),
             str(POINTS), "server.crt", "server.key", "urn:quorate:server"], cwd=folder,
            stdout=subprocess.DEVNULL))
        stack.callback(server.kill)
        node.until(lambda: answers(port), "the OPC UA server listens")
        reader = stack.enter_context(Connection(node.mqtt[0], "reader", durable=False))
        reader.subscribe("plant/+", qos=0)
        definition: dict[str, Any] = {
            "url": f"opc.tcp://127.0.0.1:{port}", "every": f"{1000 // HERTZ}ms",
            "security": {"cert": f"{folder}/client.crt", "key": f"{folder}/client.key",
                         "trust": f"{folder}/server.crt"},
            "points": [{"name": f"v{number}", "node": f"ns=1;i={number}"} for number in numbers]}
        node.put("press", {"to": "plant", "opcua": definition})
        first = 0
        while first < len(numbers):
            for _, body in reader.read():
                if b'"error"' in body:
                    raise RuntimeError(body.decode(errors="replace"))
                first += b'"gap"' in body
        yield node, reader


def cores(before: Sample, after: Sample) -> tuple[float, float]:
    """Of the node, and of the connector's thread."""
    used, micros = after.since(before), (after.at - before.at) * 1e6
    return sum(each.cpu_us for each in used.values()) / micros, used["connector"].cpu_us / micros


def read_for(reader: Connection, seconds: float) -> tuple[int, int]:
    """The numbers of readings, and of those that are bad or follow a gap."""
    count, faulty, end = 0, 0, time.monotonic() + seconds
    while time.monotonic() < end:
        for _, body in reader.read():
            count += 1
            faulty += not body.endswith(b'"good"}')
    return count, faulty


def load(options: argparse.Namespace) -> Iterator[Verdict]:
    rates, nodes, threads, faults = [], [], [], 0
    for _ in range(options.runs):
        with gateway(options, list(range(1, POINTS + 1))) as (node, reader):
            # The first notification of a changing point has the gap flag too.
            read_for(reader, max(SECONDS * options.scale / 10, 1))
            before = Sample(node.pids())
            count, faulty = read_for(reader, SECONDS * options.scale)
            after = Sample(node.pids())
        whole, thread = cores(before, after)
        rates.append(count / (after.at - before.at))
        nodes.append(whole)
        threads.append(thread)
        faults += faulty
    note(f"{median(rates):,.0f} readings a second take {median(nodes):.3f} cores, of which the "
         f"connector's thread has {median(threads) / median(nodes):.0%}")
    yield Verdict("OPC UA: readings/s", median(rates), ">=", 0.98 * POINTS * HERTZ)
    yield Verdict("OPC UA: bad readings and gaps", faults, "<=", 0)
    yield Verdict("OPC UA: cores of the node", median(nodes), "<=", 0.25)


def idle(options: argparse.Namespace) -> Iterator[Verdict]:
    with gateway(options, [CONSTANT]) as (node, _):
        before = Sample(node.pids())
        time.sleep(SECONDS * options.scale / 2)
        thread = cores(before, Sample(node.pids()))[1]
    yield Verdict("OPC UA: percent of a core of an idle connector", 100 * thread, "<=", 0.2)


PARTS: dict[str, Part] = {"load": load, "idle": idle}


def main() -> int:
    parser = parser_of(__doc__, list(PARTS))
    parser.add_argument("--server", help="opcua_load_server, if it is not beside quorate")
    return run_parts(PARTS, parser.parse_args())


if __name__ == "__main__":
    sys.exit(main())
