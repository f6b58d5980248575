"""M10 and availability: what a minority answered, and for how long nothing was acknowledged."""

from itertools import pairwise

from lib.shards import shard_of
from lib.workload.history import NEVER, Request

# How long a node that lost the others may go on: its leases run out (3 s and drift).
MINORITY_GRACE = 4.0
# What a run that is not strict allows, which shares its machine with other work.
HIT_SECONDS_MAX = 6.0
SPARED_SECONDS_MAX = 1.0
# A publish for a session in memory waits until its node has it or is down.
STRANDED_SECONDS_MAX = 8.0
# Where something waits for a processor for more than this share of the time, the gaps are mostly
# the machine's: three times as much is allowed.
BUSY, BUSY_FACTOR = 0.6, 3.0
PROBE, STRANDED, GROUP = "gap", "stranded", "group"


def needs_only_held_shards(fault, one):
    """Whether it changes routes without wildcards, in shards whose quorum is in the minority."""
    if one.kind not in ("subscribe", "unsubscribe") or not fault.details.get("held"):
        return False
    # A history lies in a shard of its own, which may be any.
    return all(each.startswith("$history/") or not {"+", "#"} & set(each)
               and shard_of(each, fault.details["shards"]) in fault.details["held"]
               for each in one.filters)


def successes(history):
    """Of all kinds, as requests."""
    yield from (each for each in history.requests if each.answered != NEVER)
    for name, stays in history.connections.items():
        yield from (Request("connect", [name], each.node, each.opened, each.accepted)
                    for each in stays if each.accepted != NEVER)
    yield from (Request(f"QoS {each.qos} publish", [each.topic], each.node, each.sent,
                        each.answered) for each in history.messages.values() if each.acknowledged)


def check_minority(run):
    """M10: no success from a node that has no quorum. A CONNECT and a route are their shard's: two
    nodes of five may hold two of its three copies, which is a quorum."""
    problems = []
    for fault in run.faults:
        if not fault.minority:
            continue
        # What was committed while the rules were being set may be answered late, in its order.
        cut_at = fault.details.get("cut_at", fault.start)
        for one in successes(run.history):
            if one.kind == "connect" and len(fault.minority) > 1:
                continue
            if needs_only_held_shards(fault, one):
                continue
            late = fault.start + MINORITY_GRACE
            if one.node in fault.minority and one.sent > cut_at and late < one.answered < fault.end:
                problems.append(f"M10: node {one.node} without a quorum answered "
                                f"{one.answered - fault.start:.1f} s after the cut: {one}")
        if fault.details.get("ready_in_minority"):
            problems.append(f"M10: ready without a quorum: nodes "
                            f"{fault.details['ready_in_minority']}")
    return problems


def window(run):
    """Gaps count from the first fault to the load's end: the way back of leaders is part of it."""
    return run.faults[0].start, min(run.stopped, run.end)


def gaps(run):
    """probe -> its longest time without an acknowledgement."""
    start, end = window(run)
    answers = {name.partition("@")[0]: [start, end] for name in run.history.connections
               if name.startswith((PROBE, STRANDED, GROUP))}
    for one in run.history.messages.values():
        probe = one.source.partition("@")[0]
        if one.acknowledged and probe in answers and start < one.answered < end:
            answers[probe].append(one.answered)
    return {probe: max(after - before for before, after in pairwise(sorted(times)))
            for probe, times in answers.items()}


def judge_gaps(run, strict=False):
    """(problems, figures). A shard is hit if a node of the fault led it. `strict`: what is promised
    for the fault has to hold, however busy the machine was."""
    if not run.faults:
        return [], {}
    found, details = gaps(run), run.faults[0].details
    hit = {f"{PROBE}{shard}" for fault in run.faults for shard in fault.hit}
    pressure, figures = run.pressure, {}
    bounds = {"hit": HIT_SECONDS_MAX, "spared": SPARED_SECONDS_MAX, **details.get("bounds", {})}
    bounds.setdefault(STRANDED, max(bounds["hit"], STRANDED_SECONDS_MAX))
    # A publish for a busy group may need any shard: first that of its topic, then a member's.
    bounds[GROUP] = 2 * max(bounds["hit"], bounds["spared"])
    if strict:
        promised = details.get("promised", {})
        bounds.update(promised)
        bounds[STRANDED] = promised.get("hit", bounds[STRANDED])
        bounds[GROUP] = promised.get("hit", bounds[GROUP])
    factor = BUSY_FACTOR if pressure > BUSY and not strict else 1.0
    problems = [] if found else ["gap: there was no probe"]
    for kind, probes in (("hit", found.keys() & hit),
                         ("spared", found.keys() - hit - {STRANDED, GROUP}),
                         (STRANDED, found.keys() & {STRANDED}), (GROUP, found.keys() & {GROUP})):
        if not probes:
            continue
        worst = max(sorted(probes), key=found.get)
        figures[kind] = round(found[worst], 3)
        if found[worst] > factor * bounds[kind]:
            problems.append(f"gap: {kind}: {worst} had no acknowledgement for "
                            f"{found[worst]:.3f} s, of {factor * bounds[kind]:g}")
    for node, seconds, promised in run.returns:
        figures["back"] = max(figures.get("back", 0.0), seconds)
        limit = promised * (1.0 if strict else 2.0 * factor)
        if seconds > limit:
            problems.append(f"gap: node {node} served again after {seconds:.3f} s, of {limit:g}")
    start, end = window(run)
    late = [seconds for when, seconds in run.stalls if start < when < end]
    return problems, {**figures, "clients late": max(late, default=0.0),
                      "processor wanted": pressure}


def judge_rate(run, strict=False):
    """(problems, figures): publishes a second before the fault, and all along. A strict run proves
    nothing if the fault met less load than was asked for."""
    def rate(start, end):
        sent = sum(start <= one.sent < end and not one.is_will()
                   for one in run.history.messages.values())
        return round(sent / max(0.001, end - start))
    if run.began == NEVER or not run.faults:
        return [], {}
    start = run.began
    before = rate(start, run.faults[0].start)
    problems = []
    if strict and before < run.rate:
        problems.append(f"unknown: {before} publishes a second, {run.rate} were asked for")
    return problems, {"publishes/s before": before, "publishes/s": rate(start, window(run)[1])}


def not_reached(run):
    """What a run has to have done to prove anything, and did not."""
    history = run.history
    wanted = {"QoS 1 publish", "QoS 2 publish", "read", "subscribe", "unsubscribe"}
    out = [f"unknown: no {kind} was ever acknowledged"
           for kind in sorted(wanted - {each.kind for each in successes(history)})]
    for client in ("wills", "contests", "plus", "member", "memory", "napper", "pool", "castaway"):
        if not any(stay.deliveries for name, stays in history.stays.items()
                   if name.startswith(client) for stay in stays):
            out.append(f"unknown: {client} never had a message")
    if sum(each.accepted != NEVER for each in history.connections["rival0"]) < 2:
        out.append("unknown: nobody fought for a client id")
    if not run.faults:
        out.append("unknown: no fault was injected")
    return out


def check_end(run):
    """The load came to its end, with nothing owed."""
    if not run.drained:
        return ["unknown: the history has no end"]
    return [f"unknown: the fault {fault.name} has no end" for fault in run.faults
            if NEVER in (fault.end, run.recovered)]


CHECKS = (check_minority, check_end)
