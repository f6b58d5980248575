#!/usr/bin/python3
"""Measures what clients of two nodes notice when the syncs of the third become slow.

A publisher and four durable subscribers use the healthy nodes, and a clean subscriber the slow one.
Each round is a publish and a new wildcard subscription. It needs quorate-volatile.

Exit code: 1 if, from 10 s after the fault, a median is above twice its usual value, or if any
publish takes more than 3 s.
"""

import argparse
import itertools
import statistics
import sys
import time
from collections.abc import Callable

from lib.client import Client
from lib.sick_disks import DefaultNodes, SlowNode


def timed_ms(action: Callable[..., object], *arguments: object) -> float:
    began = time.monotonic()
    action(*arguments, qos=1)
    return (time.monotonic() - began) * 1000


class Clients:
    def __init__(self, nodes: DefaultNodes) -> None:
        def connect(at: int, name: str, expiry: int = 0) -> Client:
            client: Client = nodes[at].client()
            client.connect(name, props={"session_expiry": expiry})
            return client
        self.writer, self.roamer = connect(0, "writer"), connect(1, "roamer")
        self.readers = [connect(2, "clean"), *(connect(n % 2, f"r{n}", 60) for n in range(4))]
        for reader in self.readers:
            reader.subscribe("t/#", qos=1)
        self.numbers = itertools.count()

    def run(self, seconds: float) -> tuple[list[float], list[float]]:
        """The times of PUBACKs and SUBACKs."""
        publishes, subscribes, end = [], [], time.monotonic() + seconds
        while time.monotonic() < end:
            number = next(self.numbers)
            publishes.append(timed_ms(self.writer.publish, f"t/{number % 64}", b"x"))
            for reader in self.readers:
                reader.message()
            subscribes.append(timed_ms(self.roamer.subscribe, f"+/none/{number}"))
            self.roamer.unsubscribe(f"+/none/{number}")
        return publishes, subscribes


def measure(sync_ms: int) -> list[float]:
    nodes = DefaultNodes(kind=SlowNode)
    try:
        clients = Clients(nodes.start())
        usual = clients.run(3)
        nodes[2].fault(f"sync_delay {sync_ms}")
        first, later = clients.run(10), clients.run(4)
    finally:
        nodes.stop()
    return [*(statistics.median(each) for each in (usual[0], later[0], usual[1], later[1])),
            max(first[0] + later[0])]


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--runs", type=int, default=3)
    parser.add_argument("sync_ms", type=int, nargs="*", default=[50, 200, 2000])
    arguments = parser.parse_args()
    runs = [[measure(each) for each in arguments.sync_ms] for _ in range(arguments.runs)]
    print("sync ms | PUBACK p50 before | after | SUBACK p50 before | after | slowest PUBACK")
    missed = False
    for sync_ms, results in zip(arguments.sync_ms, zip(*runs)):
        row = [statistics.median(column) for column in zip(*results)]
        print(sync_ms, *(f"{each:.1f}" for each in row), sep=" | ")
        missed |= row[1] > 2 * row[0] or row[3] > 2 * row[2] or row[4] > 3000
    return int(missed)


if __name__ == "__main__":
    sys.exit(main())
