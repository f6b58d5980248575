"""Decides which jobs run at the same time. It starts no process and reads no clock.

Most system tests wait for the product's timers, so several run at once. Builds and other work
without deadlines take the processor time that is left, at idle priority.

If other programs use all processors, work at idle priority never ends. The schedule is then
`crowded`: every job has the usual priority, and jobs with and without deadlines take turns.

With CI's `Deadline`, jobs start round by round, and those that must finish are the first round.
"""

import math
from collections.abc import Iterable

from deadline import Deadline
from jobs import IDLE_KINDS, Costs, Job, Kind

# The share of the cores that jobs with deadlines may use on average; the rest absorbs their bursts.
TIMED_SHARE = 0.8
# What a job counts for at least, in cores: even one that mostly waits must start its servers.
LOAD_MIN = 0.25
# The schedule becomes crowded when other programs leave less than this share of the cores for
# so many seconds.
STARVED_SHARE, STARVED_SECONDS = 0.25, 10
# The share of the cores that our jobs can expect while they compete with those programs.
CROWDED_SHARE = 0.5


class Schedule:
    def __init__(self, jobs: Iterable[Job], costs: Costs, cores: int,
                 deadline: Deadline = Deadline()) -> None:
        self._costs, self._cores, self.deadline = costs, cores, deadline
        self.waiting = sorted(jobs, key=self._rank)
        self.running: list[Job] = []
        self.crowded = False
        self._passed: set[str] = set()
        self._starved_since = math.inf

    def start(self, free_cores: float = math.inf) -> list[Job]:
        """The jobs to start now. `free_cores` is what the machine has to spare at present."""
        started = []
        # Any other job would take processor time from a build or linter that must finish.
        building = any(job.kind in IDLE_KINDS and not self.deadline.round_of(job)
                       for job in (*self.running, *self.waiting))
        open_round = 0 if building else math.inf
        for job in list(self.waiting):
            own_round = self.deadline.round_of(job)
            # Work at idle priority delays no test, so it neither waits for one nor holds one up.
            gives_way = job.kind in IDLE_KINDS and not self.crowded
            if own_round > open_round and (building or not gives_way):
                continue
            if self._passed.issuperset(job.after) and self._fits(job, free_cores):
                self.waiting.remove(job)
                self.running.append(job)
                started.append(job)
                free_cores -= self._load(job)
            elif not gives_way:
                open_round = min(open_round, own_round)
        return started

    def expire(self, now: float) -> list[Job]:
        """Removes and returns the waiting jobs for which it is too late."""
        if now < self.deadline.last_start:
            return []
        late = [job for job in self.waiting if self.deadline.round_of(job)]
        self.waiting = [job for job in self.waiting if not self.deadline.round_of(job)]
        return late

    def becomes_crowded(self, free_cores: float, now: float) -> bool:
        """True once, when the running jobs starve; the caller must stop and `put_back` each."""
        if not self._starves(free_cores):
            self._starved_since = math.inf
            return False
        self._starved_since = min(self._starved_since, now)
        self.crowded = now - self._starved_since >= STARVED_SECONDS
        return self.crowded

    def put_back(self, job: Job) -> None:
        self.running.remove(job)
        self.waiting = sorted([job, *self.waiting], key=self._rank)

    def finish(self, job: Job, passed: bool) -> list[Job]:
        """Returns the jobs that cannot run because this one failed."""
        self.running.remove(job)
        if passed:
            self._passed.add(job.name)
            return []
        dropped = [job]
        for failed in dropped:
            dropped += [each for each in self.waiting if failed.name in each.after]
            self.waiting = [each for each in self.waiting if each not in dropped]
        return dropped[1:]

    def seconds_left(self) -> float:
        """An estimate, which takes running jobs for half done."""
        timed = shared = alone = 0.0
        for share, jobs in ((1.0, self.waiting), (0.5, self.running)):
            for job in jobs:
                cost = self._costs.of(job)
                if job.kind is Kind.ALONE:
                    alone += share * cost.seconds
                else:
                    timed += share * cost.seconds * self._load(job) / (TIMED_SHARE * self._cores)
                    shared += share * cost.cpu_seconds / self._cores
        return alone + max(timed, shared)

    def _starves(self, free_cores: float) -> bool:
        """Beside a job with deadlines the load may be our own, so it is not judged then."""
        return (not self.crowded and free_cores < STARVED_SHARE * self._cores and bool(self.running)
                and all(job.kind in IDLE_KINDS for job in self.running))

    def _rank(self, job: Job) -> tuple[int, int, float]:
        """In a round: builds in their order, then the longest first, so that short jobs fill the
        end."""
        cost, own_round = self._costs.of(job), self.deadline.round_of(job)
        if job.kind is Kind.BUILD:
            return own_round, 0, 0
        if job.kind is Kind.BATCH:
            return own_round, 2, -cost.cpu_seconds
        return own_round, {Kind.EXCLUSIVE: 1, Kind.TIMED: 2, Kind.ALONE: 3}[job.kind], -cost.seconds

    def _load(self, job: Job) -> float:
        """The cores that a job with deadlines takes from the others."""
        if job.kind in IDLE_KINDS:
            return 0
        if job.kind is not Kind.TIMED:
            return TIMED_SHARE * self._cores
        cost = self._costs.of(job)
        return min(max(cost.cpu_seconds / max(cost.seconds, 1), LOAD_MIN),
                   TIMED_SHARE * self._cores)

    def _fits(self, job: Job, free_cores: float) -> bool:
        kinds = [each.kind for each in self.running]
        if Kind.ALONE in (job.kind, *kinds):
            return not kinds
        if self.crowded and any((kind in IDLE_KINDS) != (job.kind in IDLE_KINDS) for kind in kinds):
            return False
        if job.kind is Kind.BUILD:
            return Kind.BUILD not in kinds
        if job.kind is Kind.BATCH:
            return Kind.BUILD not in kinds and kinds.count(Kind.BATCH) < self._cores
        # One job with deadlines runs however busy the machine is, once it is known whether the
        # jobs at idle priority starve.
        if all(kind in IDLE_KINDS for kind in kinds):
            return not self._starves(free_cores)
        load = sum(map(self._load, (job, *self.running))) - 1e-9
        if self.crowded:
            return load <= CROWDED_SHARE * TIMED_SHARE * self._cores
        return load <= TIMED_SHARE * self._cores and self._load(job) <= free_cores
