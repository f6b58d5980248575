#!/usr/bin/python3
"""Measures three nodes of Quorate beside three of NATS and of RabbitMQ in the same run.

Durable QoS 1 with three copies: 50 pairs, persistent sessions, the publisher and the subscriber of
a pair at different nodes. And what QoS 0 costs through three nodes compared with one. CPU is that
of all nodes of a cluster together. All is on loopback, each cluster is started afresh for each
run. See docs/performance.md for what the peers do about disks.

usage: bench/compare_cluster.py [--only CELL,...] [--brokers NAME,...] [--runs N] [--seconds S]
                                [--quorate BIN] [--bench BIN] [--baseline BIN]
With --baseline the only peer is that build of Quorate, and the target is its CPU per message.
Needs Debian's nats-server and rabbitmq-server; a broker that is not installed is an error.
Exit code: 0 when each target was met, 1 when not, 2 when a broker did not start.
"""

import argparse
import itertools
import json
import os
import shutil
import signal
import socket
import statistics
import subprocess
import sys
import tempfile
import time
import urllib.request

import compare_builds

ROOT = os.path.dirname(os.path.dirname(os.path.abspath(__file__)))
BIN = os.path.join(ROOT, "build", "bin")
PROGRAMS = {"quorate": os.path.join(BIN, "quorate"), "bench": os.path.join(BIN, "quorate-bench")}
START_SECONDS = 120
CALM_SECONDS = 4
DURABLE = ["pairs", "--clients", "50", "--qos", "1", "--v", "4", "--persistent"]
# name -> options of the load
CELLS = {
    "window20": DURABLE + ["--window", "20", "--e2e", "80"],
    "window1": DURABLE + ["--window", "1", "--e2e", "4"],
    "rate500": DURABLE + ["--rate", "500"],
    "qos0": ["pairs", "--clients", "100", "--qos", "0", "--window", "100"],
}
# Below those that the kernel gives to outgoing connections, and none of them twice.
PORTS = itertools.count(20000 + os.getpid() % 100 * 100)


def free_ports(count):
    return list(itertools.islice(itertools.filterfalse(answers, PORTS), count))


def answers(port):
    try:
        with socket.create_connection(("127.0.0.1", port), 1):
            return True
    except OSError:
        return False


def until(condition, what):
    deadline = time.monotonic() + START_SECONDS
    while not condition():
        if time.monotonic() > deadline:
            raise RuntimeError(f"{what} did not happen within {START_SECONDS} s")
        time.sleep(0.1)


class Cluster:
    """Processes that this run started; `pids` are those whose CPU counts."""

    nodes = 3

    def __init__(self, home):
        self.home = home
        self.processes = []
        self.mqtt = free_ports(self.nodes)

    def launch(self, number, command, env=None):
        place = os.path.join(self.home, f"out{number}")
        with open(place, "w", encoding="utf-8") as out:
            self.processes.append(subprocess.Popen(
                command, stdout=out, stderr=out, stdin=subprocess.DEVNULL, cwd=self.home,
                env={**os.environ, **(env or {})}, start_new_session=True))

    def acknowledges(self):
        """Some make what sessions need only when the first client asks for it."""
        return all(subprocess.run(
            ["mosquitto_pub", "-p", str(port), "-q", "1", "-t", "warm", "-m", "up", "-i", "warm",
             "-c"], check=False, capture_output=True, timeout=60).returncode == 0
                   for port in self.mqtt)

    def pids(self):
        return [process.pid for process in self.processes]

    def stop(self):
        for process in self.processes:
            try:
                os.killpg(process.pid, signal.SIGTERM)
            except ProcessLookupError:
                continue
        for process in self.processes:
            try:
                process.wait(20)
            except subprocess.TimeoutExpired:
                os.killpg(process.pid, signal.SIGKILL)
                process.wait()


class Quorate(Cluster):
    led, moved_at = None, 0.0
    program = "quorate"  # a key of PROGRAMS
    settings = {}  # further options

    def start(self):
        links, admin = free_ports(self.nodes), free_ports(self.nodes)
        self.metrics = free_ports(self.nodes)
        seeds = json.dumps([f"127.0.0.1:{port}" for port in links])
        for n in range(self.nodes):
            options = {
                "node.name": f"n{n + 1}", "node.data_dir": os.path.join(self.home, f"n{n + 1}"),
                "listeners": f'[{{url: "tcp://127.0.0.1:{self.mqtt[n]}"}}]',
                "metrics.listen": f"127.0.0.1:{self.metrics[n]}",
                "admin.listen": f"127.0.0.1:{admin[n]}", "log.level": "error",
                "limits.connect_rate": "off", "limits.connect_rate_per_address": "off",
                **self.settings,
            }
            if self.nodes > 1:
                options.update({"cluster.listen": f"127.0.0.1:{links[n]}", "cluster.seeds": seeds,
                                "cluster.bootstrap_expect": str(self.nodes)})
            sets = [part for key, value in options.items() for part in ("--set", f"{key}={value}")]
            self.launch(n, [PROGRAMS[self.program], *sets])
        until(self.ready, "every node of quorate being ready")
        until(self.spread, "leaders being spread over the nodes")

    def ready(self):
        def one(port):
            try:
                with urllib.request.urlopen(f"http://127.0.0.1:{port}/readyz", timeout=2) as got:
                    return got.status == 200
            except OSError:
                return False
        return all(one(port) for port in self.metrics)

    def spread(self):
        """Some seconds after the start each node leads its part. They move in waves, and what is
        under way then comes twice or, at QoS 0, not at all."""
        led = []
        for port in self.metrics:
            with urllib.request.urlopen(f"http://127.0.0.1:{port}/metrics", timeout=2) as got:
                led += [float(line.split()[1]) for line in got.read().decode().splitlines()
                        if line.startswith('quorate_raft_groups{role="leader"}')]
        if led != self.led:
            self.led, self.moved_at = led, time.monotonic()
        calm = self.nodes == 1 or time.monotonic() > self.moved_at + CALM_SECONDS
        return calm and min(led) > 0.8 * sum(led) / self.nodes


class QuorateAlone(Quorate):
    nodes = 1


class Baseline(Quorate):
    program = "baseline"


class Nats(Cluster):
    """JetStream with its default of three copies; it does not sync each message to the disk."""

    def start(self):
        ports, routes = free_ports(self.nodes), free_ports(self.nodes)
        self.monitors = free_ports(self.nodes)
        peers = ", ".join(f'"nats://127.0.0.1:{port}"' for port in routes)
        for n in range(self.nodes):
            place = os.path.join(self.home, f"nats{n}.conf")
            with open(place, "w", encoding="utf-8") as conf:
                conf.write(f"""
server_name: n{n}
listen: "127.0.0.1:{ports[n]}"
http: "127.0.0.1:{self.monitors[n]}"
jetstream {{ store_dir: "{self.home}/store{n}" }}
mqtt {{ listen: "127.0.0.1:{self.mqtt[n]}" }}
cluster {{ name: c, listen: "127.0.0.1:{routes[n]}", routes: [{peers}] }}
""")
            self.launch(n, [shutil.which("nats-server"), "-c", place])
        until(self.ready, "NATS having a leader")

    def ready(self):
        def one(port):
            try:
                with urllib.request.urlopen(f"http://127.0.0.1:{port}/jsz", timeout=2) as got:
                    group = json.load(got).get("meta_cluster", {})
                return bool(group.get("leader")) and group.get("cluster_size") == self.nodes
            except OSError:
                return False
        return all(one(port) for port in self.monitors) and all(map(answers, self.mqtt))


class RabbitMq(Cluster):
    """Quorum queues for durable sessions. Their write-ahead log is synced in batches."""

    program = "/usr/lib/rabbitmq/bin/rabbitmq-server"
    control = "/usr/lib/rabbitmq/bin/rabbitmqctl"

    def start(self):
        self.amqp, self.dist = free_ports(self.nodes), free_ports(self.nodes)
        self.epmd = free_ports(1)[0]
        cookie = os.path.join(self.home, ".erlang.cookie")
        with open(cookie, "w", encoding="utf-8") as out:
            out.write("BENCHMARK")
        os.chmod(cookie, 0o400)
        members = "\n".join(f"cluster_formation.classic_config.nodes.{n + 1} = r{n}@localhost"
                            for n in range(self.nodes))
        for n in range(self.nodes):
            base = os.path.join(self.home, f"r{n}")
            os.makedirs(base)
            with open(base + "/rabbitmq.conf", "w", encoding="utf-8") as conf:
                conf.write(f"""
listeners.tcp.1 = 127.0.0.1:{self.amqp[n]}
mqtt.listeners.tcp.1 = 127.0.0.1:{self.mqtt[n]}
mqtt.allow_anonymous = true
mqtt.durable_queue_type = quorum
mqtt.prefetch = 100
log.console.level = error
cluster_formation.peer_discovery_backend = classic_config
{members}
""")
            with open(base + "/plugins", "w", encoding="utf-8") as plugins:
                plugins.write("[rabbitmq_mqtt].")
            self.launch(n, [self.program], self.environment(n))
        until(lambda: all(map(answers, self.mqtt)), "RabbitMQ listening")
        until(self.formed, "RabbitMQ forming a cluster")

    def environment(self, n):
        base = os.path.join(self.home, f"r{n}")
        return {"HOME": self.home, "ERL_EPMD_PORT": str(self.epmd),
                "ERL_EPMD_ADDRESS": "127.0.0.1",
                "RABBITMQ_NODENAME": f"r{n}@localhost", "RABBITMQ_NODE_PORT": str(self.amqp[n]),
                "RABBITMQ_DIST_PORT": str(self.dist[n]), "RABBITMQ_MNESIA_BASE": base + "/db",
                "RABBITMQ_LOG_BASE": base + "/log", "RABBITMQ_CONFIG_FILE": base + "/rabbitmq.conf",
                "RABBITMQ_ENABLED_PLUGINS_FILE": base + "/plugins",
                "RABBITMQ_PID_FILE": base + "/pid"}

    def formed(self):
        done = subprocess.run([self.control, "-n", "r0@localhost", "cluster_status",
                               "--formatter", "json"], env={**os.environ, **self.environment(0)},
                              capture_output=True, text=True, check=False)
        if done.returncode != 0:
            return False
        return len(json.loads(done.stdout).get("running_nodes", [])) == self.nodes

    def pids(self):
        """Of the virtual machines: what was started is a shell."""
        found = []
        for n in range(self.nodes):
            with open(os.path.join(self.home, f"r{n}", "pid"), encoding="utf-8") as pid:
                found.append(int(pid.read()))
        return found

    def stop(self):
        super().stop()
        # The name server of Erlang is a daemon of its own; this one has its own port.
        subprocess.run(["epmd", "-port", str(self.epmd), "-kill"], check=False,
                       capture_output=True)


BROKERS = {"quorate": Quorate, "nats": Nats, "rabbitmq": RabbitMq, "quorate-alone": QuorateAlone}


def measure(broker, cell, seconds):
    home = tempfile.mkdtemp(prefix="quorate-bench-")
    cluster = (Baseline if broker == "baseline" else BROKERS[broker])(home)
    try:
        cluster.start()
        until(cluster.acknowledges, f"{broker} acknowledging a publish on every node")
        hosts = ",".join(f"127.0.0.1:{port}" for port in cluster.mqtt)
        done = subprocess.run(
            [PROGRAMS["bench"], *CELLS[cell], "--host", hosts, "--pid",
             ",".join(map(str, cluster.pids())), "--seconds", str(seconds), "--warmup", "2",
             "--drain", "20", "--verify", "--json"],
            capture_output=True, text=True, check=False)
        if not done.stdout.startswith("{"):
            raise RuntimeError(f"{broker} {cell}: {done.stderr}")
        report = json.loads(done.stdout)
        if report.get("failure"):
            raise RuntimeError(f"{broker} {cell}: {report['failure']}")
        return report
    except Exception:
        for name in sorted(os.listdir(home)):
            if name.startswith("out"):
                with open(os.path.join(home, name), encoding="utf-8", errors="replace") as out:
                    print(f"{name}: {out.read()[-2000:]}", file=sys.stderr)
        raise
    finally:
        cluster.stop()
        shutil.rmtree(home, ignore_errors=True)


def measured(broker, cell, seconds):
    """A peer that refuses a client while it is new is tried again, and that is told."""
    for _ in range(1 if broker.startswith("quorate") else 3):
        try:
            return measure(broker, cell, seconds)
        except RuntimeError as failure:
            print(f"compare_cluster.py: {failure}", file=sys.stderr)
    return None


def spread(reports, *path):
    values = []
    for report in reports:
        for key in path:
            report = report[key]
        values.append(report)
    return statistics.median(values), min(values), max(values)


def text(figures, scale=1.0, digits=0):
    middle, low, high = (figure / scale for figure in figures)
    return f"{middle:.{digits}f} ({low:.{digits}f}–{high:.{digits}f})"


def findings(reports):
    total = {}
    for report in reports:
        for name, count in report["verify"].items():
            if name != "ok" and count:
                total[name] = total.get(name, 0) + count
    return ", ".join(f"{name} {count}" for name, count in total.items()) or "none"


def row(cell, broker, reports):
    millis = [text(spread(reports, "latency_us", kind, part), 1000, 2)
              for kind in ("ack", "end_to_end") for part in ("p50", "p99")]
    if cell == "qos0":
        millis[:2] = ["", ""]
    return (f"| {cell} | {broker} | {text(spread(reports, 'delivered_per_s'))} | "
            f"{text(spread(reports, 'broker', 'cpu_us_per_delivered'), 1, 2)} | "
            + " | ".join(millis) + f" | {findings(reports)} |")


class Targets:
    """What the figures are held against; `met` says whether all were."""

    def __init__(self, results):
        self.results, self.met = results, True

    def middle(self, cell, broker, *path):
        reports = self.results.get((cell, broker))
        return spread(reports, *path)[0] if reports else None

    def judge(self, what, value, limit, at_least=False):
        good = value >= limit if at_least else value <= limit
        self.met = self.met and good
        sign = ">=" if at_least else "<="
        print(f"- {what}: {value:.3f} {sign} {limit}: {'met' if good else 'NOT MET'}")

    def compare(self, cell, peer, limit, *path, at_least=False):
        own, other = (self.middle(cell, name, *path) for name in ("quorate", peer))
        if own is not None and other:
            self.judge(f"{cell}: {path[-1]}, quorate over {peer}", own / other, limit, at_least)

    def all(self):
        cpu = ("broker", "cpu_us_per_delivered")
        self.compare("window20", "nats", 0.10, *cpu)
        self.compare("window20", "rabbitmq", 0.18, *cpu)
        self.compare("window20", "rabbitmq", 4.0, "acknowledged_per_s", at_least=True)
        for peer in ("nats", "rabbitmq"):
            for part in ("p50", "p99"):
                self.compare("window1", peer, 1.0, "latency_us", "ack", part)
        for part, limit in (("p50", 1000), ("p99", 4000)):
            own = self.middle("rate500", "quorate", "latency_us", "ack", part)
            if own is not None:
                self.judge(f"rate500: ack {part} in us", own, limit)
        self.compare("qos0", "quorate-alone", 2.5, *cpu)
        found = [cell for (cell, broker), reports in self.results.items()
                 if broker.startswith("quorate") and findings(reports) != "none"]
        self.judge("loads in which the checker found something at quorate", len(found), 0)


def main():
    parser = argparse.ArgumentParser(description=__doc__.split("\n", maxsplit=1)[0])
    parser.add_argument("--only", default=",".join(CELLS))
    parser.add_argument("--brokers", default=",".join(BROKERS))
    parser.add_argument("--runs", type=int, default=3)
    parser.add_argument("--seconds", type=int, default=5)
    parser.add_argument("--quorate", default=PROGRAMS["quorate"], type=os.path.abspath)
    parser.add_argument("--bench", default=PROGRAMS["bench"], type=os.path.abspath)
    parser.add_argument("--baseline", type=os.path.abspath)
    chosen = parser.parse_args()
    PROGRAMS.update(quorate=chosen.quorate, bench=chosen.bench, baseline=chosen.baseline)
    brokers = chosen.brokers.split(",")
    results = {}
    for run in range(chosen.runs):
        for cell in chosen.only.split(","):
            wanted = [broker for broker in brokers if broker in (
                ("quorate", "quorate-alone") if cell == "qos0" else
                ("quorate", "nats", "rabbitmq"))]
            if chosen.baseline:
                wanted = ["quorate", "baseline"]
            for broker in wanted if run % 2 == 0 else reversed(wanted):
                report = measured(broker, cell, chosen.seconds)
                if report is None:
                    return 2
                results.setdefault((cell, broker), []).append(report)
                print(f"run {run + 1} of {chosen.runs}: {cell} {broker}", file=sys.stderr)
    if chosen.baseline:
        return 0 if compare_builds.print_table(results) else 1
    print("| load | broker | messages/s | CPU-us, all nodes | ack p50 ms | ack p99 ms | "
          "e2e p50 ms | e2e p99 ms | found |\n|---|---|---|---|---|---|---|---|---|")
    for (cell, broker), reports in results.items():
        print(row(cell, broker, reports))
    print()
    targets = Targets(results)
    targets.all()
    return 0 if targets.met else 1


if __name__ == "__main__":
    sys.exit(main())
