"""The loads of batches.py that quorate-bench cannot make. Errors are RuntimeError and OSError."""

import asyncio
import contextlib
import itertools
import json
import re
import statistics
import time
from collections import defaultdict
from collections.abc import AsyncIterator, Awaitable, Callable, Mapping
from typing import Any

from async_client import Client, Inbox, Message
from cluster_loads import Figures, Meter, kernel_figures, metric_figures
from clusters import fetch
from connector_nodes import Nodes
from lib.webhook import Webhook
from process_counters import Sample
from reconnect import SESSION_SECONDS, together

DEVICES, MESSAGES_PER_SECOND, MEMBERS, PARTITIONS = 1500, 250, 6, 3
STATES = "devices/+/state"
QUEUE = {"bytes": "256MiB"}
# The pause after a visit outlasts the 100 ms for which its last entries may wait.
VISITS_PER_SECOND = 6
READ_SECONDS = 30.0
# Only the leader counts a commit, and does so at once. The third replica gets its entry late.
COMMITS = re.compile(r"^quorate_raft_commit_seconds_count (\S+)", re.MULTILINE)
# A commit that starts with SUBACK would otherwise race with the scrape. A deferred one is later.
URGENT_SECONDS = 0.005
Step = Callable[[int], Awaitable[Figures]]


def ms_since(began: float) -> float:
    return 1000 * (time.monotonic() - began)


def rule(source: str) -> dict[str, Any]:
    return {"from": [source], "queue": QUEUE, "partitions": PARTITIONS,
            "sql": "SELECT payload FROM message WHERE level(3) = 'state'",
            "republish": {"topic": "ruled/${topic}"}}


class TimedInbox(Inbox):
    """Also notes when each numbered message arrives."""

    def __init__(self) -> None:
        super().__init__()
        self.arrivals: dict[int, asyncio.Future[float]] = defaultdict(asyncio.Future)

    def put_nowait(self, item: Message | None) -> None:
        super().put_nowait(item)
        if item and not (arrival := self.arrivals[json.loads(item.payload)["number"]]).done():
            arrival.set_result(time.monotonic())


class Repeater:
    """Runs numbered steps: one after the other, or `rate` a second, overlapping if they must."""

    def __init__(self, step: Step, rate: float = 0, overlap: bool = False) -> None:
        self.step, self.rate, self.overlap = step, rate, overlap
        self.done: list[Figures] = []
        self.ending = False

    async def one(self, number: int) -> None:
        self.done.append(await self.step(number))

    async def run(self) -> None:
        began, steps = time.monotonic(), []
        for number in itertools.count():
            if self.rate:
                await asyncio.sleep(began + number / self.rate - time.monotonic())
            if self.ending:
                break
            steps.append(asyncio.create_task(self.one(number)))
            if not self.overlap:
                await steps.pop()
        await together(steps)

    @contextlib.asynccontextmanager
    async def running(self) -> AsyncIterator[None]:
        task = asyncio.create_task(self.run())
        try:
            yield
        finally:
            self.ending = True
            await task


class Trial:
    """One load on a new cluster."""

    def __init__(self, cluster: Nodes, meter: Meter) -> None:
        self.cluster, self.meter = cluster, meter
        self.clients: list[Client] = []

    def run(self, load: Callable[["Trial"], Awaitable[Figures]]) -> Figures:
        async def closing() -> Figures:
            try:
                return await load(self)
            finally:
                for client in self.clients:
                    client.abort()
        return asyncio.run(closing())

    async def durable(self, number: int, client_id: str, topic_filter: str,
                      inbox: Inbox | None = None) -> Client:
        self.clients.append(client := Client(inbox))
        await client.connect(self.cluster.mqtt[number % self.cluster.nodes], client_id,
                             SESSION_SECONDS)
        await client.subscribe(topic_filter, 1)
        return client

    def put(self, connectors: Mapping[str, dict[str, Any]]) -> None:
        for name, definition in connectors.items():
            self.cluster.put(name, definition)
        wanted = {f'connector="{name}"': each["partitions"] for name, each in connectors.items()
                  if "partitions" in each}

        def running() -> bool:
            states = [series for series, value in self.cluster.scrape_all().items() if value
                      and series.startswith("quorate_connector_state{") and '"running"' in series]
            return all(sum(label in each for each in states) == wanted[label] for label in wanted)
        self.cluster.until(running, "the connectors to run")

    async def observe(self, steps: Repeater) -> Figures:
        """Counts for each step, and quantiles of what the steps return.

        Both scrapes fall into the steady load, because link counters are up to a second old.
        """
        async with steps.running():
            await asyncio.sleep(self.meter.warmup)
            began, first = time.monotonic(), len(steps.done)
            before = await asyncio.to_thread(self.cluster.scrape_all)
            sample = Sample(self.cluster.pids())
            await asyncio.sleep(began + self.meter.seconds - time.monotonic())
            while len(steps.done) == first and time.monotonic() < began + READ_SECONDS:
                await asyncio.sleep(1)
            done, rate = steps.done[first:], (len(steps.done) - first) / (time.monotonic() - began)
            if not done:
                raise RuntimeError("no message was delivered")
            figures = {"rate": rate, **kernel_figures(sample, Sample(self.cluster.pids()), rate)}
            after = await asyncio.to_thread(self.cluster.scrape_all)
        for name in done[0]:
            values = sorted(each[name] for each in done)
            figures[f"p50_{name}"] = statistics.median(values)
            figures[f"p99_{name}"] = values[len(values) * 99 // 100]
        return {**figures, **metric_figures(before, after, len(done))}

    @contextlib.asynccontextmanager
    async def devices(self, rate: int = 0) -> AsyncIterator[Repeater]:
        """The fleet and its readers. At the end each reader must have every message."""
        webhook, group, ruled = Webhook().start(), TimedInbox(), Inbox()
        try:
            self.put({"states": rule(STATES),
                      "recent": {"from": [STATES],
                                 "history": {"age": "1d", "bytes": "1GiB", "readers": "anyone"}},
                      "hook": {"from": [STATES], "queue": QUEUE, "partitions": PARTITIONS,
                               "http": {"url": webhook.url}}})
            await self.durable(0, "reader", f"ruled/{STATES}", ruled)
            for number in range(MEMBERS):
                await self.durable(number, f"member{number}", f"$share/workers/{STATES}", group)
            fleet = await asyncio.gather(*(self.durable(number, f"d{number}", f"commands/d{number}")
                                           for number in range(int(self.meter.scaled(DEVICES)))))

            async def publish(number: int) -> Figures:
                device, began = number % len(fleet), time.monotonic()
                state = json.dumps({"number": number, "padding": "x" * 32}).encode()
                await fleet[device].publish(Message(f"devices/d{device}/state", state), 1, True)
                acknowledged = ms_since(began)
                async with asyncio.timeout(READ_SECONDS):
                    arrived = await group.arrivals[number]
                return {"ms": acknowledged, "e2e_ms": 1000 * (arrived - began)}

            steps = Repeater(publish, rate or int(self.meter.scaled(MESSAGES_PER_SECOND)),
                             overlap=True)
            yield steps
            await self.check_readers(len(steps.done), {"group": group, "rule": ruled}, webhook)
        finally:
            webhook.stop()

    async def check_readers(self, sent: int, inboxes: Mapping[str, Inbox],
                            webhook: Webhook) -> None:
        numbers: dict[str, set[int]] = defaultdict(set)
        deadline = time.monotonic() + READ_SECONDS
        while True:
            for reader, inbox in inboxes.items():
                while not inbox.empty() and (message := inbox.get_nowait()):
                    numbers[reader].add(json.loads(message.payload)["number"])
            numbers["sink"] = {each["payload"]["number"] for each in webhook.records()}
            counts = {reader: len(numbers[reader]) for reader in (*inboxes, "sink")}
            counts["history"] = self.cluster.recorded()
            if min(counts.values()) >= sent:
                return
            if time.monotonic() > deadline:
                raise RuntimeError(f"of {sent} messages, the readers got {counts}")
            await asyncio.sleep(0.1)

    async def fleet(self, rate: int = 0) -> Figures:
        async with self.devices(rate) as steps:
            return await self.observe(steps)

    async def commits(self) -> float:
        """Asks all nodes at once, because a scrape takes milliseconds."""
        pages = await asyncio.gather(*(asyncio.to_thread(fetch, node.metrics_port, "/metrics")
                                       for node in self.cluster.members))
        if None in pages:
            raise RuntimeError("a node did not answer /metrics")
        return sum(float(count) for page in pages for count in COMMITS.findall(page or ""))

    async def visits(self, returning: bool) -> Figures:
        async def visit(number: int) -> Figures:
            name = "device" if returning else f"device{number}"
            before, began = await self.commits(), time.monotonic()
            client = await self.durable(number, name, f"commands/{name}")
            figures = {"ms": ms_since(began)}
            await asyncio.sleep(URGENT_SECONDS)
            figures["commits"] = await self.commits() - before
            if client.session_present != returning:
                raise RuntimeError(f"{name} got Session Present {client.session_present}")
            await client.disconnect()
            return figures

        await (await self.durable(0, "device", "commands/device")).disconnect()
        figures = await self.observe(Repeater(visit, VISITS_PER_SECOND))
        # The scrapes take more CPU time than the visits.
        return {name: value for name, value in figures.items() if "cpu_us" not in name}

    async def round_trips(self) -> Repeater:
        self.put({"loop": rule("loop/+/state")})
        client = await self.durable(0, "loop", "ruled/loop/0/state")

        async def round_trip(number: int) -> Figures:
            began, payload = time.monotonic(), str(number).encode()
            await client.publish(Message("loop/0/state", payload), 1)
            output = await client.receive()
            if output != Message("ruled/loop/0/state", payload):
                raise RuntimeError(f"the rule's output for message {number} is {output}")
            return {"ms": ms_since(began)}
        return Repeater(round_trip)

    async def rule_loop(self) -> Figures:
        return await self.observe(await self.round_trips())

    async def rule_loop_busy(self) -> Figures:
        """Without counts, since they cannot be told from those of the fleet."""
        loop = await self.round_trips()
        async with self.devices() as fleet, fleet.running():
            figures = await self.observe(loop)
        return {name: figures[name] for name in ("rate", "p50_ms", "p99_ms")}
