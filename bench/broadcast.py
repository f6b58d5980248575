#!/usr/bin/python3
"""Broadcasts to slow readers on one node and on three, each node in a memory cgroup of 1 GiB with
the options of the chart's default pod. Needs root.

A load passes if every reader gets every byte, nobody is disconnected, the publisher is
acknowledged, memory and socket buffers fit the limit, and the bystanders' p99 is below 1 s (not
judged when a node is killed). QUORATE_BIN names the broker; default: build/bin/quorate.
Exit code: 0 if all pass, 1 if not, 2 if a load could not run.
"""

import argparse
import dataclasses
import itertools
import re
import sys

from lib.broadcast import MIB, Load, run
from lib.cgroup import CgroupUnavailable

P99_SECONDS_MAX = 1.0
HEADINGS = ("load", "served", "time s", "publish s", "bystander p99 ms", "peak RSS MiB",
            "sockets MiB", "anonymous + sockets MiB", "result")


def loads() -> list[Load]:
    found = []
    for nodes, durable in itertools.product((1, 3), (True, False)):
        found += [Load(nodes, durable, size, parts) for size, parts in
                  ((1_000_000, 1), (3_000_000, 1), (1_024_000, 16), (3_072_000, 48))]
        found += [Load(nodes, durable, qos=0), Load(nodes, durable, 3_072_000, 48, qos=0),
                  Load(nodes, durable, qos=2), Load(nodes, durable, transport="wss"),
                  Load(nodes, durable, story="retained")]
        if durable:
            found.append(Load(nodes, durable, story="offline"))
    return [*found, Load(1, False, transport="tls"), Load(1, False, transport="ws"),
            Load(3, True, 3_072_000, 48, story="failover"), Load(3, True, 15_000_000, 5)]


def measure(load: Load) -> bool:
    outcome = run(load)
    if outcome.bystander_p99_seconds >= P99_SECONDS_MAX and load.story != "failover":
        outcome.findings.append("bystanders waited")
    memory = (outcome.resident_bytes, outcome.socket_bytes, outcome.unreclaimable_bytes)
    print("|", " | ".join((
        str(load), f"{outcome.served:,}", f"{outcome.seconds:.1f}",
        f"{outcome.publish_seconds:.1f}", f"{outcome.bystander_p99_seconds * 1000:.0f}",
        *(str(each // MIB) for each in memory),
        "FAIL: " + "; ".join(outcome.findings) if outcome.findings else "pass")), "|", flush=True)
    return not outcome.findings


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--readers", type=int, default=Load.readers)
    parser.add_argument("--rate", type=int, default=Load.rate, help="bytes a second of each")
    parser.add_argument("--only", default="", metavar="REGEX", help="of the loads' names")
    parser.add_argument("--list", action="store_true", help="print the names and run nothing")
    arguments = parser.parse_args()
    chosen = [dataclasses.replace(load, readers=arguments.readers, rate=arguments.rate)
              for load in loads() if re.search(arguments.only, str(load))]
    if not chosen:
        parser.error(f"no load matches {arguments.only}")
    if arguments.list:
        print(*chosen, sep="\n")
        return 0
    print("|", " | ".join(HEADINGS), "|\n|" + "---|" * len(HEADINGS), flush=True)
    try:
        return 0 if all([measure(load) for load in chosen]) else 1
    except (AssertionError, CgroupUnavailable, OSError) as error:
        print(f"broadcast.py: {error}", file=sys.stderr)
        return 2


if __name__ == "__main__":
    sys.exit(main())
