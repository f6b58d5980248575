"""The loads of compare_cluster.py, and how each is measured on a running cluster.

A measurement returns flat figures, so that runs can be combined by name. A load that cannot be
completed raises RuntimeError.
"""

import json
import statistics
import subprocess
import sys
import threading
import time
from collections.abc import Callable
from dataclasses import dataclass
from typing import Any

from clusters import Cluster, Quorate, total
from process_counters import Sample

Figures = dict[str, float]
Report = dict[str, Any]
# Allowed for connecting, draining and cleaning up. A peer that needs longer has failed.
QUORATE_EXTRA_SECONDS = 120
PEER_EXTRA_SECONDS = 40
START_SLICES = 3
NOTES_SHOWN = 3
SETTLE_SECONDS_MAX = 5
# Entries and commands count once for each replica.
COUNTERS = {"grpc": "quorate_link_batches_sent_total", "entries": "quorate_wal_batch_entries_sum",
            "commands": "quorate_raft_commands_total", "syncs": "quorate_raft_fsync_seconds_count"}


@dataclass(frozen=True)
class Load:
    what: str
    arguments: str = ""  # of quorate-bench; numbers in braces are multiplied by --scale
    peers: bool = True  # NATS and RabbitMQ can run it
    nodes: int = 0  # not 0: runs on a cluster of its own with this size
    once: bool = False  # takes long, runs on a cluster of its own and needs no second run
    settings: tuple[tuple[str, str], ...] = ()  # broker options, for a cluster of its own

    @property
    def paced(self) -> bool:
        return "--rate" in self.arguments


PAIRS = "pairs --clients {50} --qos 1 --v 4 --persistent"
DEVICES = "--pubs {5000} --qos 1 --window 1 --persistent --clean-publishers"
WINDOW_20 = f"{PAIRS} --window 20 --e2e 80"
# In the order in which they run: those that leave work behind in the broker come last.
TABLE = {
    "idle": Load("no clients"),
    "I": Load("clean pairs, QoS 0, 10,000/s", "pairs --clients {100} --qos 0 --rate {10000}"),
    "J": Load("clean pairs, QoS 1, 2,000/s", "pairs --clients {100} --qos 1 --rate {2000}"),
    "A": Load("50 durable pairs, 500/s", f"{PAIRS} --rate {{500}}"),
    "B": Load("5,000 devices at 1/s, one subscriber", f"fanin {DEVICES} --e2e 4 --rate {{5000}}"),
    "C": Load("5,000 devices at 1/s, shared group of 6",
              f"shared {DEVICES} --subs 6 --e2e 4 --rate {{5000}}", peers=False),
    "D": Load("2,000 durable devices at 1/s, QoS 2",
              "fanin --pubs {2000} --qos 2 --window 1 --e2e 4 --persistent --rate {2000}",
              peers=False),
    "G": Load("50 durable pairs, window 1", f"{PAIRS} --window 1 --e2e 4"),
    "E": Load("5,000 devices, window 1", f"fanin {DEVICES} --e2e 1"),
    "F": Load("50 durable pairs, window 20", WINDOW_20),
    "H": Load("50 durable pairs, window 20, 4 KiB", f"{WINDOW_20} --payload 4096"),
    "F7": Load("F on seven nodes", WINDOW_20, peers=False, nodes=7),
    # Write buffers have a fixed size, which at the default would count as 1 KiB per session.
    "offline": Load("offline sessions", "offline", peers=False, once=True,
                    settings=(("storage.write_buffer", "4MiB"),)),
    "visits": Load("visiting devices", "visits", peers=False, once=True),
}
# The default set, which is judged against the peers.
BASIC = {
    "rate500": TABLE["A"], "window1": TABLE["G"], "window20": TABLE["F"],
    "qos0": Load("100 pairs, QoS 0, window 100", "pairs --clients {100} --qos 0 --window 100"),
}
DURABLE_PAIRS = "--qos 1 --v 4 --persistent --payload 62"
# Loads of public benchmarks. The Open MQTT Benchmark Suite names one by its numbers of publishers,
# subscribers, topics and messages a second.
PUBLIC = {
    "sharedsub-1K-5-1K-1K": Load(
        "1,000 clean publishers at 1/s, shared group of 5",
        "shared --pubs {1000} --subs 5 --qos 1 --rate {1000} --payload 28", peers=False, nodes=1),
    "p2p-1K-1K-1K-1K": Load(
        "1,000 clean pairs at 1/s", "pairs --clients {1000} --qos 1 --rate {1000} --payload 28",
        peers=False, nodes=1),
    "p2p-100kB": Load("20 clean pairs, window 2, 100 kB",
                      "pairs --clients {20} --qos 1 --window 2 --payload 100000",
                      peers=False, nodes=1),
    "durable-p2p-5K": Load("5,000 durable pairs at 1/s",
                           f"pairs --clients {{5000}} --rate {{5000}} {DURABLE_PAIRS}",
                           peers=False, nodes=3),
    "durable-p2p-1K": Load("1,000 durable pairs at 1/s",
                           f"pairs --clients {{1000}} --rate {{1000}} {DURABLE_PAIRS}",
                           peers=False, nodes=3),
    "offline-fanout-1K": Load(
        "300 messages, each for 1,000 offline sessions",
        "sessions --clients {1000} --messages {300} --qos 1 --broadcast",
        peers=False, nodes=1),
}
LOADS = {**TABLE, **BASIC, **PUBLIC}


@dataclass
class Meter:
    bench: str
    seconds: float
    warmup: float
    idle_seconds: float
    scale: float
    sessions: int
    visits: int

    def measure(self, cluster: Cluster, name: str, time_limit: float) -> Figures:
        """`time_limit` ends the visits early."""
        try:
            if name == "idle":
                return self.idle(cluster)
            if name == "offline":
                return self.offline(cluster)
            if name == "visits":
                return self.visit(cluster, time_limit)
            if LOADS[name].arguments.startswith("sessions"):
                return self.store(cluster, LOADS[name])
            return self.exchange(cluster, LOADS[name])
        except OSError as error:
            cluster.check_alive()
            raise RuntimeError(str(error)) from error

    def scaled(self, count: float) -> str:
        return str(max(1, round(count * self.scale)))

    def arguments(self, load: Load) -> list[str]:
        return [self.scaled(int(word[1:-1])) if word[0] == "{" else word
                for word in load.arguments.split()]

    def run_bench(self, cluster: Cluster, arguments: list[str], seconds: float,
                  on_mark: Callable[[str], None] = lambda _: None) -> Report:
        own = isinstance(cluster, Quorate)
        seconds += QUORATE_EXTRA_SECONDS if own else PEER_EXTRA_SECONDS
        command = [self.bench, *arguments, "--host", cluster.hosts(), "--json", "--marks",
                   "--pid", ",".join(map(str, cluster.pids())), "--drain", "20" if own else "5"]
        began, lines = time.monotonic(), []
        with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.PIPE,
                              text=True, errors="replace") as bench:
            assert bench.stdout and bench.stderr
            watchdog = threading.Timer(seconds, bench.kill)
            watchdog.start()
            try:
                for line in bench.stderr:
                    lines.append(line.strip())
                    on_mark(lines[-1])
                output = bench.stdout.read()  # a few KiB, which the pipe holds
            finally:
                watchdog.cancel()
                bench.kill()
        cluster.check_alive()
        if time.monotonic() - began >= seconds:
            raise RuntimeError(f"not finished after {seconds:g} s")
        if not output.startswith("{"):
            raise RuntimeError(" ".join(lines))
        report: Report = json.loads(output)
        if report.get("failure"):
            raise RuntimeError(report["failure"])
        for note in report["notes"][:NOTES_SHOWN]:
            print(f"quorate-bench: {note}", file=sys.stderr)
        return report

    def exchange(self, cluster: Cluster, load: Load) -> Figures:
        samples: list[Sample] = []
        scrapes: list[Figures] = []

        # Scrapes cost the broker CPU time, so both lie outside the samples. Link counters advance
        # once a second, and are exact only if --seconds is a whole number.
        def on_mark(mark: str) -> None:
            if mark == "measured":
                samples.append(Sample(cluster.pids()))
            if mark in ("measuring", "measured") and isinstance(cluster, Quorate):
                scrapes.append(cluster.scrape_all())
            if mark == "measuring":
                samples.append(Sample(cluster.pids()))

        arguments = self.arguments(load)
        arguments += ["--seconds", str(self.seconds), "--warmup", str(self.warmup)]
        report = self.run_bench(cluster, arguments, self.warmup + self.seconds, on_mark)
        rate = report["delivered_per_s"]
        if not rate:
            raise RuntimeError("no message was delivered")
        figures = {**kernel_figures(samples[0], samples[1], rate), **report_figures(report),
                   "acknowledged_per_s": report["acknowledged_per_s"],
                   "cores": report["broker"]["cores"]}
        if load.paced:
            figures["rate_share"] = rate / int(arguments[arguments.index("--rate") + 1])
        if scrapes:
            published = growth(scrapes[0], scrapes[1], "quorate_publish_received_total")
            figures.update(metric_figures(scrapes[0], scrapes[1], published))
        return figures

    def store(self, cluster: Cluster, load: Load) -> Figures:
        """Per published message, until it is stored. The sessions then return for the check."""
        report = self.run_bench(cluster, self.arguments(load), 0)
        return {**report_figures(report), "rate": report["stored_per_s"],
                "cpu_us": report["cpu_us_per_stored"]}

    def idle(self, cluster: Cluster) -> Figures:
        """Per second instead of per message."""
        if isinstance(cluster, Quorate):  # the start is followed by a few writes
            time.sleep(min(self.idle_seconds / 2, SETTLE_SECONDS_MAX))
        began = time.monotonic()
        first = cluster.scrape_all() if isinstance(cluster, Quorate) else {}
        before = Sample(cluster.pids())
        time.sleep(self.idle_seconds)
        figures = kernel_figures(before, Sample(cluster.pids()), 1)
        figures["cores"] = figures["cpu_us"] / 1e6
        if isinstance(cluster, Quorate):
            seconds = time.monotonic() - began
            figures.update(metric_figures(first, cluster.scrape_all(), seconds))
        return figures

    def offline(self, cluster: Cluster) -> Figures:
        """Growth of resident memory, for each replica of a session."""
        assert isinstance(cluster, Quorate)
        # The first fifth also pays for what a broker allocates only once.
        first = self.sessions // 5
        for count in (first, self.sessions - first):
            before = cluster.scrape_all()
            report = self.run_bench(cluster, ["offline", "--clients", self.scaled(count)],
                                    count / 100)
        after = cluster.scrape_all()
        factor = min(cluster.nodes, int(cluster.settings.get("cluster.replication_factor", 3)))
        replicas = factor - 1 + factor % 2
        buffers = growth(before, after, "quorate_memory_used_bytes") / report["devices"]
        grown = report["rss_bytes_per_session"]
        return {**report_figures(report), "devices": report["devices"],
                "rate": report["devices_per_s"],
                "cpu_us": report["broker"]["cpu_s"] * 1e6 / report["devices"],
                "session_kib": grown / replicas / 1024,
                "session_kib_without_buffers": (grown - buffers) / replicas / 1024}

    def visit(self, cluster: Cluster, time_limit: float) -> Figures:
        wanted = self.scaled(self.visits)
        report = self.run_bench(
            cluster, ["visits", "--clients", wanted, "--seconds", str(time_limit)], time_limit)
        return {**report_figures(report), **visit_figures(report["broker"]["cpu_us_by_slice"]),
                "devices": report["devices"], "devices_missing": int(wanted) - report["devices"]}


def visit_figures(slices: list[float]) -> Figures:
    """The cost at the start and in the dearest tenth. Medians hide a single flush."""
    first = statistics.median(slices[:START_SLICES])
    size = max(1, len(slices) // 10)
    worst = max(statistics.median(slices[at:at + size]) for at in range(len(slices) - size + 1))
    return {"first_cpu_us": first, "worst_cpu_us": worst, "growth": worst / first,
            **{f"slice.{number}": value for number, value in enumerate(slices)}}


def report_figures(report: Report) -> Figures:
    figures = {"rate": report["delivered_per_s"],
               "cpu_us": report["broker"]["cpu_us_per_delivered"]}
    for short, kind in (("ack", "ack"), ("e2e", "end_to_end")):
        latency = report["latency_us"][kind]
        if latency["count"]:
            figures.update({f"{short}_{part}_ms": latency[part] / 1000 for part in ("p50", "p99")})
    figures.update({f"found.{name}": count for name, count in report["verify"].items()
                    if name != "ok" and count})
    return figures


def kernel_figures(before: Sample, after: Sample, rate: float) -> Figures:
    count = rate * (after.at - before.at)
    threads = after.since(before)
    figures = {"cpu_us": sum(used.cpu_us for used in threads.values()) / count,
               "switches": sum(used.switches for used in threads.values()) / count,
               "disk_bytes": (after.disk_bytes - before.disk_bytes) / count}
    for name, used in threads.items():
        figures[f"thread_cpu_us.{name}"] = used.cpu_us / count
        figures[f"thread_switches.{name}"] = used.switches / count
    return figures


def growth(before: Figures, after: Figures, metric: str) -> float:
    return total(after, metric) - total(before, metric)


def metric_figures(before: Figures, after: Figures, count: float) -> Figures:
    """A batch on a link is one gRPC message. Those of a traffic class are `grpc.CLASS`."""
    grown = {name: growth(before, after, metric) for name, metric in COUNTERS.items()}
    for series, value in after.items():
        if series.startswith(COUNTERS["grpc"] + "{"):
            grown["grpc." + series.split('"')[1]] = value - before.get(series, 0.0)
    return {name: value / count for name, value in grown.items() if count}
