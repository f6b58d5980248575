"""Judges a history. Each finding is a line that begins with the name of its rule."""

import collections
import re
from pathlib import Path

from ledger import Ledger, stream_of

GUARANTEES = Path(__file__).resolve().parents[2] / "docs/guarantees.md"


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
    arrived = {each.message for ledger in ledgers for each in ledger.deliveries}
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


def order(ledger):
    """G5, for first deliveries."""
    if ledger.subscription.shared:
        return
    for subscribed, deliveries in ledger.sessions():
        newest, overtaken = {}, []
        for message in dict.fromkeys(each.message for each in deliveries
                                     if each.qos and not each.replayed):
            if message.acknowledged and message.ordered and message.sent > subscribed:
                stream = stream_of(message)
                newest[stream] = max(message.number, newest.get(stream, 0))
                if message.number < newest[stream]:
                    overtaken.append(f"{message} after {newest[stream]}")
        if overtaken:
            yield f"{len(overtaken)} messages were overtaken: {some(overtaken)}"


def replay(ledger):
    """A subscription's retained messages come before its live ones."""
    for _, deliveries in ledger.sessions():
        flags = [each.replayed for each in deliveries if each.qos]
        if False in flags and (late := sum(flags[flags.index(False):])):
            yield f"{late} retained messages came after a live one"


def duplicate(ledger):
    """G2. A reader records no PUBLISH whose packet identifier is still unreleased."""
    for _, deliveries in ledger.sessions():
        counts = collections.Counter(each.message for each in deliveries if each.qos == 2)
        if twice := [message for message, count in counts.items() if count > 1]:
            replayed = sum(each.replayed and counts[each.message] > 1 for each in deliveries)
            yield f"{len(twice)} QoS 2 messages came again, {replayed} as retained: {some(twice)}"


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
    refused = [text for at, text in history.refusals
               if not any(each.began <= at <= each.ended for each in history.outages)]
    if refused:
        yield f"unserved: {len(refused)} requests failed without an outage: {some(refused)}"


SUBSCRIPTION_RULES = (order, replay, duplicate, progress, disconnected)


class Checker:
    def __init__(self, subscriptions, history, listed=None):
        self.subscriptions, self.history = subscriptions, history
        self.listed = listed_reasons(GUARANTEES.read_text("utf-8")) if listed is None else listed

    def _ledgers(self):
        return [Ledger(each, self.history) for each in self.subscriptions]

    def healthy_are_served(self, now):
        return all(len(late) <= explained
                   for late, explained in (each.withheld(now) for each in self._ledgers()))

    def all_is_accounted_for(self, now):
        return not any(losses(self._ledgers(), self.history, now, self.listed))

    def findings(self, now):
        ledgers = self._ledgers()
        return [*losses(ledgers, self.history, now, self.listed), *unserved(self.history),
                *(f"{rule.__name__}: {each.subscription.name} ({each.subscription.kind}): {text}"
                  for each in ledgers for rule in SUBSCRIPTION_RULES for text in rule(each))]
