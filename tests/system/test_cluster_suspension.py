#!/usr/bin/python3
"""Subscriptions that lose their right, on three nodes."""

import unittest

from lib.nodes import MOVE_DEADLINE
from lib.suspension_cases import HookCase, HookCases, RuleCases, SuspensionCase, numbers, texts
from lib.wait import wait_until


class Rules(RuleCases, SuspensionCase):
    count = 3

    def test_suspended_messages_survive_the_loss_of_each_node(self):
        self.subscribed().disconnect()
        self.deny()

        def connected():
            client = self.attempt(None, self.name, -1, clean=False, props={"session_expiry": 3600})
            client.deadline = MOVE_DEADLINE
            return client.connack.code == 0 and client
        reader = connected()
        self.send(numbers(60))
        self.assert_only_others_pass(reader)
        for node in self.nodes:
            node.kill()
            node.launch()
            self.nodes.await_ready()
        reader = wait_until(connected, "the session's shard has a leader", MOVE_DEADLINE)
        self.allow()
        self.assertEqual([each for each in texts(reader.until("59")) if each != "other"],
                         numbers(59))


class Hook(HookCases, HookCase):
    count = 3


if __name__ == "__main__":
    unittest.main()
