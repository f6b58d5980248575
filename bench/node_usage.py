"""What a broker process has used, from /proc and its data directory. Errors are OSError."""

import contextlib
import os
from pathlib import Path

MIB = 1 << 20


def proc_fields(path: Path) -> dict[str, str]:
    lines = path.read_text(encoding="utf-8").splitlines()
    return {name: value for name, _, value in (line.partition(":") for line in lines)}


def cpu_seconds(pid: int) -> float:
    after_name = Path(f"/proc/{pid}/stat").read_text(encoding="utf-8").rpartition(")")[2].split()
    return (int(after_name[11]) + int(after_name[12])) / os.sysconf("SC_CLK_TCK")


def context_switches(pid: int) -> int:
    """Of the threads that are alive."""
    count = 0
    for task in Path(f"/proc/{pid}/task").iterdir():
        with contextlib.suppress(FileNotFoundError, ProcessLookupError):
            fields = proc_fields(task / "status")
            count += int(fields["voluntary_ctxt_switches"])
            count += int(fields["nonvoluntary_ctxt_switches"])
    return count


def resident_bytes(pid: int, peak: bool = False) -> int:
    fields = proc_fields(Path(f"/proc/{pid}/status"))
    return int(fields["VmHWM" if peak else "VmRSS"].split()[0]) * 1024


def written_bytes(pid: int) -> int:
    """To storage, in whole pages."""
    return int(proc_fields(Path(f"/proc/{pid}/io"))["write_bytes"])


def file_bytes(directory: str) -> int:
    """The sum of the file sizes, without space that is only reserved."""
    size = 0
    for folder, _, names in os.walk(directory):
        for name in names:
            with contextlib.suppress(FileNotFoundError):
                size += os.path.getsize(os.path.join(folder, name))
    return size
