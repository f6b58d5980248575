"""What the runner runs, and the committed lists that describe it."""

import dataclasses
import enum
import fnmatch
import os
from collections.abc import Callable, Iterable, Mapping
from pathlib import Path

from tally import Tally, from_closing_line

HERE = Path(__file__).resolve().parent
ROOT = HERE.parents[1]
BUILD = ROOT / os.environ.get("QUORATE_BUILD_DIR", "build")
LOGS = BUILD / "test-logs"
CORES = int(os.environ.get("CMAKE_BUILD_PARALLEL_LEVEL") or len(os.sched_getaffinity(0)))
CACHE = Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache", "quorate")
TIMES, LOCAL_TIMES = HERE / "times.txt", CACHE / "times.txt"
PYTHON = "/usr/bin/python3"


class Kind(enum.Enum):
    """How a job shares the machine."""

    BUILD = enum.auto()  # no deadlines; uses every core at idle priority, ahead of BATCH
    BATCH = enum.auto()  # no deadlines; uses one core at idle priority
    TIMED = enum.auto()  # has deadlines; runs beside others while their load is low enough
    EXCLUSIVE = enum.auto()  # has tight deadlines; only work at idle priority runs beside it
    ALONE = enum.auto()  # nothing runs beside it


IDLE_KINDS = (Kind.BUILD, Kind.BATCH)


@dataclasses.dataclass(frozen=True)
class Configuration:
    """A build directory and how it is configured."""

    name: str
    directory: Path
    options: tuple[str, ...]

    def program(self, name: str) -> str:
        return str(self.directory / "bin" / name)


@dataclasses.dataclass(frozen=True, eq=False)
class Job:
    """One process. Its name is a path that begins with its suite."""

    name: str
    command: tuple[str, ...]
    kind: Kind = Kind.TIMED
    read: Callable[[int, str], Tally] = from_closing_line
    env: Mapping[str, str] = dataclasses.field(default_factory=dict)
    directory: Path = ROOT
    configuration: Configuration | None = None
    targets: tuple[str, ...] = ()  # of that configuration
    after: tuple[str, ...] = ()  # jobs that must pass first
    seconds_max: float = 900

    @property
    def suite(self) -> str:
        return self.name.split("/")[0]


@dataclasses.dataclass(frozen=True)
class Cost:
    seconds: float
    cpu_seconds: float

    def slower_by(self, factor: float) -> "Cost":
        """The waits stay as they are, and two cores share the additional work."""
        more = self.cpu_seconds * (factor - 1)
        return Cost(max(self.seconds + more / 2, 0), self.cpu_seconds + more)


def matches(name: str, patterns: Iterable[str]) -> bool:
    """A pattern has shell wildcards, and selects a name and all names below it."""
    return any(fnmatch.fnmatchcase(name, pattern) or fnmatch.fnmatchcase(name, pattern + "/*")
               for pattern in patterns)


def read_list(path: Path) -> dict[str, str]:
    """The first word of each line, and the rest of the line, which must not be empty."""
    entries = {}
    for number, line in enumerate(path.read_text(encoding="utf-8").splitlines(), 1):
        if line and not line.startswith("#"):
            name, _, rest = line.partition(" ")
            if not rest.strip():
                raise ValueError(f"{path}:{number}: expected a name and a reason or value")
            entries[name] = rest.strip()
    return entries


class Costs:
    """The measured times of jobs. They decide the order, the overlap and the estimates."""

    HEADER = ("# Job, seconds, CPU seconds. Written by tests/run.sh --record-times. Builds, clean "
              "roots, kubernetes, search and upgrade may be estimates. Those of builds are with "
              "empty caches.\n")
    UNKNOWN = Cost(20, 10)
    CPU_FACTORS = {"asan": 2, "tsan": 4}

    def __init__(self, *paths: Path) -> None:
        """A later file overrides an earlier one, and `record` writes the last."""
        self._path = paths[-1]
        self.known = {name: Cost(*map(float, rest.split()[:2]))
                      for path in paths if path.exists() for name, rest in read_list(path).items()}

    def of(self, job: Job) -> Cost:
        """A job that was never measured is taken to cost what its plain variant does, and under
        a sanitizer more: too many at once would miss their deadlines."""
        suite, _, plain = job.name.partition("/")
        if known := self.known.get(job.name):
            return known
        return self.known.get(plain, self.UNKNOWN).slower_by(self.CPU_FACTORS.get(suite, 1))

    def record(self, measured: Mapping[str, Cost]) -> None:
        self.known.update(measured)
        self._path.parent.mkdir(parents=True, exist_ok=True)
        partial = self._path.with_suffix(f".{os.getpid()}")
        partial.write_text(self.HEADER + "".join(
            f"{name} {cost.seconds:.0f} {round(cost.cpu_seconds, 1):g}\n"
            for name, cost in sorted(self.known.items())), encoding="utf-8")
        partial.replace(self._path)
