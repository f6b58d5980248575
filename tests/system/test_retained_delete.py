#!/usr/bin/python3
"""Deleting retained messages by filter, on one node.

QUORATE_RETAINED_TOPICS=100000 gives the test with a restart that many topics."""

import os
import unittest

from lib.broker import Broker
from lib.case import quorate_only
from lib.ctl_case import OK, USAGE
from lib.retained_delete_cases import OPTIONS, RetainedDeleteCases
from lib.users import ctl
from lib.wait import wait_until

TOPICS = int(os.environ.get("QUORATE_RETAINED_TOPICS", "100"))


@quorate_only
class OneNode(RetainedDeleteCases, unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        broker = Broker(OPTIONS)
        cls.addClassCleanup(broker.stop)
        cls.nodes = [broker.start()]

    def test_nothing_is_deleted_without_confirmation_or_by_an_invalid_filter(self):
        self.retain(["asked/1"])
        for words in (["asked/#"], ["asked/#/1", "--yes"], ["", "--yes"]):
            self.assertEqual(ctl(self.nodes[0], "retained", "delete", *words)[0], USAGE, words)
        self.assertEqual(self.left("asked/#"), ["asked/1"])

    def test_below_events_only_the_values_of_connected_clients_are_spared(self):
        broker = Broker(OPTIONS)
        self.addCleanup(broker.stop)
        self.nodes = [broker.start()]
        self.retain(["$events/own", "$events/online/ghost", "$events/client/ghost"])
        self.assertEqual(
            ctl(broker, "config", "set", "events.clients=true", "events.online=true")[0], OK)

        def online():
            self.retain([])
            return [each for each in self.left("$events/online/+") if "ghost" not in each]
        topic = wait_until(online, "a client is listed")[0]
        self.assertEqual(self.delete("$events/online/ghost", "--yes"), 1)
        self.assertEqual(self.delete("$events/#", "--yes"), 2)
        self.assertEqual(ctl(broker, "config", "unset", "events.online", "events.clients")[0], OK)
        self.assertEqual(self.delete("$events/#", "--yes"), 0)
        self.assertEqual(ctl(broker, "retained", "delete", topic, "--yes")[0], USAGE)
        self.assertIn(topic, self.left("$events/online/+"))

    def test_long_topics_and_large_payloads_are_deleted_and_stay_so_after_a_kill(self):
        self.retain([f"many/{at}" for at in range(TOPICS)])
        self.retain([f"many/{at}/{'x' * 1000}" for at in range(1200)])
        self.retain([f"many/large/{at}" for at in range(40)], bytes(500_000))
        self.assertEqual(self.delete("many/#", "--dry-run"), TOPICS + 1240)
        self.assertEqual(self.delete("many/#", "--yes"), TOPICS + 1240)
        self.nodes[0].restart_after_kill()
        self.assertEqual(self.left("many/#"), [])


if __name__ == "__main__":
    unittest.main()
