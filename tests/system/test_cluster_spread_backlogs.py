#!/usr/bin/python3
"""Spread groups beside slow members, other QoS levels, a hash strategy, limits and budgets."""

import collections
import unittest

from lib import mqtt_wire as wire
from lib.broker import Broker
from lib.case import quorate_only
from lib.shared_group import Group, queued_in_parts, spread
from lib.spread_case import EAGER, SpreadCase
from lib.wait import let_pass

LIMIT = 200
BUDGET = 4 << 20


def set_all(members, **habits):
    for member in members:
        vars(member).update(habits)


class Members(SpreadCase):
    def test_the_others_do_the_work_of_a_slow_member(self):
        group = self.group()
        group.join(2)
        slow = group.join(1, window=2) + group.join(1, durable=False, window=2)
        spread(group)
        group.await_delivery()
        set_all(slow, job_seconds=0.2, packets=[])
        group.publish(2000)
        group.await_delivery()
        # An even share would take each of them five minutes.
        self.assertLess(max(len(each.packets) for each in slow), 500)
        self.assert_nobody_suffered(group)

    def test_the_backlog_of_a_member_outlives_its_session(self):
        group = self.group()
        ended, staying = group.join(2)
        spread(group)
        self.build_backlog(group, 5000, window=500)
        self.end_session(ended)
        group.wait(lambda: group.queue()["members"] == 1, "the member is gone")
        queue = group.queue()
        self.assertEqual(int(queue["queued"]), 15_000)
        self.assertGreater(min(queued_in_parts(queue)), 1000, "it moved although nobody consumes")
        staying.away = False
        group.await_delivery()

    def test_expired_messages_leave_the_parts_and_are_counted(self):
        group = self.group()
        group.join(3)
        spread(group)
        self.build_backlog(group, 100)
        before = self.dropped("expired")
        for publisher in group.publish(100, props={"message_expiry": 1}):
            publisher.acknowledged.clear()
        self.await_dropped("expired", before + 300)
        group.arrivals, group.publishers = [], group.publishers[-6:]
        set_all(group.members, away=False)
        group.await_delivery()
        self.assertEqual(len(group.arrivals), 300)

    def test_qos_2_does_not_wait_for_a_backlog_of_qos_1(self):
        groups = {durable: self.group() for durable in (True, False)}
        for durable, group in groups.items():
            group.join(4, durable, window=2)
        spread(*groups.values())
        for durable, group in groups.items():
            with self.subTest(durable=durable):
                group.await_delivery()
                set_all(group.members, hung=True, job_seconds=0.02)
                group.publish(20)
                [once] = group.publish(60, publishers=1, qos=2)
                group.publish(1000)
                first = len(group.arrivals)
                set_all(group.members, hung=False)
                last = {(once.client_id, number) for number in once.acknowledged}
                group.wait(lambda: last <= set(group.arrivals), "QoS 2 arrives")
                set_all(group.members, job_seconds=0)
                self.assertLess(max(map(group.arrivals.index, last)) - first, 1500)
                group.await_delivery()

    def test_qos_0_reaches_the_members_that_are_connected(self):
        group = self.group()
        group.join(3)
        group.join(2, durable=False)
        spread(group)
        publisher = self.client(self.nodes[0])

        def send(name, numbers):
            publisher.send(b"".join(wire.publish(f"{group.name}/0", f"{name} {number}")
                                    for number in numbers))

        def arrived(name):
            return sorted(number for each, number in list(group.arrivals) if each == name)

        def deliver(name):
            send(name, range(300))
            group.wait(lambda: len(arrived(name)) >= 300, lambda: f"not {len(arrived(name))}")
            self.assertEqual(arrived(name), list(range(300)))
        deliver("all")
        self.assertTrue(all(("all" in dict(each.messages())) for each in group.members))
        group.leave(group.members[1:])
        group.wait(lambda: group.queue()["members"] == 3, "the clean members are gone")
        # QoS 1 is neither lost nor early, so it tells when every shard knows who has left.
        group.publish(100)
        group.await_delivery()
        deliver("one")

    def test_a_member_of_qos_0_gets_nothing_after_its_unsuback(self):
        group = self.group()
        group.join(2, options=1)
        spread(group)
        publisher = self.client(self.nodes[0])
        for lap in range(10):
            leaver = self.client(self.nodes[lap % 3])
            leaver.subscribe(group.filter, qos=0)
            for number in range(10):
                publisher.publish(f"{group.name}/0", f"before {number}", qos=1)
            leaver.unsubscribe(group.filter)
            publisher.send(b"".join(wire.publish(f"{group.name}/0", f"lap{lap} {number}", qos=1,
                                                 packet_id=1000 + number) for number in range(20)))
            self.assertEqual({publisher.expect(wire.PUBACK).code for _ in range(20)}, {0})
        owed = {(f"lap{lap}", number) for lap in range(10) for number in range(20)}
        group.wait(lambda: owed <= set(group.arrivals), lambda: owed - set(group.arrivals))


class HashStrategy(SpreadCase):
    options = {**EAGER, "shared.strategy": "hash_clientid"}

    def test_each_publisher_has_one_member_and_its_order(self):
        group = self.group()
        group.join(3, window=20)
        group.join(2, durable=False, window=20)
        spread(group)
        # A SUBACK waits for the group's route, so every owner has the parts after it.
        group.join(1, at_home=True, window=20)
        group.await_delivery()
        set_all(group.members, packets=[])
        feeders = [group.feed(limit=300, qos=1 + number % 4 // 3) for number in range(16)]
        group.finish(*feeders)
        group.await_delivery()
        streams = collections.defaultdict(list)
        for member in group.members:
            for name, number in member.messages():
                streams[name, member].append(number)
        self.assertCountEqual([name for name, _ in streams], [each.client_id for each in feeders])
        self.assertGreater(len({member for _, member in streams}), 1)
        for (name, _), numbers in streams.items():
            self.assertEqual(numbers, list(range(1, 301)), name)
        group.leave(group.members[1:])
        group.publish(100, publishers=8)
        group.await_delivery()


class PacedCase(SpreadCase):
    def assert_paces(self, group, **options):
        """Publishers that outrun the members are slowed, and nothing is refused or dropped."""
        set_all(group.members, job_seconds=0.005)
        before = self.total("quorate_publish_paced_total")
        dropped = self.total("quorate_publish_dropped_total")
        feeders = [group.feed(window=20, **options) for _ in range(3)]
        group.wait(lambda: group.refused()
                   or self.total("quorate_publish_paced_total") > before + 1000, "pacing")
        group.finish(*feeders)
        set_all(group.members, job_seconds=0)
        group.await_delivery()
        self.assert_nobody_suffered(group)
        self.assertEqual(self.total("quorate_publish_dropped_total"), dropped)


class Limits(PacedCase):
    options = {**EAGER, "mqtt.max_queued_messages": LIMIT}

    def setUp(self):
        super().setUp()
        self.workers = self.group()
        self.workers.join(3, window=10)
        spread(self.workers)
        self.workers.await_delivery()

    def test_a_slow_group_paces_and_a_hung_one_refuses(self):
        group = self.workers
        self.assert_paces(group)
        set_all(group.members, hung=True)
        before = self.dropped("refused")
        accepted = sum(len(each.acknowledged) for each in group.publish(3 * LIMIT))
        self.assertIn(accepted, range(3 * LIMIT, 2 * 3 * LIMIT + 3 * 10 + 1))
        self.await_dropped("refused", before + group.refused())
        set_all(group.members, hung=False)
        group.await_delivery()

    def test_a_full_group_without_a_connected_member_drops_and_keeps_the_newest(self):
        group = self.workers
        group.leave(group.members)
        before = self.dropped("queue_messages")
        [feeder] = group.publish(9 * LIMIT, publishers=1)
        self.assertEqual(group.refused(), 0)
        dropped = 9 * LIMIT - int(group.queue()["queued"])
        self.assertIn(dropped, range(3 * LIMIT, 6 * LIMIT + 1))
        self.await_dropped("queue_messages", before + dropped)
        group.members[0].away = False
        group.await_delivery(but=dropped)
        self.assertLess(max(number for _, number in group.missing()), feeder.sequence - LIMIT)


class Budget(PacedCase):
    options = {**EAGER, "limits.queue_disk_bytes": BUDGET}

    def test_parts_that_are_each_small_against_the_budget_pace_together(self):
        group = self.group()
        group.join(6, window=10)
        spread(group)
        self.assert_paces(group, padding=4000)
        self.assertFalse([line for node in self.nodes for line in node.lines
                          if "event=queue_capped" in line])


@quorate_only
class OneNode(unittest.TestCase):
    def test_a_group_stays_whole(self):
        broker = Broker({**EAGER, "cluster.shards": 8})
        self.addCleanup(broker.stop)
        group = Group([broker.start()], "alone")
        self.addCleanup(group.stop)
        group.join(3)
        feeder = group.feed(window=1, pace=0.02)
        let_pass(3)
        group.finish(feeder)
        group.await_delivery()
        self.assertEqual(group.queue()["parts"], 0)
        self.assertEqual(broker.metric("quorate_shared_groups_spread"), 0)


if __name__ == "__main__":
    unittest.main()
