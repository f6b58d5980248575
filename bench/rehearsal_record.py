"""What an operator saw during the dress rehearsal, and the rules that judge it. Times are seconds
since its start."""

import dataclasses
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


def growth(record: Record) -> Iterator[str]:
    """In its last third, a run may need little more than any node did before."""
    end = record.samples[-1].at
    for resource in "memory", "disk":
        before, after = (max(used for each in record.between(*span)
                             for used in getattr(each, resource).values())
                         for span in ((0, end * 2 / 3), (end * 2 / 3, end)))
        if after > before * GROWTH_MAX + SLACK_BYTES:
            yield f"{resource}: the peak grew from {before >> 20} to {after >> 20} MiB"


def findings(record: Record) -> list[str]:
    return [*unnamed_faults(record), *false_alerts(record), *growth(record)]
