#!/usr/bin/python3
"""Spread groups beside slow members, other QoS levels, a hash strategy, limits and budgets."""

import collections
import time
import unittest

from lib import mqtt_wire as wire
from lib.broker import Broker
from lib.case import quorate_only
from lib.shared_group import Group, spread
from lib.spread_case import EAGER, SpreadCase
from lib.wait import let_pass, wait_until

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
        set_all(slow, job_seconds=0.2)
        group.publish(1000)
        group.await_delivery()
        # An even share would take each of them minutes.
        self.assertLess(max(len(each.done) for each in slow), 500)
        self.assert_nobody_suffered(group)

    def test_the_backlog_of_a_member_outlives_its_session(self):
        group = self.group()
        ended, staying = group.join(2)
        spread(group)
        self.build_backlog(group, 3000, window=500)
        self.end_session(ended)
        group.wait(lambda: group.queue()["members"] == 1, "the member is gone")
        self.assertEqual(group.queue()["queued"], 9000)
        self.assertGreater(min(group.in_parts()), 1000, "it moved although nobody consumes")
        staying.away = False
        group.await_delivery()

    def test_expired_messages_leave_the_parts_and_are_counted(self):
        group = self.group()
        group.join(3)
        spread(group)
        self.build_backlog(group, 100)
        before = self.dropped("expired")
        group.forget(group.publish(100, expiry=1, expiring=1))
        self.await_dropped("expired", before + 300)
        arrived = len(group.arrivals)
        set_all(group.members, away=False)
        group.await_delivery()
        self.assertEqual(len(group.arrivals), arrived + 300)

    def test_qos_0_reaches_the_members_that_are_connected(self):
        group = self.group()
        group.join(3)
        group.join(2, durable=False)
        spread(group)
        publisher = self.client(self.nodes[0])

        def send(name, numbers):
            publisher.send(b"".join(wire.publish(f"{group.name}/0", group.payload(name, number, 0))
                                    for number in numbers))

        def arrived(name):
            return sorted(each.number for each in group.arrived() if each.source == name)

        def deliver(name):
            send(name, range(300))
            group.wait(lambda: len(arrived(name)) >= 300, lambda: f"not {len(arrived(name))}")
            self.assertEqual(arrived(name), list(range(300)))
        deliver("all")
        self.assertTrue(all(any(message.source == "all" for message, _ in each.done)
                            for each in group.members))
        group.leave(group.members[1:])
        group.wait(lambda: group.queue()["members"] == 3, "the clean members are gone")
        # QoS 1 is neither lost nor early, so it tells when every shard knows who has left.
        group.publish(100)
        group.await_delivery()
        deliver("one")


class HashStrategy(SpreadCase):
    options = {**EAGER, "shared.strategy": "hash_clientid"}

    def test_each_publisher_has_one_member_and_its_order(self):
        group = self.group()
        group.join(3)
        group.join(2, durable=False)
        spread(group)
        # A SUBACK waits for the group's route, so every owner has the parts after it.
        group.join(1, at_home=True)
        group.await_delivery()
        for member in group.members:
            member.done.clear()
        publishers = [self.client(self.nodes[n % 3], f"hashed{n}") for n in range(10)]
        # A lap fits every member's room, so none can be passed over for being slow.
        for lap in range(10):
            owed = len(group.arrivals) + 3 * len(publishers)
            qos = 2 if lap % 3 == 2 else 1
            for publisher in publishers:
                for number in range(3 * lap, 3 * lap + 3):
                    publisher.publish(f"{group.name}/0",
                                      group.payload(publisher.client_id, number, qos), qos=qos)
            group.wait(lambda: len(group.arrivals) >= owed, "the lap arrives")
        streams = collections.defaultdict(list)
        for member in group.members:
            for message, _ in member.done:
                streams[message.source, member].append(message.number)
        self.assertEqual(list(streams.values()), [list(range(30))] * len(publishers))
        self.assertGreater(len({member for _, member in streams}), 1)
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
        began = time.monotonic()

        def paced():
            count = self.total("quorate_publish_paced_total") - before
            if not count:  # a slow server outruns only slower members
                set_all(group.members, job_seconds=0.005 + (time.monotonic() - began) / 1000)
            return group.refused() or count > 1000
        group.wait(paced, "pacing")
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

        def refused():
            return self.total("quorate_publish_refused_total", reason="queue_full")
        before = refused()
        accepted = sum(len(each.acknowledged) for each in group.publish(3 * LIMIT))
        # Twice the limit, and for each member a window from its part and one from the home.
        self.assertIn(accepted, range(3 * LIMIT, 2 * 3 * (LIMIT + 10) + 1))
        wait_until(lambda: refused() == before + group.refused(), "the refusals are counted")
        set_all(group.members, hung=False)
        group.await_delivery()

    def test_a_full_group_without_a_connected_member_drops_and_keeps_the_newest(self):
        group = self.workers
        group.leave(group.members)
        before = self.dropped("queue_messages")
        [feeder] = group.publish(9 * LIMIT, publishers=1)
        self.assertEqual(group.refused(), 0)
        dropped = 9 * LIMIT - group.queue()["queued"]
        self.assertIn(dropped, range(3 * LIMIT, 6 * LIMIT + 1))
        self.await_dropped("queue_messages", before + dropped)
        group.members[0].away = False
        group.await_delivery(but=dropped)
        self.assertLess(max(each.number for each in group.missing()), feeder.made - 1 - LIMIT)


class Saturation(SpreadCase):
    options = Limits.options

    def test_qos_2_arrives_while_qos_1_keeps_every_part_busy(self):
        groups = {durable: self.group() for durable in (True, False)}
        for durable, group in groups.items():
            group.join(3, durable, window=4)
        spread(*groups.values())
        for durable, group in groups.items():
            with self.subTest(durable=durable):
                set_all(group.members, job_seconds=0.01)
                feeders = [group.feed(window=50) for _ in range(3)]
                group.wait(lambda: min(group.in_parts(), default=0) > LIMIT // 4, "a backlog")
                [once] = group.publish(60, publishers=1, qos=2)
                owed = set(once.acknowledged)
                self.assertEqual(len(owed), 60)
                group.wait(lambda: owed <= set(group.arrived()), "QoS 2 arrives")
                set_all(group.members, job_seconds=0)
                group.finish(*feeders)
                group.await_delivery()


class Budget(PacedCase):
    options = {**EAGER, "limits.queue_disk_bytes": BUDGET}

    def test_parts_that_are_each_small_against_the_budget_pace_together(self):
        group = self.group()
        group.join(6, window=10)
        spread(group)
        self.assert_paces(group, size=4000)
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
        feeder = group.feed(window=1, rate=50)
        let_pass(3)
        group.finish(feeder)
        group.await_delivery()
        self.assertEqual(group.queue()["parts"], 0)
        self.assertEqual(broker.metric("quorate_shared_groups_spread"), 0)


if __name__ == "__main__":
    unittest.main()
