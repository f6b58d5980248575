"""A memory cgroup of version 1 or 2, like the one that a container's limit makes. Needs root."""

import errno
import os
import re
import uuid
from pathlib import Path

from lib.broker import Broker
from lib.wait import wait_until


class CgroupUnavailable(Exception):
    """This process cannot make a memory cgroup; the text says why."""


def _parent(controller: str) -> tuple[Path, bool]:
    """Where a new group goes, and whether that is version 2."""
    own = {name: path for line in Path("/proc/self/cgroup").read_text("utf-8").splitlines()
           for _, names, path in [line.split(":", 2)] for name in names.split(",")}
    for line in Path("/proc/self/mounts").read_text("utf-8").splitlines():
        _, place, kind, options = line.split()[:4]
        if kind == "cgroup" and controller in options.split(","):
            group = Path(place + own[controller])
            return (group if group.is_dir() else Path(place)), False  # a container sees its own
        if kind == "cgroup2" and controller not in own:
            # A group with processes cannot pass a controller on, so an ancestor has to.
            group = Path(place + own[""])
            for each in (group, *group.parents):
                control = each / "cgroup.subtree_control"
                if control.exists() and controller in control.read_text("ascii").split():
                    return each, True
    raise CgroupUnavailable(f"no cgroup offers the {controller} controller")


class MemoryCgroup:
    """Without swap. Use it in a `with`, or call remove() when its processes have ended."""

    controller = "memory"

    def __init__(self, limit_bytes: int) -> None:
        parent, self.unified = _parent(self.controller)
        self.limit_bytes = limit_bytes
        # A process ID is not unique in a PID namespace.
        self.path = parent / f"quorate-test-{uuid.uuid4().hex[:12]}"
        try:
            self.path.mkdir()
        except OSError as error:
            raise CgroupUnavailable(f"cannot make {self.path}: {error.strerror}") from error
        try:
            self._set_limits()
        except OSError:
            self.remove()
            raise

    def _set_limits(self) -> None:
        limit = str(self.limit_bytes)
        (self.path / ("memory.max" if self.unified else "memory.limit_in_bytes")).write_text(limit)
        # Version 1 counts socket buffers apart, and only once they have a limit of their own.
        optional = {"memory.swap.max": "0", "memory.memsw.limit_in_bytes": limit,
                    "memory.kmem.tcp.limit_in_bytes": str(16 * self.limit_bytes)}
        for name, value in optional.items():
            if (self.path / name).exists():
                (self.path / name).write_text(value)

    def __enter__(self) -> "MemoryCgroup":
        return self

    def __exit__(self, *_: object) -> None:
        self.remove()

    def command(self, command: list[str]) -> list[str]:
        """The same command with the same process id, in the group before its program starts."""
        return ["sh", "-c", 'echo $$ > "$0" && exec "$@"', str(self.path / "cgroup.procs"),
                *command]

    def confine(self, broker: Broker) -> None:
        """Every later start of the broker runs in the group."""
        plain = broker.command
        setattr(broker, "command", lambda: self.command(plain()))

    def _number(self, name: str, key: str = "") -> int:
        path = self.path / name
        text = path.read_text("ascii") if path.exists() else ""
        found = re.search(rf"^{key} ?(\d+)$", text, re.MULTILINE)
        return int(found[1]) if found else 0

    def peak_bytes(self) -> int:
        """With the page cache, which fills whatever is free. 0 for version 2 before Linux 5.19."""
        return self._number("memory.peak" if self.unified else "memory.max_usage_in_bytes")

    def socket_bytes(self) -> int:
        """Kernel buffers of its sockets now. They count against the limit only in version 2."""
        if self.unified:
            return self._number("memory.stat", "sock")
        return self._number("memory.kmem.tcp.usage_in_bytes")

    def unreclaimable_bytes(self) -> int:
        """Anonymous memory and socket buffers now: what has to fit the limit."""
        return self._number("memory.stat", "anon" if self.unified else "rss") + self.socket_bytes()

    def oom_kills(self) -> int:
        return self._number("memory.events" if self.unified else "memory.oom_control", "oom_kill")

    def remove(self) -> None:
        def removed() -> bool:
            try:
                self.path.rmdir()
            except OSError as error:
                if error.errno not in (errno.EBUSY, errno.ENOENT):
                    raise
            return not self.path.exists()
        wait_until(removed, f"the processes of {self.path} have ended")


class DiskCgroup(MemoryCgroup):
    """Limits the writes to one device instead, as a cloud's volume does. Only in version 1, where
    a process can be in it and in a MemoryCgroup."""

    controller = "blkio"

    def __init__(self) -> None:
        super().__init__(0)

    def _set_limits(self) -> None:
        pass

    def throttle(self, path: str, writes_per_second: int) -> None:
        """The device that holds `path`; 0 lifts the limit."""
        device = os.stat(path).st_dev
        (self.path / "blkio.throttle.write_iops_device").write_text(
            f"{os.major(device)}:{os.minor(device)} {writes_per_second}")


class ThreadCgroup(MemoryCgroup):
    """Limits threads instead, once allow() is called."""

    controller = "pids"

    def __init__(self) -> None:
        super().__init__(0)

    def _set_limits(self) -> None:
        pass

    def allow(self, more: int) -> None:
        (self.path / "pids.max").write_text(str(self._number("pids.current") + more))
