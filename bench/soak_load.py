"""The clients of soak.py. They hold a bounded amount of state in the broker, and check deliveries.

A stream is a publisher and its subscribers, which stay connected. A visit is a few short
connections with client IDs and topics that are never used again.
"""

import asyncio
import collections
import functools
import itertools
import os
import random
import sys
import time
from collections.abc import AsyncIterator, Awaitable, Callable

from async_client import ANSWER_SECONDS, NO_RETAINED, Client, Inbox, Message

EXPIRY_SECONDS = 30
QOS0_SECONDS = 5.0
PAYLOAD_BYTES = 256
RETAINED_TOPICS = 500
GROUP_MEMBERS = 3
VISITS_AT_ONCE = 200


class Violation(Exception):
    """The broker broke a guarantee."""


def numbered(topic: str, number: int) -> Message:
    return Message(topic, number.to_bytes(8, "big") + os.urandom(PAYLOAD_BYTES - 8))


def number_of(message: Message) -> int:
    return int.from_bytes(message.payload[:8], "big")


async def paced(rate: float) -> AsyncIterator[None]:
    """Ticks at a fixed rate, and skips what is more than a second late."""
    due = time.monotonic() + random.random() / rate
    while True:
        await asyncio.sleep(due - time.monotonic())
        yield
        due = max(due + 1 / rate, time.monotonic() - 1)


class Story:
    """The clients of one stream or visit."""

    def __init__(self, name: str, ports: list[int], counts: collections.Counter[str]) -> None:
        self.name, self.counts = name, counts
        self.ports = itertools.cycle(random.sample(ports, len(ports)))
        self.clients: list[Client] = []

    async def connect(self, role: str, durable: bool = False, inbox: Inbox | None = None,
                      will: Message | None = None) -> Client:
        """Each client uses another node than the one before it."""
        client = Client(inbox)
        self.clients.append(client)
        await client.connect(next(self.ports), f"{self.name}-{role}",
                             EXPIRY_SECONDS if durable else 0, will)
        self.counts["connects"] += 1
        return client

    async def expect(self, reader: Client, sent: Message, qos: int) -> None:
        """Requires: the earlier messages to this reader have lower numbers."""
        while got := await reader.receive(ANSWER_SECONDS if qos else QOS0_SECONDS):
            if got == sent:
                self.counts["delivered"] += 1
                return
            if qos == 2 or number_of(got) >= number_of(sent):
                raise Violation(f"got message {number_of(got)} on {got.topic} instead of "
                                f"{number_of(sent)} on {sent.topic} at QoS {qos}")
            self.counts["repeated or late"] += 1
        if qos:
            raise Violation(f"message {number_of(sent)} on {sent.topic} at QoS {qos} is lost")
        self.counts["QoS 0 dropped"] += 1


Play = Callable[[Story], Awaitable[None]]


class MixedLoad:
    def __init__(self, ports: list[int], rate: float, visit_rate: float) -> None:
        self.ports, self.visit_rate = ports, visit_rate
        self.counts: collections.Counter[str] = collections.Counter()
        self.numbers = itertools.count(1)
        self.retained: dict[str, int] = {}  # the last acknowledged number of each topic
        pairs = [functools.partial(self.pair, qos=qos, durable=durable)
                 for qos in range(3) for durable in (False, True)]
        groups = [functools.partial(self.group, durable=durable) for durable in (False, True)]
        self.streams: list[Play] = [*pairs, *pairs, *groups, self.states]
        self.stream_rate = rate / len(self.streams)

    async def run(self) -> None:
        """Until it is cancelled."""
        visits: list[Play] = [self.passer_by, self.returner, self.deserter, self.casualty,
                              self.member, self.state_reader]
        plays, slots = itertools.cycle(visits), asyncio.Semaphore(VISITS_AT_ONCE)
        async with asyncio.TaskGroup() as tasks:
            for stream in self.streams:
                tasks.create_task(self.keep_playing(stream))
            async for _ in paced(self.visit_rate):
                await slots.acquire()
                tasks.create_task(self.play(next(plays))).add_done_callback(
                    lambda _: slots.release())
                self.counts["visits"] += 1

    async def keep_playing(self, stream: Play) -> None:
        while True:
            await self.play(stream)
            await asyncio.sleep(1)

    async def play(self, play: Play) -> None:
        """A busy machine may cost a connection or get a publish refused; that is no violation."""
        story = Story(f"s{next(self.numbers)}", self.ports, self.counts)
        try:
            await play(story)
        except (Violation, OSError) as error:
            kind = "violations" if isinstance(error, Violation) else "interruptions"
            self.counts[kind] += 1
            print(f"{story.name}: {error!r}", file=sys.stderr, flush=True)
        finally:
            for client in story.clients:
                client.abort()

    async def pump(self, story: Story, writer: Client, reader: Client, qos: int) -> None:
        async for _ in paced(self.stream_rate):
            message = numbered(f"streams/{story.name}", next(self.numbers))
            await writer.publish(message, qos)
            await story.expect(reader, message, qos)

    async def pair(self, story: Story, qos: int, durable: bool) -> None:
        reader = await story.connect("reader", durable)
        await reader.subscribe(f"streams/{story.name}", qos)
        await self.pump(story, await story.connect("writer", durable), reader, qos)

    async def group(self, story: Story, durable: bool) -> None:
        inbox = Inbox()
        members = [await story.connect(f"member{n}", durable, inbox) for n in range(GROUP_MEMBERS)]
        for member in members:
            await member.subscribe(f"$share/group/streams/{story.name}", 1)
        await self.pump(story, await story.connect("writer"), members[0], 1)

    async def states(self, story: Story) -> None:
        """Overwrites a fixed set of retained messages."""
        reader, writer = await story.connect("reader", True), await story.connect("writer")
        await reader.subscribe("states/+", 1 | NO_RETAINED)
        async for _ in paced(self.stream_rate):
            message = numbered(f"states/{random.randrange(RETAINED_TOPICS)}", next(self.numbers))
            await writer.publish(message, 1, retain=True)
            self.retained[message.topic] = number_of(message)
            await story.expect(reader, message, 1)

    async def send_to(self, story: Story, qos: int) -> Message:
        writer, message = await story.connect("writer"), numbered(f"visits/{story.name}", 1)
        await writer.publish(message, qos)
        await writer.disconnect()
        return message

    async def passer_by(self, story: Story) -> None:
        """A clean session with a wildcard subscription."""
        device = await story.connect("device")
        await device.subscribe(f"visits/{story.name}/#", 1)
        await story.expect(device, await self.send_to(story, 1), 1)
        await device.disconnect()

    async def returner(self, story: Story) -> None:
        """A durable session gets a message while it is offline, fetches it, and expires."""
        qos, device = random.choice((1, 2)), await story.connect("device", True)
        await device.subscribe(f"visits/{story.name}", qos)
        left = time.monotonic()
        await device.disconnect()
        message = await self.send_to(story, qos)
        device = await story.connect("device", True)
        if not device.session_present:
            in_time = time.monotonic() - left < EXPIRY_SECONDS
            raise Violation("the session is lost") if in_time else TimeoutError("returned late")
        await story.expect(device, message, qos)
        await device.disconnect()

    async def deserter(self, story: Story) -> None:
        """A durable session expires with a wildcard subscription and a queued message."""
        device = await story.connect("device", True)
        await device.subscribe(f"visits/{story.name}/#", 1)
        await device.disconnect()
        await self.send_to(story, 1)

    async def casualty(self, story: Story) -> None:
        """A connection breaks, and its will is published."""
        watcher, will = await story.connect("watcher"), numbered(f"visits/{story.name}", 1)
        await watcher.subscribe(will.topic, 1)
        (await story.connect("device", will=will)).abort()
        await story.expect(watcher, will, 1)
        await watcher.disconnect()

    async def member(self, story: Story) -> None:
        """A shared group comes with its only member, and goes when that expires."""
        device = await story.connect("device", True)
        await device.subscribe(f"$share/{story.name}/visits/{story.name}", 1)
        await story.expect(device, await self.send_to(story, 1), 1)
        await device.disconnect()

    async def state_reader(self, story: Story) -> None:
        if not self.retained:
            return
        topic, acknowledged = random.choice(list(self.retained.items()))
        device = await story.connect("device")
        await device.subscribe(topic, 1)
        got = await device.receive()
        if got is None or got.topic != topic or number_of(got) < acknowledged:
            raise Violation(f"the retained message of {topic} is missing or outdated")
        self.counts["delivered"] += 1
        await device.disconnect()
