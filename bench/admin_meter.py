"""The CPU time that something costs a cluster beyond its idle work, for admin.py."""

import contextlib
import os
import statistics
import sys
import time
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path

from process_counters import read_thread

SLOT_SECONDS = 0.02
BUSY_CORES = 0.05  # above the idle rate: a change is still being worked on
SETTLE_SECONDS_MAX = 5.0
IDLE_TRIES = 12
KINDS = {"loop": "loops", "worker": "workers", "grpc": "gRPC", "event_engine": "gRPC",
         "default-execut": "gRPC", "console": "console", "quorate": "main",
         "rocksdb": "storage", "log-writer": "storage", "scrub": "storage", "reclaim": "storage"}


def kind_of(thread: str) -> str:
    return next((kind for start, kind in KINDS.items() if thread.startswith(start)), thread)


@dataclass(frozen=True)
class Cost:
    ms: float
    by_kind: dict[str, float]


class Meter:
    """Call learn_idle() first. Then begin() and end() enclose what is measured."""

    def __init__(self, pids: list[int]) -> None:
        self.pids = pids
        self.idle: list[tuple[float, float]] = []  # times, each with the total until then
        self.idle_by_kind: dict[str, float] = {}  # ms a second
        self.kinds: dict[str, str] = {}  # by the path of a thread
        self.begin()

    def thread_ms(self) -> dict[str, float]:
        """Reads less than a Sample of process_counters.py does, since a run needs thousands."""
        used = {}
        for task in (f"/proc/{pid}/task/{each}" for pid in self.pids
                     for each in os.listdir(f"/proc/{pid}/task")):
            with contextlib.suppress(OSError), open(f"{task}/schedstat", "rb", 0) as file:
                if task not in self.kinds:
                    self.kinds[task] = kind_of(read_thread(Path(task))[0])
                used[task] = int(file.read(100).split()[0]) / 1e6
        return used

    def ms_by_kind(self) -> dict[str, float]:
        """Since begin(), with the idle work. Threads that have ended are missing."""
        used: dict[str, float] = {}
        for task, ms in self.thread_ms().items():
            kind = self.kinds[task]
            used[kind] = used.get(kind, 0.0) + ms - self.threads.get(task, 0.0)
        return used

    def total_ms(self) -> float:
        """From the processes' CPU clocks, which also count the gRPC threads that have ended."""
        return sum(time.clock_gettime(~pid << 3 | 2) for pid in self.pids) * 1000

    def idle_ms(self, seconds: float) -> float:
        """The median of idle spans of that length. The mean would charge a short call with a
        share of the periodic work that it has most likely not met."""
        slot = (self.idle[-1][0] - self.idle[0][0]) / (len(self.idle) - 1)
        slots = min(max(1, round(seconds / slot)), len(self.idle) - 1)
        return seconds * statistics.median((b[1] - a[1]) / (b[0] - a[0])
                                           for a, b in zip(self.idle, self.idle[slots:]))

    def begin(self) -> None:
        self.threads = self.thread_ms()
        self.began, self.began_ms = time.monotonic(), self.total_ms()

    def end(self) -> Cost:
        used, seconds = self.total_ms() - self.began_ms, time.monotonic() - self.began
        return Cost(max(0.0, used - self.idle_ms(seconds)), {
            kind: max(0.0, ms - seconds * self.idle_by_kind.get(kind, 0.0))
            for kind, ms in self.ms_by_kind().items()})


def learn_idle(meters: Sequence[Meter], seconds: float) -> None:
    """A compaction that counted as idle work would make every call seem to cost nothing."""
    for _ in range(IDLE_TRIES):
        sample_idle(meters, seconds)
        if all(each.idle_ms(seconds) < 1000 * seconds * BUSY_CORES * len(each.pids)
               for each in meters):
            return
    print("the nodes are not idle, so the costs are too low", file=sys.stderr)


def sample_idle(meters: Sequence[Meter], seconds: float) -> None:
    for meter in meters:
        meter.begin()
        meter.idle = [(meter.began, meter.began_ms)]
    while time.monotonic() < meters[-1].began + seconds or len(meters[-1].idle) < 2:
        time.sleep(SLOT_SECONDS)
        for meter in meters:
            meter.idle.append((time.monotonic(), meter.total_ms()))
    for meter in meters:
        meter.idle_by_kind = {kind: ms / (time.monotonic() - meter.began)
                              for kind, ms in meter.ms_by_kind().items()}


def settle(meters: Sequence[Meter], seconds: float) -> None:
    """Waits for that long, and then until the clusters are about idle."""
    if not seconds:
        return
    deadline, step = time.monotonic() + seconds + SETTLE_SECONDS_MAX, min(seconds, 0.05)
    time.sleep(seconds - step)
    while time.monotonic() < deadline:
        before = [meter.total_ms() for meter in meters]
        time.sleep(step)
        if all(meter.total_ms() - ms < meter.idle_ms(step) + 1000 * step * BUSY_CORES
               for meter, ms in zip(meters, before)):
            return
