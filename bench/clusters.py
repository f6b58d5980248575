"""Starts clusters of Quorate, NATS and RabbitMQ on loopback for the benchmark scripts.

    with running(Quorate(binary, nodes=5)) as cluster:
        cluster.kill(0)
        cluster.restart(0)

Nodes are numbered from 0. A cluster that does not come up raises RuntimeError.
"""

import argparse
import contextlib
import json
import os
import resource
import shutil
import signal
import socket
import subprocess
import sys
import tempfile
import time
import urllib.request
from collections.abc import Callable, Iterator, Mapping, Sequence
from pathlib import Path
from typing import TypeVar

from lib.broker import ROOT
from lib.default_node import DefaultNode
from lib.ports import free_port

BIN = os.path.join(ROOT, "build", "bin")
START_SECONDS = 120.0
PEER_SECONDS = 30.0
CALM_SECONDS = 4.0
HTTP = urllib.request.build_opener(urllib.request.ProxyHandler({}))


def absolute_path(text: str) -> str:
    """The type of an option that names a program."""
    return os.path.abspath(text)


def key_value(text: str) -> tuple[str, str]:
    key, equals, value = text.partition("=")
    if not equals:
        raise argparse.ArgumentTypeError(f"expected KEY=VALUE, got {text!r}")
    return key, value


def raise_file_limit() -> None:
    most = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (most, most))


def free_ports(count: int) -> list[int]:
    return [free_port() for _ in range(count)]


def answers(port: int) -> bool:
    try:
        with socket.create_connection(("127.0.0.1", port), 1):
            return True
    except OSError:
        return False


def fetch(port: int, path: str) -> str | None:
    """The page, or None unless the status is 200."""
    try:
        with HTTP.open(f"http://127.0.0.1:{port}{path}", timeout=10) as response:
            return str(response.read().decode())
    except OSError:
        return None


def total(metrics: Mapping[str, float], name: str) -> float:
    """The sum of a metric over its labels."""
    return sum(value for series, value in metrics.items() if series.partition("{")[0] == name)


class Cluster:
    """Broker processes with their files under `home`, a temporary directory by default."""

    def __init__(self, nodes: int = 3, home: str | None = None) -> None:
        self.home = home or tempfile.mkdtemp(prefix="quorate-bench-")
        self.processes: dict[int, subprocess.Popen[bytes]] = {}  # of the running nodes
        self.mqtt = free_ports(nodes)

    @property
    def nodes(self) -> int:
        return len(self.mqtt)

    def start(self) -> None:
        raise NotImplementedError

    def launch(self, number: int, command: Sequence[str],
               env: Mapping[str, str] | None = None) -> None:
        with open(os.path.join(self.home, f"out{number}"), "ab") as out:
            self.processes[number] = subprocess.Popen(
                command, stdout=out, stderr=out, stdin=subprocess.DEVNULL, cwd=self.home,
                env={**os.environ, **(env or {})}, start_new_session=True)

    def check_alive(self) -> None:
        for number, process in self.processes.items():
            if process.poll() is not None:
                raise RuntimeError(f"node {number} exited with code {process.returncode}")

    def until(self, condition: Callable[[], bool], what: str,
              seconds: float = START_SECONDS) -> None:
        """Waits for the condition. Fails at once if a node exits."""
        deadline = time.monotonic() + seconds
        while not condition():
            self.check_alive()
            if time.monotonic() > deadline:
                raise RuntimeError(f"timed out after {seconds:g} s waiting for {what}")
            time.sleep(0.1)

    def acknowledges(self) -> bool:
        """Some brokers create their session storage only for the first client."""
        try:
            return all(subprocess.run(
                ["mosquitto_pub", "-h", "127.0.0.1", "-p", str(self.mqtt[number]), "-q", "1",
                 "-t", "warm", "-m", "up", "-i", f"warm{number}", "-c"],
                check=False, capture_output=True, timeout=10).returncode == 0
                for number in self.processes)
        except subprocess.TimeoutExpired:
            return False

    def hosts(self) -> str:
        """The running nodes, for `quorate-bench --host`."""
        return ",".join(f"127.0.0.1:{self.mqtt[number]}" for number in sorted(self.processes))

    def pids(self) -> list[int]:
        """The processes whose CPU time counts, in the order of the running nodes."""
        return [self.processes[number].pid for number in sorted(self.processes)]

    def log_tails(self) -> str:
        texts = {path.name: path.read_text(encoding="utf-8", errors="replace")[-2000:]
                 for path in sorted(Path(self.home).glob("out*"))}
        return "".join(f"{name}: {text}\n" for name, text in texts.items() if text)

    def kill(self, number: int, how: signal.Signals = signal.SIGKILL) -> None:
        """Ends one node and waits for it. Its files stay."""
        process = self.processes.pop(number)
        if process.poll() is None:
            os.killpg(process.pid, how)
        process.wait()

    def stop(self) -> None:
        """Kills every node: a graceful shutdown would only take time."""
        for process in self.processes.values():  # first all, so that none reacts to a loss
            if process.poll() is None:
                os.killpg(process.pid, signal.SIGKILL)
        for number in list(self.processes):
            self.processes.pop(number).wait()


AnyCluster = TypeVar("AnyCluster", bound=Cluster)


@contextlib.contextmanager
def running(cluster: AnyCluster) -> Iterator[AnyCluster]:
    """Starts the cluster; at the end stops it and removes its directory."""
    try:
        cluster.start()
        yield cluster
    except RuntimeError:
        print(cluster.log_tails(), end="", file=sys.stderr)
        raise
    finally:
        cluster.stop()
        shutil.rmtree(cluster.home, ignore_errors=True)


class Quorate(Cluster):
    """Default options without limits on the connect rate, plus `settings`.

    One node runs without clustering, so no node can be added to it.
    """

    def __init__(self, binary: str, nodes: int = 3, settings: Mapping[str, str] | None = None,
                 home: str | None = None) -> None:
        super().__init__(nodes, home)
        self.binary, self.settings, self.founders = binary, dict(settings or {}), nodes
        self.members = [self.describe(number) for number in range(nodes)]

    def describe(self, number: int) -> DefaultNode:
        """Its ports and command line. It is run like the other brokers, with its log in a file."""
        node = DefaultNode(number + 1, {})
        os.rmdir(node.home)
        node.binary, node.data_dir = self.binary, self.data_dir(number)
        node.ports["tcp"] = self.mqtt[number]
        return node

    def data_dir(self, number: int) -> str:
        return os.path.join(self.home, f"n{number + 1}")

    def command(self, number: int) -> list[str]:
        node = self.members[number]
        if self.founders > 1:
            node.seeds = [f"127.0.0.1:{each.link_port}" for each in self.members[:self.founders]]
        node.options = {"cluster.bootstrap_expect": self.founders, "log.level": "error",
                        "limits.connect_rate": "off", "limits.connect_rate_per_address": "off",
                        **self.settings}
        return list(node.command())

    def admin_address(self) -> str:
        return f"127.0.0.1:{self.members[min(self.processes)].admin_port}"

    def ctl_command(self, *words: str) -> list[str]:
        return [str(Path(self.binary).with_name("quoratectl")), "--server", self.admin_address(),
                *words]

    def ctl(self, *words: str, given: str = "") -> str:
        done = subprocess.run(self.ctl_command(*words), input=given, capture_output=True,
                              text=True, check=False)
        if done.returncode != 0:
            raise RuntimeError(f"quoratectl {' '.join(words)}: {done.stderr.strip()}")
        return done.stdout

    def start(self) -> None:
        for number in range(self.nodes):
            self.restart(number, wait=False)
        self.until(self.ready, "every node to be ready")
        self.wait_balanced()

    def restart(self, number: int, wait: bool = True) -> None:
        """Starts a node that is not running, on its data directory."""
        self.launch(number, self.command(number))
        if wait:
            self.until(lambda: self.is_ready(number), f"node {number} to be ready")

    def add(self, wait: bool = True) -> int:
        """Joins a new node and returns its number. Replicas move to it after it is ready."""
        self.mqtt.append(free_port())
        self.members.append(self.describe(self.nodes - 1))
        self.restart(self.nodes - 1, wait)
        return self.nodes - 1

    def is_ready(self, number: int) -> bool:
        return fetch(self.members[number].metrics_port, "/readyz") is not None

    def ready(self) -> bool:
        return all(map(self.is_ready, self.processes))

    def scrape(self, number: int) -> dict[str, float]:
        """One node's metrics by series, such as `quorate_raft_groups{role="leader"}`."""
        page = fetch(self.members[number].metrics_port, "/metrics")
        if page is None:
            raise RuntimeError(f"node {number} did not answer /metrics")
        samples = (line.rpartition(" ") for line in page.splitlines() if line and line[0] != "#")
        return {series: float(value) for series, _, value in samples}

    def scrape_all(self) -> dict[str, float]:
        """Each series summed over the running nodes."""
        sums: dict[str, float] = {}
        for number in self.processes:
            for series, value in self.scrape(number).items():
                sums[series] = sums.get(series, 0.0) + value
        return sums

    def wait_balanced(self, seconds: float = START_SECONDS) -> None:
        """Waits until each node leads its share of the shards and no leader moves.

        Leaders move in waves, during which QoS 0 can be lost and QoS 1 duplicated.
        """
        last: list[float] = []
        moved_at = 0.0

        def balanced() -> bool:
            nonlocal last, moved_at
            led = [self.scrape(number).get('quorate_raft_groups{role="leader"}', 0.0)
                   for number in sorted(self.processes)]
            if led != last:
                last, moved_at = led, time.monotonic()
            even = max(led) - min(led) <= 2  # the two groups that are not shards can be anywhere
            calm = len(led) == 1 or time.monotonic() > moved_at + (1 if even else CALM_SECONDS)
            return calm and min(led) >= int(0.8 * sum(led) / len(led)) and sum(led) > 0

        self.until(balanced, "the leaders to be balanced", seconds)


class Mosquitto(Cluster):
    """One process that keeps everything in memory. `more` is added to its configuration."""

    # Drops nothing and holds nothing back.
    FAST = "max_queued_messages 0\nmax_inflight_messages 1000\nset_tcp_nodelay true\n"

    def __init__(self, more: str = "") -> None:
        super().__init__(1)
        self.more = more

    def start(self) -> None:
        program = shutil.which("mosquitto") or shutil.which("/usr/sbin/mosquitto")
        if not program:
            raise RuntimeError("mosquitto is not installed")
        config = Path(self.home, "mosquitto.conf")
        config.write_text(f"listener {self.mqtt[0]} 127.0.0.1\nallow_anonymous true\n"
                          f"log_dest none\n{self.more}", encoding="ascii")
        self.launch(0, [program, "-c", str(config)])
        self.until(lambda: answers(self.mqtt[0]), "mosquitto to listen", PEER_SECONDS)


class Nats(Cluster):
    """JetStream with a copy on each of three nodes. By default it acknowledges without a sync."""

    def __init__(self, nodes: int = 3, synced: bool = False) -> None:
        super().__init__(nodes)
        self.sync = ", sync_interval: always" if synced else ""
        self.monitors = free_ports(nodes)

    def start(self) -> None:
        program = shutil.which("nats-server") or shutil.which("/usr/sbin/nats-server")
        if not program:
            raise RuntimeError("nats-server is not installed")
        clients, routes = free_ports(self.nodes), free_ports(self.nodes)
        peers = ", ".join(f'"nats://127.0.0.1:{port}"' for port in routes)
        for n in range(self.nodes):
            cluster = f'cluster {{ name: c, listen: "127.0.0.1:{routes[n]}", routes: [{peers}] }}'
            config = Path(self.home, f"nats{n}.conf")
            config.write_text(f"""
server_name: n{n}
listen: "127.0.0.1:{clients[n]}"
http: "127.0.0.1:{self.monitors[n]}"
jetstream {{ store_dir: "{self.home}/store{n}"{self.sync} }}
mqtt {{ listen: "127.0.0.1:{self.mqtt[n]}" }}
{cluster if self.nodes > 1 else ""}
""", encoding="utf-8")
            self.launch(n, [program, "-c", str(config)])
        self.until(self.ready, "NATS to elect a leader", PEER_SECONDS)
        self.until(self.acknowledges, "NATS to acknowledge on every node", PEER_SECONDS)

    def ready(self) -> bool:
        def has_leader(port: int) -> bool:
            group = json.loads(fetch(port, "/jsz") or "{}").get("meta_cluster", {})
            return bool(group.get("leader")) and group.get("cluster_size") == self.nodes
        elected = self.nodes == 1 or all(map(has_leader, self.monitors))
        return elected and all(map(answers, self.mqtt))


class RabbitMq(Cluster):
    """Quorum queues for durable sessions. Their write-ahead log is synced in batches."""

    def __init__(self, nodes: int = 3) -> None:
        super().__init__(nodes)
        self.amqp, self.distribution = free_ports(nodes), free_ports(nodes)
        self.epmd_port = free_ports(1)[0]
        self.epmd: subprocess.Popen[bytes] | None = None

    def start(self) -> None:
        if not shutil.which("rabbitmq-server"):
            raise RuntimeError("rabbitmq-server is not on PATH")
        # Otherwise the first node would start Erlang's name server as a daemon that outlives it.
        self.epmd = subprocess.Popen(
            ["epmd", "-port", str(self.epmd_port), "-address", "127.0.0.1"],
            stderr=subprocess.DEVNULL)
        self.until(lambda: answers(self.epmd_port), "epmd to listen", PEER_SECONDS)
        cookie = Path(self.home, ".erlang.cookie")
        cookie.write_text(os.urandom(16).hex(), encoding="ascii")
        cookie.chmod(0o400)
        # One at a time: nodes that start together can split the plugin's registry of client IDs.
        for n in range(self.nodes):
            self.configure(n)
            self.launch(n, ["rabbitmq-server"], self.environment(n))
            self.until(lambda: answers(self.mqtt[n]), "RabbitMQ to listen")
        self.until(self.formed, "RabbitMQ to form a cluster", PEER_SECONDS)
        self.until(self.acknowledges, "RabbitMQ to acknowledge on every node", PEER_SECONDS)

    def configure(self, n: int) -> None:
        members = "\n".join(f"cluster_formation.classic_config.nodes.{m + 1} = r{m}@localhost"
                            for m in range(n + 1))  # it would wait for those that start later
        base = Path(self.home, f"r{n}")
        base.mkdir()
        (base / "plugins").write_text("[rabbitmq_mqtt].", encoding="ascii")
        (base / "rabbitmq.conf").write_text(f"""
listeners.tcp.1 = 127.0.0.1:{self.amqp[n]}
distribution.listener.interface = 127.0.0.1
mqtt.listeners.tcp.1 = 127.0.0.1:{self.mqtt[n]}
mqtt.allow_anonymous = true
mqtt.durable_queue_type = quorum
mqtt.prefetch = 100
log.console.level = error
cluster_formation.peer_discovery_backend = classic_config
{members}
""", encoding="utf-8")

    def environment(self, n: int) -> dict[str, str]:
        base = os.path.join(self.home, f"r{n}")
        return {"HOME": self.home, "ERL_EPMD_PORT": str(self.epmd_port),
                "ERL_EPMD_ADDRESS": "127.0.0.1",
                # Also binds rabbitmqctl, which is an Erlang node of its own.
                "ERL_FLAGS": "-kernel inet_dist_use_interface {127,0,0,1}",
                "RABBITMQ_NODENAME": f"r{n}@localhost", "RABBITMQ_NODE_PORT": str(self.amqp[n]),
                "RABBITMQ_DIST_PORT": str(self.distribution[n]),
                "RABBITMQ_MNESIA_BASE": base + "/db", "RABBITMQ_LOG_BASE": base + "/log",
                "RABBITMQ_CONFIG_FILE": base + "/rabbitmq.conf",
                "RABBITMQ_ENABLED_PLUGINS_FILE": base + "/plugins",
                "RABBITMQ_PID_FILE": base + "/pid"}

    def formed(self) -> bool:
        done = subprocess.run(
            ["rabbitmqctl", "-n", "r0@localhost", "cluster_status",
             "--formatter", "json"], env={**os.environ, **self.environment(0)},
            capture_output=True, text=True, check=False)
        if done.returncode != 0:
            return False
        return len(json.loads(done.stdout).get("running_nodes", [])) == self.nodes

    def pids(self) -> list[int]:
        """Those of the virtual machines: the launched process is a shell."""
        return [int(Path(self.home, f"r{n}", "pid").read_text(encoding="ascii"))
                for n in sorted(self.processes)]

    def stop(self) -> None:
        super().stop()
        if self.epmd:
            self.epmd.kill()
            self.epmd.wait()
