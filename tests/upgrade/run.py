#!/usr/bin/python3
"""Upgrades a cluster of three nodes from the previous release, one node at a time, under load.

Checks that no acknowledged message is lost or reordered and that no QoS 2 message is repeated,
also for subscribers that stay connected while the feature level rises. A spread group with a
backlog, client events, a rule and a history run throughout. On the way one node goes back to the
old release, and one holds the level. Last, a new node joins a cluster of the old release, and
`quoratectl upgrade check` examines a node of the old release.
Exit code: 0 if all of this holds, 1 if not, 2 for wrong usage.
"""

import argparse
import itertools
import shutil
import sys
import time
from pathlib import Path

from lib import mqtt_wire as wire
from lib.broker import ROOT
from lib.client import Closed
from lib.feature_level import CURRENT_LEVEL, FLOOR_LEVEL, level_of_cluster
from lib.fixture_state import ask
from lib.nodes import Node, Nodes
from lib.presence import EVENTS_ON, Monitor
from lib.shared_group import Group
from lib.upgrade_check import check_findings
from lib.wait import NotInTime, let_pass, wait_until
from lib.workload.driver import Workload
from lib.workload.readers import MqttReader
from lib.workload.site import Site
from lib.workload.specs import Reader, Source, shared, single
from recorded_rule import RecordedRule

DEADLINE = 90.0
KINDS = {"durable": {}, "v4": {"version": 4}, "clean": {"durable": False},
         "retained": {"retained": 1}}
# The first source is for the session that is offline throughout.
SOURCES = [Source("rare", "load", qos=2, rate=10),
           *(Source(f"{kind}{qos}", "load", qos=qos, window=4, node=n, first_topic=n, rate=50,
                    **KINDS[kind])
             for n, (qos, kind) in enumerate(itertools.product((1, 2), KINDS), 1))]


class Subscriber(MqttReader):
    """`interrupt` makes it drop its connection once, with a message in flight."""

    interrupt = False

    def take_publish(self, packet: wire.Packet) -> None:
        if self.interrupt:
            self.interrupt = False
            raise Closed
        super().take_publish(packet)


class Upgrade:
    def __init__(self, old: Path, new: Path) -> None:
        self.old, self.new = str(old / "quorate"), str(new / "quorate")
        self.ctl = str(new / "quoratectl")
        self.nodes = Nodes(3, EVENTS_ON)
        for node in self.nodes:
            node.binary = self.old
        self.began = time.monotonic()
        self.site = Site(list(self.nodes))
        # After a restart, a new session may get repeats of what was sent before it began.
        self.site.history.strict_order, self.site.history.upgraded = False, True
        self.load = Workload(self.site, DEADLINE)
        self.workers = Group(self.nodes, "workers", ctl=self.ctl)
        self.monitor = Monitor(self.site.serving)
        self.rule = RecordedRule(self.ctl, self.load)

    def say(self, text: str) -> None:
        acknowledged = self.load.acknowledged()
        print(f"{time.monotonic() - self.began:6.1f} s, {acknowledged} acknowledged: {text}",
              flush=True)

    def run(self, seconds: float, backlog: int) -> list[str]:
        """Returns the problems that it found."""
        first, second, third = self.nodes.start()
        self.monitor.begin()
        self.build_backlog(backlog)
        durable = self.start_load()
        self.rule.define(first)
        for node, binary, held in ((first, self.new, 0), (third, self.new, 0), (third, self.old, 0),
                                   (second, self.new, 0), (third, self.new, FLOOR_LEVEL)):
            self.keep_load(seconds)
            self.replace(node, binary, held)
            if (level := level_of_cluster(self.ctl, node)) != FLOOR_LEVEL:
                raise AssertionError(f"the level is {level} although a node offers {FLOOR_LEVEL}")
        # The level rises when the last node starts. These two are connected to another node.
        staying = self.load.subscribe(single("staying-durable", "load"),
                                      single("staying-clean", "load", durable=False),
                                      kind=Subscriber)
        self.replace(third, self.new, 0)
        wait_until(lambda: all(level_of_cluster(self.ctl, node) == CURRENT_LEVEL
                               for node in self.nodes), f"level {CURRENT_LEVEL}", DEADLINE)
        self.deliver_backlog()
        self.keep_load(seconds)
        for subscriber in durable:
            subscriber.interrupt = True
        self.site.stage.released = True  # the offline session returns
        self.keep_load(seconds)
        self.finish_load()
        return (self.load.findings() + self.retained_problems() + self.replica_problems() +
                self.event_problems(staying) +
                [f"{each.client_id} lost its connection" for each in staying if each.reconnects])

    def build_backlog(self, count: int) -> None:
        self.workers.leave(self.workers.join(4))
        self.workers.publish(count // 20, publishers=2, qos=2)
        self.workers.publish(count * 9 // 20, publishers=2, window=500)
        feeder = self.workers.feed(window=500)
        self.workers.await_parts()
        self.workers.finish(feeder)
        self.workers.publish(1000)
        parts = self.workers.in_parts()
        if not parts or 0 in parts:
            raise AssertionError(f"some parts got no message: {parts}")
        self.say(f"a group has spread, with a backlog of {self.workers.queue()['queued']}")

    def deliver_backlog(self) -> None:
        for member in self.workers.members:
            member.away = False
        self.workers.await_delivery()
        self.say("the group's members have the whole backlog")

    def start_load(self) -> list[Subscriber]:
        """Returns the durable subscribers that are connected."""
        self.load.expect_faults()
        self.site.history.subscribes_in_failovers = True
        self.load.subscribe(single("offline", "load", [0], habit="away"),
                            single("roaming", "load", durable=False), kind=Subscriber)
        durable = self.load.subscribe(
            single("wildcard", "load", node=2),
            single("exact", "load", range(len(SOURCES)), version=4, node=3),
            shared("g", "load", [Reader(f"member{n}", True, node=n) for n in (1, 2, 3)], "+"),
            kind=Subscriber)
        self.load.publish(*SOURCES)
        return durable

    def keep_load(self, seconds: float) -> None:
        """For this time, and until each publisher has had a further message acknowledged."""
        let_pass(seconds)
        self.load.await_progress()

    def replace(self, node: Node, binary: str, held_level: int) -> None:
        self.site.nodes = self.nodes.others(node)
        if status := node.terminate():
            raise AssertionError(f"n{node.number} stopped with exit code {status}")
        node.binary, node.options["cluster.feature_level"] = binary, held_level
        self.nodes.await_ready([node.launch()])
        self.site.nodes = list(self.nodes)
        self.say(f"n{node.number} runs the {'old' if binary == self.old else 'new'} build")

    def finish_load(self) -> None:
        self.load.drain(DEADLINE / 3)
        self.rule.collect(self.nodes[-1])
        self.say(f"the load has ended; {self.load.refused()} refused, "
                 f"{sum(each.reconnects for each in self.load.readers)} reconnects of subscribers")

    def retained_problems(self) -> list[str]:
        problems = []
        for publisher in self.load.publishers:
            if publisher.spec.retained:
                last = max(publisher.acknowledged, key=lambda each: each.number)
                with self.nodes[-1].client() as reader:
                    reader.connect()
                    reader.subscribe(last.topic, qos=1)
                    kept = self.site.history.identify(last.topic, reader.message().payload)
                if kept.number < last.number:
                    problems.append(f"{last.topic} retains the old message {kept}")
        return problems

    def event_problems(self, staying: list[Subscriber]) -> list[str]:
        try:
            for each in staying:
                self.monitor.await_events(each.client_id, 1)
            self.monitor.wait(lambda: not self.monitor.problems(), self.monitor.problems)
        except NotInTime as error:
            return [f"client events: {error}"]
        self.say(f"{len(self.monitor.events)} client events agree with the online list")
        return []

    def replica_problems(self) -> list[str]:
        def compared() -> list[dict[str, str]]:
            groups = ask(self.ctl, self.nodes[0], "raft", "hash")["groups"]
            return [] if any(each["result"] == "unknown" for each in groups) else groups
        return [f"the replicas differ: {group}" for group in
                wait_until(compared, "all replicas are compared", DEADLINE)
                if group["result"] != "same"]

    def stop(self) -> None:
        self.load.stop()
        self.monitor.stop()
        self.workers.stop()
        self.nodes.stop()


def join_old_cluster(old: str, new: str) -> None:
    """As when a lost machine is replaced in the middle of an upgrade."""
    nodes = Nodes(3)
    for node in nodes:
        node.binary = old
    try:
        nodes.start()
        lost = nodes[2]
        lost.kill()
        shutil.rmtree(lost.data_dir)
        lost.binary = new
        nodes.await_ready([lost.launch()]).await_spread()
    finally:
        nodes.stop()


def check_old_node(old: str, ctl: str) -> None:
    """Only the old release stores `cross_tenant: true` at its level, and lets this node serve."""
    nodes = Nodes(1)
    node = nodes[0]
    node.binary = old
    try:
        nodes.start()
        node.terminate()
        node.options["cluster.bootstrap_expect"] = 3
        nodes.await_ready([node.launch()])
        check_findings(ctl, node, [{"allow": "all", "user": "audit", "cross_tenant": True}],
                       {("cross_tenant_true", "acl rules"), ("lone_node", "node n1")})
    finally:
        nodes.stop()


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("old", metavar="OLD_BIN_DIR", type=Path, help="folder with the old quorate")
    parser.add_argument("new", metavar="NEW_BIN_DIR", type=Path, nargs="?",
                        default=Path(ROOT) / "build" / "bin",
                        help="folder with the new quorate and quoratectl (default: build/bin)")
    parser.add_argument("--seconds", type=float, default=4, help="load between two steps (4)")
    parser.add_argument("--backlog", type=int, default=5000, metavar="MESSAGES",
                        help="of a shared group whose members are away (5000)")
    chosen = parser.parse_args()
    for program in (chosen.old / "quorate", chosen.new / "quorate", chosen.new / "quoratectl"):
        if not program.is_file():
            parser.error(f"{program} does not exist")
    upgrade = Upgrade(chosen.old.resolve(), chosen.new.resolve())
    try:
        problems = upgrade.run(chosen.seconds, chosen.backlog)
        if not problems:
            join_old_cluster(upgrade.old, upgrade.new)
            check_old_node(upgrade.old, upgrade.ctl)
    except AssertionError as failure:
        problems = [str(failure)]
    finally:
        upgrade.stop()
    for node in upgrade.nodes if problems else ():
        lines = [line for line in node.lines if " link: " not in line]
        print(f"the log of n{node.number}, without links, ends with:", *lines[-20:], sep="\n  ")
    print(*problems, "FAILED" if problems else "passed", sep="\n")
    return 1 if problems else 0


if __name__ == "__main__":
    sys.exit(main())
