#!/usr/bin/python3
"""What a standalone node stores of a connector: through a kill, and in a backup."""

import datetime
import subprocess
import tempfile
import unittest
from pathlib import Path

from lib import fixture_connector as stored
from lib.broker import Broker
from lib.case import quorate_only
from lib.fixture_state import OPTIONS, PartWriter, ask, login
from lib.nodes import CTL
from lib.webhook import webhook_for

PART = "logged"


def cluster_id(node):
    return ask(CTL, node, "cluster", "status")["cluster_id"]


@quorate_only
class Storage(unittest.TestCase):
    maxDiff = None

    def node(self, options=None):
        node = Broker({**OPTIONS, **(options or {})})
        self.addCleanup(node.stop)
        return node

    def node_with_user(self):
        node = self.node().start()
        PartWriter(CTL, [node], PART).write_users()
        return node

    def test_a_kill_keeps_queue_and_cluster_id_and_a_restore_keeps_only_the_queue(self):
        first, second = self.node_with_user(), self.node()
        stored.write(CTL, first, PART)
        before = cluster_id(first)
        folder = Path(self.enterContext(tempfile.TemporaryDirectory()))
        ask(CTL, first, "backup", "create", "--to", str(folder))
        first.restart_after_kill()
        subprocess.run([*second.command(), "--restore", str(next(folder.iterdir()))],
                       cwd=second.home, timeout=120, check=True, capture_output=True)
        second.start()
        self.assertEqual(cluster_id(first), before)
        self.assertNotIn(cluster_id(second), (before, "0" * 16))
        kept, restored = stored.drain(first, PART), stored.drain(second, PART)
        stored.check(self, PART, kept)
        stored.check(self, PART, restored)
        self.assertCountEqual([(each["payload"], each["received_at"]) for each in kept],
                              [(each["payload"], each["received_at"]) for each in restored])
        self.assertFalse({each["id"] for each in kept} & {each["id"] for each in restored})

    def test_a_will_has_its_origin_and_the_time_when_it_was_published(self):
        node, webhook = self.node_with_user(), webhook_for(self)
        stored.put(CTL, node, PART, webhook.url)
        will = {"topic": f"{PART}/connector/will", "payload": b"gone", "qos": 1}
        device = login(node, PART, "device", will=will)
        ask(CTL, node, "connector", "pause", PART)
        stored.await_paused(CTL, node, PART, 0)
        # The broker stamps a will in whole milliseconds.
        connected = datetime.datetime.now(datetime.UTC) - datetime.timedelta(milliseconds=1)
        device.close()
        stored.await_paused(CTL, node, PART, 1)
        queued = datetime.datetime.now(datetime.UTC)
        ask(CTL, node, "connector", "resume", PART)
        [record] = webhook.await_records(1)
        self.assertEqual((record["client_id"], record["user"]), (f"{PART}-device", PART))
        received = datetime.datetime.fromisoformat(record["received_at"])
        self.assertTrue(connected <= received <= queued, received)

    def test_no_client_may_take_the_id_of_a_connector(self):
        node = self.node({"auth.cluster_users": False}).start()
        for version, code in ((5, 0x85), (4, 2)):
            with node.client(version) as client:
                self.assertEqual(client.connect("$connector/a/0").code, code)


if __name__ == "__main__":
    unittest.main()
