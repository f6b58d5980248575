"""What an operator saw during the dress rehearsal, and the rules that judge it. Times are seconds
since its start."""

import dataclasses
import itertools
import statistics
import time
from collections.abc import Iterator

NOTICE_SECONDS = 10  # within which the overview has to name a fault
CLEANUP_SECONDS = 5  # by which a repair may be complete before the node says so
QUIET = "quiet"
GROWTH_MAX, SLACK_BYTES = 1.1, 32 << 20


@dataclasses.dataclass
class Phase:
    label: str
    began: float
    ended: float
    reports: list[str]  # see Event
    restarts_all: bool = False
    errors: list[str] = dataclasses.field(default_factory=list)  # that the nodes logged


@dataclasses.dataclass
class Fault:
    codes: list[str]
    began: float
    ended: float


@dataclasses.dataclass
class Sample:
    at: float
    problems: list[str] | None  # the overview's codes; None without an answer
    alerts: list[str]  # that fire
    online: int
    memory: dict[str, int]  # by node: what has to fit its limit
    disk: dict[str, int]


@dataclasses.dataclass
class Record:
    start: float = dataclasses.field(default_factory=time.monotonic)
    phases: list[Phase] = dataclasses.field(default_factory=list)
    faults: list[Fault] = dataclasses.field(default_factory=list)
    samples: list[Sample] = dataclasses.field(default_factory=list)

    def now(self) -> float:
        return time.monotonic() - self.start

    def between(self, began: float, ended: float) -> list[Sample]:
        return [each for each in self.samples if began <= each.at <= ended]


def unnamed_faults(record: Record) -> Iterator[str]:
    for fault in record.faults:
        if not any(fault.codes[0] in (each.problems or ())
                   for each in record.between(fault.began, fault.ended)):
            yield f"overview: it never showed {fault.codes[0]}"
        elif blind := [round(each.at) for each in record.between(fault.began + NOTICE_SECONDS,
                                                                 fault.ended - CLEANUP_SECONDS)
                       if not set(fault.codes) & set(each.problems or ())]:
            yield f"overview: it did not show {fault.codes[0]} at {blind} s"


def false_alerts(record: Record) -> Iterator[str]:
    reports: set[str] = set()
    for phase in record.phases:
        reports.update(phase.reports)
        fired = {name for each in record.between(phase.began, phase.ended) for name in each.alerts}
        if phase.label == QUIET and (fired := fired - reports):
            yield f"alert: {', '.join(sorted(fired))} in the quiet phase at {phase.began:.0f} s"


def logged_errors(record: Record) -> Iterator[str]:
    """Their alert goes on for a while, and would hide a later one."""
    for phase in record.phases:
        if phase.errors and "QuorateErrorsLogged" not in phase.reports:
            yield f"log: {len(phase.errors)} errors in {phase.label}, such as {phase.errors[0]}"


def growth(record: Record) -> Iterator[str]:
    """The last third may need little more than the first. A restart would hide a leak, and an
    event's peak would excuse one. Clients move between nodes, so it takes their mean."""
    phases = itertools.takewhile(lambda each: not each.restarts_all, record.phases)
    samples = [each for phase in phases if phase.label == QUIET
               for each in record.between(phase.began, phase.ended)]
    if not samples:
        return
    end = samples[-1].at
    thirds = ([each for each in samples if each.at <= max(end / 3, samples[0].at)],
              [each for each in samples if each.at >= end * 2 / 3])
    for resource in "memory", "disk":
        before, after = (max(int(statistics.mean(getattr(each, resource).values()))
                             for each in third) for third in thirds)
        if after > before * GROWTH_MAX + SLACK_BYTES:
            yield f"{resource}: a node's share grew from {before >> 20} to {after >> 20} MiB"


def findings(record: Record) -> list[str]:
    return [*unnamed_faults(record), *false_alerts(record), *logged_errors(record), *growth(record)]
