"""The results of compare_cluster.py and the targets that they are held against."""

import operator
import statistics
from collections.abc import Iterator
from dataclasses import dataclass, field

from cluster_loads import LOADS, Figures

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


ONE_NODE_TARGETS = [Target(load, "ack_p50_ms", 3) for load in ("B", "C")]
CLUSTER_TARGETS = [
    Target("I", "e2e_p50_ms", 1),
    Target("F7", "cpu_us", 1.4, over_load="F"),
]
COMMON_TARGETS = [
    Target("durable-p2p-1K", "ack_p50_ms", 5),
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


def not_slower() -> Iterator[Target]:
    """Each load of messages is hardly slower than with the baseline. At a paced rate, a node spends
    spare CPU time on answering sooner, so only the latency counts there."""
    for name, load in LOADS.items():
        if name == "idle" or load.once:
            continue
        if not load.paced:
            yield Target(name, "cpu_us", SLOWER_RATIO_MAX, "baseline")
            yield Target(name, "rate", round(1 / SLOWER_RATIO_MAX, 3), "baseline", ">=")
        else:
            latency = "e2e_p50_ms" if "--qos 0" in load.arguments else "ack_p50_ms"
            yield Target(name, latency, SLOWER_RATIO_MAX, "baseline")


def judge(results: Results, nodes: int, with_baseline: bool) -> list[Verdict]:
    """The targets whose loads and brokers were asked for."""
    targets = COMMON_TARGETS + (ONE_NODE_TARGETS if nodes == 1 else CLUSTER_TARGETS)
    if with_baseline:
        targets += not_slower()
    elif nodes > 1:
        targets += PEER_TARGETS
    verdicts = [Verdict(target.describe(), target.value(results), target.sign, target.limit)
                for target in sorted(targets, key=lambda target: target.load)
                if results.has(target.load, "quorate") and results.has(*target.divisor())]
    own = [key for key in results.runs if key[1] in OWN]
    faulty = sum(bool(results.findings(*key)) for key in own)
    # Such a load delivers in larger batches, which makes a message look cheaper.
    behind = sum(results.fell_behind(*key) for key in own)
    return [*verdicts, Verdict("loads with findings at quorate", faulty, "<=", 0),
            Verdict("paced loads in which quorate missed the rate", behind, "<=", 0)]
