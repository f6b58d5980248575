"""Reads client events and the list of who is online, and checks them against G12."""

import itertools
import json
import random
import time
from collections.abc import Callable, Iterable
from typing import Any

from lib import mqtt_wire as wire
from lib.broker import Broker
from lib.client import Client, Closed
from lib.wait import DEADLINE, wait_until
from lib.workload.actor import BROKEN
from lib.workload.history import Delivery
from lib.workload.readers import MqttReader
from lib.workload.site import Site
from lib.workload.specs import single

Event = dict[str, Any]

EVENTS_ON = {"events.clients": True, "events.online": True}
# The clients of this module. Their own events are left out.
OBSERVER = "presence-observer-"
END = "presence-observer/end"
_readers = itertools.count()


def order_problems(events: Iterable[Event]) -> list[str]:
    """`events`: all since before the first connect, in the order of their arrival."""
    last: dict[str, int] = {}
    connections: dict[str, int] = {}
    problems = []
    for each in events:
        client, kind = each["client_id"], each["event"]
        if each["sequence"] <= last.get(client, 0):
            problems.append(f"the sequence does not rise: {each}")
        last[client] = each["sequence"]
        before = connections.pop(client, None)
        if kind == "disconnected":
            if each["connection"] != before:
                problems.append(f"the open connection is {before}: {each}")
        elif before is not None:
            problems.append(f"the connection {before} has no end: {each}")
        if kind == "connected":
            connections[client] = each["sequence"]
    return problems


def open_connections(events: Iterable[Event]) -> dict[str, Event]:
    """What `$events/online/+` has to hold after these events, by client ID."""
    last = {each["client_id"]: each for each in events}
    return {client: each for client, each in last.items() if each["event"] == "connected"}


def read_online(node: Broker) -> dict[str, Event] | None:
    """By client ID; None if the node does not serve."""
    try:
        with Client(node.stream()) as reader:
            if reader.connect(f"{OBSERVER}{next(_readers)}").code:
                return None
            # What is retained for a second subscription comes after that for the first.
            if (reader.publish(END, b"end", qos=1, retain=True).code >= 0x80 or
                    any(reader.subscribe(each).codes != [0] for each in ("$events/online/+", END))):
                return None
            values = {each.topic: each.payload for each in reader.until("end")}
    except BROKEN:
        return None
    events = (json.loads(payload) for payload in values.values() if payload)
    return {each["client_id"]: each for each in events
            if not each["client_id"].startswith(OBSERVER)}


class Monitor(MqttReader):
    """A durable subscriber of all client events at QoS 2, on any of `nodes()`."""

    def __init__(self, nodes: Callable[[], list[Broker]]) -> None:
        site = Site([])
        site.serving = nodes
        events = single(OBSERVER + "monitor", "$events/client", "+",
                        node=random.randint(1, len(nodes())))
        super().__init__(events.readers[0], events, site)
        self.nodes, self.away = nodes, False
        self.events: list[Event] = []
        self.topics: dict[str, str] = {}  # by client ID

    def leave(self) -> None:
        """Its events are queued until come_back()."""
        self.away = True

    def come_back(self) -> None:
        self.away = False

    def habit(self) -> str:
        return "away" if self.away else "fast"

    def begin(self) -> "Monitor":
        self.start()
        self.wait(self.settled, "the monitor has subscribed")
        return self

    def delivery_of(self, packet: wire.Packet) -> Delivery:
        if self.away:
            raise Closed
        return Delivery(None, time.monotonic(), packet.qos)

    def record(self, packet: wire.Packet, _delivery: Delivery) -> None:
        event = json.loads(packet.payload)
        if not event["client_id"].startswith(OBSERVER):
            self.topics[event["client_id"]] = packet.topic
            self.events.append(event)

    def wait(self, condition: Callable[[], Any], what: Any, timeout: float = DEADLINE) -> Any:
        def checked() -> Any:
            if self.history.faults:
                raise AssertionError(f"the monitor failed: {self.history.faults[0]}")
            return condition()
        return wait_until(checked, what, timeout)

    def of(self, client_id: str) -> list[Event]:
        return [each for each in list(self.events) if each["client_id"] == client_id]

    def await_events(self, client_id: str, count: int, timeout: float = DEADLINE) -> list[Event]:
        self.wait(lambda: len(self.of(client_id)) >= count,
                  lambda: f"{count} events of {client_id!r}: {self.of(client_id)}", timeout)
        return self.of(client_id)

    def problems(self) -> list[str]:
        """Of a moment at rest, so a caller waits until there are none."""
        online, events = read_online(random.choice(self.nodes())), list(self.events)
        if online is None:
            return ["the online list cannot be read"]
        expected = open_connections(events)
        return order_problems(events) + [
            f"{client} is online as {online.get(client)}; its events say {expected.get(client)}"
            for client in sorted(online.keys() | expected.keys())
            if online.get(client) != expected.get(client)]
