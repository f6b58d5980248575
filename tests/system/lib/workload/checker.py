"""Judges a history. Each finding is a line that begins with the name of its rule."""

import collections
import re
from pathlib import Path

from lib.broker import ROOT
from lib.workload.ledger import Ledger, matches, stream_of
from lib.workload.registers import retained
from lib.workload.session_rules import LATE_SECONDS, session, takeover, will

GUARANTEES = Path(ROOT) / "docs/guarantees.md"
NO_SUBSCRIBERS = 0x10


def listed_reasons(manual):
    """The reasons in the first column of the manual's table of losses."""
    section = manual.partition("\n## How a message can be lost\n")[2].partition("\n## ")[0]
    cells = re.findall(r"^\|([^|]*)\|", section, re.MULTILINE)
    return frozenset(re.findall(r"`(\w+)`", " ".join(cells)))


def some(items):
    return ", ".join(map(str, items[:6])) + (f" ... {items[-1]}" if len(items) > 6 else "")


def losses(ledgers, history, now, listed):
    """A loss needs a reason that fits the message, and then a count. A count alone excuses
    nothing, because only a hoard reaches a limit."""
    to_count = collections.defaultdict(set)
    arrived = history.arrived()
    for ledger in ledgers:
        name, gone, lost = ledger.subscription.name, ledger.gone_members(), []
        room = sum(window for window, _ in gone)
        for message in ledger.missing():
            earliest = {}  # by each reason that fits: when the drop can first have been counted
            if reason := ledger.own_reason(message, now):
                earliest[reason] = message.sent + (message.expiry if reason == "expired" else 0)
                if reason == "too_large" and message.expiry:
                    earliest["expired"] = message.sent + message.expiry
            if message.qos == 2 and gone and (reason or room > 0):
                room -= not reason
                earliest["session_ended"] = max(message.sent, min(end for _, end in gone))
            if not (reasons := listed.intersection(earliest)):
                lost.append(message)
            elif min(earliest.values()) >= history.counters_died:
                # What expires before it is copied to the queues is a single drop.
                once = "expired" in reasons and message not in arrived
                to_count[reasons].add(f"{message} for {'all' if once else name}")
        if lost:
            yield (f"lost: {name} ({ledger.subscription.kind}) lacks {len(lost)} of "
                   f"{len(ledger.owed)}, beyond what it may lose: {some(lost)}")
    for reasons in to_count:
        drops = sorted(set().union(*(to_count[each] for each in to_count if each <= reasons)))
        counted = sum(history.dropped[each] for each in reasons)
        if counted < len(drops):
            yield (f"uncounted: {len(drops)} drops, but {counted} counted as "
                   f"{' or '.join(sorted(reasons))}: {some(drops)}")


def forbidden_drops(dropped, hoards):
    """No client of the workload has a drop policy, and only a hoard exceeds a limit of its own. So
    these drops break the rule of G1, also if no subscription misses a message."""
    reasons = ["refused", "outbox_full", "queue_messages", "queue_bytes"]
    return [f"discarded: {dropped[each]} messages were dropped as {each}"
            for each in reasons + ["queue_budget"] * (not hoards) if dropped[each]]


def overtaken(messages, key):
    newest = {}
    for message in messages:
        stream = key(message)
        newest[stream] = max(message.number, newest.get(stream, 0))
        if message.number < newest[stream]:
            yield f"{message} after {newest[stream]}"


def stream_in_session(message):
    return stream_of(message), message.stay and not message.stay.expiry and message.stay


def repeats_expired_copy(delivery, history):
    """A QoS 1 message that its publisher sends again expires anew. If the first copy has expired in
    a queue, the repeat looks like a late first delivery. Below level 18, so do a node's resends."""
    message = delivery.message
    return (message.qos == 1 and 0 < message.expiry < delivery.at - message.sent
            and (message.sent_again or history.upgraded)
            and history.disturbed(message.sent, message.answered))


def order(ledger):
    """G5, for first deliveries. In strict order, the messages that are not owed keep their place
    too, within one session of their publisher."""
    if ledger.subscription.shared:
        return
    strict = ledger.subscription.direct and ledger.history.strict_order
    for subscribed, deliveries in ledger.sessions():
        firsts = dict.fromkeys(each.message for each in deliveries if each.message.ordered
                               and (each.qos or strict) and not each.replayed
                               and not repeats_expired_copy(each, ledger.history))
        late = list(overtaken((each for each in firsts
                               if each.acknowledged and each.sent > subscribed), stream_of))
        if strict and not late:
            late = list(overtaken(firsts, stream_in_session))
        if late:
            yield f"{len(late)} messages were overtaken: {some(late)}"


def replay(ledger):
    """A filter's retained messages come before its live ones."""
    for _, deliveries in ledger.sessions():
        if not any(each.replayed for each in deliveries):
            continue
        for topic_filter in ledger.subscription.filters:
            flags = [each.replayed for each in deliveries
                     if each.qos and matches(topic_filter, each.message.topic)]
            if False in flags and (late := sum(flags[flags.index(False):])):
                yield f"{late} retained messages came after a live one"


def duplicate(ledger):
    """G2, and QoS 0. A reader records no PUBLISH whose packet identifier is still unreleased.
    A restore may repeat what was sent before it."""
    once = ()  # by the QoS of the publisher
    if ledger.subscription.direct:
        once = (0, 2) if all(each.qos == 2 for each in ledger.readers) else (0,)
    for _, deliveries in ledger.sessions():
        deliveries = [each for each in deliveries
                      if not each.message.sent < ledger.history.restored < each.at]
        if ledger.history.subscribes_in_failovers:
            deliveries = [each for each in deliveries if not each.replayed]
        counts = collections.Counter(each.message for each in deliveries if each.qos == 2
                                     or (each.message.qos in once and not each.replayed))
        if twice := [message for message, count in counts.items() if count > 1]:
            replayed = sum(each.replayed and counts[each.message] > 1 for each in deliveries)
            yield f"{len(twice)} messages came again, {replayed} as retained: {some(twice)}"


def qos(ledger):
    raised = [each.message for each in ledger.deliveries if each.qos > each.message.qos]
    if raised and ledger.subscription.direct:
        yield f"{len(raised)} messages came above their own QoS: {some(raised)}"


def rights(ledger):
    """A run has one such group at most. An outage may repeat a message, and so its count."""
    history = ledger.history
    if not ledger.subscription.restricted:
        return
    for reader in ledger.readers:
        if leaked := [each.message for stay in history.stays[reader.name]
                      for each in stay.deliveries if each.message.topic in reader.denied]:
            yield f"{reader.name} got {len(leaked)} messages that it may not read: {some(leaked)}"
    unreadable = sum(not ledger.readable(each, ledger.readers)
                     for each in list(history.messages.values())
                     if each.topic.startswith(ledger.subscription.flow + "/"))
    if history.dropped["denied"] > unreadable and not history.outages:
        yield f"{history.dropped['denied']} counted as denied, but {unreadable} had no reader"


def barrier(ledger):
    """G3 for UNSUBACK. That for SUBACK decides what is owed."""
    if late := [each.message for stay in ledger.stays for each in stay.deliveries
                if each.message.sent > stay.unsubscribed and not each.replayed]:
        yield f"{len(late)} messages came that were sent after UNSUBACK: {some(late)}"


def unmatched(ledger):
    """During an outage, 0x10 may be the answer to a repeat."""
    wrong = [each for each in ledger.owed if each.code == NO_SUBSCRIBERS
             and not ledger.history.disturbed(each.sent, each.answered)]
    if wrong and ledger.subscription.direct:
        yield f"{len(wrong)} publishes were told that nobody subscribes: {some(wrong)}"


def expiry(ledger):
    """G8. A connected reader gets a message before it expires, and nobody long after."""
    disturbed, seen = ledger.history.disturbed, set()
    for each in ledger.deliveries:
        if (message := each.message).expiry:
            seen.add(message)
            age = each.at - (message.answered if message.answered < ledger.now else message.sent)
            if age > message.expiry + LATE_SECONDS and not disturbed(message.sent, each.at):
                yield f"{message} came after {age:.1f} s, of {message.expiry}"
    for each in ledger.owed:
        due = each.answered + 1
        if each.expiry and each not in seen and not disturbed(each.sent, due) and any(
                stay.accepted < each.sent and due < min(stay.ended, ledger.now)
                for stay in ledger.stays):
            yield f"a reader was connected and never got {each}"


def progress(ledger):
    """What never came at all is reported as lost."""
    late, explained = ledger.withheld(ledger.history.released)
    seen = {each.message for each in ledger.deliveries}
    late = [each for each in late if each in seen]
    if len(late) > explained:
        yield (f"{len(late)} of {len(ledger.owed)} came only when every reader had recovered, but "
               f"stuck readers explain {explained}: {some(late)}")


def disconnected(ledger):
    """Otherwise the broker could cancel its debt to a clean session by closing it."""
    for stay in ledger.stays:
        if stay.cut and not ledger.outages_during(stay):
            yield f"n{stay.node} was healthy and closed a reader: {stay.cut}"


def unserved(history):
    """The messages and wills of bystanders are also owed to the subscription `watcher`."""
    if refused := [text for at, text in history.refusals if not history.disturbed(at, at)]:
        yield f"{len(refused)} requests failed without an outage: {some(refused)}"


HISTORY_RULES = (unserved, will, takeover, session, retained)
SUBSCRIPTION_RULES = (order, replay, duplicate, qos, rights, barrier, progress, disconnected)
# Overload delays and repeats requests without any outage.
PROMPT_RULES = (unmatched, expiry)


class Checker:
    """`only`: the subscriptions to judge; by default all."""

    def __init__(self, history, listed=None, only=None):
        self.history, self.only = history, only
        self.listed = listed_reasons(GUARANTEES.read_text("utf-8")) if listed is None else listed

    def _ledgers(self, now):
        return [Ledger(each, self.history, now) for each in self.only or self.history.subscriptions]

    def healthy_are_served(self, now):
        return all(len(late) <= explained
                   for late, explained in (each.withheld(now) for each in self._ledgers(now)))

    def all_is_accounted_for(self, now):
        return not any(losses(self._ledgers(now), self.history, now, self.listed))

    def findings(self, now, drained=True):
        """Unless the queues were `drained`, nothing counts as lost."""
        history, ledgers = self.history, self._ledgers(now)
        rules = SUBSCRIPTION_RULES + (() if history.overloaded else PROMPT_RULES)
        return [*history.faults, *losses(ledgers if drained else [], history, now, self.listed),
                *(f"{rule.__name__}: {text}" for rule in HISTORY_RULES for text in rule(history)),
                *(f"{rule.__name__}: {each.subscription.name} ({each.subscription.kind}): {text}"
                  for each in ledgers for rule in rules for text in rule(each))]
