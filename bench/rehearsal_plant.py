"""The deployment of the dress rehearsal, set up from a release's tarball as the manual says."""

import contextlib
import csv
import json
import os
import re
import shutil
import ssl
import subprocess
import urllib.request
from collections.abc import Callable
from pathlib import Path

import yaml  # type: ignore[import]

import lib.network as network
from lib.cgroup import DiskCgroup, MemoryCgroup
from lib.postgres import PASSWORD, Postgres
from lib.prometheus import Prometheus
from lib.read_faults import ReadFaults, library
from lib.transport import Stream, open_tls
from lib.volume import Volume
from lib.wait import let_pass, wait_until
from lib.workload.site import Site
from lib.workload.specs import scope_of

MEMORY_BYTES, VOLUME_BYTES = 2 << 30, 10 << 30
MQTT_PORT, METRICS_PORT = 8883, 9641
PATIENCE = 300  # seconds for each step
BACKEND, TENANTS = "backend", ("acme", "bolt")
ACL = """rules:
  - {allow: publish, topic: "devices/${username}/#", group: devices}
  - {allow: subscribe, topic: "commands/${username}", group: devices}
  - {allow: subscribe, topic: "devices/#", user: backend}
  - {allow: subscribe, topic: "ruled/#", user: backend}
"""


def await_condition(condition: Callable[[], object], what: str) -> None:
    """Asks seldom, because the nodes need the processors."""
    def reached() -> object:
        let_pass(0.5)
        return condition()
    wait_until(reached, what, PATIENCE)


class Host(ReadFaults):
    """A machine: a network namespace, a memory limit, a volume and one node."""

    def __init__(self, plant: "Plant", number: int) -> None:
        self.plant, self.number, self.name = plant, number, f"n{number}"
        self.address = network.address(number), MQTT_PORT
        self.home = plant.home / "cluster" / self.name
        self.config, self.log = self.home / "quorate.yaml", plant.home / f"{self.name}.log"
        self.volume = plant.resources.enter_context(Volume(VOLUME_BYTES, "ext4"))
        self.data_dir = self.volume.data_dir
        self.memory = plant.resources.enter_context(MemoryCgroup(MEMORY_BYTES))
        self.disk = DiskCgroup()
        plant.resources.callback(self.disk.remove)
        plant.resources.callback(self.kill)
        self.process: subprocess.Popen[bytes] | None = None
        self.errors_known = 0

    def configure(self, template: Path) -> None:
        """Changes only what differs between machines, and opens the metrics to Prometheus."""
        config = yaml.safe_load(template.read_text())
        config["node"].update(name=self.name, data_dir=self.volume.data_dir)
        config["cluster"]["advertise"] = f"{self.address[0]}:7400"
        config["metrics"]["listen"] = f"0.0.0.0:{METRICS_PORT}"
        self.config.write_text(yaml.safe_dump(config))

    def start(self) -> None:
        command = ["env", f"LD_PRELOAD={library(tables_only=True)}",
                   f"QUORATE_READ_FAULTS={self.home}",
                   str(self.plant.release / "bin/quorate"), "--config", str(self.config)]
        command = self.plant.network.inside(self.number, command)
        with self.log.open("ab") as log:
            self.process = subprocess.Popen(self.disk.command(self.memory.command(command)),
                                            stdout=log, stderr=log, env=self.plant.environment)

    def await_exit(self) -> None:
        assert self.process
        if code := self.process.wait(PATIENCE):
            raise AssertionError(f"{self.name} exited with {code}; see {self.log}")
        self.process = None

    def terminate(self) -> None:
        assert self.process
        self.process.terminate()

    def kill(self) -> None:
        if self.process:
            self.process.kill()
            self.process.wait()
            self.process = None

    def times_logged(self, event: str) -> int:
        return self.log.read_text(errors="replace").count(f"event={event}")

    def new_errors(self) -> list[str]:
        """The lines since the last call."""
        text = self.log.read_text(errors="replace") if self.log.exists() else ""
        errors = [f"{self.name}: {line}" for line in re.findall(r"^\S+ error .*", text, re.M)]
        known, self.errors_known = self.errors_known, len(errors)
        return errors[known:]

    def certificate(self) -> str:
        """The one that a new client gets."""
        return ssl.get_server_certificate(self.address)

    def stream(self) -> Stream:
        return open_tls(*self.address, self.plant.tls, server_name=self.address[0])

    def ctl(self, *arguments: str) -> tuple[int, str, str]:
        return self.plant.attempt(*arguments)


class Plant(Site):
    """Three nodes and a spare machine, their database and Prometheus. `nodes` are the members."""

    back_off = 0.5, 2
    may_refuse_subscriptions = True

    def __init__(self, tarball: Path, home: Path, resources: contextlib.ExitStack) -> None:
        self.home, self.resources, self.release = home, resources, home / "quorate"
        self.release.mkdir()
        subprocess.run(["tar", "-xzf", tarball, "-C", self.release, "--strip-components=1"],
                       check=True)
        self.environment = {"PATH": os.environ["PATH"], "HOME": str(home)}
        self.network = network.Network(4)
        self.hosts = [Host(self, number) for number in (1, 2, 3, 4)]
        super().__init__(self.hosts[:3])
        self.passwords: dict[str, str] = {}
        self.authority = home / "cluster/ca/nodes"
        self.run("cluster", "init", *(f"{each.name}={each.address[0]}" for each in self.nodes),
                 "--dir", "cluster")
        self.tls = ssl.create_default_context(cafile=self.authority / "ca.crt")
        self.database = self.start_database()
        for host in self.nodes:
            host.configure(host.config)
            (host.home / "pg.dsn").write_text(
                f"postgresql://quorate:{PASSWORD}@{network.HUB}:{self.database.port}/postgres"
                f"?sslmode=verify-full&sslrootcert={host.home}/nodes-ca.crt\n")
            host.start()
        self.await_cluster("healthy")
        self.prometheus = self.start_prometheus()

    def attempt(self, *arguments: str, text: str = "") -> tuple[int, str, str]:
        """The exit code, output and errors of quoratectl."""
        done = subprocess.run([self.release / "bin/quoratectl", *arguments], input=text, text=True,
                              capture_output=True, cwd=self.home, env=self.environment, check=False)
        return done.returncode, done.stdout, done.stderr

    def run(self, *arguments: str, text: str = "") -> str:
        code, out, errors = self.attempt(*arguments, text=text)
        if code:
            raise AssertionError(f"quoratectl {' '.join(arguments)} exited with {code}: {errors}")
        return out

    def launch(self, *arguments: str) -> "subprocess.Popen[bytes]":
        """Starts quoratectl without waiting for it."""
        command = self.resources.enter_context(subprocess.Popen(
            [self.release / "bin/quoratectl", *arguments], cwd=self.home, env=self.environment,
            stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL))
        self.resources.callback(command.kill)
        return command

    def admin_calls(self, method: str) -> float:
        """Reads the nodes themselves, because Prometheus is seconds behind."""
        row = re.compile(rf'^quorate_admin_requests_total{{.*method="{method}".*}} (\S+)', re.M)
        direct = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        total = 0.0
        for host in self.nodes:
            url = f"http://{host.address[0]}:{METRICS_PORT}/metrics"
            with direct.open(url, timeout=30) as page:
                total += sum(map(float, row.findall(page.read().decode())))
        return total

    def problems(self) -> list[str] | None:
        """The codes in the overview; None if no node answers."""
        out = self.attempt("-o", "json", "cluster", "overview")[1]
        return [each["code"] for each in json.loads(out)["problems"]] if out[:1] == "{" else None

    def await_end_of(self, problem: str) -> None:
        await_condition(lambda: (codes := self.problems()) is not None and problem not in codes,
                        f"the overview no longer shows {problem}")

    def await_cluster(self, *goals: str) -> None:
        for goal in goals:
            self.run("cluster", "wait", "--for", goal, "--timeout", f"{PATIENCE}s")

    def certify(self, host: Host) -> None:
        self.run("cert", "node", host.name, "--host", host.address[0], "--dir", str(self.authority))
        for suffix in "key", "crt":
            shutil.move(self.authority / f"{host.name}.{suffix}", host.home / f"node.{suffix}")

    def provision(self, devices: list[str]) -> None:
        self.run("acl", "put", "plant", text=ACL)
        self.generate_users(devices, "--groups", "devices")
        self.generate_users([BACKEND], "--groups", "services")
        for tenant in TENANTS:
            self.run("tenant", "create", tenant, "--open", "--max-connections", "100",
                     "--max-queued-bytes", "256MiB")
            self.generate_users([tenant], "--tenant", tenant)

    def generate_users(self, names: list[str], *options: str) -> None:
        made = self.run("user", "generate", *options, "-o", "csv", text="\n".join(names))
        self.passwords.update((row[0], row[-1]) for row in csv.reader(made.splitlines()[1:]))

    def credentials_of(self, client_id: str) -> dict[str, str]:
        user = scope_of(client_id)[:-1] or (client_id if client_id in self.passwords else BACKEND)
        return {"username": user, "password": self.passwords[user]}

    def start_database(self) -> Postgres:
        database = Postgres({"listen_addresses": f"127.0.0.1,{network.HUB}"})
        self.resources.callback(database.close)
        self.run("cert", "listener", "db", "--host", network.HUB, "--dir", str(self.authority))
        database.settings.update(ssl="on", **{
            f"ssl_{kind}_file": database.add_file(name, (self.authority / name).read_text())
            for kind, name in (("cert", "db.crt"), ("key", "db.key"))})
        with open(database.path("data/pg_hba.conf"), "a", encoding="utf-8") as rules:
            rules.write(f"hostssl all quorate {network.SUBNET}.0/24 scram-sha-256\n")
        database.stop()
        database.start()
        return database

    def start_prometheus(self) -> Prometheus:
        """With the release's alerts, and the configuration in its manual."""
        manual, folder = self.release / "share/doc/quorate", self.home / "prometheus"
        folder.mkdir()
        shutil.copy(manual / "deploy/monitoring/rules.yaml", folder)
        section = (manual / "docs/monitoring.md").read_text().split("\n## Prometheus\n")[1]
        config = yaml.safe_load(section.split("```yaml\n")[1].split("```")[0])
        config["scrape_configs"] = [{"job_name": "mqtt", "file_sd_configs": [
            {"files": ["targets.json"]}]}]
        self.list_targets()
        prometheus = Prometheus(str(folder), config, 9090)
        self.resources.callback(prometheus.stop)
        prometheus.await_value("sum(quorate:up)", len(self.nodes), PATIENCE)
        return prometheus

    def list_targets(self) -> None:
        targets = [f"{each.address[0]}:{METRICS_PORT}" for each in self.nodes]
        (self.home / "prometheus/targets.json").write_text(json.dumps([{"targets": targets}]))
