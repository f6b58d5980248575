#!/usr/bin/python3
"""Upgrades a cluster of three nodes, one node at a time, under load.

Checks that no acknowledged message is lost or reordered and that no QoS 2 message is repeated,
also for subscribers that stay connected while the feature level rises. A shared group keeps its
backlog throughout, and spreads only when the last node is upgraded. Client events begin then too,
and a rule and a history can be defined; if the old build has them, they run throughout.
Exit code: 0 if all of this holds, 1 if not, 2 for wrong usage.
"""

import argparse
import sys
import time
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
sys.path.insert(0, str(ROOT / "tests" / "system"))

import upgrade_load as load  # noqa: E402
from recorded_rule import RecordedRule  # noqa: E402
from lib.feature_level import level_of_build, level_of_cluster  # noqa: E402
from lib.fixture_state import ask  # noqa: E402
from lib.nodes import Node, Nodes  # noqa: E402
from lib.presence import EVENTS_ON, Monitor  # noqa: E402
from lib.shared_group import Group  # noqa: E402
from lib.wait import NotInTime, let_pass, wait_until, wait_until_still  # noqa: E402
from lib.workload import Publisher, Subscriber  # noqa: E402

DEADLINE = 90.0
SPREAD_LEVEL = 12
EVENTS_LEVEL = 13
RULES_LEVEL = 14
SPREAD_SECONDS = 3  # a busy group spreads after two


class Upgrade:
    def __init__(self, old: Path, new: Path, old_level: int) -> None:
        self.binary, self.ctl = str(new / "quorate"), str(new / "quoratectl")
        self.nodes = Nodes(3, {"cluster.feature_level": old_level})
        for node in self.nodes:
            node.binary = str(old / "quorate")
        self.began = time.monotonic()
        self.service = service = load.Service(list(self.nodes))
        self.rare = load.RarePublisher(service, "rare", "load/rare", 2, window=1)
        self.publishers: list[Publisher] = [self.rare]
        for qos in (1, 2):
            for name, kind, version in (("durable", load.PacedPublisher, 5),
                                        ("v4", load.PacedPublisher, 4),
                                        ("clean", load.CleanPublisher, 5),
                                        ("retained", load.RetainingPublisher, 5)):
                self.publishers.append(kind(service, f"{name}{qos}", f"load/{name}{qos}", qos,
                                            window=4, version=version))
        topics = [each.topic for each in self.publishers]
        self.durable = [load.DurableSubscriber(service, "wildcard", ["load/#"]),
                        load.DurableSubscriber(service, "exact", topics, 4)]
        self.group = [load.DurableSubscriber(service, f"member{n}", ["$share/g/load/+"])
                      for n in range(3)]
        self.offline = Subscriber(service, "offline", [self.rare.topic])
        self.late = [load.LateSubscriber(service, "roaming", "load/#", self.publishers, True)]
        self.subscribers: list[Subscriber] = []
        self.workers = Group(self.nodes, "workers", ctl=self.ctl)
        self.monitor = Monitor(lambda: service.ready)
        self.rule = RecordedRule(self.ctl, self.publishers)

    def say(self, text: str) -> None:
        acknowledged = sum(len(each.acknowledged) for each in self.publishers)
        print(f"{time.monotonic() - self.began:6.1f} s, {acknowledged} acknowledged: {text}",
              flush=True)

    def run(self, seconds: float, backlog: int) -> list[str]:
        """Returns the problems that it found."""
        level = level_of_build(self.ctl, self.binary)
        self.nodes.start()
        self.monitor.begin()
        self.build_backlog(backlog)
        self.start_load()
        self.say(f"the old build runs at level {level_of_cluster(self.ctl, self.nodes[0])}")
        rules_wait = level_of_cluster(self.ctl, self.nodes[0]) < RULES_LEVEL
        if not rules_wait:
            self.rule.define(self.nodes[0])
        self.keep_load(seconds)
        for node in self.nodes[:-1]:
            self.replace(node)
            self.keep_load(seconds)
        if level_of_cluster(self.ctl, self.nodes[0]) < SPREAD_LEVEL:
            self.check_group_stays_whole()
        # The level rises when the last node starts. These two are connected to another node.
        staying = [load.LateSubscriber(self.nodes[0], name, "load/#", self.publishers, clean)
                   for name, clean in (("staying-durable", False), ("staying-clean", True))]
        self.late += staying
        self.start_subscribers(staying)
        events_wait = level_of_cluster(self.ctl, self.nodes[0]) < EVENTS_LEVEL
        if events_wait and self.monitor.events:
            raise AssertionError(f"an event beside an old node: {self.monitor.events[0]}")
        if rules_wait:
            self.rule.expect_refusal(self.nodes[0])
        self.replace(self.nodes[-1])
        wait_until(lambda: all(level_of_cluster(self.ctl, node) == level for node in self.nodes),
                   f"the cluster has feature level {level}", DEADLINE)
        self.say(f"the new build runs at level {level}")
        if rules_wait:
            self.rule.define(self.nodes[0])
        self.spread_and_deliver_backlog()
        self.keep_load(seconds)
        for subscriber in self.durable + self.group:
            subscriber.interrupt = True
        self.start_subscribers([self.offline])
        self.keep_load(seconds)
        self.finish_load()
        return (self.delivery_problems() + self.retained_problems() + self.replica_problems() +
                self.event_problems(staying, events_wait) + self.rule.problems(self.nodes[-1]) +
                [f"{each.client_id} lost its connection" for each in staying if each.reconnects])

    def build_backlog(self, count: int) -> None:
        self.workers.leave(self.workers.join(4))
        self.workers.publish(count // 20, publishers=2, qos=2)
        self.workers.publish(count * 9 // 20, publishers=2, window=500)
        self.say(f"a group has a backlog of {len(self.workers.missing())}")

    def check_group_stays_whole(self) -> None:
        feeder = self.workers.feed()
        let_pass(SPREAD_SECONDS)
        self.workers.finish(feeder)
        if self.workers.queue()["parts"]:
            raise AssertionError("a group has spread beside an old node")

    def spread_and_deliver_backlog(self) -> None:
        feeder = self.workers.feed(window=500)
        self.workers.await_parts()
        self.workers.finish(feeder)
        self.workers.publish(1000)
        parts = self.workers.in_parts()
        if not parts or 0 in parts:
            raise AssertionError(f"some parts got no message: {parts}")
        self.say(f"the group has spread, with a backlog of {self.workers.queue()['queued']}")
        for member in self.workers.members:
            member.away = False
        self.workers.await_delivery()
        self.say("the group's members have the whole backlog")

    def start_subscribers(self, subscribers: list[Subscriber]) -> None:
        self.subscribers += subscribers
        for subscriber in subscribers:
            subscriber.start()
        wait_until(lambda: all(each.subscribed.is_set() for each in subscribers),
                   "every subscriber has its SUBACK", DEADLINE)

    def start_load(self) -> None:
        with self.nodes[0].client() as client:
            self.offline.connect(client)
            client.subscribe(*self.offline.filters, qos=2)
            client.disconnect()
        self.offline.subscribed.set()
        self.start_subscribers(self.durable + self.group + self.late)
        for publisher in self.publishers:
            publisher.start()

    def raise_failures(self) -> None:
        for worker in self.publishers + self.subscribers:
            if worker.failure:
                raise AssertionError(f"{worker.client_id}: {worker.failure!r}")

    def keep_load(self, seconds: float) -> None:
        """For this time, and until each publisher has had a further message acknowledged."""
        let_pass(seconds)
        before = {each: len(each.acknowledged) for each in self.publishers}

        def stalled() -> list[str]:
            self.raise_failures()
            return [each.client_id for each in before if len(each.acknowledged) == before[each]]
        wait_until(lambda: not stalled(), lambda: f"{stalled()} go on", DEADLINE)

    def replace(self, node: Node) -> None:
        self.service.ready = self.nodes.others(node)
        if status := node.terminate():
            raise AssertionError(f"n{node.number} stopped with exit code {status}")
        node.binary = self.binary
        del node.options["cluster.feature_level"]
        node.options.update(EVENTS_ON)
        self.nodes.await_ready([node.launch()])
        self.service.ready = list(self.nodes)
        self.say(f"n{node.number} runs the new build")

    def finish_load(self) -> None:
        for publisher in self.publishers:
            publisher.stop()
        wait_until(lambda: not any(each.is_alive() for each in self.publishers),
                   "every message has its answer", DEADLINE)
        try:
            wait_until(lambda: not self.delivery_problems(), "every message arrives", DEADLINE / 3)
        except NotInTime:
            self.say("the deliveries are not as expected")
        wait_until_still(lambda: sum(len(each.received) for each in self.subscribers),
                         "nothing more arrives", 2, DEADLINE)
        self.raise_failures()
        self.say(f"the load has ended; {sum(each.refused for each in self.publishers)} refused, "
                 f"{sum(each.reconnects for each in self.subscribers)} reconnects of subscribers")

    def delivery_problems(self) -> list[str]:
        found = [(self.offline.client_id, load.find_problems(
            self.rare, load.sequences(self.rare, self.offline.received)))]
        shared = [entry for member in self.group for entry in member.received]
        for publisher in self.publishers:
            found.append(("shared group", load.find_problems(
                publisher, load.sequences(publisher, shared), ordered=False)))
            for durable in self.durable:
                found.append((durable.client_id, load.find_problems(
                    publisher, load.sequences(publisher, durable.received))))
            for late in self.late:
                found += [(late.client_id, load.find_problems(
                    publisher, load.sequences(publisher, each.received),
                    after=each.sent_before[publisher.client_id],
                    complete=each is late.subscriptions[-1])) for each in late.subscriptions]
        return [f"{name}: {problem}" for name, problems in found for problem in problems]

    def retained_problems(self) -> list[str]:
        problems = []
        for publisher in self.publishers:
            if publisher.retain:
                with self.nodes[-1].client() as reader:
                    reader.connect()
                    reader.subscribe(publisher.topic, qos=1)
                    number = int(reader.message().payload.split()[1])
                if number < max(publisher.acknowledged):
                    problems.append(f"{publisher.topic} retains the old message {number}")
        return problems

    def event_problems(self, staying: list[load.LateSubscriber], late: bool) -> list[str]:
        try:
            firsts = [self.monitor.await_events(each.client_id, 1)[0] for each in staying]
            self.monitor.wait(lambda: not self.monitor.problems(), self.monitor.problems)
        except NotInTime as error:
            return [f"client events: {error}"]
        self.say(f"{len(self.monitor.events)} client events agree with the online list")
        return [f"an event is not late: {each}" for each in firsts if late and not each["late"]]

    def replica_problems(self) -> list[str]:
        def compared() -> list[dict[str, str]]:
            groups = ask(self.ctl, self.nodes[0], "raft", "hash")["groups"]
            return [] if any(each["result"] == "unknown" for each in groups) else groups
        return [f"the replicas differ: {group}" for group in
                wait_until(compared, "all replicas are compared", DEADLINE)
                if group["result"] != "same"]

    def stop(self) -> None:
        for worker in self.publishers + self.subscribers:
            worker.stop()
        self.monitor.stop()
        self.workers.stop()
        self.nodes.stop()


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("old", metavar="OLD_BIN_DIR", type=Path, help="folder with the old quorate")
    parser.add_argument("new", metavar="NEW_BIN_DIR", type=Path, nargs="?",
                        default=ROOT / "build" / "bin",
                        help="folder with the new quorate and quoratectl (default: build/bin)")
    parser.add_argument("--seconds", type=float, default=4, help="load between two steps (4)")
    parser.add_argument("--backlog", type=int, default=5000, metavar="MESSAGES",
                        help="of a shared group whose members are away (5000)")
    parser.add_argument("--old-level", type=int, default=0, metavar="LEVEL",
                        help="cluster.feature_level of the old nodes, so that the level also "
                             "rises between two equal builds")
    chosen = parser.parse_args()
    for program in (chosen.old / "quorate", chosen.new / "quorate", chosen.new / "quoratectl"):
        if not program.is_file():
            parser.error(f"{program} does not exist")
    upgrade = Upgrade(chosen.old.resolve(), chosen.new.resolve(), chosen.old_level)
    try:
        problems = upgrade.run(chosen.seconds, chosen.backlog)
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
