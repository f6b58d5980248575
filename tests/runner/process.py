"""Runs one job as a process group, with a deadline, and measures it."""

import contextlib
import dataclasses
import os
import re
import select
import signal
import subprocess
import time
from pathlib import Path

from jobs import IDLE_KINDS, Cost, Job
from tally import Tally

SANITIZER_VARIABLES = ("ASAN_OPTIONS", "UBSAN_OPTIONS", "TSAN_OPTIONS")
# Its first line, because a test may kill the process while it writes the rest.
SANITIZER_REPORT = re.compile(rb"(ERROR|WARNING|FATAL): \w+Sanitizer|: runtime error: ")
GRACE_SECONDS = 10


@dataclasses.dataclass(frozen=True)
class Outcome:
    job: Job
    tally: Tally
    cost: Cost
    log: Path | None  # None if the job did not run


class Process:
    """Starts the job. Its output goes to LOGS/NAME.log. With `competes`, a job without deadlines
    gets the usual priority too."""

    def __init__(self, job: Job, logs: Path, competes: bool = False) -> None:
        self.job = job
        self._log = logs / f"{job.name}.log"
        self._log.parent.mkdir(parents=True, exist_ok=True)
        for stale in self._sanitizer_reports():
            stale.unlink()
        env = {**os.environ, **job.env}
        # A report in a file of its own fails the job, also if the test expected an exit or a kill.
        for name in set(SANITIZER_VARIABLES) & set(job.env):
            env[name] += f" log_path='{self._log}.sanitizer'"
        # Through a launcher, a program that is missing is a failure in the log. `nice` keeps idle
        # work out of the load that LoadMeter sees.
        idle = job.kind in IDLE_KINDS and not competes
        launcher = ["nice", "chrt", "--idle", "0"] if idle else ["env"]
        self._started = time.monotonic()
        with self._log.open("w", encoding="utf-8") as out:
            print("$", *(f"{name}='{value}'" for name, value in job.env.items()), *job.command,
                  file=out, flush=True)
            self._child = subprocess.Popen([*launcher, *job.command], cwd=job.directory, env=env,
                                           stdin=subprocess.DEVNULL, stdout=out, stderr=out,
                                           process_group=0)

    def signal(self, number: int) -> None:
        if self._child.returncode is None:
            with contextlib.suppress(ProcessLookupError):
                os.killpg(self._child.pid, number)

    def wait(self) -> Outcome:
        late = not self._ends_within(self.job.seconds_max)
        if late:
            self.signal(signal.SIGTERM)
            self._ends_within(GRACE_SECONDS)
        self.signal(signal.SIGKILL)  # also whatever it left running
        _, status, usage = os.wait4(self._child.pid, 0)
        self._child.returncode = os.waitstatus_to_exitcode(status)
        cost = Cost(time.monotonic() - self._started, usage.ru_utime + usage.ru_stime)
        reports = self._sanitizer_reports()
        with self._log.open("ab") as out:
            for report in reports:
                out.write(report.read_bytes())
            if late:
                out.write(f"\nFAIL: the job took more than {self.job.seconds_max} s\n".encode())
        tally = self.job.read(self._child.returncode,
                              self._log.read_text(encoding="utf-8", errors="replace"))
        found = any(SANITIZER_REPORT.search(report.read_bytes()) for report in reports)
        if (late or found) and not tally.failed:
            tally += Tally(failed=1)
        return Outcome(self.job, tally, cost, self._log)

    def _ends_within(self, seconds: float) -> bool:
        """Does not reap the process, so the ID of its group cannot be reused yet."""
        handle = os.pidfd_open(self._child.pid)
        try:
            return bool(select.select([handle], [], [], seconds)[0])
        finally:
            os.close(handle)

    def _sanitizer_reports(self) -> list[Path]:
        return sorted(self._log.parent.glob(f"{self._log.name}.sanitizer.*"))
