"""What the broker owes one subscription, and what it has delivered."""

from lib.workload.history import ANY_NODE, NEVER
from lib.workload.session_rules import will_is_due

DATAGRAM_BYTES = 1200  # mqttsn.max_datagram
RUN_SECONDS = 3600  # no run takes so long
FIRST_CREDIT = 32  # of a durable member, whatever its window


def matches(topic_filter, topic):
    """No topic of a workload begins with $."""
    wanted, levels = topic_filter.split("/"), topic.split("/")
    if wanted[-1] == "#":
        wanted, levels = wanted[:-1], levels[:len(wanted) - 1]
    return len(wanted) == len(levels) and all(
        each in ("+", level) for each, level in zip(wanted, levels))


def stream_of(message):
    """G5 orders the messages of a stream."""
    return message.source, message.topic, message.qos


class Ledger:
    def __init__(self, subscription, history, now):
        self.subscription, self.history, self.now = subscription, history, now
        self.readers = subscription.readers
        self.stays = [stay for reader in self.readers for stay in history.stays[reader.name]]
        self.deliveries = [each for stay in self.stays for each in stay.deliveries]
        self.owed = self._owed() if all(reader.qos for reader in self.readers) else []

    def sessions(self):
        """(time of the subscription, deliveries) of each session. A group counts as one."""
        if self.subscription.kind == "clean":
            return [(stay.subscribed, stay.deliveries) for stay in self.stays]
        return [(min((stay.subscribed for stay in self.stays), default=NEVER), self.deliveries)]

    def outages_during(self, stay):
        return [each for each in self.history.outages if each.node in (stay.node, ANY_NODE)
                and each.began <= stay.ended and stay.opened <= each.ended]

    def surely_until(self, stay):
        """A fenced node's clients learn late that their sessions have ended."""
        if stay.ended == NEVER:
            return NEVER
        return min([stay.ended, *(each.began for each in self.outages_during(stay))])

    def _unbroken_since(self):
        """Since when the subscription has always had a session."""
        declared = self.subscription.kind == "shared-declared"  # it outlives its members (G18)
        since = min((stay.subscribed for reader in self.readers
                     for stay in self.history.stays[reader.name]
                     if declared or reader.durable or stay.ended == NEVER), default=NEVER)
        for stay in sorted(self.stays, key=self.surely_until, reverse=True):
            if self.surely_until(stay) > since:
                since = min(since, stay.subscribed)
        return since

    def _promised(self):
        """The matching messages that the broker accepted before any UNSUBSCRIBE."""
        history, filters = self.history, self.subscription.filters
        prefix = self.subscription.flow + "/"
        until = min((stay.unsubscribing for stay in self.stays), default=NEVER)
        return [each for topic, messages in list(history.topics.items())
                if topic.startswith(prefix) and any(matches(one, topic) for one in filters)
                for each in messages if (each.acknowledged and each.answered <= until)
                or (each.is_will() and will_is_due(history, each.stay, self.now))]

    def _owed(self):
        matching, since = self._promised(), self._unbroken_since()
        owed = [each for each in matching if each.sent > since and not self.history.undone(each)]
        if self.subscription.kind == "history":
            # It keeps an expired message, so a reader that skips one is no drop to be counted.
            return [each for each in owed if not 0 < each.expiry < RUN_SECONDS]
        if self.subscription.kind == "clean":
            # A session that has ended was owed all that comes before its last delivery.
            for stay in self.stays:
                last = {stream_of(each.message): each.message.number
                        for each in stay.deliveries if not each.replayed}
                owed += [each for each in matching if stay.subscribed < each.sent <= since
                         and each.ordered and each.number < last.get(stream_of(each), -1)]
        return owed

    def missing(self):
        """QoS 1 that a reader left unanswered has to come again, unless no session is left.
        Neither a retained copy nor a delivery to a later session makes up for a message."""
        clean, direct = self.subscription.kind == "clean", self.subscription.direct
        done = {each.message for since, deliveries in self.sessions() for each in deliveries
                if (each.message.sent > since if clean else each.answered or each.qos == 2)
                and not (direct and each.replayed)}
        return [each for each in self.owed if each not in done]

    def own_reason(self, message, now):
        """The reason for a drop that lies in the message or its queue, or None."""
        if self.subscription.kind == "sleeper" and message.padding > DATAGRAM_BYTES:
            return "too_large"
        if self.subscription.kind == "hoard":
            return "queue_budget"
        if message.expiry and message.sent + message.expiry <= now:
            return "expired"
        if self.subscription.restricted and not self.readable(message, self.readers):
            return "denied"
        return None

    def readable(self, message, readers):
        """Whether one of them may read it, and has had its session since it was sent."""
        return any(stay.subscribed < message.sent and (reader.durable or stay.ended == NEVER)
                   for reader in readers if message.topic not in reader.denied
                   for stay in self.history.stays[reader.name])

    def gone_members(self):
        """(window, earliest end) of each clean member that may have taken QoS 2 with it."""
        return [(reader.window, self.surely_until(stay)) for reader in self.readers
                if self.subscription.shared and not reader.durable and reader.qos == 2
                for stay in self.history.stays[reader.name] if stay.ended != NEVER]

    def withheld(self, now):
        """(messages that had not arrived by `now`, how many of them stuck readers explain).
        Without a healthy reader nothing is withheld."""
        stuck = [each for each in self.readers if each.habit in ("hung", "away", "leaving")
                 or (each.habit == "skipping" and each.window == 1)]
        if len(stuck) == len(self.readers):
            return [], 0
        seen = {each.message for each in self.deliveries if each.at <= now}
        late = [each for each in self.owed if each not in seen and not self.own_reason(each, now)]
        if self.subscription.restricted:
            late = [each for each in late if self.readable(each, set(self.readers) - set(stuck))]
        held = sum(max(each.window, FIRST_CREDIT) for each in stuck if each.durable)
        held += sum(each.window for each in stuck
                    if not each.durable and each.habit in ("hung", "skipping"))
        return late, held + min(sum(window for window, _ in self.gone_members()),
                                sum(each.qos == 2 for each in late))
