"""Draws jobs by a seed until they fill a time."""

import itertools
import random

from builds import ASAN, RELEASE
from jobs import Costs, Job, Kind
from schedule import Schedule


def in_turns(jobs: list[Job], seed: int) -> list[Job]:
    """Shuffled, with the suites taking turns: the sanitizers have most of the jobs."""
    suites: dict[str, list[Job]] = {}
    for job in sorted(jobs, key=lambda job: random.Random(f"{seed} {job.name}").random()):
        suites.setdefault(job.suite, []).append(job)
    order = sorted(suites, key=lambda suite: random.Random(f"{seed} {suite}").random())
    return [job for turn in itertools.zip_longest(*(suites[name] for name in order))
            for job in turn if job]


def further_builds(jobs: list[Job]) -> set[str]:
    """Those that CI does not make."""
    return ({job.name for job in jobs if job.kind is Kind.BUILD}
            | {job.configuration.name for job in jobs
               if job.configuration and job.configuration not in (RELEASE, ASAN)})


def draw(jobs: list[Job], seed: int, seconds: float, costs: Costs, cores: int) -> list[Job]:
    """With the jobs that they come after. Builds do not count towards the time, since they depend
    on the caches, so a sample needs at most one beyond those of CI."""
    by_name = {job.name: job for job in jobs}
    needed = {name for job in jobs for name in job.after}
    drawn: list[Job] = []
    for job in in_turns([job for job in jobs if job.name not in needed], seed):
        more = list(dict.fromkeys([*drawn, *(by_name[name] for name in job.after), job]))
        tests = [each for each in more if each.kind is not Kind.BUILD]
        longest = costs.of(job).cpu_seconds if job.kind is Kind.BATCH else costs.of(job).seconds
        if (len(further_builds(more)) <= 1
                and max(longest, Schedule(tests, costs, cores).seconds_left()) <= seconds):
            drawn = more
    return drawn
