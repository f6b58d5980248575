"""One run of one fault: cluster, load, the fault and what the history has to know of it."""

import copy
import json
import os
import random
import subprocess
import sys
import threading
import time

from lab import dns
from lab.members import OPTIONS, Members
from lib import faultlink, network
from lib.wait import let_pass, wait_until
from lib.workload.history import NEVER
from load import Load
from record import Injection, Run

RATE = int(os.environ.get("QUORATE_CHAOS_RATE", "2000"))
READY_SECONDS = 40
SPREAD_SECONDS = 60  # for the shared groups, on a busy machine
# Of load before the fault, and after it: leaders go back to a node when it has been fit for 5 s.
BEFORE_SECONDS, AFTER_SECONDS = 3.0, 6.0
DRAIN_SECONDS = 1.0  # and then for as long as messages arrive
SHARED_GROUPS = 2  # of the load


class Pressure:
    """The share of time in which something on this machine waited for a processor."""

    def __init__(self):
        self.since, self.waited = time.monotonic(), self.total()

    @staticmethod
    def total():
        try:
            with open("/proc/pressure/cpu", encoding="ascii") as source:
                return int(source.readline().rsplit("=", 1)[1]) / 1e6
        except OSError:
            return 0.0  # a kernel that does not tell

    def share(self):
        passed = time.monotonic() - self.since
        return round((self.total() - self.waited) / passed, 2) if passed else 0.0


class Relay:
    """faultlink in front of every node: `links` for the other nodes, `doors` for clients."""

    def __init__(self, count):
        numbers = range(1, count + 1)
        self.links = {number: f"{network.HUB}:{7400 + number}" for number in numbers}
        self.doors = {number: f"{network.HUB}:{1883 + number}" for number in numbers}
        words = [f"tcp:{listen}={network.address(number)}:{port}"
                 for kind, port in ((self.links, 7400), (self.doors, 1883))
                 for number, listen in kind.items()]
        self.process = subprocess.Popen([sys.executable, faultlink.__file__, *words], text=True,
                                        stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        self.expect("ready")

    def expect(self, text):
        line = self.process.stdout.readline()
        if not line.startswith(text):
            raise network.NotInjected(f"faultlink said {line!r}")

    def inject(self, **faults):
        self.process.stdin.write(json.dumps(faults) + "\n")
        self.process.stdin.flush()
        self.expect("injected: ")


class Scene:
    """`victims` are the nodes that the fault hits, `rest` the others: who they are follows from the
    seed. Faults call `begin`, do what they do, and call `end`; `hold` passes time in between."""

    def __init__(self, fault, seed, where):
        self.fault, self.where = fault, where
        self.alone = True  # no other fault is played meanwhile
        self.rng = random.Random(f"{seed} {fault.name}")
        self.members = Members(fault)
        self.net = self.members.net
        numbers = list(range(1, fault.count + 1))
        chosen = sorted(self.rng.sample(numbers, fault.hits))
        self.victims = [self.members[number - 1] for number in chosen]
        self.rest = [node for node in self.members if node not in self.victims]
        self.relay = Relay(fault.count) if fault.relayed else None
        records = {dns.host(node.number): node.address for node in self.members}
        self.dns = dns.NameServer(records, where) if fault.named else None
        self.load = Load(self)
        self.run, self.injection = Run(self.load.history, RATE), None
        self.bounds, self.promised = fault.bounds, fault.promised
        self.shards, self.leaders = list(range(OPTIONS["cluster.shards"])), {}

    def part(self, fault, victim):
        """The scene as one fault of a pair sees it, which may be played on another thread."""
        part = copy.copy(self)
        part.fault, part.victims, part.rest = fault, [victim], self.members.others(victim)
        part.alone = False
        part.rng = random.Random(self.rng.random())
        return part

    def door(self, number):
        """Where clients reach a node."""
        return (network.HUB, 1883 + number) if self.relay else (network.address(number), 1883)

    def numbers(self, nodes):
        return [node.number for node in nodes]

    def note(self, what, **details):
        self.run.history.steps.append((time.monotonic(), f"{self.fault.name}: {what} {details}"))

    def survey(self):
        """Finds out who leads what."""
        self.leaders = (self.rest or self.members)[0].leaders()

    def hit(self):
        """The shards that victims led at the last survey."""
        return [shard for shard in self.shards
                if self.leaders[f"shard-{shard}"] in self.numbers(self.victims)]

    def shards_held_by(self, nodes):
        """The shards that have a quorum among these nodes."""
        view = nodes[0].view()
        ids = {each["id"] for each in view["nodes"] if int(each["name"][1:]) in self.numbers(nodes)}
        voters = {each["name"]: each["voters"] for each in view["groups"]}
        return [shard for shard in self.shards
                if 2 * len(ids.intersection(of := voters[f"shard-{shard}"])) > len(of)]

    def begin(self, minority=(), hit=None, **details):
        if len(minority) > 1:
            details.update(held=self.shards_held_by(minority), shards=len(self.shards))
        self.note("begin", nodes=self.numbers(self.victims), leaders=self.leaders, **details)
        self.injection = Injection(self.fault.name, time.monotonic(), list(hit or self.hit()),
                                   self.numbers(minority),
                                   {"bounds": self.bounds, "promised": self.promised, **details})
        self.run.faults.append(self.injection)

    def again(self):
        """The fault is about to strike once more: what its victims lead by now is hit too."""
        self.survey()
        self.injection.hit += self.hit()

    def end(self, **details):
        self.note("end", **details)
        self.injection.end = time.monotonic()
        self.injection.details.update(details)

    @staticmethod
    def hold(seconds):
        let_pass(seconds)

    def ready_of(self, nodes):
        """Which of them say that they serve clients."""
        return [node.number for node in nodes if node.is_running() and node.readiness()[0]]

    def await_service(self, node, promised):
        """Until a node that has just become reachable is ready; the judge is told how long."""
        began, reasons = time.monotonic(), {}

        def ready():
            if not node.is_running():
                raise AssertionError(f"node {node.number} ended: {node.lines[-4:]}")
            let_pass(0.02)
            serves, reason = node.readiness()
            reasons[reason] = round(time.monotonic() - began, 2)
            return serves

        if self.alone:
            wait_until(ready, lambda: f"it serves: {self.members.why_not([node])}", READY_SECONDS)
            self.note("serves", node=node.number, until=reasons)
            self.run.returns.append((node.number, round(time.monotonic() - began, 3), promised))

    def await_spread_groups(self):
        """So that the fault meets their parts."""
        def spread():
            return sum(node.metric("quorate_shared_groups_spread") for node in self.members)
        wait_until(lambda: spread() >= SHARED_GROUPS, "the groups are spread", SPREAD_SECONDS)

    def watch_overview(self):
        while self.run.end == NEVER:
            let_pass(3.0)
            _, out, _ = (self.rest or self.members)[0].ctl("-o", "json", "cluster", "overview")
            self.run.overviews.append((time.monotonic(), json.loads(out or "{}").get("status")))

    # the run

    def play(self):
        """Returns problems; the history is for the judge."""
        load, run = self.load, self.run
        try:
            self.members.start()
            self.members.await_whole()  # a fault of a node that leads nothing would prove little
            self.survey()
            load.start(run)
            self.hold(BEFORE_SECONDS)
            self.await_spread_groups()
            self.survey()
            pressure, outage = Pressure(), load.expect_faults()
            threading.Thread(target=self.watch_overview, daemon=True).start()
            self.fault.inject(self)
            self.members.await_up()
            run.recovered = outage.ended = time.monotonic()
            run.pressure = pressure.share()
            self.hold(AFTER_SECONDS)
            run.stopped = time.monotonic()
            load.drain(DRAIN_SECONDS)
            run.drained = True
            return load.presence.findings(READY_SECONDS) + self.members.failures()
        finally:
            run.end = time.monotonic()
            load.presence.monitor.stop()
            load.stop()
            self.keep_logs()
            self.members.stop()

    def keep_logs(self):
        for node in self.members.everybody():
            with open(os.path.join(self.where, f"n{node.number}.log"), "w",
                      encoding="utf-8") as out:
                out.write(node.output() + "\n")
