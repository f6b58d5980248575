"""M1 to M4: loss, repetition, order, the barrier of SUBACK; from subscriptions and deliveries."""

from collections import Counter, defaultdict

SHARE = "$share/"
NO_SUBSCRIBERS = 0x10


def matches(topic_filter, topic):
    """The naive rule; no topic of a run begins with $."""
    wanted, levels = topic_filter.split("/"), topic.split("/")
    for at, level in enumerate(wanted):
        if level == "#":
            return True
        if at >= len(levels) or level not in ("+", levels[at]):
            return False
    return len(wanted) == len(levels)


class Subscription:
    """A filter of a client, or of all members of a group: certainly in force from `start` on, until
    `until` (unsubscribed). `owed`: up to which QoS nothing may be lost."""

    def __init__(self, holder, topic_filter, qos, start, durable):
        self.holder, self.filter, self.qos, self.start = holder, topic_filter, qos, start
        self.durable, self.until, self.gone, self.owed = durable, float("inf"), None, 2


def subscriptions(run):
    """All that were granted, with their ends."""
    found = []
    for one in run.of("subscribe"):
        if not one.acknowledged:
            continue
        for topic_filter, granted in zip(one.details["filters"], one.answer["granted"]):
            if topic_filter.startswith(SHARE):
                _, group, topic_filter = topic_filter.split("/", 2)
                holder = f"group {group}"
                if one.details["durable"] and any(each.holder == holder for each in found):
                    continue  # in force since its first member
            else:
                holder = one.client
            each = Subscription(holder, topic_filter, granted, one.end, one.details["durable"])
            each.connection = (one.client, one.details["connection"])
            found.append(each)
    close_unsubscribed(run, found)
    forgive_memory(run, [each for each in found if not each.durable])
    return found


def forgive_memory(run, found):
    """Sessions that were lost are owed nothing. What members of a group have not settled is held by
    its leader alone, and of QoS 2 it ends with the member."""
    lost = {(client, details["connection"]) for _, client, details in run.noted("lost")}
    shaken = {each.holder for each in found if each.connection in lost}
    for each in found:
        if each.connection in lost:
            each.owed = 0
        elif each.holder.startswith("group "):
            each.owed = 0 if run.elections() else 1 if each.holder in shaken else 2


def close_unsubscribed(run, found):
    for one in run.of("unsubscribe"):
        for each in found:
            if each.holder == one.client and each.filter in one.details["filters"] and \
                    each.start < one.start < each.until:
                each.until = one.start
                each.gone = one.end if one.acknowledged else None


def members(run):
    """client -> group, of those that share."""
    return {one.client: f"group {each.split('/', 2)[1]}"
            for one in run.of("subscribe") for each in one.details["filters"]
            if each.startswith(SHARE)}


def deliveries(run):
    """holder -> what it was handed, in that order. Members are one holder."""
    found, shared = defaultdict(list), members(run)
    for each in run.seen:
        found[shared.get(each.client, each.client)].append(each)
    return found


def told_wrong(run, one):
    """0x10 although somebody subscribes. Where a fault came in between it may be the answer to a
    repeat, which is no promise broken."""
    return one.answer.get("code") == NO_SUBSCRIBERS and not run.under_fault(one.start, one.end)


def check_loss(run):
    """M1, M4: every acknowledged publish that began after SUBACK was read has come."""
    problems, seen = [], {holder: {each.payload for each in got if not each.retain}
                          for holder, got in deliveries(run).items()}
    acknowledged = [each for each in run.of("publish")
                    if each.acknowledged and each.details["qos"] and
                    not each.details.get("expiry")]
    by_topic = defaultdict(list)
    for one in acknowledged:
        by_topic[one.details["topic"]].append(one)
    for each in subscriptions(run):
        for topic, publishes in by_topic.items():
            if not matches(each.filter, topic):
                continue
            for one in publishes:
                if one.details["qos"] > each.owed:
                    continue
                if not (one.start > each.start and one.end < each.until):
                    continue
                if one.details["payload"] not in seen.get(each.holder, ()):
                    problems.append(f"M1: lost for {each.holder} ({each.filter}): {one}")
                if told_wrong(run, one):
                    problems.append(f"M4: told that nobody subscribes, {each.holder} does "
                                    f"({each.filter}): {one}")
    return problems


def check_lost_sessions(run):
    return [f"M1: {client} was told that its session is gone, connection {details['connection']}"
            for _, client, details in run.noted("session lost")]


def check_repetition(run):
    """M2: QoS 2, and QoS 0, reaches no session twice; nothing is delivered that was not sent."""
    problems = []
    fleeting = {one.client for one in run.of("connect") if not one.details["durable"]}
    wills = {one.details["will"]["payload"]: one.details["will"]["topic"]
             for one in run.of("connect") if one.details.get("will")}
    for holder, got in deliveries(run).items():
        live = [each for each in got if not each.retain]
        counts = Counter((each.payload, each.connection if holder in fleeting else 0)
                         for each in live if each.qos != 1)
        for (payload, _), count in counts.items():
            if count > 1:
                problems.append(f"M2: {holder} got '{payload}' {count} times")
        for each in got:
            one = run.publishes.get(each.payload)
            topic = one.details["topic"] if one else wills.get(each.payload)
            if topic != each.topic:
                problems.append(f"M2: {holder} got '{each.payload}' on {each.topic}, never sent")
            elif one and each.qos > one.details["qos"]:
                problems.append(f"M2: {holder} got '{each.payload}' with QoS {each.qos}")
    return problems


def check_order(run):
    """M3: first deliveries per publisher, topic and QoS are in the order sent; not across two
    sessions of who has no durable one, nor among members of a group."""
    problems, durable = [], {one.client for one in run.of("connect") if one.details["durable"]}
    for holder, got in deliveries(run).items():
        if holder.startswith("group "):
            continue
        last, done = {}, set()
        for each in got:
            one = run.publishes.get(each.payload)
            if one is None or each.retain or each.payload in done:
                continue
            done.add(each.payload)
            session = 0 if one.client in durable else one.details["connection"]
            receiver = 0 if holder in durable else each.connection
            stream = (one.client, each.topic, one.details["qos"], session, receiver)
            before = last.get(stream)
            if before is not None and before.number > one.number:
                problems.append(f"M3: {holder} got '{each.payload}' after "
                                f"'{before.details['payload']}' on {each.topic}")
            last[stream] = one
    return problems


def check_barrier(run):
    """M4: what began after UNSUBACK was read comes by that filter no more."""
    problems = []
    held = defaultdict(list)
    for each in subscriptions(run):
        held[each.holder].append(each)
    for each in run.seen:
        one = run.publishes.get(each.payload)
        if one is None or each.retain:
            continue
        fitting = [sub for sub in held.get(each.client, ()) if matches(sub.filter, each.topic)]
        if fitting and all(sub.gone is not None and one.start > sub.gone for sub in fitting):
            problems.append(f"M4: {each.client} got '{each.payload}', sent after UNSUBACK")
    return problems


CHECKS = (check_loss, check_lost_sessions, check_repetition, check_order, check_barrier)
