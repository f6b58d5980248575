"""What the tests of `quoratectl cluster overview` and `cluster history` share."""

import json
import unittest

from lib import mqtt_wire as wire
from lib.ctl_case import OK, PARTIAL
from lib.users import ctl
from lib.wait import wait_until


def codes(overview):
    """Without the one problem that depends on the machine that runs the test."""
    return [each["code"] for each in overview["problems"] if each["code"] != "disk_filling"]


class OverviewCase(unittest.TestCase):
    def ask(self, node, *words):
        code, out, err = ctl(node, "-o", "json", *words)
        self.assertIn(code, (OK, PARTIAL), err)
        reply = json.loads(out)
        self.assertEqual(code == PARTIAL, bool(reply["missing"]), err)
        return reply

    def await_reply(self, node, command, condition):
        last = {}

        def reached():
            last.update(self.ask(node, "cluster", command))
            return condition(last)
        wait_until(reached, lambda: f"cluster {command} is as expected: {last}")
        return last

    def await_overview(self, node, problems=None, **expected):
        return self.await_reply(node, "overview", lambda reply: (
            problems in (None, codes(reply))
            and all(reply[key] == value for key, value in expected.items())))

    def assert_healthy(self, node, sentence):
        overview = self.await_overview(node, [], partial=False)
        if not overview["problems"]:
            self.assertEqual((overview["status"], overview["summary"]), ("ok", sentence))
        return overview

    def connect(self, node, client_id, **options):
        client = node.client()
        self.addCleanup(client.close)
        self.assertEqual(client.connect(client_id, **options).code, 0)
        return client

    def leave_session(self, node, client_id, topic):
        client = self.connect(node, client_id, props={"session_expiry": 3600})
        client.subscribe(topic, qos=1)
        client.disconnect()

    def publish_many(self, client, topic, count):
        for first in range(0, count, 20):
            batch = min(20, count - first)
            client.send(b"".join(wire.publish(topic, "x", qos=1, packet_id=client.take_id())
                                 for _ in range(batch)))
            for _ in range(batch):
                self.assertLess(client.expect(wire.PUBACK).code, 0x80)
