#!/usr/bin/python3
"""Measures what it costs when a fleet connects at once, beside another build and mosquitto.

    bench/reconnect.py --baseline BINARY
    bench/reconnect.py --only retained --runs 1

Figures are medians, summed over the nodes. See bench/README.md.
Exit code: 0 if every target was met, 1 if not, 2 if a load could not run.
"""

import argparse
import asyncio
import gc
import os
import signal
import statistics
import sys
import time
from collections.abc import Awaitable, Callable, Iterable
from dataclasses import dataclass

from async_client import Client, Message
from cluster_tables import cell, number, print_table, print_verdicts
from cluster_targets import Verdict
from clusters import (BIN, Cluster, Mosquitto, Quorate, absolute_path, raise_file_limit, running,
                      total)
from process_counters import Sample

Figures = dict[str, float]

CPU_RATIO_MAX = 1.05
RETAINED_SECONDS_MAX = 1.0
# A node that uses less, for each node of a cluster of three or more, has finished its work.
QUIET_CORES = 0.01
QUIET_SECONDS = 0.3
QUIET_WAIT_SECONDS = 600.0
METRICS_AGE_SECONDS = 1.0
SESSION_SECONDS = 3600
STATE = b'{"online":true,"firmware":"1.4.2"}'
COUNTERS = {
    "commands applied": "quorate_raft_commands_total",
    "entries": "quorate_raft_proposals_total",
    "rounds": "quorate_raft_read_index_seconds_count",
    "syncs": "quorate_raft_fsync_seconds_count",
    "gRPC": "quorate_link_batches_sent_total",
}


@dataclass(frozen=True)
class Fleet:
    """Devices with a will, two filters and a retained state."""

    durable: bool
    wildcard: bool

    def filters(self, device: str) -> list[str]:
        return [f"{device}/config", f"{device}/cmd/#" if self.wildcard else f"{device}/cmd"]


FLEETS = {"clean-exact": Fleet(False, False), "clean-wildcard": Fleet(False, True),
          "durable-exact": Fleet(True, False), "durable-wildcard": Fleet(True, True)}
LOADS = [*FLEETS, "retained"]


async def until_quiet(cluster: Cluster) -> None:
    cores = QUIET_CORES * max(3, cluster.nodes) * cluster.nodes
    async with asyncio.timeout(QUIET_WAIT_SECONDS):
        while True:
            before = Sample(cluster.pids())
            await asyncio.sleep(QUIET_SECONDS)
            used = sum(each.cpu_us for each in Sample(cluster.pids()).since(before).values())
            if used < cores * QUIET_SECONDS * 1e6:
                return


class Meter:
    """What a cluster uses from the construction on."""

    def __init__(self, cluster: Cluster) -> None:
        self.cluster = cluster
        self.counters = self.scrape()
        self.sample = Sample(cluster.pids())

    def scrape(self) -> dict[str, float]:
        return self.cluster.scrape_all() if isinstance(self.cluster, Quorate) else {}

    async def finish(self, devices: int) -> Figures:
        """Work after the last answer, such as the search for retained messages, counts too."""
        figures = {"seconds": time.monotonic() - self.sample.at}
        await until_quiet(self.cluster)
        figures["until quiet"] = time.monotonic() - self.sample.at
        threads = Sample(self.cluster.pids()).since(self.sample)
        figures["CPU us"] = sum(used.cpu_us for used in threads.values()) / devices
        figures["switches"] = sum(used.switches for used in threads.values()) / devices
        figures.update({f"thread {name}": used.cpu_us / devices for name, used in threads.items()})
        if self.counters:
            await asyncio.sleep(METRICS_AGE_SECONDS)
            counters = self.scrape()
            figures.update({name: (total(counters, metric) - total(self.counters, metric)) / devices
                            for name, metric in COUNTERS.items()})
        return figures


async def together(steps: Iterable[Awaitable[None]]) -> None:
    await asyncio.gather(*steps)


async def arrive(cluster: Cluster, fleet: Fleet, clients: list[Client], shift: int) -> None:
    async def one(index: int, client: Client) -> None:
        device = f"fleet/d{index}"
        await client.connect(cluster.mqtt[(index + shift) % cluster.nodes], f"d{index}",
                             SESSION_SECONDS if fleet.durable else 0,
                             Message(f"{device}/state", b'{"online":false}'))
        if client.session_present != (fleet.durable and shift > 0):
            raise RuntimeError(f"d{index} got Session Present {client.session_present}")
        await client.subscribe_all(fleet.filters(device), 1)
        await client.publish(Message(f"{device}/state", STATE), 1, retain=True)

    await together(one(index, client) for index, client in enumerate(clients))


async def check_routes(cluster: Cluster, fleet: Fleet, clients: list[Client]) -> None:
    """Both filters of every 50th device must work."""
    sender = Client()
    await sender.connect(cluster.mqtt[0], "sender")

    async def one(index: int) -> None:
        for topic_filter in fleet.filters(f"fleet/d{index}"):
            message = Message(topic_filter.replace("#", "reboot"), b"now")
            await sender.publish(message, 1)
            if await clients[index].receive() != message:
                raise RuntimeError(f"d{index} did not receive {message.topic}")

    await together(map(one, range(0, len(clients), 50)))
    await sender.disconnect()


async def come_back(cluster: Cluster, fleet: Fleet, devices: int) -> Figures:
    """The devices connect, lose their connections, and return, each to another node."""
    visits = []
    for shift in (0, 1):
        clients = [Client() for _ in range(devices)]
        await until_quiet(cluster)
        meter = Meter(cluster)
        await arrive(cluster, fleet, clients, shift)
        visits.append(await meter.finish(devices))
        if shift > 0:  # earlier, an unacknowledged probe could stay in a durable session
            await check_routes(cluster, fleet, clients)
        for client in clients:
            client.abort()
    return {**visits[1], "first visit, CPU us": visits[0]["CPU us"]}


async def read_retained(cluster: Cluster, devices: int, messages: int) -> Figures:
    """Each device subscribes to its share of the retained messages with one wildcard filter."""
    each = max(1, messages // devices)
    clients = [Client() for _ in range(devices)]
    received: list[list[Message]] = [[] for _ in clients]

    def topics(index: int) -> list[str]:
        return [f"fleet/d{index}/config/{key}" for key in range(each)]

    async def write(index: int, client: Client) -> None:
        await client.connect(cluster.mqtt[index % cluster.nodes], f"d{index}")
        for topic in topics(index):
            await client.publish(Message(topic, STATE), 1, retain=True)

    async def read(index: int, client: Client) -> None:
        await client.subscribe(f"fleet/d{index}/config/#", 1)
        while len(received[index]) < each and (message := await client.receive()):
            received[index].append(message)

    await together(write(index, client) for index, client in enumerate(clients))
    await until_quiet(cluster)
    meter = Meter(cluster)
    await together(read(index, client) for index, client in enumerate(clients))
    figures = await meter.finish(devices)
    for index, client in enumerate(clients):
        if set(received[index]) != {Message(topic, STATE) for topic in topics(index)}:
            raise RuntimeError(f"d{index} did not receive its retained messages")
        client.abort()
    return figures


def measure(chosen: argparse.Namespace, load: str, cluster: Cluster) -> Figures:
    gc.collect()
    with running(cluster):
        if load in FLEETS:
            return asyncio.run(come_back(cluster, FLEETS[load], chosen.devices))
        return asyncio.run(read_retained(cluster, chosen.subscribers, chosen.retained))


def run_all(chosen: argparse.Namespace) -> dict[tuple[str, str], list[Figures]]:
    makers: dict[str, Callable[[], Cluster]] = {
        "quorate": lambda: Quorate(chosen.quorate, chosen.nodes)}
    if chosen.baseline:
        makers["baseline"] = lambda: Quorate(chosen.baseline, chosen.nodes)
    if not chosen.no_mosquitto:
        makers["mosquitto"] = Mosquitto
    results: dict[tuple[str, str], list[Figures]] = {}
    for load in chosen.only:
        for run in range(chosen.runs):
            for broker in list(makers)[::-1 if run % 2 else 1]:
                figures = measure(chosen, load, makers[broker]())
                results.setdefault((load, broker), []).append(figures)
                print(f"run {run + 1}: {load} {broker}: {number(figures['CPU us'])} us a device, "
                      f"{number(figures['seconds'])} s", file=sys.stderr)
    return results


def report(results: dict[tuple[str, str], list[Figures]], by_thread: bool) -> bool:
    """Prints the tables. True if every target was met."""
    def values(key: tuple[str, str], name: str) -> list[float]:
        return [run[name] for run in results[key] if name in run]

    def median(key: tuple[str, str], name: str) -> float:
        return statistics.median(values(key, name))

    columns = ["seconds", "CPU us", "until quiet", "first visit, CPU us", "switches", *COUNTERS]
    print_table(["load", "broker", *columns], [
        [*key, *(cell(values(key, name), name in columns[:2]) for name in columns)]
        for key in results])
    if by_thread:
        print_table(["load", "broker", "thread", "CPU us"], [
            [*key, name.removeprefix("thread "), number(median(key, name))]
            for key, runs in results.items() for name in sorted(runs[0])
            if name.startswith("thread ") and median(key, name) >= median(key, "CPU us") / 100])
    verdicts = [Verdict(f"{load}: CPU, ratio to the baseline",
                        median((load, "quorate"), "CPU us") / median((load, "baseline"), "CPU us"),
                        "<=", CPU_RATIO_MAX) for load in FLEETS if (load, "baseline") in results]
    if ("retained", "quorate") in results:
        verdicts.append(Verdict("retained: seconds", median(("retained", "quorate"), "seconds"),
                                "<=", RETAINED_SECONDS_MAX))
    print_verdicts(verdicts)
    return all(verdict.met for verdict in verdicts)


def load_names(text: str) -> list[str]:
    if unknown := set(text.split(",")) - set(LOADS):
        raise argparse.ArgumentTypeError(f"unknown load {min(unknown)}; use {', '.join(LOADS)}")
    return text.split(",")


def positive(text: str) -> int:
    if not text.isdigit() or int(text) == 0:
        raise argparse.ArgumentTypeError(f"expected a number above 0, got {text!r}")
    return int(text)


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    add = parser.add_argument
    add("--quorate", type=absolute_path, default=os.path.join(BIN, "quorate"), metavar="BINARY")
    add("--baseline", type=absolute_path, metavar="BINARY", help="another build to compare with")
    add("--no-mosquitto", action="store_true", help="leave mosquitto out")
    add("--only", type=load_names, default=LOADS, metavar="LOAD,...", help=", ".join(LOADS))
    add("--runs", type=positive, default=3)
    add("--nodes", type=positive, default=3)
    add("--devices", type=positive, default=5000, help="that return at once")
    add("--subscribers", type=positive, default=500, help="of the load `retained`")
    add("--retained", type=positive, default=20000, help="messages of the load `retained`")
    add("--by-thread", action="store_true", help="also split the CPU time by thread")
    chosen = parser.parse_args()
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(2))  # so that the brokers are stopped
    raise_file_limit()
    gc.disable()  # a collection would pause the devices in the middle of a run
    try:
        return 0 if report(run_all(chosen), chosen.by_thread) else 1
    except (RuntimeError, OSError) as error:
        print(f"reconnect.py: {str(error) or 'timed out waiting for a broker'}", file=sys.stderr)
        return 2


if __name__ == "__main__":
    sys.exit(main())
