"""What a run prints: an estimate, progress, failures, skips, the slowest files and its time."""

import collections
import math
import os
import re
import time
from pathlib import Path

from deadline import LINTERS
from jobs import CORES, ROOT, Job, Kind
from process import Outcome
from tally import Tally

# How a failure begins in a log: unittest, Catch2, compilers, the simulator, an assertion, the
# sanitizers, chaos. A CI log may be all that its reader has, so it must say why.
FAILURE = re.compile(r"^(FAIL|ERROR)[: ]|FAILED:|\w+Error: | error: |^commit \w+, layer |"
                     r"assertion failed|(ERROR|WARNING): \w+Sanitizer|too seldom|: FAILED in |"
                     r"^CMake Error|^(env|chrt): |^lib\.\w+\.[A-Z]\w+")
LINES_PER_FAILURE = 8
LINES_MAX = 40
CAUSES_PER_JOB = 6
SLOWEST = 10
PROGRESS_SECONDS = 30


def clock(seconds: float) -> str:
    return f"{int(seconds) // 60}:{int(seconds) % 60:02}"


def minutes(seconds: float) -> str:
    count = max(1, math.ceil(seconds / 60))
    return f"{count} minute{'s' if count > 1 else ''}"


def excerpt(log: Path) -> list[str]:
    """The lines that say what failed, or else the last ones."""
    lines = [line[:200] for line in log.read_text(encoding="utf-8", errors="replace").splitlines()
             if line.strip()]
    shown, left = [], 0
    for line in lines:
        left = LINES_PER_FAILURE if FAILURE.search(line) else left - 1
        if left > 0:
            shown.append(line)
    return shown[:LINES_MAX] or lines[-LINES_PER_FAILURE:]


def causes(log: Path) -> list[str]:
    """The excerpt without its tracebacks."""
    return [line for line in excerpt(log) if not line.startswith(("  File ", "    ", "---", "==="))
            and not line.startswith("Traceback")][:CAUSES_PER_JOB]


class Report:
    """Of one plan."""

    def __init__(self, jobs: list[Job], started: float | None = None) -> None:
        self.outcomes: list[Outcome] = []
        self.not_reached: list[Job] = []
        self._count = len(jobs)
        self._left = collections.Counter(job.suite for job in jobs)
        self._shown = time.monotonic()
        self._started = self._shown if started is None else started

    def add(self, outcome: Outcome) -> None:
        self.outcomes.append(outcome)
        job = outcome.job
        if outcome.tally.failed and outcome.log:
            self._say(f"FAILED {job.name}, see {os.path.relpath(outcome.log, ROOT)}")
            print(*(f"    {line}" for line in excerpt(outcome.log)), sep="\n", flush=True)
        elif job.kind is Kind.BUILD and outcome.log:
            self._say(f"{job.name}: done, {clock(outcome.cost.cpu_seconds)} of CPU time")
        self._left[job.suite] -= 1
        if not self._left[job.suite] and job.suite != "build":
            suite = [each for each in self.outcomes if each.job.suite == job.suite]
            self._say(f"{job.suite}: {sum((each.tally for each in suite), Tally())}, "
                      f"{clock(sum(each.cost.cpu_seconds for each in suite))} of CPU time")

    def progress(self, running: list[Job], seconds_left: float) -> None:
        if time.monotonic() - self._shown >= PROGRESS_SECONDS:
            self._shown = time.monotonic()
            self._say(f"{len(self.outcomes)} of {self._count} done, about {minutes(seconds_left)} "
                      f"left; running {', '.join(job.name for job in running)}")

    def close(self, labels: dict[str, str], command: str = "tests/run.sh") -> None:
        """`labels` are remarks on failed jobs, by name. `command` runs jobs as this run did."""
        for outcome in self.outcomes:
            for skip in outcome.tally.skips:
                print(f"skipped in {outcome.job.name}: {skip}")
        if blocked := sum(each.log is None and each.tally.failed for each in self.outcomes):
            print(f"{blocked} jobs did not run, because what they need failed")
        tests = [each for each in self.outcomes if each.job.kind is not Kind.BUILD]
        print("slowest files, with their elapsed and CPU time:")
        for each in sorted(tests, key=self._duration, reverse=True)[:SLOWEST]:
            print(f"  {clock(each.cost.seconds):>6} {clock(each.cost.cpu_seconds):>6}  "
                  f"{each.job.name}")
        if self.not_reached:
            print(f"{len(self.not_reached)} jobs were not reached, or were stopped at the "
                  f"deadline; to run them: {command}",
                  *sorted(job.name for job in self.not_reached))
        if failed := {each.job.name: each.log for each in self.outcomes
                      if each.tally.failed and each.log}:
            print("what failed:")  # again, because a long CI log is cut in the middle
            for name, log in failed.items():
                print(f"  {name} ({labels[name]})" if name in labels else f"  {name}",
                      *(f"    {line}" for line in causes(log)), sep="\n")
            print("to repeat what failed:", command, *failed)
        used = sum(each.cost.cpu_seconds for each in self.outcomes)
        # They overlap with the tests, so their elapsed time would say little.
        building = sum(each.cost.cpu_seconds for each in self.outcomes
                       if each.job.kind is Kind.BUILD or each.job.suite in LINTERS)
        self._say(f"done in {(time.monotonic() - self._started) / 60:.1f} minutes, of which builds "
                  f"and linters took {building / CORES / 60:.1f} ({clock(building)} of "
                  f"{clock(used)} of CPU time, on {CORES} cores)")

    @staticmethod
    def _duration(outcome: Outcome) -> float:
        """At idle priority, the elapsed time says more about the other jobs."""
        return outcome.cost.cpu_seconds if outcome.job.kind is Kind.BATCH else outcome.cost.seconds

    def _say(self, text: str) -> None:
        print(f"[{clock(time.monotonic() - self._started):>5}] {text}", flush=True)
