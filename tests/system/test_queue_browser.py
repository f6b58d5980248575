#!/usr/bin/python3
"""Times, senders and properties of stored messages, and the queue browser, on one node."""

import json
import unittest

from lib import queue_cases
from lib.broker import Broker
from lib.case import quorate_only
from lib.ctl_case import OK
from lib.users import ctl
from lib.wait import wait_until


@quorate_only
class OneNode(queue_cases.QueueCases, unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        broker = Broker(queue_cases.options(cls))
        cls.addClassCleanup(broker.stop)
        queue_cases.add_other_listeners(broker)
        cls.nodes = [broker.start()]

    def restart(self):
        self.nodes[0].restart_after_kill()

    def test_what_a_bridge_brings_in_names_the_connector(self):
        remote = Broker({"cluster.shards": 1})
        self.addCleanup(remote.stop)
        with remote.start().client() as client:
            client.connect("far")
            client.publish("far/state", "m", 1, retain=True)
        self.away("near", "far/#")
        code, _, err = ctl(self.nodes[0], "connector", "put", "-", given=json.dumps(
            {"connectors": {"up": {
                "mqtt": {"url": f"tcp://127.0.0.1:{remote.ports['tcp']}", "client_id": "up"},
                "in": [{"topic": "far/#"}], "queue": {"bytes": "16MiB"}}}}))
        self.assertEqual(code, OK, err)
        self.addCleanup(ctl, self.nodes[0], "connector", "remove", "up", "--yes")
        queued = wait_until(lambda: self.queued("near"), "the bridge has brought the message")
        self.assertEqual(queued[0]["client_id"], "$connector/up/0")
        self.assertTrue(queued[0]["received_at"])


@quorate_only
class WithoutMqttSn(unittest.TestCase):
    def test_a_retained_message_of_qos_0_has_its_sender_and_a_long_name_is_cut(self):
        broker = Broker({"mqtt.max_client_id_bytes": "1KiB"})
        self.addCleanup(broker.stop)
        with broker.start().client() as client:
            client.connect("c" * 1000)
            client.publish("state", "m", retain=True)
            wait_until(lambda: f" {'c' * 253}... " in ctl(broker, "retained", "list")[1],
                       "the message is retained with its sender")


if __name__ == "__main__":
    unittest.main()
