"""The load of a rolling upgrade: paced clients that record what they send and receive."""

import random
from dataclasses import dataclass, field
from typing import Any

from lib import mqtt_wire as wire
from lib.broker import Broker
from lib.client import Client, Closed
from lib.wait import let_pass
from lib.workload import Publisher, Subscriber

# Each publisher sends 50 messages a second at most, so no queue reaches its default limit.
PACE_SECONDS = 0.02


class Service:
    """Connects a client to any node that is not being replaced."""

    def __init__(self, nodes: list[Broker]) -> None:
        self.ready = nodes

    def stream(self, transport_name: str) -> Any:
        return random.choice(self.ready).stream(transport_name)


class PacedPublisher(Publisher):
    """A durable session. It sends again what was not acknowledged when its connection ended."""

    pace, retain = PACE_SECONDS, False

    def send(self, client: Client, packet_id: int, sequence: int, dup: bool) -> None:
        let_pass(self.pace)
        client.send(wire.publish(self.topic, f"{self.client_id} {sequence}", qos=self.qos, dup=dup,
                                 retain=self.retain, packet_id=packet_id, version=self.version))


class RetainingPublisher(PacedPublisher):
    retain = True


class RarePublisher(PacedPublisher):
    """For the session that is offline during the whole upgrade."""

    pace = 5 * PACE_SECONDS


class CleanPublisher(PacedPublisher):
    """A clean session. It gives up what was not acknowledged when its connection ended."""

    def connect(self, client: Client) -> None:
        self.open.clear()
        if client.connect(self.client_id, clean=True).code:
            raise Closed


class LiveSubscriber(Subscriber):
    """Credits no publisher with the retained messages of a new subscription, which are copies."""

    def take(self, client: Client, packet: wire.Packet) -> None:
        if packet.retain:
            packet.payload = b"replay 0"
        super().take(client, packet)


class DurableSubscriber(LiveSubscriber):
    """`interrupt` makes it drop its connection once, with a message in flight."""

    interrupt = False

    def take(self, client: Client, packet: wire.Packet) -> None:
        if self.interrupt and packet.kind == wire.PUBLISH:
            self.interrupt = False
            raise Closed
        super().take(client, packet)


@dataclass
class Subscription:
    """One subscription from its SUBACK to the end of its session."""

    # By publisher, the last sequence number sent before the SUBACK; later ones are owed.
    sent_before: dict[str, int]
    received: list[tuple[str, int]] = field(default_factory=list)


class LateSubscriber(LiveSubscriber):
    """Subscribes while the load runs; with a clean session, again on each connection."""

    def __init__(self, place: Any, name: str, topic_filter: str, publishers: list[Publisher],
                 clean: bool) -> None:
        super().__init__(place, name, [topic_filter])
        self.publishers, self.clean = publishers, clean
        self.subscriptions: list[Subscription] = []

    def connect(self, client: Client) -> None:
        if not self.clean:
            super().connect(client)
            return
        self.subscribed.clear()
        self.received: list[tuple[str, int]] = []
        self.unfinished.clear()
        if client.connect(self.client_id, clean=True).code:
            raise Closed

    def take(self, client: Client, packet: wire.Packet) -> None:
        if packet.kind == wire.SUBACK:
            sent = {each.client_id: each.sequence for each in self.publishers}
            self.subscriptions.append(Subscription(sent, self.received))
        super().take(client, packet)


def sequences(publisher: Publisher, received: list[tuple[str, int]]) -> list[int]:
    """The sequence numbers of one publisher, in the order of their arrival."""
    parts = (payload.split() for payload, _ in list(received))
    return [int(number) for name, number in parts if name == publisher.client_id]


def find_problems(publisher: Publisher, arrived: list[int], after: int = 0, ordered: bool = True,
                  complete: bool = True) -> list[str]:
    """Checks the acknowledged messages above `after`. Unless the stream is `complete`, its session
    ended early, and it is owed nothing beyond the last message that it got."""
    last = publisher.sequence if complete else max(arrived, default=0)
    owed = {number for number in publisher.acknowledged if after < number <= last}
    problems = []
    if lost := sorted(owed.difference(arrived)):
        problems.append(f"{len(lost)} acknowledged messages lost: {lost[:10]}")
    if publisher.qos == 2 and (repeats := len(arrived) - len(set(arrived))):
        problems.append(f"{repeats} QoS 2 messages repeated")
    firsts = [number for number in dict.fromkeys(arrived) if number in owed]
    if ordered and firsts != sorted(firsts):
        problems.append("messages out of order")
    return [f"from {publisher.client_id}: {problem}" for problem in problems]
