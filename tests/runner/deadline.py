"""CI's order and its deadline: which jobs must finish, and in which order the rest starts."""

import dataclasses
import math
import zlib
from collections.abc import Mapping

from jobs import Job, Kind, matches

LINTERS = ("style", "lint")
THREE_NODES = ("cluster", "cluster-conformance", "asan/cluster", "tenant-conformance/3")
LAST_START_MINUTE = 78
STOP_MINUTE = 79  # CI must end within 80 minutes, and one job can take many.
# Within a round the schedule orders the jobs so that they overlap well. Without rounds, a job that
# needs the whole machine would always be last, because smaller ones fit first.
ROUND_JOBS = 64


@dataclasses.dataclass(frozen=True)
class Deadline:
    """The times are those of the caller's clock. By default, every job must finish."""

    rounds: Mapping[str, int] = dataclasses.field(default_factory=dict)
    last_start: float = math.inf
    stop: float = math.inf

    def round_of(self, job: Job) -> int:
        """0 for a job that must finish."""
        return self.rounds.get(job.name, 0)

    def stops(self, job: Job, now: float) -> bool:
        return now >= self.stop and self.round_of(job) > 0


def for_ci(jobs: list[Job], commit: str, started: float) -> Deadline:
    """Builds, linters, tests of three nodes and the jobs that others need must finish. The rest is
    in the order of its names, from a place that the commit decides."""
    needed = {name for job in jobs for name in job.after}
    rest = sorted(job.name for job in jobs if job.kind is not Kind.BUILD and job.name not in needed
                  and not matches(job.name, LINTERS + THREE_NODES))
    first = zlib.crc32(commit.encode())
    rounds = {name: 1 + (place - first) % len(rest) // ROUND_JOBS
              for place, name in enumerate(rest)}
    return Deadline(rounds, started + 60 * LAST_START_MINUTE, started + 60 * STOP_MINUTE)
