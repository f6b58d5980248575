"""Whether what the cluster said of its health agrees with what the probes saw."""

import collections
import math
import statistics
from itertools import pairwise

from figures import BUSY, BUSY_FACTOR, PROBE, window

SICK_SECONDS, SLICE_SECONDS, SLOWER_BY = 30, 5, 10
SAFE_GAP_SECONDS, AFTER_KILL_SECONDS = 3.0, 10.0


def probes(run):
    """The acknowledged publishes of each shard's probes."""
    found = collections.defaultdict(list)
    for one in run.history.messages.values():
        if one.source.startswith(PROBE) and one.acknowledged:
            found[one.source.partition("@")[0]].append(one)
    return found


def median_time(publishes, start, end):
    times = [one.answered - one.sent for one in publishes if start <= one.answered < end]
    return statistics.median(times or [math.inf])


def check_overview(run):
    """It is not `ok` when a probe has failed, or has been ten times slower, for 30 s."""
    if not run.faults:
        return []
    start, end = window(run)
    for name, publishes in probes(run).items():
        limit = SLOWER_BY * median_time(publishes, 0, start)
        for at, status in run.overviews:
            if status == "ok" and start + SICK_SECONDS <= at <= end and all(
                    median_time(publishes, at - back - SLICE_SECONDS, at - back) > limit
                    for back in range(0, SICK_SECONDS, SLICE_SECONDS)):
                return [f"health: the overview is ok {at - start:.0f} s after the fault, although "
                        f"{name} has failed or been slow for {SICK_SECONDS} s"]
    return []


def check_restart_safe(run, strict=False):
    """Killing a node that it has approved stops no shard for more than 3 s."""
    problems = []
    limit = SAFE_GAP_SECONDS * (BUSY_FACTOR if run.pressure > BUSY and not strict else 1)
    for at, node in run.safe_kills:
        end = min(at + AFTER_KILL_SECONDS, window(run)[1])
        for name, publishes in probes(run).items():
            times = sorted(one.answered for one in publishes if at < one.answered < end)
            gap = max(after - before for before, after in pairwise([at, *times, end]))
            if gap > limit:
                problems.append(f"health: restart-safe approved node {node}, and without it "
                                f"{name} stood still for {gap:.1f} s")
    return problems
