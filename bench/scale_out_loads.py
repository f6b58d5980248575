"""The loads of scale_out.py, and how each is measured on nodes with or without a CPU quota.

A load that cannot be completed raises RuntimeError.
"""

import contextlib
import json
import math
import statistics
import subprocess
from collections.abc import Iterator, Mapping
from dataclasses import dataclass

from cluster_loads import Figures, Meter, growth, kernel_figures, metric_figures, report_figures
from clusters import Quorate, running
from cpu_quota import PERIOD_US, CpuQuota
from process_counters import Sample
from speed_probe import SpeedProbe

PARTITIONS = 8
SPREAD_SECONDS = 2.5
# Longer than any delivery takes, so that the loop stays closed and no queue grows.
STALL_SECONDS = 30
# For each node. With their windows, either has 1,600 messages in flight.
PAIRS_A_NODE, DEVICES_A_NODE = 100, 200
QUOTA_LOAD_NODES = 3  # under a quota, every cluster gets the publishers of so many nodes


@dataclass(frozen=True)
class Load:
    what: str
    arguments: str  # of quorate-bench; {members} is two for each node
    gain_min: float = 0  # from three nodes to seven
    quota_gain_min: float = 0
    sink: bool = False
    spreads: bool = False  # a busy group takes seconds to do so

    def words(self, meter: Meter, nodes: int, share: float) -> list[str]:
        """The arguments of a generator that has the publishers of `share` nodes."""
        arguments = self.arguments.format(pairs=meter.scaled(PAIRS_A_NODE * share),
                                          devices=meter.scaled(DEVICES_A_NODE * share),
                                          members=2 * nodes)
        return [*arguments.split(), "--stall", str(STALL_SECONDS), "--warmup",
                str(self.warmup(meter))]

    def warmup(self, meter: Meter) -> float:
        return meter.warmup + (SPREAD_SECONDS if self.spreads else 0)


DEVICES = "--pubs {devices} --qos 1 --window 8"
DURABLE = "--persistent --clean-publishers"
LOADS = {
    "pairs": Load("100 durable pairs a node, window 16",
                  "pairs --clients {pairs} --qos 1 --window 16 --persistent", 1.9, 1.7),
    "group12": Load("200 devices a node, window 8, durable group of 12",
                    f"shared {DEVICES} {DURABLE} --subs 12", spreads=True),
    "group": Load("the same, two members a node",
                  f"shared {DEVICES} {DURABLE} --subs {{members}}", 1.9, 1.4, spreads=True),
    "clean": Load("the same with clean members",
                  f"shared {DEVICES} --subs {{members}}", 0, 1.4, spreads=True),
    "sink": Load(f"the same into a bridge with {PARTITIONS} partitions",
                 f"fanin {DEVICES} --e2e 8", 0, 1.4, sink=True),
}


class LimitedCluster(Quorate):
    """With `cores`, each node has a CPU cgroup, which has no limit until limit() is called."""

    def __init__(self, binary: str, nodes: int, settings: Mapping[str, str],
                 cores: float | None) -> None:
        # What a node would choose if it started with the quota, or with one core.
        loops = math.ceil(cores or 1)
        threads = {"node.loops": str(loops), "node.workers": str(math.ceil(loops / 2))}
        super().__init__(binary, nodes, {**threads, **settings})
        self.cores = cores
        self.quotas: list[CpuQuota] = []

    def start(self) -> None:
        for _ in range(self.nodes if self.cores else 0):
            self.quotas.append(CpuQuota())
        super().start()
        for quota, pid in zip(self.quotas, self.pids()):
            quota.add(pid)

    def limit(self, cores: float | None) -> None:
        for quota in self.quotas:
            quota.limit(cores)

    def stop(self) -> None:
        super().stop()
        while self.quotas:
            self.quotas.pop().remove()


class Reading:
    """What the kernel has counted for each node at the time of construction."""

    def __init__(self, cluster: LimitedCluster) -> None:
        self.all = Sample(cluster.pids())
        self.nodes = [Sample([pid]) for pid in cluster.pids()]
        self.periods = [quota.periods() for quota in cluster.quotas]

    def node_figures(self, earlier: "Reading", cores: float | None) -> Figures:
        """The busiest node's CPU time over the mean. With a quota, also the share of it that each
        node used, and of the periods that it was stopped in."""
        figures, busy = {}, []
        for number, (before, after) in enumerate(zip(earlier.nodes, self.nodes)):
            elapsed_us = (after.at - before.at) * 1e6
            busy.append(sum(used.cpu_us for used in after.since(before).values()) / elapsed_us)
            if cores:
                stops = self.periods[number].throttled - earlier.periods[number].throttled
                figures[f"used.{number}"] = busy[-1] / cores
                figures[f"throttled.{number}"] = min(1.0, stops * PERIOD_US / elapsed_us)
        return {**figures, "busiest": max(busy) / statistics.fmean(busy)}


@dataclass
class LoadMeter:
    meter: Meter
    ctl: str
    far_side: str  # the binary; mosquitto would need the CPU time of two nodes

    def measure(self, cluster: LimitedCluster, name: str) -> Figures:
        load, meter = LOADS[name], self.meter
        arguments = load.words(meter, cluster.nodes,
                               QUOTA_LOAD_NODES if cluster.cores else cluster.nodes)
        # Client IDs and topics choose the shards, so chance would choose the busiest node.
        arguments += ["--run-id", str(1 + list(LOADS).index(name))]
        if not load.sink:
            return self.exchange(cluster, arguments, load.warmup(meter))
        with self.bridge(cluster) as far_side:
            return self.exchange(cluster, [*arguments, "--sub-host", far_side], load.warmup(meter))

    def exchange(self, cluster: LimitedCluster, arguments: list[str], warmup: float) -> Figures:
        readings: list[Reading] = []
        scrapes: list[Figures] = []
        probes: list[SpeedProbe] = []

        # Clients connect and leave without the quota, because that would be slow.
        def on_mark(mark: str) -> None:
            if mark == "warming up":
                cluster.limit(cluster.cores)
            if mark == "measuring":
                scrapes.append(cluster.scrape_all())
                readings.append(Reading(cluster))
                probes.append(SpeedProbe())
            if mark == "measured":
                probes[0].stop()
                readings.append(Reading(cluster))
                scrapes.append(cluster.scrape_all())
                cluster.limit(None)

        meter = self.meter
        arguments += ["--seconds", str(meter.seconds)]
        report = meter.run_bench(cluster, arguments, warmup + meter.seconds, on_mark)
        rate = report["delivered_per_s"]
        if not rate:
            raise RuntimeError("no message was delivered")
        before, after = scrapes
        published = max(1.0, growth(before, after, "quorate_publish_received_total"))
        return {**report_figures(report), **kernel_figures(readings[0].all, readings[1].all, rate),
                **readings[1].node_figures(readings[0], cluster.cores),
                **metric_figures(before, after, published), "probe_us": probes[0].stop()}

    @contextlib.contextmanager
    def bridge(self, cluster: LimitedCluster) -> Iterator[str]:
        """Forwards the load's topics to a single node without a quota, and yields its address."""
        def connected() -> bool:
            return sum(value for series, value in cluster.scrape_all().items()
                       if series.startswith("quorate_connector_state{")
                       and 'state="running"' in series) == PARTITIONS

        with running(LimitedCluster(self.far_side, 1, {}, 1 if cluster.cores else None)) as far:
            far.limit(None)  # for the weight of a node, or the nodes would starve it
            self.connector(cluster, "put", given=json.dumps({"connectors": {"out": {
                "mqtt": {"url": f"tcp://{far.hosts()}", "limits": {"in_flight": 1000}},
                "partitions": PARTITIONS,
                "out": [{"topic": "bench/#", "qos": 1}], "queue": {"bytes": "1GiB"}}}}))
            cluster.until(connected, "the bridge to connect")
            yield far.hosts()

    def connector(self, cluster: Quorate, *words: str, given: str = "") -> None:
        done = subprocess.run(
            [self.ctl, "--server", cluster.admin_address(), "connector", *words],
            input=given, capture_output=True, text=True, check=False)
        if done.returncode != 0:
            raise RuntimeError(f"quoratectl connector {words[0]}: {done.stderr.strip()}")
