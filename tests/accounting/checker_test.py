"""The checker on forged histories: each rule finds its fault, and passes what is allowed."""

import unittest

from lib.workload.checker import GUARANTEES, Checker, listed_reasons
from lib.workload.history import NEVER, Delivery, History, Message, Outage, Request, Stay
from lib.workload.specs import Reader, Subscription

SUBSCRIBED, SENT, ARRIVED, EVENT, RELEASED, END = 1, 10, 20, 30, 50, 100
REASONS = frozenset({"expired", "too_large", "session_ended", "denied"})


class Forged(unittest.TestCase):
    def setUp(self):
        self.history, self.readers = History(), []
        self.history.released, self.history.counters_died = RELEASED, -NEVER

    def publish(self, count, qos=1, topic="f/0", sent=SENT, acknowledged=True, **fields):
        return [self.history.add(Message("p", len(self.history.messages), topic, qos, sent,
                                         acknowledged, **fields)) for _ in range(count)]

    def reader(self, subscribed=SUBSCRIBED, ended=NEVER, **fields):
        """The stay of a new reader, on a node of its own."""
        self.readers.append(Reader(f"r{len(self.readers)}", **fields))
        stay = Stay(len(self.readers), subscribed, subscribed, ended)
        self.history.stays[self.readers[-1].name].append(stay)
        return stay

    def deliver(self, stay, messages, at=ARRIVED, replayed=False, answered=True):
        stay.deliveries += [Delivery(each, at, each.qos, replayed, answered) for each in messages]

    def expect(self, kind, *rules, listed=REASONS):
        self.history.subscriptions = [Subscription("s", "f", kind, tuple(self.readers))]
        findings = Checker(self.history, listed).findings(END)
        self.assertEqual(tuple(each.partition(":")[0] for each in findings), rules, findings)

    def test_only_acknowledged_messages_that_match_are_owed(self):
        self.reader(durable=True)
        self.publish(1, acknowledged=False)
        self.publish(1, topic="f2/0")
        self.publish(1, sent=SUBSCRIBED - 1)
        self.expect("durable")
        self.publish(1)
        self.expect("durable", "lost")

    def test_a_subscription_of_qos_0_is_owed_nothing(self):
        self.reader(qos=0)
        self.publish(1)
        self.expect("clean")

    def test_a_clean_session_may_lose_its_tail_but_has_no_gap(self):
        stay, messages = self.reader(ended=EVENT), self.publish(4)
        self.deliver(stay, messages[:1])
        self.expect("clean")
        self.deliver(stay, messages[2:])
        self.expect("clean", "lost")

    def test_neither_a_later_session_nor_a_retained_copy_fills_a_gap(self):
        first, messages = self.reader(ended=EVENT), self.publish(2)
        self.deliver(first, messages[:1], replayed=True)
        self.deliver(first, messages[1:])
        self.history.stays["r0"].append(later := Stay(1, EVENT, EVENT))
        self.deliver(later, messages[:1])
        self.expect("clean", "lost")

    def test_strict_order_covers_unacknowledged_messages_and_qos_0(self):
        for qos in 0, 1:
            self.setUp()
            self.deliver(self.reader(durable=True), self.publish(2, qos, acknowledged=False)[::-1])
            self.expect("durable", "order")
            self.history.strict_order = False
            self.expect("durable")

    def test_only_qos_1_that_its_publisher_sent_again_may_follow_its_expired_copy(self):
        def overtaken(qos=1, expiry=ARRIVED - SENT - 1, answered=SENT + 2, sent_again=True):
            self.setUp()
            self.history.outages.append(Outage(1, SENT + 1, EVENT))
            messages = self.publish(2, qos, expiry=expiry, answered=answered, sent_again=sent_again)
            self.deliver(self.reader(durable=True), messages[::-1])

        overtaken()
        self.expect("durable")
        for other in ({"qos": 2}, {"expiry": 0}, {"expiry": END}, {"answered": SENT},
                      {"sent_again": False}):
            overtaken(**other)
            self.expect("durable", "order")

    def test_qos_0_comes_once_and_at_qos_0(self):
        stay = self.reader(durable=True)
        self.deliver(stay, self.publish(1, 0, acknowledged=False) * 2)
        stay.deliveries[0].qos = 1
        self.expect("durable", "duplicate", "qos")

    def test_an_expired_message_needs_a_count_and_a_listed_reason(self):
        self.reader(durable=True)
        self.publish(2, expiry=5)
        self.history.dropped.update(expired=1, session_ended=5)
        self.expect("durable", "uncounted")
        self.history.dropped.update(expired=1)
        self.expect("durable")
        self.expect("durable", "lost", listed=REASONS - {"expired"})

    def test_only_a_hoard_may_be_trimmed_and_its_drops_need_a_count(self):
        self.reader(durable=True)
        self.publish(2)
        listed = REASONS | {"queue_budget"}
        self.expect("hoard", "uncounted", listed=listed)
        self.history.dropped.update(queue_budget=2)
        self.expect("hoard", listed=listed)
        self.expect("durable", "lost", listed=listed)

    def test_nothing_expires_early(self):
        self.reader(durable=True)
        self.publish(1, expiry=3600)
        self.history.dropped.update(expired=1)
        self.expect("durable", "lost")

    def test_dead_counters_excuse_only_allowed_drops_before_their_death(self):
        self.reader(durable=True)
        self.history.counters_died = EVENT
        self.publish(1, expiry=5)
        self.expect("durable")
        self.publish(1, expiry=EVENT)
        self.publish(1)
        self.expect("durable", "lost", "uncounted")

    def test_a_message_is_too_large_only_for_a_datagram(self):
        self.reader(durable=True)
        self.publish(1, padding=70_000)
        self.history.dropped.update(too_large=1)
        self.expect("sleeper")
        self.expect("connector", "lost")

    def test_a_gone_clean_member_takes_one_counted_window_of_qos_2_at_most(self):
        self.reader(durable=True)
        self.reader(window=10, ended=EVENT)
        self.publish(10, qos=2)
        self.expect("shared-mixed", "uncounted")
        self.history.dropped.update(session_ended=3000)
        self.expect("shared-mixed")
        self.publish(1, qos=2)
        self.expect("shared-mixed", "lost")

    def test_a_member_of_qos_1_takes_nothing_with_it(self):
        self.reader(durable=True)
        self.reader(qos=1, ended=EVENT)
        self.publish(1, qos=2)
        self.history.dropped.update(session_ended=1)
        self.expect("shared-mixed", "lost")

    def test_unanswered_qos_1_has_to_reach_another_member(self):
        other, messages = self.reader(), self.publish(1)
        self.deliver(self.reader(ended=EVENT), messages, answered=False)
        self.history.dropped.update(session_ended=1)
        self.expect("shared-clean", "lost")
        self.deliver(other, messages)
        self.expect("shared-clean")

    def test_a_clean_group_lasts_while_its_members_surely_overlap(self):
        first = self.reader(ended=EVENT + 2)
        self.reader(subscribed=EVENT + 1)
        self.publish(1)
        self.expect("shared-clean", "lost")
        self.history.outages.append(Outage(first.node, EVENT))
        self.expect("shared-clean")

    def test_a_plain_message_may_not_overtake_a_retained_one(self):
        retained, plain = self.publish(1, retain=True), self.publish(1)
        self.deliver(self.reader(durable=True), plain + retained)
        self.expect("durable", "order")
        self.expect("shared-durable")
        retained[0].ordered = False
        self.expect("durable")

    def test_qos_1_may_repeat_and_qos_2_may_not(self):
        stay = self.reader(durable=True)
        self.deliver(stay, self.publish(2) * 2)
        self.expect("durable")
        self.deliver(stay, self.publish(2, qos=2) * 2)
        self.expect("durable", "duplicate")

    def test_qos_2_reaches_one_member_only(self):
        messages = self.publish(1, qos=2)
        self.deliver(self.reader(), messages)
        self.deliver(self.reader(), messages)
        self.expect("shared-clean", "duplicate")

    def test_retained_messages_come_before_live_ones(self):
        stay, old = self.reader(), self.publish(2, sent=0, retain=True)
        self.deliver(stay, old[:1], replayed=True)
        self.deliver(stay, self.publish(1))
        self.expect("clean")
        self.deliver(stay, old[1:], replayed=True)
        self.expect("clean", "replay")

    def test_a_stuck_member_holds_back_its_window_at_most(self):
        healthy = self.reader(habit="skipping")
        self.reader(durable=True, habit="away", window=100)
        self.deliver(healthy, self.publish(100), at=RELEASED + 1)
        self.expect("shared-mixed")
        self.deliver(healthy, self.publish(1), at=RELEASED + 1)
        self.expect("shared-mixed", "progress")

    def test_only_an_outage_excuses_a_disconnect_or_a_refused_bystander(self):
        stay = self.reader(ended=EVENT)
        stay.cut = "0x97"
        self.history.refusals.append((EVENT, "0x97"))
        self.expect("clean", "unserved", "disconnected")
        self.history.outages.append(Outage(stay.node, EVENT - 1, EVENT + 1))
        self.expect("clean")

    def test_a_message_is_owed_to_a_member_that_may_read_it_and_to_no_other(self):
        barred, allowed = self.reader(denied=("f/0",)), self.reader(durable=True, ended=EVENT)
        messages = self.publish(1)
        self.history.dropped.update(denied=1)
        self.expect("shared-mixed", "lost", "rights")
        self.history.dropped.clear()
        self.deliver(allowed, messages)
        self.expect("shared-mixed")
        self.deliver(barred, messages)
        self.expect("shared-mixed", "rights")

    def test_what_no_remaining_member_may_read_is_counted_once(self):
        self.reader(denied=("f/0",))
        self.reader(ended=EVENT)
        self.publish(1)
        for rules in ["uncounted"], [], ["rights"]:
            self.expect("shared-clean", *rules)
            self.history.dropped.update(denied=1)

    def test_what_only_a_stuck_member_may_read_waits_for_it(self):
        self.reader(denied=("f/0",))
        away = self.reader(durable=True, habit="away", window=1)
        self.deliver(away, self.publish(100), at=RELEASED + 1)
        self.expect("shared-mixed")
        self.deliver(away, self.publish(100, topic="f/1"), at=RELEASED + 1)
        self.expect("shared-mixed", "progress")

    def test_a_restore_may_lose_only_what_was_acknowledged_since_its_backup(self):
        self.reader(durable=True)
        self.history.backed_up, self.history.restored = ARRIVED, EVENT
        message, = self.publish(1, answered=ARRIVED + 1)
        self.expect("durable")
        for answered in ARRIVED - 1, EVENT + 1:
            message.answered = answered
            self.expect("durable", "lost")

    def test_a_restore_may_take_back_only_a_retained_message_from_after_its_backup(self):
        self.reader(qos=0)
        old, = self.publish(1, retain=True, answered=SENT + 1)
        new, = self.publish(1, retain=True, sent=SENT + 2, answered=ARRIVED + 1)
        self.history.requests.append(Request("read", ["f/0"], 1, RELEASED, END, value=old))
        self.expect("clean", "retained")
        self.history.backed_up, self.history.restored = ARRIVED, EVENT
        self.expect("clean")
        new.answered = ARRIVED - 1
        self.expect("clean", "retained")

    def test_a_restore_may_repeat_only_what_was_sent_before_it(self):
        for sent, times, rules in ((SENT, (ARRIVED, RELEASED), []),
                                   (SENT, (ARRIVED, ARRIVED), ["duplicate"]),
                                   (EVENT + 1, (RELEASED, RELEASED), ["duplicate"])):
            self.setUp()
            self.history.restored = EVENT
            stay, messages = self.reader(durable=True), self.publish(1, qos=2, sent=sent)
            for at in times:
                self.deliver(stay, messages, at)
            self.expect("durable", *rules)

    def test_reasons_come_from_the_first_column_of_the_manual(self):
        self.assertEqual(listed_reasons("\n## How a message can be lost\n| `a`, `b` | `c` |\n"
                                        "## Limits\n| `d` |\n"), {"a", "b"})
        self.assertLessEqual(REASONS, listed_reasons(GUARANTEES.read_text("utf-8")))
