#!/usr/bin/python3
"""The judge notices what it is for: histories that are wrong in one thing each.

A checker that cannot fail proves nothing. Each test takes a sound history and breaks one promise.
"""

import json
import os
import sys
import unittest

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path[:0] = [HERE, os.path.join(HERE, "..", "system")]
# pylint: disable=wrong-import-position
import check
from judge import reading
from judge.delivery import matches


class Forger:
    """Writes a history, `step` seconds for each line."""

    def __init__(self, step=1.0):
        self.lines, self.now, self.number, self.step = [], 0.0, 0, step

    def add(self, number, event, client, operation, **details):
        self.now += self.step
        self.lines.append(json.dumps([number, event, self.now, client, operation, details]))

    def note(self, client, what, **details):
        self.add(0, "note", client, what, **details)

    def invoke(self, client, operation, **details):
        self.number += 1
        self.add(self.number, "invoke", client, operation, **details)
        return self.number

    def done(self, client, operation, answer=None, **details):
        """An operation with its success."""
        number = self.invoke(client, operation, **details)
        self.add(number, "ok", client, operation, **(answer or {}))
        return number

    def connect(self, client, connection=1, node=1, durable=True, session=None, **details):
        return self.done(client, "connect", connection=connection, node=node, durable=durable,
                         session=session or client, **details)

    def subscribe(self, client, *filters, qos=2, connection=1, durable=True):
        self.done(client, "subscribe", {"granted": [qos] * len(filters)}, filters=filters, qos=qos,
                  connection=connection, durable=durable)

    def publish(self, client, payload, topic="c/0", qos=2, connection=1, code=0, **details):
        self.done(client, "publish", {"code": code, "connection": connection}, topic=topic,
                  qos=qos, payload=payload, connection=connection, **details)

    def seen(self, client, payload, topic="c/0", qos=2, connection=1, **details):
        self.add(0, "seen", client, "message", topic=topic, payload=payload, qos=qos,
                 connection=connection, **details)

    def problems(self, strict=False):
        self.note("load", "end", owed=[])
        return check.judge(reading.Run(self.lines), strict)[0]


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
        self.found("M1")

    def test_what_was_not_acknowledged_may_be_lost(self):
        self.sound().invoke("p", "publish", topic="c/0", qos=2, payload="p 4", connection=1)
        self.found("", 0)

    def test_what_was_sent_before_suback_was_read_may_be_missed(self):
        forger = self.sound()
        number = forger.invoke("t", "subscribe", filters=["c/0"], qos=2, connection=1,
                               durable=True)
        forger.publish("p", "p 4")
        forger.seen("s", "p 4")
        forger.add(number, "ok", "t", "subscribe", granted=[2])
        self.found("", 0)

    def test_a_memory_session_that_was_lost_owes_nothing_and_one_that_lived_owes_all(self):
        forger = self.sound(durable=False)
        forger.publish("p", "p 4")
        self.found("M1")
        forger = self.sound(durable=False)
        forger.publish("p", "p 4")
        forger.note("s", "lost", connection=1)
        self.found("", 0)

    def test_a_session_that_is_gone_is_told(self):
        self.sound().note("s", "session lost", connection=2)
        self.found("M1")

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
            self.found("M2", count)

    def test_a_group_that_misses_a_message_has_lost_it(self):
        forger = self.sound()
        forger.subscribe("m1", "$share/g/c/+")
        forger.publish("p", "p 4")
        forger.seen("s", "p 4")
        self.found("M1")

    def test_a_group_in_memory_is_owed_all_while_its_leader_and_its_members_live(self):
        for elections, ended, qos, count in ((False, False, 2, 1), (False, True, 2, 0),
                                             (False, True, 1, 1), (True, False, 1, 0)):
            forger = self.sound()
            forger.subscribe("m1", "$share/g/c/1", durable=False)
            forger.subscribe("m2", "$share/g/c/1", durable=False)
            forger.note("fault", "begin", name="some", nodes=[1])
            forger.publish("p", "p 4", "c/1", qos)
            forger.seen("s", "p 4", "c/1", qos)
            if ended:
                forger.note("m2", "lost", connection=1)
            forger.note("fault", "end")
            forger.note("fault", "recovered", elections=elections)
            problems = [each for each in self.forger.problems() if each.startswith("M")]
            self.assertEqual(bool(problems), bool(count), problems)

    def test_qos_2_that_comes_twice_is_found_and_qos_1_is_not(self):
        self.sound().seen("s", "p 3")
        self.found("M2")
        self.forger = forger = Forger()
        forger.connect("p")
        forger.subscribe("s", "c/+")
        forger.publish("p", "p 1", qos=1)
        forger.seen("s", "p 1", qos=1)
        forger.seen("s", "p 1", qos=1)
        self.found("", 0)

    def test_qos_2_is_counted_for_each_session(self):
        for durable, connection, wrong in ((True, 2, 1), (False, 1, 1), (False, 2, 0)):
            self.sound(durable).seen("s", "p 3", connection=connection)
            self.found("M2", wrong)

    def test_what_was_never_sent_or_to_another_topic_is_found(self):
        self.sound().seen("s", "p 9")
        self.found("M2")
        self.sound().seen("t", "p 1", topic="c/1")
        self.found("M2")

    def test_disorder_of_one_publisher_and_topic_is_found(self):
        forger = self.sound()
        forger.publish("p", "p 4")
        forger.publish("p", "p 5")
        forger.seen("s", "p 5")
        forger.seen("s", "p 4")
        self.found("M3")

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
        self.found("M4")

    def test_a_message_sent_after_unsuback_must_not_come(self):
        for late, count in ((True, 1), (False, 0)):
            forger = self.sound()
            if late:
                forger.done("s", "unsubscribe", filters=["c/+"], connection=1)
            forger.publish("p", "p 4")
            forger.seen("s", "p 4")
            self.found("M4", count)


class Stories(Forged):
    def read(self, value):
        self.forger.done("r", "read", {"value": value}, topic="r/0", node=1, connection=1)

    def test_an_older_retained_value_after_a_newer_one_is_found(self):
        for last, count in (("w 1", 1), ("w 2", 0)):
            self.forger = forger = Forger()
            forger.connect("w")
            for n in (1, 2):
                forger.publish("w", f"w {n}", "r/0", 1, retain=True)
                self.read(f"w {n}")
            self.read(last)
            self.found("M5", count)

    def test_a_write_without_an_answer_may_be_seen_later_but_not_undone(self):
        for last, count in (("w 2", 0), ("w 1", 1)):
            self.forger = forger = Forger()
            forger.connect("w")
            forger.publish("w", "w 1", "r/0", 1, retain=True)
            number = forger.invoke("w", "publish", topic="r/0", qos=1, payload="w 2",
                                   connection=1, retain=True)
            forger.add(number, "info", "w", "publish")
            self.read("w 1")
            self.read("w 2")
            self.read(last)
            self.found("M5", count)

    def test_nothing_retained_where_something_must_be(self):
        self.forger.note("r", "nothing retained", topic="r/0", node=2)
        self.found("M5")

    def mortal(self, times, *notes):
        forger = self.forger = Forger()
        forger.connect("wills")
        forger.connect("m", will={"topic": "w/m", "payload": "m will", "qos": 2})
        for note in notes:
            forger.note("m", note, connection=1)
        for _ in range(times):
            forger.seen("wills", "m will", "w/m")
        return [each.split(":")[0] for each in forger.problems()]

    def test_a_lost_connection_has_one_will_and_one_that_left_has_none(self):
        self.assertEqual(self.mortal(1, "lost"), [])
        self.assertEqual(self.mortal(0, "lost"), ["M6"])
        self.assertEqual(self.mortal(2, "lost"), ["M2", "M6"])
        self.assertEqual(self.mortal(0, "disconnect", "lost"), [])
        self.assertEqual(self.mortal(1, "disconnect", "lost"), ["M6"])
        self.assertEqual(self.mortal(1), ["M6"])

    def test_who_comes_back_within_the_delay_has_no_will(self):
        for times, count in ((0, 0), (1, 1)):
            self.forger = forger = Forger()
            will = {"topic": "w/m", "payload": "m will", "qos": 2, "props": {"will_delay": 20}}
            forger.connect("m", will=will)
            forger.note("m", "lost", connection=1)
            forger.connect("m", 2)
            for _ in range(times):
                forger.seen("wills", "m will", "w/m")
            self.found("M6", count)

    def test_what_the_older_owner_sends_after_the_newer_ones_connack_counts_for_nothing(self):
        for seen, count in ((True, 1), (False, 0)):
            self.forger = forger = Forger()
            forger.connect("tk#1", session="tk")
            forger.connect("tk#2", session="tk")
            number = forger.invoke("tk#1", "publish", topic="k/tk", qos=1, payload="old",
                                   connection=1)
            forger.add(number, "info", "tk#1", "publish")
            if seen:
                forger.seen("fights", "old", "k/tk", 1)
            self.found("M7", count)


class Expiry(Forged):
    def test_a_session_is_there_in_time_and_gone_when_it_is_over(self):
        for seconds, present, wrong in ((1, True, 0), (1, False, 1), (30, False, 0),
                                        (30, True, 1), (8, True, 0), (8, False, 0)):
            with self.subTest(seconds=seconds, present=present):
                forger = self.forger = Forger()
                forger.connect("s", expiry=5)
                forger.note("s", "lost", connection=1)
                forger.now += seconds
                number = forger.invoke("s", "connect", connection=2, node=1, durable=True,
                                       session="s", expiry=5)
                forger.add(number, "ok", "s", "connect", present=present)
                self.found("M8", wrong)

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
                self.found("M8", wrong)


class Reading(unittest.TestCase):
    def test_a_history_that_makes_no_sense_is_refused(self):
        begin = '[1,"invoke",1.0,"p","publish",{"payload":"a","topic":"t","qos":1}]'
        for lines in ([begin, begin], ['[1,"ok",1.0,"p","publish",{}]'], ["not json"],
                      [begin, begin.replace("[1", "[2")]):
            with self.assertRaises(ValueError):
                reading.Run(lines)

    def test_filters_match_as_the_standard_says(self):
        for topic_filter, topic, fits in (("a/+", "a/b", True), ("a/#", "a", True),
                                          ("a/#", "a/b/c", True), ("a/+", "a/b/c", False),
                                          ("a", "b", False), ("a/b", "a", False)):
            self.assertEqual(matches(topic_filter, topic), fits, (topic_filter, topic))


if __name__ == "__main__":
    unittest.main()
