"""The statistics below `$SYS/broker/`: the same tests for one node and for three."""

import re
import tempfile
import time
from collections.abc import Callable

from lib.bridge_cases import SMALL, needs_mosquitto
from lib.client import Client
from lib.device_cases import Devices
from lib.mosquitto import Mosquitto
from lib.wait import DEADLINE, NotInTime, wait_until

PREFIX = "$SYS/broker/"
EVERY_SECOND = {**SMALL, "mqtt.sys_interval": "1s"}
TOPICS = 55
STORED = 18  # of them, on a standalone node of feature level 5


def shape(payload: str) -> str:
    """A value without its numbers and its product name."""
    whole_numbers = re.sub(r"(?<![.\d])\d+", "N", re.sub(r"^\w+ version .*", "version", payload))
    return re.sub(r"\d", "d", whole_numbers)


class Watcher:
    """The latest value of each topic that a client has received."""

    def __init__(self, client: Client) -> None:
        self.client = client
        self.values: dict[str, str] = {}

    def read(self) -> None:
        packet = self.client.message()
        self.values[packet.topic.removeprefix(PREFIX)] = packet.payload.decode()

    def number(self, name: str) -> float:
        return float(self.values.get(name, "nan"))

    def await_condition(self, holds: Callable[[], bool]) -> None:
        deadline = time.monotonic() + DEADLINE
        while not holds():
            if time.monotonic() > deadline:
                raise NotInTime(f"the values stay at {self.values}")
            self.read()

    def await_values(self, expected: dict[str, int]) -> None:
        self.await_condition(lambda: len(self.values) == TOPICS and all(
            self.values[name] == str(value) for name, value in expected.items()))


class SysTopics:
    """A namespace, so that the base classes are not collected as tests."""

    class Values(Devices.Case):
        @needs_mosquitto
        def test_a_new_subscriber_gets_the_topics_of_mosquitto_in_its_formats(self) -> None:
            model = self.watch_mosquitto()  # its interval passes while the nodes start
            # Nothing is published after the first interval.
            self.start({**SMALL, "mqtt.sys_interval": "1h"})
            # It appears with the first client; all other topics exist from the start.
            model.await_condition(lambda: "clients/maximum" in model.values)
            expected = {name: shape(value) for name, value in model.values.items()}
            self.assertGreater(len(expected), 45)
            for reader in (self.client("memory", 4, at=-1), self.durable("durable")):
                reader.subscribe(PREFIX + "#", qos=1)
                packets = reader.messages(TOPICS)
                self.assertEqual({each.retain for each in packets}, {True})
                found = {each.topic.removeprefix(PREFIX): shape(each.payload.decode())
                         for each in packets}
                self.assertEqual(len(found), TOPICS)
                self.assertEqual({name: found.get(name) for name in expected}, expected)
                reader.silence(0.1)

        def test_updates_keep_the_retain_flag_for_bridges_and_are_not_stored(self) -> None:
            self.start(EVERY_SECOND)
            for reader in (self.client("memory", at=-1), self.durable("durable")):
                reader.subscribe((PREFIX + "uptime", 0x08))  # Retain As Published
                packets = reader.messages(3)
                self.assertEqual([each.retain for each in packets], [True] * 3)
            self.assertEqual(self.nodes[0].metric("quorate_retained_messages"), 0)

        def watch_mosquitto(self) -> Watcher:
            with tempfile.TemporaryDirectory() as folder:
                other = Mosquitto(folder, "sys_interval 1\n")
                self.addCleanup(other.stop)
            watcher = Watcher(other.client())
            self.addCleanup(watcher.client.close)
            watcher.client.connect("watcher")
            watcher.client.subscribe(PREFIX + "#")
            return watcher

        def test_values_are_those_of_all_nodes(self) -> None:
            self.start({**EVERY_SECOND, "mqtt.max_queued_messages": 2})
            away = self.durable("away", at=-1)
            away.subscribe("queued", qos=1)
            away.disconnect()
            for n in range(3):
                self.client(f"reader{n}", at=n % len(self.nodes)).subscribe("a/#", "$queue/b")
            writer = self.client("writer", at=-1)
            for _ in range(5):
                writer.publish("queued", b"0123456789", qos=1)
            watcher = Watcher(self.client("watcher"))
            watcher.client.subscribe(PREFIX + "#")
            watcher.await_values({
                "clients/connected": 5, "clients/active": 5, "clients/maximum": 5,
                "clients/disconnected": 1, "clients/inactive": 1, "clients/total": 6,
                "subscriptions/count": 8, "shared_subscriptions/count": 1,
                "publish/messages/received": 5, "publish/bytes/received": 50,
                "publish/messages/dropped": 3, "store/messages/count": 2})
            # Five recent events weigh almost 5 a minute, and a fifth of that over five minutes.
            watcher.await_condition(lambda: 2 < watcher.number("load/publish/received/1min") <= 5
                                    and 0.8 < watcher.number("load/publish/received/5min") <= 1)
            watcher.await_condition(lambda: all(watcher.number(name) > 0 for name in (
                "heap/current", "bytes/sent", "messages/received", "messages/stored",
                "publish/bytes/sent", "load/sockets/15min", "load/connections/1min")))
            self.check_more(watcher)

        def check_more(self, watcher: Watcher) -> None:
            watcher.client.unsubscribe(PREFIX + "#")
            wait_until(lambda: self.nodes[0].metric("quorate_sys_subscribers") == 0,
                       "nobody subscribes")
