"""The loads of flow_control.py. Each takes a running cluster and returns figures by variant."""

import json
import os
import subprocess
import time
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path

import clusters
from flow_clients import Connection, Download, Upload, download, upload

Figures = dict[str, float]
PROGRAMS = {"quorate": os.path.join(clusters.BIN, "quorate"),
            "bench": os.path.join(clusters.BIN, "quorate-bench")}
MIB = 1 << 20
# Longer than the broker's longest default hold of an acknowledgement.
SILENCE_SECONDS = 6.0
OTHER_FINDINGS = ("reordered", "corrupted", "misrouted", "unacknowledged", "disconnected",
                  "protocol_errors")


@dataclass
class Size:
    scale: float
    seconds: float

    def of(self, count: int) -> int:
        return max(1, round(count * self.scale))


class Nodes(clusters.Quorate):
    """Default options, except that connections from one address are not limited in rate."""

    def __init__(self, home: str, build: str, count: int, settings: dict[str, str]) -> None:
        super().__init__(PROGRAMS[build], count, {"log.level": "info", **settings}, home)

    def take_peak_mib(self) -> float:
        """The highest resident memory of any node since the last call."""
        peaks = []
        for pid in self.pids():
            status = Path(f"/proc/{pid}/status").read_text(encoding="ascii")
            if "VmHWM:" not in status:
                raise RuntimeError(f"the node with process id {pid} has ended")
            peaks.append(int(status.split("VmHWM:")[1].split()[0]) * 1024 / MIB)
            Path(f"/proc/{pid}/clear_refs").write_text("5", encoding="ascii")
        return max(peaks)

    def kill_and_restart(self) -> None:
        self.stop()
        for number in range(self.nodes):
            self.restart(number, wait=False)
        self.until(self.ready, "every node to be ready after SIGKILL")


def run_bench(nodes: Nodes, size: Size, load: str) -> Figures:
    """Runs quorate-bench. Counts and rates are those of the time in which it publishes."""
    nodes.take_peak_mib()
    began = time.monotonic()
    done = subprocess.run(
        [PROGRAMS["bench"], *load.split(), "--qos", "1", "--v", "5", "--json",
         "--host", ",".join(f"127.0.0.1:{port}" for port in nodes.mqtt),
         "--seconds", str(size.seconds), "--drain", str(SILENCE_SECONDS)],
        capture_output=True, text=True, check=False)
    if done.returncode:
        raise RuntimeError(f"quorate-bench {load}: {done.stderr}")
    report = json.loads(done.stdout)
    found = report["verify"]
    return {**{name: report[name] for name in
               ("acknowledged", "delivered", "acknowledged_per_s", "delivered_per_s")},
            "lost": found["lost"], "refused": found["refused"],
            "other": sum(found[name] for name in OTHER_FINDINGS),
            "p99_ms": report["latency_us"]["end_to_end"]["p99"] / 1000,
            "seconds": time.monotonic() - began, "peak_mib": nodes.take_peak_mib()}


def transfer_figures(sent: Upload, got: Download) -> Figures:
    return {"acknowledged": len(sent.acknowledged), "delivered": len(got.received),
            "lost": len(sent.acknowledged - got.received), "refused": sent.refused,
            "other": got.reordered, "acknowledged_per_s": len(sent.acknowledged) / sent.seconds,
            "delivered_per_s": len(got.received) / got.seconds if got.seconds else 0}


def end_session(nodes: Nodes, client_id: str) -> None:
    with Connection(nodes.mqtt[0], client_id, durable=False) as connection:
        connection.disconnect()


def fanin(nodes: Nodes, size: Size) -> dict[str, Figures]:
    """1,000 publishers and one durable subscriber that acknowledges at once."""
    load = f"fanin --pubs {size.of(1000)} --persistent --e2e 0 --warmup 0 --window"
    return {f"{window} in flight": run_bench(nodes, size, f"{load} {window}") for window in (1, 20)}


def slow_reader(nodes: Nodes, size: Size) -> dict[str, Figures]:
    """30,000 messages at full speed to a subscriber that takes 5,000 a second. A durable and a
    clean subscriber run at the same time, each with its own publisher."""
    count = size.of(30_000)

    def transfer(kind: str) -> Figures:
        with (Connection(nodes.mqtt[-1], f"slow-{kind}", kind == "durable") as reader,
              Connection(nodes.mqtt[0], f"fast-{kind}", durable=False) as writer):
            reader.subscribe(f"upload/{kind}")
            sending = pool.submit(upload, writer, f"upload/{kind}", count)
            got = download(reader, count, SILENCE_SECONDS, rate=5000)
            figures = {**transfer_figures(sending.result(), got), "seconds": got.seconds}
        end_session(nodes, f"slow-{kind}")
        return figures

    nodes.take_peak_mib()
    with ThreadPoolExecutor(4) as pool:
        running = {kind: pool.submit(transfer, kind) for kind in ("durable", "clean")}
        results = {kind: future.result() for kind, future in running.items()}
    peak = nodes.take_peak_mib()
    return {kind: {**figures, "peak_mib": peak} for kind, figures in results.items()}


def hung_reader(nodes: Nodes, size: Size) -> dict[str, Figures]:
    """100 pairs at 10,000 messages a second, alone and beside a durable subscriber of `#` that
    reads everything, or nothing. Either subscriber turns every publish into a commit."""
    load = f"pairs --clients {size.of(100)} --rate {size.of(10_000)} --warmup 0.5"
    usual = run_bench(nodes, size, load)
    with Connection(nodes.mqtt[0], "reading", durable=True) as reader:
        reader.subscribe("#")
        reader.disconnect()
    with subprocess.Popen(
            ["mosquitto_sub", "-h", "127.0.0.1", "-p", str(nodes.mqtt[0]), "-V", "5", "-c", "-i",
             "reading", "-q", "1", "-t", "#", "-D", "connect", "receive-maximum", "1000"],
            stdout=subprocess.DEVNULL) as process:
        try:
            reading = run_bench(nodes, size, load)
        finally:
            process.kill()
    end_session(nodes, "reading")
    with Connection(nodes.mqtt[0], "hung", durable=True) as hung:
        hung.subscribe("#")
        beside = run_bench(nodes, size, load)
    end_session(nodes, "hung")
    return {"usual": usual, "reading": reading, "hung": beside}


def offline(nodes: Nodes, count: int) -> Figures:
    """An offline session collects messages of 200 bytes, all nodes are killed, and it returns."""
    with Connection(nodes.mqtt[-1], "offline", durable=True) as reader:
        reader.subscribe("offline")
        reader.disconnect()
    idle = nodes.take_peak_mib()
    with Connection(nodes.mqtt[0], "writer", durable=False) as writer:
        sent = upload(writer, "offline", count)
    peak, killed = nodes.take_peak_mib(), time.monotonic()
    nodes.kill_and_restart()
    restart = time.monotonic() - killed
    with Connection(nodes.mqtt[-1], "offline", durable=True) as reader:
        got = download(reader, len(sent.acknowledged), SILENCE_SECONDS)
    peak = max(peak, nodes.take_peak_mib())
    return {**transfer_figures(sent, got), "seconds": sent.seconds + got.seconds,
            "restart_s": restart, "peak_mib": peak, "growth_mib": peak - idle}
