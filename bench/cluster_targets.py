"""The results of compare_cluster.py and the targets that they are held against."""

import operator
import statistics
from collections.abc import Iterator
from dataclasses import dataclass, field

from cluster_loads import BASIC, LOADS, Figures

OWN = ("quorate", "quorate-alone")
SIGNS = {"<=": operator.le, "<": operator.lt, ">=": operator.ge}
SLOWER_RATIO_MAX = 1.05
REGRESSION_RATIO_MAX = 1.1
RATE_SHARE_MIN = 0.9


@dataclass
class Results:
    """By load and broker. `notes` says why there are no runs, or fewer."""

    runs: dict[tuple[str, str], list[Figures]] = field(default_factory=dict)
    notes: dict[tuple[str, str], str] = field(default_factory=dict)

    def has(self, load: str, broker: str) -> bool:
        return (load, broker) in self.runs or (load, broker) in self.notes

    def values(self, load: str, broker: str, figure: str) -> list[float]:
        return [run[figure] for run in self.runs.get((load, broker), []) if figure in run]

    def median(self, load: str, broker: str, figure: str) -> float | None:
        values = self.values(load, broker, figure)
        return statistics.median(values) if values else None

    def names(self, load: str, broker: str, group: str) -> list[str]:
        """Each NAME of the figures called `group`.NAME."""
        return list(dict.fromkeys(name.partition(".")[2] for run in self.runs[load, broker]
                                  for name in run if name.startswith(group + ".")))

    def fell_behind(self, load: str, broker: str) -> bool:
        share = self.median(load, broker, "rate_share")
        return share is not None and share < RATE_SHARE_MIN

    def findings(self, load: str, broker: str) -> dict[str, float]:
        return {name: sum(self.values(load, broker, f"found.{name}"))
                for name in self.names(load, broker, "found")}


@dataclass(frozen=True)
class Target:
    """A figure of Quorate; with `over` or `over_load`, divided by that of another row."""

    load: str
    figure: str
    limit: float
    over: str = ""
    sign: str = "<="
    over_load: str = ""

    def describe(self) -> str:
        divisor = self.over_load or self.over
        return f"{self.load}: {self.figure}" + (f" over {divisor}" if divisor else "")

    def divisor(self) -> tuple[str, str]:
        return self.over_load or self.load, self.over or "quorate"

    def value(self, results: Results) -> float | None:
        own = results.median(self.load, "quorate", self.figure)
        if own is None or not (self.over or self.over_load):
            return own
        other = results.median(*self.divisor(), self.figure)
        return own / other if other else None


@dataclass(frozen=True)
class Verdict:
    what: str
    value: float | None  # None: a measurement failed
    sign: str
    limit: float

    @property
    def met(self) -> bool:
        return self.value is not None and bool(SIGNS[self.sign](self.value, self.limit))


BASELINES = ("cdd5ea1", "46a31caa", "4bb3b92d")
QOS0_TARGETS = [Target("I", "e2e_p50_ms", 1), Target("I", "cpu_us", 1, "nats", "<")]
# One node. The ratios are meant for commit 46a31caa, and cdd5ea1 costs about the same.
FLEET_TARGETS = [target for load in ("B", "C") for target in (
    Target(load, "cpu_us", 0.5, "baseline"), Target(load, "ack_p50_ms", 3))]
# The ratios to the baseline are meant for commit cdd5ea1.
CLUSTER_TARGETS = [
    *(Target(load, "cpu_us", limit, "baseline") for load, limit in {
        "A": 0.5, "B": 0.5, "C": 0.6, "D": 0.55, "F": 0.6, "G": 0.6, "H": 0.6, "I": 0.55,
        "J": 0.55, "idle": 0.5}.items()),
    *(Target(load, "ack_p50_ms", limit, "baseline")
      for load, limit in {"A": 0.75, "B": 0.7, "C": 0.4}.items()),
    Target("E", "rate", 1.5, "baseline", ">="),
    *QOS0_TARGETS,
    Target("F7", "cpu_us", 1.4, over_load="F"),
]
# The ratios are meant for commit 4bb3b92d.
PUBLIC_TARGETS = [
    *(Target(load, "cpu_us", limit, "baseline") for load, limit in {
        "sharedsub-1K-5-1K-1K": 0.6, "p2p-100kB": 0.7, "durable-p2p-5K": 0.7,
        "durable-p2p-1K": 0.6, "offline-fanout-1K": 0.5}.items()),
    Target("durable-p2p-5K", "ack_p50_ms", 0.5, "baseline"),
    Target("durable-p2p-1K", "ack_p50_ms", 5),
]
PUBLIC_QOS0_TARGETS = [Target("I", "e2e_p50_ms", 0.5, "baseline"),
                       Target("I", "cpu_us", 1, "baseline")]
COMMON_TARGETS = [
    Target("idle", "disk_bytes", 0),
    Target("offline", "session_kib", 1.0),
    Target("visits", "growth", 1.25),
    Target("visits", "devices_missing", 0),
]
PEER_TARGETS = [
    Target("window20", "cpu_us", 0.10, "nats"),
    Target("window20", "cpu_us", 0.18, "rabbitmq"),
    Target("window20", "acknowledged_per_s", 4, "rabbitmq", ">="),
    *(Target("window1", figure, 1, peer)
      for peer in ("nats", "rabbitmq") for figure in ("ack_p50_ms", "ack_p99_ms")),
    Target("rate500", "ack_p50_ms", 1),
    Target("rate500", "ack_p99_ms", 4),
    Target("qos0", "cpu_us", 2.5, "quorate-alone"),
]


def not_slower_except(targets: list[Target]) -> Iterator[Target]:
    """`targets`, and for all other loads that they are hardly slower than the baseline."""
    yield from targets
    for name, load in LOADS.items():
        if name == "idle" or load.once or any(target.load == name for target in targets):
            continue
        yield Target(name, "cpu_us", SLOWER_RATIO_MAX, "baseline")
        if not load.paced:
            yield Target(name, "rate", round(1 / SLOWER_RATIO_MAX, 3), "baseline", ">=")
        else:
            latency = "e2e_p50_ms" if "--qos 0" in load.arguments else "ack_p50_ms"
            yield Target(name, latency, SLOWER_RATIO_MAX, "baseline")


def judge(results: Results, nodes: int, with_baseline: bool,
          baseline: str = BASELINES[0]) -> list[Verdict]:
    """The targets whose loads and brokers were asked for."""
    if with_baseline and baseline == "4bb3b92d":
        targets = list(not_slower_except(PUBLIC_TARGETS + PUBLIC_QOS0_TARGETS * (nodes > 1)))
    elif nodes == 1:
        targets = list(not_slower_except(FLEET_TARGETS))
    elif with_baseline and baseline == "46a31caa":
        targets = list(not_slower_except(QOS0_TARGETS))
    elif with_baseline:
        targets = CLUSTER_TARGETS + [Target(load, "cpu_us", REGRESSION_RATIO_MAX, "baseline")
                                     for load in BASIC]
    else:
        targets = CLUSTER_TARGETS + PEER_TARGETS
    verdicts = [Verdict(target.describe(), target.value(results), target.sign, target.limit)
                for target in sorted(targets + COMMON_TARGETS, key=lambda target: target.load)
                if results.has(target.load, "quorate") and results.has(*target.divisor())]
    own = [key for key in results.runs if key[1] in OWN]
    faulty = sum(bool(results.findings(*key)) for key in own)
    # Such a load delivers in larger batches, which makes a message look cheaper.
    behind = sum(results.fell_behind(*key) for key in own)
    return [*verdicts, Verdict("loads with findings at quorate", faulty, "<=", 0),
            Verdict("paced loads in which quorate missed the rate", behind, "<=", 0)]
