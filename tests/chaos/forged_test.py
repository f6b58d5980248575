#!/usr/bin/python3
"""The judge notices what it is for: histories that are wrong in one thing each.

A checker that cannot fail proves nothing. Each test takes a sound history and breaks one promise.
"""

import unittest

from forger import Forger
from lib import mqtt_wire as wire
from lib.workload.ledger import matches
from lib.workload.publishers import Publisher
from lib.workload.site import Site
from lib.workload.specs import Source


class Forged(unittest.TestCase):
    def setUp(self):
        self.forger = Forger()

    def sound(self, durable=True):
        """A publisher and a subscriber, three messages delivered."""
        forger = self.forger = Forger()
        forger.connect("p")
        forger.connect("s", durable=durable)
        forger.subscribe("s", "c/+", durable=durable)
        for n in (1, 2, 3):
            forger.publish("p", f"p {n}")
            forger.seen("s", f"p {n}")
        return forger

    def found(self, prefix, count=1):
        problems = self.forger.problems()
        self.assertEqual([each.split(":")[0] for each in problems], [prefix] * count, problems)


class Delivery(Forged):
    def test_a_sound_history_has_no_problems(self):
        self.assertEqual(self.sound().problems(), [])

    def test_an_acknowledged_message_that_never_came_is_lost(self):
        self.sound().publish("p", "p 4")
        self.found("lost")

    def test_what_was_not_acknowledged_may_be_lost(self):
        self.sound().send("p", "p 4")
        self.found("", 0)

    def test_what_was_sent_before_suback_was_read_may_be_missed(self):
        forger = self.sound()
        stay = forger.subscribe("t", "c/0")
        forger.publish("p", "p 4")
        forger.seen("s", "p 4")
        stay.subscribed = forger.tick()
        self.found("", 0)

    def test_a_memory_session_that_was_lost_owes_nothing_and_one_that_lived_owes_all(self):
        forger = self.sound(durable=False)
        forger.publish("p", "p 4")
        self.found("lost")
        forger = self.sound(durable=False)
        forger.publish("p", "p 4")
        forger.lose("s")
        self.found("", 0)

    def test_a_session_that_is_gone_is_told(self):
        self.sound().lose("s")
        self.forger.connect("s", resumed=False)
        self.found("session")

    def test_a_group_gets_each_message_once_among_its_members(self):
        for again, count in (("m2", 1), (None, 0)):
            forger = self.sound()
            forger.subscribe("m1", "$share/g/c/+")
            forger.subscribe("m2", "$share/g/c/+")
            forger.publish("p", "p 4")
            forger.seen("s", "p 4")
            forger.seen("m1", "p 4")
            if again:
                forger.seen(again, "p 4")
            self.found("duplicate", count)

    def test_a_group_that_misses_a_message_has_lost_it(self):
        forger = self.sound()
        forger.subscribe("m1", "$share/g/c/+")
        forger.publish("p", "p 4")
        forger.seen("s", "p 4")
        self.found("lost")

    def test_a_group_in_memory_is_owed_all_but_the_qos_2_of_a_member_that_ended(self):
        for ended, qos, count in ((False, 2, 1), (True, 2, 0), (True, 1, 1), (False, 1, 1)):
            forger = self.sound()
            forger.subscribe("m1", "$share/g/c/1", durable=False)
            forger.subscribe("m2", "$share/g/c/1", durable=False)
            forger.begin("some")
            forger.publish("p", "p 4", "c/1", qos)
            forger.seen("s", "p 4", "c/1", qos)
            if ended:
                forger.lose("m2")
            forger.heal()
            problems = [each for each in self.forger.problems() if each.startswith("lost")]
            self.assertEqual(bool(problems), bool(count), problems)

    def test_qos_2_that_comes_twice_is_found_and_qos_1_is_not(self):
        self.sound().seen("s", "p 3")
        self.found("duplicate")
        self.forger = forger = Forger()
        forger.connect("p")
        forger.subscribe("s", "c/+")
        forger.publish("p", "p 1", qos=1)
        forger.seen("s", "p 1", qos=1)
        forger.seen("s", "p 1", qos=1)
        self.found("", 0)

    def test_qos_2_is_counted_for_each_session(self):
        for durable, connection, wrong in ((True, 2, 1), (False, 1, 1), (False, 2, 0)):
            forger = self.sound(durable)
            if connection == 2:
                forger.lose("s")
                forger.connect("s", durable=durable)
            forger.seen("s", "p 3")
            self.found("duplicate", wrong)

    def test_what_was_never_sent_or_to_another_topic_is_found(self):
        self.sound().seen("s", "p 9")
        self.found("client")
        self.sound().seen("t", "p 1", topic="c/1")
        self.found("client")

    def test_disorder_of_one_publisher_and_topic_is_found(self):
        forger = self.sound()
        forger.publish("p", "p 4")
        forger.publish("p", "p 5")
        forger.seen("s", "p 5")
        forger.seen("s", "p 4")
        self.found("order")

    def test_order_among_topics_is_nobodys_promise(self):
        forger = self.sound()
        forger.publish("p", "p 4")
        forger.publish("p", "p 5", topic="c/1")
        forger.seen("s", "p 5", topic="c/1")
        forger.seen("s", "p 4")
        self.found("", 0)

    def test_told_that_nobody_subscribes_although_somebody_does(self):
        forger = self.sound()
        forger.publish("p", "p 4", code=0x10)
        forger.seen("s", "p 4")
        self.found("unmatched")

    def test_a_message_sent_after_unsuback_must_not_come(self):
        for late, count in ((True, 1), (False, 0)):
            forger = self.sound()
            if late:
                forger.unsubscribe("s")
            forger.publish("p", "p 4")
            forger.seen("s", "p 4")
            self.found("barrier", count)


class Stories(Forged):
    def test_an_older_retained_value_after_a_newer_one_is_found(self):
        for last, count in (("w 1", 1), ("w 2", 0)):
            self.forger = forger = Forger()
            forger.connect("w")
            for n in (1, 2):
                forger.publish("w", f"w {n}", "r/0", 1, retain=True)
                forger.read(f"w {n}")
            forger.read(last)
            self.found("retained", count)

    def test_a_write_without_an_answer_may_be_seen_later_but_not_undone(self):
        for last, count in (("w 2", 0), ("w 1", 1)):
            self.forger = forger = Forger()
            forger.connect("w")
            forger.publish("w", "w 1", "r/0", 1, retain=True)
            forger.send("w", "w 2", "r/0", 1, retain=True)
            forger.read("w 1")
            forger.read("w 2")
            forger.read(last)
            self.found("retained", count)

    def test_nothing_retained_where_something_must_be(self):
        self.forger.read(None)
        self.found("retained")

    def mortal(self, times, *notes):
        forger = self.forger = Forger()
        forger.subscribe("wills", "w/+")
        stay = forger.connect("m", will="m 1")
        for note in notes:
            setattr(stay, {"lost": "ended", "disconnect": "left"}[note], forger.tick())
        for _ in range(times):
            forger.seen("wills", "m 1", "w/m")
        return [each.split(":")[0] for each in forger.problems()]

    def test_a_lost_connection_has_one_will_and_one_that_left_has_none(self):
        self.assertEqual(self.mortal(1, "lost"), [])
        self.assertEqual(self.mortal(0, "lost"), ["lost"])
        self.assertEqual(self.mortal(2, "lost"), ["duplicate"])
        self.assertEqual(self.mortal(0, "disconnect", "lost"), [])
        self.assertEqual(self.mortal(1, "disconnect", "lost"), ["will"])
        self.assertEqual(self.mortal(1), ["will"])

    def test_who_comes_back_within_the_delay_has_no_will(self):
        for times, count in ((0, 0), (1, 1)):
            self.forger = forger = Forger()
            forger.subscribe("wills", "w/+")
            forger.connect("m", will="m 1", will_delay=20)
            forger.lose("m")
            forger.connect("m")
            for _ in range(times):
                forger.seen("wills", "m 1", "w/m")
            self.found("will", count)

    def test_what_the_older_owner_sends_after_the_newer_ones_connack_counts_for_nothing(self):
        for seen, count in ((True, 1), (False, 0)):
            self.forger = forger = Forger()
            forger.connect("tk#1", session="tk")
            forger.connect("tk#2", session="tk")
            forger.send("tk#1", "old 1", "k/tk", 1)
            if seen:
                forger.seen("fights", "old 1", "k/tk", 1)
            self.found("takeover", count)


class Expiry(Forged):
    def test_a_session_is_there_in_time_and_gone_when_it_is_over(self):
        for seconds, present, wrong in ((1, True, 0), (1, False, 1), (30, False, 0),
                                        (30, True, 1), (8, True, 0), (8, False, 0)):
            with self.subTest(seconds=seconds, present=present):
                forger = self.forger = Forger()
                forger.connect("s", expiry=5)
                forger.lose("s")
                forger.now += seconds
                forger.connect("s", expiry=5, resumed=present)
                self.found("session", wrong)

    def test_a_message_comes_to_who_is_there_and_not_long_after_it_expired(self):
        for seconds, wrong in ((0, 0), (30, 1), (None, 1)):
            with self.subTest(seconds=seconds):
                forger = self.forger = Forger()
                forger.connect("p")
                forger.connect("s")
                forger.subscribe("s", "c/+")
                forger.publish("p", "p 1", qos=1, expiry=4)
                forger.now += seconds or 2
                if seconds is not None:
                    forger.seen("s", "p 1", qos=1)
                self.found("expiry", wrong)


class Reading(Forged):
    def test_a_history_that_makes_no_sense_is_refused(self):
        self.assertRaises(ValueError, self.sound().send, "p", "p 1")
        publisher = Publisher(Source("p", "c"), Site([None]))
        publisher.make()
        for answer in wire.acknowledge(wire.PUBACK, 2), wire.acknowledge(wire.PUBREC, 1):
            self.assertRaises(AssertionError, publisher.take, wire.parse(answer))

    def test_filters_match_as_the_standard_says(self):
        for topic_filter, topic, fits in (("a/+", "a/b", True), ("a/#", "a", True),
                                          ("a/#", "a/b/c", True), ("a/+", "a/b/c", False),
                                          ("a", "b", False), ("a/b", "a", False)):
            self.assertEqual(matches(topic_filter, topic), fits, (topic_filter, topic))


if __name__ == "__main__":
    unittest.main()
