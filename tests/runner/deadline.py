"""CI's order and its deadline: which jobs must finish, and in which order the rest starts."""

import dataclasses
import math
import random
import re
from collections.abc import Mapping

from jobs import ROOT, Job, Kind, matches

LINTERS = ("style", "lint")
THREE_NODES = ("cluster", "cluster-conformance", "tenant-conformance/3")
# With empty caches, these jobs do not fit into CI's time beside the jobs that must finish.
MAY_WAIT = ("build/release-extras", "build/asan-", "asan/")
# Files of the suite `system` may have cases of three nodes beside those of one.
STARTS_CLUSTER = re.compile(r"\bNodes\((?!1\b)|ClusterCase|ThreeNodes|\bcount = [3-9]")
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


def must_finish(job: Job) -> bool:
    if job.name.startswith(MAY_WAIT):
        return False
    source = ROOT / "tests/system" / f"{job.name.removeprefix('system/')}.py"
    return (job.kind is Kind.BUILD or matches(job.name, (*LINTERS, "unit", *THREE_NODES)) or
            source.is_file() and bool(STARTS_CLUSTER.search(source.read_text(encoding="utf-8"))))


def for_ci(jobs: list[Job], commit: str, started: float) -> Deadline:
    """Builds, linters, unit tests, tests of three nodes and the jobs that others need must finish,
    except for MAY_WAIT. The commit shuffles the rest, so that a short run leaves out some
    jobs of every suite."""
    needed = {name for job in jobs for name in job.after}
    rest = sorted(job.name for job in jobs if not must_finish(job) and job.name not in needed)
    random.Random(commit).shuffle(rest)
    rounds = {name: 1 + place // ROUND_JOBS for place, name in enumerate(rest)}
    rounds |= {name: 1 for name in needed if name.startswith(MAY_WAIT)}
    return Deadline(rounds, started + 60 * LAST_START_MINUTE, started + 60 * STOP_MINUTE)
