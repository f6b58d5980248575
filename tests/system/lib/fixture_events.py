"""The state of the stored fixtures from feature level 13 on: a client that is connected and
announced, its `online` value, and a subscriber that has its events in the queue.

The fixtures of earlier releases hold these values, so add to them and do not change them.
"""

import json
from typing import Any

from lib import mqtt_wire as wire
from lib.fixture_case import receive
from lib.fixture_state import PARTS, PartWriter, ask
from lib.nodes import CTL
from lib.wait import wait_until

OPTIONS = {"events.clients": True, "events.online": True}
STORED = 6  # three events, and as many changes of the online value


def write(writer: PartWriter) -> None:
    """The nodes need OPTIONS."""
    writer.subscribe_and_leave("monitor", f"$events/+/{writer.part}-pump")
    writer.connect("pump").disconnect()
    writer.await_session("pump", "node", 0)
    writer.connect("pump")
    writer.await_session("monitor", "queued", STORED)


class EventChecks:
    """Mix it into a FixtureCase of level 13 or later. Its nodes have events turned off."""

    @classmethod
    def setUpClass(cls: Any) -> None:
        super().setUpClass()  # type: ignore[misc]
        wait_until(lambda: not ask(CTL, cls.nodes[0], "retained", "list", "--topic",
                                   "$events/#")["retained"],
                   "the online values of the stored connections are deleted")

    def test_an_announced_connection_ends_behind_the_stored_events(self: Any) -> None:
        for part in PARTS:
            monitor = self.resume(part, "monitor")
            found: dict[str, list[bytes]] = {"client": [], "online": []}
            while sum(map(len, found.values())) < STORED + 2:
                if (packet := receive(monitor)).kind == wire.PUBLISH:
                    found[packet.topic.split("/")[1]].append(packet.payload)
            self.assertEqual(found["online"], [found["client"][0], b"", found["client"][2], b""])
            events = [json.loads(payload) for payload in found["client"]]
            self.assertEqual([each.get("reason", each["event"]) for each in events],
                             ["connected", "disconnect", "connected", "node_down"])
            self.assertEqual({each["user"] for each in events}, {part})
            self.assertEqual(events[3]["connection"], events[2]["sequence"])
            self.assertGreater(events[3]["time"], events[2]["time"])
            self.assertGreater(events[3]["sequence"], events[2]["sequence"])
