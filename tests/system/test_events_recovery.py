"""Client events and the list of who is online, after a restore and after a salvage (G12)."""

import json
import os
import tempfile
import unittest

from lib.broker import Broker
from lib.case import quorate_only
from lib.fixture_case import receive
from lib.fixture_state import ask
from lib.mqtt_wire import PUBLISH
from lib.nodes import CTL
from lib.presence import EVENTS_ON, Event, read_online
from lib.recovery import durable, offline_ctl
from lib.wait import wait_until

PUMPS = [f"pump-{number}" for number in range(8)]
# Far fewer than there are online values.
OPTIONS = {**EVENTS_ON, "cluster.shards": 4, "mqtt.retained_max": 2}


@quorate_only
class Recovery(unittest.TestCase):
    def broker(self) -> Broker:
        broker = Broker(OPTIONS)
        self.addCleanup(broker.stop)
        return broker

    def setUp(self) -> None:
        self.folder = self.enterContext(tempfile.TemporaryDirectory())
        self.first = self.broker().start()
        monitor = durable(self, self.first, "monitor")
        monitor.subscribe(f"$events/client/{PUMPS[0]}", qos=2)
        monitor.disconnect()
        for name in PUMPS:
            durable(self, self.first, name)
        self.await_online(self.first, PUMPS)
        wait_until(lambda: ask(CTL, self.first, "session", "show", "monitor")["queued"] == 1,
                   "the event is queued")

    def await_online(self, broker: Broker, expected: list[str]) -> None:
        def listed() -> list[str] | None:
            online = read_online(broker)
            return None if online is None else sorted(online)
        wait_until(lambda: listed() == expected, lambda: f"online are {listed()}")

    def assert_all_end_after_a_restore(self) -> None:
        restored = self.broker()
        file, = os.listdir(self.folder)
        code, _, said = offline_ctl(restored, "backup", "restore", os.path.join(self.folder, file))
        self.assertEqual(code, 0, said)
        self.await_online(restored.start(), [])
        durable(self, restored, PUMPS[0])
        self.await_online(restored, PUMPS[:1])
        monitor = durable(self, restored, "monitor")
        events: list[Event] = []
        while len(events) < 3:
            if (packet := receive(monitor)).kind == PUBLISH:
                events.append(json.loads(packet.payload))
        self.assertEqual([each.get("reason", each["event"]) for each in events],
                         ["connected", "node_down", "connected"])
        self.assertEqual(events[1]["connection"], events[0]["sequence"])
        for key in ("time", "sequence"):
            self.assertLess(events[0][key], events[1][key])
            self.assertLess(events[1][key], events[2][key])

    def test_a_restore_ends_the_connections_of_its_backup(self) -> None:
        ask(CTL, self.first, "backup", "create", "--to", self.folder)
        self.assert_all_end_after_a_restore()

    def test_a_salvage_replays_events_from_the_log_and_their_connections_end(self) -> None:
        self.first.kill()
        code, _, said = offline_ctl(self.first, "backup", "salvage", "--to", self.folder)
        self.assertEqual(code, 0, said)
        self.assert_all_end_after_a_restore()


if __name__ == "__main__":
    unittest.main()
