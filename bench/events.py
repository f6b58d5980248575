#!/usr/bin/python3
"""Measures what client events cost, and how soon they arrive.

    bench/events.py --baseline BINARY
    bench/events.py --only latency,failure

See bench/README.md. Exit code: 0 if every target was met, 1 if not, 2 if a load could not run.
"""

import argparse
import asyncio
import contextlib
import gc
import json
import os
import signal
import statistics
import sys
import time
from collections.abc import Awaitable, Callable
from pathlib import Path

from async_client import ANSWER_SECONDS, Client, Message
from cluster_tables import cell, number, print_table, print_verdicts
from cluster_targets import Verdict
from clusters import BIN, Quorate, absolute_path, key_value, raise_file_limit, running, total
from node_usage import proc_fields
from process_counters import Sample
from reconnect import SESSION_SECONDS, positive, together, until_quiet

Figures = dict[str, float]

CLIENTS = {"events.clients": "true"}
ONLINE = {**CLIENTS, "events.online": "true"}
SETTINGS: dict[str, dict[str, str]] = {"baseline": {}, "off": {}, "clients": CLIENTS,
                                       "online": ONLINE}
PARTS = ("cost", "memory", "latency", "failure")
SYNCS = "quorate_raft_fsync_seconds_count"
# At --scale 1.
VISITS, LONE_VISITS, MESSAGES, HELD, PACED, DYING = 4000, 100, 40_000, 10_000, 2000, 10_000
AT_ONCE = 50
CONNECTS_PER_SECOND = 100
LONE_PAUSE_SECONDS = 0.02


class Watcher(Client):
    """A durable subscriber that notes when each event arrives."""

    def __init__(self) -> None:
        super().__init__()
        self.arrivals: list[tuple[float, Message]] = []

    async def begin(self, port: int) -> "Watcher":
        await self.connect(port, "watcher", SESSION_SECONDS)
        await self.subscribe("$events/client/+", 2)
        return self

    def on_publish(self, qos: int, body: bytes) -> None:
        super().on_publish(qos, body)
        message = self.inbox.get_nowait()
        if message and not message.topic.endswith("/watcher"):
            self.arrivals.append((time.monotonic(), message))

    async def take(self, count: int) -> list[tuple[float, dict[str, str]]]:
        """Waits for exactly so many events."""
        async with asyncio.timeout(ANSWER_SECONDS):
            while len(self.arrivals) < count:
                await asyncio.sleep(0.02)
        taken, self.arrivals = self.arrivals, []
        if len(taken) != count:
            raise RuntimeError(f"expected {count} events, got {len(taken)}")
        return [(at, json.loads(message.payload)) for at, message in taken]


async def in_lanes(count: int, step: Callable[[int], Awaitable[None]]) -> None:
    async def lane(first: int) -> None:
        for index in range(first, count, AT_ONCE):
            await step(index)
    await together(map(lane, range(AT_ONCE)))


async def cpu_us(cluster: Quorate, work: Awaitable[object]) -> float:
    """Until the nodes are idle again, since events are published after CONNACK."""
    before = Sample(cluster.pids())
    await work
    await until_quiet(cluster)
    return sum(each.cpu_us for each in Sample(cluster.pids()).since(before).values())


async def visit(cluster: Quorate, index: int) -> None:
    client = Client()
    await client.connect(cluster.mqtt[index % cluster.nodes], f"d{index}")
    await client.disconnect()


async def hold(ports: list[int], count: int, prefix: str) -> list[Client]:
    clients = [Client() for _ in range(count)]
    await in_lanes(count, lambda n: clients[n].connect(ports[n % len(ports)], f"{prefix}{n}"))
    return clients


async def publish_cost(cluster: Quorate, messages: int) -> float:
    """Of durable pairs at QoS 1, since each of their messages is an entry of a shard."""
    pairs = [(Client(), Client()) for _ in range(AT_ONCE)]
    for index, (sender, receiver) in enumerate(pairs):
        await sender.connect(cluster.mqtt[index % cluster.nodes], f"p{index}")
        await receiver.connect(cluster.mqtt[(index + 1) % cluster.nodes], f"s{index}",
                               SESSION_SECONDS)
        await receiver.subscribe(f"pairs/{index}", 1)

    async def send(index: int) -> None:
        sender, receiver = pairs[index % AT_ONCE]
        await sender.publish(Message(f"pairs/{index % AT_ONCE}", bytes(64)), 1)
        if await receiver.receive() is None:
            raise RuntimeError("a message did not arrive")
    used = await cpu_us(cluster, in_lanes(messages, send))
    await together(client.disconnect() for pair in pairs for client in pair)
    return used / messages


async def lone_connects(cluster: Quorate, count: int) -> Figures:
    """One at a time, so that no sync is shared."""
    waits = []
    syncs = total(cluster.scrape_all(), SYNCS)
    clients = [Client() for _ in range(count)]
    for index, client in enumerate(clients):
        began = time.monotonic()
        await client.connect(cluster.mqtt[index % cluster.nodes], f"lone{index}")
        waits.append(time.monotonic() - began)
        await asyncio.sleep(LONE_PAUSE_SECONDS)
    await asyncio.sleep(1)  # the age of metrics
    syncs = total(cluster.scrape_all(), SYNCS) - syncs
    await together(client.disconnect() for client in clients)
    return {"CONNACK ms": 1000 * statistics.median(waits), "syncs": syncs / count}


async def cost_round(cluster: Quorate, setting: str, scaled: Callable[[int], int]) -> Figures:
    visits = scaled(VISITS)
    watcher = await Watcher().begin(cluster.mqtt[0]) if setting == "online" else None
    await until_quiet(cluster)

    async def come_and_go() -> None:
        await in_lanes(visits, lambda index: visit(cluster, index))
        if watcher:
            await watcher.take(2 * visits)
    figures = {"visit us": await cpu_us(cluster, come_and_go()) / visits}
    if watcher:
        await watcher.disconnect()
    if setting in ("baseline", "off"):
        figures["publish us"] = await publish_cost(cluster, scaled(MESSAGES))
    if setting in ("off", "clients"):
        figures.update(await lone_connects(cluster, scaled(LONE_VISITS)))
    return figures


async def connection_bytes(cluster: Quorate, count: int) -> float:
    """The first clients are left out, because they also fill memory of a fixed size."""
    def resident() -> int:
        status = proc_fields(Path(f"/proc/{cluster.pids()[0]}/status"))
        return 1024 * int(status["RssAnon"].split()[0])
    clients = await hold(cluster.mqtt, count // 2, "first")
    await until_quiet(cluster)
    before = resident()
    clients += await hold(cluster.mqtt, count, "held")
    await until_quiet(cluster)
    used = (resident() - before) / count
    for client in clients:
        client.abort()
    await asyncio.gather(*(client.closed.wait() for client in clients))
    return used


async def latency_ms(cluster: Quorate, count: int) -> list[float]:
    """From CONNACK to the `connected` event; 0 if the event is first."""
    watcher = await Watcher().begin(cluster.mqtt[0])
    began, accepted = time.monotonic(), {}

    async def one(index: int) -> None:
        await asyncio.sleep(began + index / CONNECTS_PER_SECOND - time.monotonic())
        client = Client()
        await client.connect(cluster.mqtt[index % cluster.nodes], f"d{index}")
        accepted[f"d{index}"] = time.monotonic()
        await asyncio.sleep(0.5)
        await client.disconnect()
    await together(map(one, range(count)))
    return sorted(max(0.0, 1000 * (at - accepted[event["client_id"]]))
                  for at, event in await watcher.take(2 * count) if event["event"] == "connected")


async def failure_seconds(cluster: Quorate, count: int) -> tuple[float, float]:
    """From SIGKILL to the first and to the last `disconnected` event."""
    watcher = await Watcher().begin(cluster.mqtt[0])
    clients = await hold(cluster.mqtt[-1:], count, "dying")
    await watcher.take(len(clients))
    await until_quiet(cluster)
    killed = time.monotonic()
    cluster.kill(cluster.nodes - 1)
    events = await watcher.take(count)
    if len({event["client_id"] for _, event in events if event["reason"] == "node_down"}) != count:
        raise RuntimeError("some client has no event with the reason node_down")
    return events[0][0] - killed, events[-1][0] - killed


class Bench:
    """Each part prints its figures and returns its verdicts."""

    def __init__(self, chosen: argparse.Namespace) -> None:
        self.chosen = chosen
        self.settings = [each for each in SETTINGS if each != "baseline" or chosen.baseline]

    def scaled(self, count: int) -> int:
        return max(2, int(count * self.chosen.scale))

    def cluster(self, setting: str, nodes: int) -> Quorate:
        binary = self.chosen.baseline if setting == "baseline" else self.chosen.quorate
        return Quorate(binary, nodes, {**SETTINGS[setting], **dict(self.chosen.set)})

    def cost(self) -> list[Verdict]:
        runs: dict[str, list[Figures]] = {each: [] for each in self.settings}
        with contextlib.ExitStack() as stack:
            clusters = {each: stack.enter_context(running(self.cluster(each, self.chosen.nodes)))
                        for each in runs}
            for run in range(self.chosen.runs):
                for setting in list(runs)[::-1 if run % 2 else 1]:
                    gc.collect()
                    figures = asyncio.run(cost_round(clusters[setting], setting, self.scaled))
                    runs[setting].append(figures)
                    print(f"run {run + 1}: {setting}: {number(figures['visit us'])} us a visit",
                          file=sys.stderr)

        def values(setting: str, name: str) -> list[float]:
            return [each[name] for each in runs[setting] if name in each]

        def ratio(name: str, setting: str, over: str, limit: float) -> Verdict:
            own, other = (statistics.median(values(each, name)) for each in (setting, over))
            return Verdict(f"{setting}: {name}, ratio to {over}", own / other, "<=", limit)
        columns = ["visit us", "publish us", "CONNACK ms", "syncs"]
        print_table(["events", *columns], [
            [setting, *(cell(values(setting, name), True) for name in columns)]
            for setting in runs])
        off = [ratio(name, "off", "baseline", 1.02) for name in columns[:2] if "baseline" in runs]
        # A further sync before CONNACK would double the wait.
        return [*off, ratio("CONNACK ms", "clients", "off", 1.25),
                ratio("visit us", "clients", "off", 1.5), ratio("visit us", "online", "off", 3)]

    def memory(self) -> list[Verdict]:
        used = {}
        for setting in self.settings:
            with running(self.cluster(setting, 1)) as cluster:
                used[setting] = asyncio.run(connection_bytes(cluster, self.scaled(HELD)))
        print_table(["events", "bytes a connection"],
                    [[setting, number(each)] for setting, each in used.items()])
        if "baseline" not in used:
            return []
        return [Verdict("off: bytes a connection above the baseline",
                        used["off"] - used["baseline"], "<=", 64)]

    def latency(self) -> list[Verdict]:
        with running(self.cluster("online", 3)) as cluster:
            times = asyncio.run(latency_ms(cluster, self.scaled(PACED)))
        p50, p99 = (times[int(share * len(times))] for share in (0.5, 0.99))
        print_table(["CONNACK to event, p50 ms", "p99 ms", "max ms"],
                    [[number(p50), number(p99), number(times[-1])]])
        return [Verdict("CONNACK to event, p99 ms", p99, "<", 50)]

    def failure(self) -> list[Verdict]:
        with running(self.cluster("online", 3)) as cluster:
            first, last = asyncio.run(failure_seconds(cluster, self.scaled(DYING)))
        print_table(["clients of the killed node", "first event, s", "last event, s"],
                    [[number(self.scaled(DYING)), number(first), number(last)]])
        return [Verdict("SIGKILL to the last event, s", last, "<=", 10)]


def part_names(text: str) -> list[str]:
    if unknown := set(text.split(",")) - set(PARTS):
        raise argparse.ArgumentTypeError(f"unknown part {min(unknown)}; use {', '.join(PARTS)}")
    return text.split(",")


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    add = parser.add_argument
    add("--quorate", type=absolute_path, default=os.path.join(BIN, "quorate"), metavar="BINARY")
    add("--baseline", type=absolute_path, metavar="BINARY", help="a build to compare with")
    add("--only", type=part_names, default=PARTS, metavar="PART,...", help=", ".join(PARTS))
    add("--runs", type=positive, default=3, help="of the part `cost`")
    add("--nodes", type=positive, default=3, help="of the part `cost`")
    add("--scale", type=float, default=1, help="multiplies all numbers of clients and messages")
    add("--set", type=key_value, action="append", default=[], metavar="KEY=VALUE")
    chosen = parser.parse_args()
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(2))  # so that the brokers are stopped
    raise_file_limit()
    gc.disable()  # a collection would pause the clients in the middle of a run
    try:
        verdicts = [each for part in chosen.only for each in getattr(Bench(chosen), part)()]
    except (RuntimeError, OSError) as error:
        print(f"events.py: {str(error) or 'timed out waiting for a broker'}", file=sys.stderr)
        return 2
    print_verdicts(verdicts)
    return 0 if all(verdict.met for verdict in verdicts) else 1


if __name__ == "__main__":
    sys.exit(main())
