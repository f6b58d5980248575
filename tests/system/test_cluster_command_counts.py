#!/usr/bin/python3
"""Groups and retained messages take few commands, with the default number of shards."""

import unittest

from lib.shared_group import spread
from lib.spread_case import EAGER, SpreadCase
from lib.wait import wait_until, wait_until_still

PATIENCE = 90


class CountedCase(SpreadCase):
    def commands(self):
        """Those that one replica has applied, once all have caught up."""
        def applied():
            return self.total("quorate_raft_commands_total")
        wait_until_still(applied, "the nodes are idle", 0.5, PATIENCE)
        return applied() / len(self.nodes)


class Retained(CountedCase):
    options = {"cluster.shards": 64, "node.workers": 1}

    def commands_for(self, topics, devices=5):
        """Each device subscribes once, and must get each message once."""
        before = self.commands()
        for number in range(devices):
            device = self.durable(self.nodes[number % 3])
            device.subscribe(self.topic("+"), qos=1)
            self.assertEqual(sorted(device.message().topic for _ in topics), sorted(topics))
        return (self.commands() - before) / devices

    def test_a_durable_session_reads_many_shards_with_a_command_for_each_worker(self):
        topics = [self.topic(str(number)) for number in range(40)]
        writer = self.client(self.nodes[0])
        for topic in topics:
            self.assertLess(writer.publish(topic, "x", 1, retain=True).code, 0x80)
        # The topics are in about 30 shards. A busy node may answer for them in several turns.
        wait_until(lambda: self.commands_for(topics) < 20, "few commands", PATIENCE)


class Groups(CountedCase):
    options = EAGER

    def test_a_backlog_is_handed_out_in_runs(self):
        group = self.group()
        group.join(3)
        spread(group)
        self.build_backlog(group, 1000)
        before = self.commands()
        for member in group.members:
            member.away = False
        group.await_delivery()
        # Members acknowledge one by one, which may take a command each.
        self.assertLess(self.commands() - before, 3000)
        self.assert_nobody_suffered(group)

    def test_members_get_even_shares_of_many_topics(self):
        group = self.group()
        group.join(5)
        spread(group)
        feeders = group.publish(3000, topics=3000, window=8)
        group.await_delivery()
        names = {each.client_id for each in feeders}
        shares = [sum(message.source in names for message, _ in each.done)
                  for each in group.members]
        self.assertTrue(all(1200 <= share <= 2400 for share in shares), shares)
        self.assert_nobody_suffered(group)


if __name__ == "__main__":
    unittest.main()
