"""Converts times that this machine measured into those of the machine of times.txt.

Some machines that run CI are twice as fast as others. The committed times are those of a slow one,
because CI must end in time there, and must not start too many jobs at once.
"""

import statistics
from collections.abc import Mapping

from jobs import Cost

SAMPLE_JOBS_MIN = 10
SAMPLE_CPU_SECONDS_MIN = 3  # Shorter times are mostly rounding.


def slowdown(reference: Mapping[str, Cost], local: Mapping[str, Cost]) -> float:
    """How many times as long the reference machine takes; 1 if too few jobs ran on both. It is a
    median, so that a job that has become slower does not pass for a slower machine."""
    ratios = [cost.cpu_seconds / local[name].cpu_seconds for name, cost in reference.items()
              if cost.cpu_seconds >= SAMPLE_CPU_SECONDS_MIN
              and name in local and local[name].cpu_seconds]
    return statistics.median(ratios) if len(ratios) >= SAMPLE_JOBS_MIN else 1


def on_reference(measured: Mapping[str, Cost], reference: Mapping[str, Cost],
                 local: Mapping[str, Cost]) -> dict[str, Cost]:
    """`local` are all times that are known of the machine that took the `measured` ones."""
    factor = slowdown(reference, local)
    return {name: cost.slower_by(factor) for name, cost in measured.items()}
