"""Measures how much of the machine is free for jobs with deadlines."""

import math
import os
import time
from pathlib import Path

SMOOTHING_SECONDS = 1.0


def busy_seconds(stat: str, processors: set[int]) -> float:
    """From /proc/stat. Niced time does not count, because that work gives way."""
    names = {f"cpu{number}" for number in processors}
    ticks = 0
    for name, *fields in map(str.split, stat.splitlines()):
        if name in names:
            user, _nice, system, _idle, _iowait, irq, softirq, steal = map(int, fields[:8])
            ticks += user + system + irq + softirq + steal
    return ticks / os.sysconf("SC_CLK_TCK")


class LoadMeter:
    def __init__(self) -> None:
        self._processors = os.sched_getaffinity(0)
        self._at, self._busy = self._read()
        self._load = 0.0

    def free_cores(self) -> float:
        """A moving average, which includes processes that are not ours."""
        at, busy = self._read()
        weight = 1 - math.exp((self._at - at) / SMOOTHING_SECONDS)
        self._load += weight * ((busy - self._busy) / max(at - self._at, 1e-6) - self._load)
        self._at, self._busy = at, busy
        return len(self._processors) - self._load

    def _read(self) -> tuple[float, float]:
        stat = Path("/proc/stat").read_text(encoding="ascii")
        return time.monotonic(), busy_seconds(stat, self._processors)
