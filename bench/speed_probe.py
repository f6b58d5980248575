"""Measures how fast the machine is while a load runs.

A virtual machine that shares cores or caches can take twice the CPU time for the same
instructions. A CPU quota then buys half the work, which says nothing about the broker.
"""

import statistics
import threading
import time
import zlib

PAUSE_SECONDS = 0.023  # not in step with the quota's periods
WORK = b"".join(str(number * number).encode() for number in range(1000))


class SpeedProbe:
    """Repeats a fixed computation on a thread, from construction until stop()."""

    def __init__(self) -> None:
        self._took_ns: list[int] = []
        self._stopped = threading.Event()
        self._thread = threading.Thread(target=self._run, daemon=True)
        self._thread.start()

    def stop(self) -> float:
        """The mean CPU time of the computation, in microseconds."""
        self._stopped.set()
        self._thread.join()
        return statistics.fmean(self._took_ns) / 1000

    def _run(self) -> None:
        while not self._took_ns or not self._stopped.wait(PAUSE_SECONDS):
            began = time.thread_time_ns()
            zlib.compress(WORK)
            self._took_ns.append(time.thread_time_ns() - began)
