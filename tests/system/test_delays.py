#!/usr/bin/python3
"""IDs of delayed messages, delayed wills and outputs, and the QoS of commands, on one node."""

import unittest

from lib.delay_cases import DelayCases
from lib.wait import wait_until
from lib.waiting_cases import OVER_QUOTA, WaitingCase


class OneNode(DelayCases, WaitingCase):
    count = 1


class Full(WaitingCase):
    options = {"mqtt.max_delayed_messages": 4}

    def test_a_delayed_will_is_refused_and_a_rule_waits_until_there_is_room(self):
        self.put({"late": {"from": ["in"], "queue": {"bytes": "1MiB"},
                           "republish": {"topic": "$delayed/1/out"}}})
        self.await_state("late")
        reader, writer = self.listener("out"), self.client(None)
        wait_until(lambda: writer.publish("$delayed/3600/a", qos=1).code == OVER_QUOTA,
                   "there is no room")
        refused = self.attempt(None, will={"topic": "$delayed/1/a"})
        self.assertEqual(refused.connack.code, OVER_QUOTA)
        self.client(None, will={"topic": "a"})
        writer.publish("in", "kept", qos=1)
        self.await_state("late", "retrying")
        self.told("delayed", "cancel", "--topic", "a", "--yes")
        self.assertEqual(reader.message().payload, b"kept")


if __name__ == "__main__":
    unittest.main()
