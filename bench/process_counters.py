"""What the kernel counts for a set of processes: CPU time, context switches and disk writes."""

import contextlib
import os
import re
import time
from dataclasses import dataclass
from pathlib import Path


@dataclass
class Usage:
    cpu_us: float = 0
    switches: float = 0  # voluntary and forced


def read_thread(task: Path) -> tuple[str, Usage]:
    """The name without its number, so that the threads of a pool are added up."""
    lines = (task / "status").read_text(encoding="utf-8", errors="replace").splitlines()
    status = dict(line.split(":", 1) for line in lines)
    switches = int(status["voluntary_ctxt_switches"]) + int(status["nonvoluntary_ctxt_switches"])
    try:
        cpu_us = int((task / "schedstat").read_text(encoding="ascii").split()[0]) / 1000
    except FileNotFoundError:  # a kernel without scheduler statistics
        fields = (task / "stat").read_bytes().rpartition(b")")[2].split()
        cpu_us = (int(fields[11]) + int(fields[12])) * 1e6 / os.sysconf("SC_CLK_TCK")
    name = re.sub(r"^\d+_|[-_:/ ]?\d+$", "", status["Name"].strip())
    return name, Usage(cpu_us, switches)


class Sample:
    """The counters of the processes at the time of construction."""

    def __init__(self, pids: list[int]) -> None:
        self.at = time.monotonic()
        self.threads: dict[str, tuple[str, Usage]] = {}
        self.disk_bytes = 0  # sent to a block device; tmpfs counts nothing
        for pid in pids:
            for task in Path(f"/proc/{pid}/task").glob("*"):
                with contextlib.suppress(OSError):  # the thread has ended
                    self.threads[task.name] = read_thread(task)
            lines = Path(f"/proc/{pid}/io").read_text(encoding="ascii").splitlines()
            self.disk_bytes += int(dict(line.split(":") for line in lines)["write_bytes"])

    def since(self, earlier: "Sample") -> dict[str, Usage]:
        """By thread name. Threads that ended in between are missing."""
        used: dict[str, Usage] = {}
        for thread, (name, now) in self.threads.items():
            before = earlier.threads.get(thread, (name, Usage()))[1]
            pool = used.setdefault(name, Usage())
            pool.cpu_us += now.cpu_us - before.cpu_us
            pool.switches += now.switches - before.switches
        return used
