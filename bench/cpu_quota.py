"""A CPU cgroup of version 1 or 2, like the one that a container's limit makes. Needs root."""

import itertools
import os
from dataclasses import dataclass
from pathlib import Path

PERIOD_US = 20_000
# As a multiple of the default, so that other work on the machine does not take from the quota.
WEIGHT = 16
_serial = itertools.count(1)


@dataclass(frozen=True)
class Periods:
    """Those in which the group ran, and those in which it used up its quota."""

    run: int
    throttled: int


def find_parent(proc: Path = Path("/proc/self")) -> tuple[Path, bool]:
    """Where a new group goes, and whether that is version 2."""
    own = {name: path for line in (proc / "cgroup").read_text("utf-8").splitlines()
           for _, names, path in [line.split(":", 2)] for name in names.split(",")}
    for line in (proc / "mounts").read_text("utf-8").splitlines():
        _, place, kind, options = line.split()[:4]
        if kind == "cgroup" and "cpu" in options.split(","):
            group = Path(place + own["cpu"])
            return (group if group.is_dir() else Path(place)), False  # a container sees its own
        if kind == "cgroup2" and "cpu" not in own:
            # A group with processes cannot pass a controller on, so an ancestor has to.
            group = Path(place + own[""])
            for each in (group, *group.parents):
                control = each / "cgroup.subtree_control"
                if control.exists() and "cpu" in control.read_text("ascii").split():
                    return each, True
    raise RuntimeError("no cgroup offers the cpu controller")


class CpuQuota:
    """Starts without a limit. Call remove() when its processes have ended."""

    def __init__(self, proc: Path = Path("/proc/self")) -> None:
        parent, self.unified = find_parent(proc)
        self.path = parent / f"quorate-bench-{os.getpid()}-{next(_serial)}"
        try:
            self.path.mkdir()
        except OSError as error:
            raise RuntimeError(f"cannot create the cgroup {self.path}: {error.strerror}; "
                               "CPU quotas need root") from error

    def add(self, pid: int) -> None:
        self._write("cgroup.procs", pid)

    def limit(self, cores: float | None) -> None:
        """None lifts the limit."""
        quota_us = None if cores is None else round(cores * PERIOD_US)
        if self.unified:
            self._write("cpu.weight", 100 * WEIGHT)
            self._write("cpu.max", f"{quota_us or 'max'} {PERIOD_US}")
        else:
            self._write("cpu.shares", 1024 * WEIGHT)
            self._write("cpu.cfs_period_us", PERIOD_US)
            self._write("cpu.cfs_quota_us", quota_us or -1)

    def periods(self) -> Periods:
        lines = (self.path / "cpu.stat").read_text("ascii").splitlines()
        stat = {name: int(value) for name, value in map(str.split, lines)}
        return Periods(stat["nr_periods"], stat["nr_throttled"])

    def remove(self) -> None:
        self.path.rmdir()

    def _write(self, name: str, value: int | str) -> None:
        (self.path / name).write_text(str(value), "ascii")
