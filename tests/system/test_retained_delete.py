#!/usr/bin/python3
"""Deleting retained messages by filter, on one node.

QUORATE_RETAINED_TOPICS=100000 gives the test with a restart that many topics."""

import os
import unittest

from lib.broker import Broker
from lib.case import quorate_only
from lib.ctl_case import CONFLICT, OK, USAGE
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

    def test_values_below_events_are_spared_while_an_events_option_is_on(self):
        broker = self.nodes[0]
        self.retain(["$events/own"])
        self.assertEqual(ctl(broker, "config", "set", "events.notices=true")[0], OK)
        for name in ("$events/own", "$events/#", "$events/+"):
            code, _, err = ctl(broker, "retained", "delete", name, "--yes")
            self.assertEqual((code, "reserved for the broker" in err), (CONFLICT, True), err)
        self.assertEqual(ctl(broker, "config", "unset", "events.notices")[0], OK)
        self.assertEqual(self.delete("$events/#", "--yes"), 1)

    def test_the_value_of_a_connected_client_outlasts_the_events_options(self):
        broker = Broker(OPTIONS)
        self.addCleanup(broker.stop)
        self.nodes = [broker.start()]
        self.assertEqual(
            ctl(broker, "config", "set", "events.clients=true", "events.online=true")[0], OK)

        def online():
            self.retain([])
            return self.left("$events/online/+")
        topic = wait_until(online, "a client is listed")[0]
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
