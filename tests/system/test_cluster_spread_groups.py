#!/usr/bin/python3
"""A busy shared group spreads over the shards of its members, and keeps every guarantee."""

import collections
import unittest

from lib.shared_group import spread
from lib.spread_case import SpreadCase

RETAIN_AS_PUBLISHED = 8


class DefaultOptions(SpreadCase):
    options = {}

    def test_a_busy_group_spreads_and_a_quiet_one_does_not(self):
        busy, quiet = self.group(), self.group()
        busy.join(4)
        quiet.join(4)
        trickle = quiet.feed(window=1, rate=50)
        feeders = [busy.feed(window=500) for _ in range(2)] + [busy.feed(qos=2, window=10)]
        busy.await_parts()
        busy.finish(*feeders)
        quiet.finish(trickle)
        self.assertEqual(quiet.queue()["parts"], 0)
        self.build_backlog(busy, 300)
        for member in busy.members:
            member.away = False
        for group in (busy, quiet):
            group.await_delivery()
            self.assert_nobody_suffered(group)


class Delivery(SpreadCase):
    def test_durable_clean_and_mixed_members_get_even_shares_and_qos_2_once(self):
        groups = {kind: self.group() for kind in ("durable", "clean", "mixed")}
        for kind, group in groups.items():
            group.join(3, durable=kind != "clean")
            group.join(2, durable=kind == "durable")
            group.join(1, durable=kind != "clean", at_home=True)
        spread(*groups.values())
        for kind, group in groups.items():
            with self.subTest(members=kind):
                names = {each.client_id for each in group.publish(200, window=2)}
                group.publish(100, qos=2)
                group.await_delivery()
                shares = [sum(message.source in names for message, _ in each.done)
                          for each in group.members]
                self.assertTrue(all(50 <= share <= 150 for share in shares), shares)
                self.assertEqual(len(group.arrivals), len(set(group.arrived())))
                self.assert_nobody_suffered(group)

    def test_messages_keep_their_flags_and_properties_on_every_path(self):
        group = self.group()
        keeps = {"options": 2 | RETAIN_AS_PUBLISHED, "props": {"subscription_identifier": 7}}
        keeping = group.join(2, **keeps) + group.join(1, durable=False, **keeps)
        group.join(2, options=1)
        spread(group)
        unchanged = {"content_type": "text/plain", "user_property": [("k", "v")]}
        props = {"message_expiry": 3600, **unchanged}
        feeders = group.publish(50, retained=1, props=props)
        group.await_delivery()
        group.leave(group.members)
        feeders += group.publish(50, retained=1, props=props)
        for member in (keeping[0], group.members[-1]):  # from their own parts, and from the others
            member.away = False
        group.await_delivery()
        names = {each.client_id for each in feeders}
        for member in group.members:
            packets = [packet for message, packet in member.done if message.source in names]
            found = {(bool(each.retain), each.qos, *each.props.get("subscription_identifier", ()))
                     for each in packets}
            self.assertEqual(found, {(True, 1, 7) if member in keeping else (False, 1)})
            for packet in packets:
                self.assertIn(packet.props["message_expiry"], range(3000, 3601))
                self.assertEqual({name: packet.props.get(name) for name in unchanged}, unchanged)


class Backlog(SpreadCase):
    def test_the_one_member_that_returns_gets_the_backlog_of_all_parts(self):
        group = self.group()
        group.join(4)
        spread(group)
        self.build_backlog(group, 1000)
        group.publish(100, qos=2)
        group.members[0].away = False
        group.await_delivery()
        self.assert_nobody_suffered(group)

    def test_a_member_that_hangs_or_never_returns_keeps_at_most_its_window(self):
        group = self.group()
        group.join(2)
        stuck = group.join(2, window=5) + group.join(1, durable=False, window=5)
        spread(group)
        group.await_delivery()
        for member in stuck:
            member.hung = True
        feeders = [group.feed(limit=1000), group.feed(limit=1000), group.feed(qos=2, limit=200)]
        group.wait(lambda: all(each.jobs for each in stuck), "each holds a message")
        group.leave(stuck[:1])
        group.finish(*feeders)
        group.await_delivery(but=5 + 5 + 10)  # the clean one may have a window from the home too
        for member in stuck[:2]:
            self.assertLessEqual(group.held_by(member), 5)
        for member in stuck:
            member.hung = member.away = False
        group.await_delivery()
        self.assert_nobody_suffered(group)

    def test_a_group_that_is_made_again_has_no_old_message(self):
        group = self.group()
        old = group.join(3)
        spread(group)
        self.build_backlog(group, 200)
        queued, before = group.queue()["queued"], self.dropped("session_ended")
        for member in old:
            self.end_session(member)
        self.await_dropped("session_ended", before + queued)
        group.members.clear()
        group.arrivals.clear()
        group.forget(group.publishers)
        group.join(3)  # in the shards of the old parts
        spread(group)
        group.publish(100)
        group.await_delivery()
        self.assertEqual(collections.Counter(each.source for each in group.arrived()),
                         {each.client_id: len(each.acknowledged) for each in group.publishers
                          if each.acknowledged})


if __name__ == "__main__":
    unittest.main()
