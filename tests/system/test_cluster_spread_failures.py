#!/usr/bin/python3
"""The parts of a spread group lose nothing to a drain, a kill, a restore or a full disk."""

import glob
import json
import os
import tempfile
import unittest

from lib.broker import Broker
from lib.nodes import Nodes
from lib.recovery import offline_ctl
from lib.shared_group import spread
from lib.spread_case import EAGER, SpreadCase
from lib.volume import FULL, MIB, STOPPED, NoVolume, Volume


class FailureCase(SpreadCase):
    own = True

    def ctl(self, node, *arguments):
        code, out, errors = node.ctl("-o", "json", *arguments)
        self.assertEqual(code, 0, errors)
        return out

    def group_with_backlog(self):
        group = self.group()
        group.join(4, window=200)
        spread(group)
        self.build_backlog(group, 500)
        group.publish(50, qos=2)
        return group


class Outages(FailureCase):
    def assert_replicas_equal(self, group):
        def compared():
            groups = json.loads(self.nodes[0].ctl("-o", "json", "raft", "hash")[1])["groups"]
            results = {each["result"] for each in groups}
            return "unknown" not in results and results
        self.assertEqual(group.wait(compared, "all replicas are compared"), {"same"})

    def test_a_drain_and_a_kill_under_load(self):
        durable, clean = groups = self.group(), self.group()
        clean.nodes = [self.nodes[0]]  # its members outlive both events
        durable.join(4, window=10)
        clean.join(4, durable=False, window=10)
        spread(*groups)
        for member in durable.members + clean.members:
            member.job_seconds = 0.05
        for group in groups:
            group.publish(500)
            self.assertGreater(sum(group.in_parts()), 0)
        feeders = {group: [group.feed(qos=qos, window=10, rate=200) for qos in (1, 2)]
                   for group in groups}

        def await_progress():
            for group in groups:
                goal = [len(each.acknowledged) + 50 for each in feeders[group]]
                group.wait(lambda: all(len(each.acknowledged) > count for each, count
                                       in zip(feeders[group], goal)), "the publishers go on")
        self.ctl(self.nodes[0], "node", "drain", "n2", "--wait")
        self.ctl(self.nodes[0], "node", "undrain", "n2")
        self.nodes.await_spread()
        await_progress()
        self.nodes[2].kill()
        await_progress()
        self.nodes.await_ready(self.nodes[:2])
        for group in groups:
            group.finish(*feeders[group])
            for member in group.members:
                member.job_seconds = 0
            group.await_delivery()
        self.nodes[2].launch()
        self.nodes.await_ready()
        self.assert_replicas_equal(durable)

    def test_all_nodes_are_killed_while_parts_return_their_backlog(self):
        group = self.group_with_backlog()
        self.ctl(self.nodes[0], "raft", "snapshot")
        group.publish(500)
        member, before = group.members[0], len(group.arrivals)
        member.away, member.job_seconds = False, 0.002
        group.wait(lambda: len(group.arrivals) > before + 200, "the member works")
        for node in self.nodes:
            node.process.kill()
        for node in self.nodes:
            node.join()
        self.nodes.start()
        member.job_seconds = 0
        group.await_delivery()
        self.assertEqual(group.queue()["parts"], 4)
        self.assert_replicas_equal(group)


class Restore(FailureCase):
    def test_a_backup_and_a_salvage_hold_the_parts_for_one_node_and_for_three(self):
        group = self.group_with_backlog()
        folder = self.enterContext(tempfile.TemporaryDirectory())
        self.ctl(self.nodes[0], "backup", "create", "--to", folder)
        [backup] = glob.glob(f"{folder}/*")
        self.ctl(self.nodes[0], "cluster", "wait", "--for", "settled")
        self.nodes.await_replicated()
        for node in self.nodes:
            node.kill()
        os.mkdir(f"{folder}/salvage")
        code, report, said = offline_ctl(self.nodes[0], "backup", "salvage", "--to",
                                         f"{folder}/salvage")
        self.assertEqual(code, 0, said)
        arrived = list(group.arrivals)
        for file, count in ((backup, 1), (backup, 3), (report["file"], 3)):
            with self.subTest(salvage=file != backup, nodes=count):
                group.arrivals[:] = arrived
                self.deliver_from(group, file, count)

    def deliver_from(self, group, file, count):
        """One member takes the backlog, and then all share new messages."""
        site = Nodes(3, self.options) if count == 3 else Broker({"cluster.shards": 8})
        group.nodes, before = list(site) if count == 3 else [site], len(group.publishers)
        try:
            code, _, said = offline_ctl(group.nodes[0], "backup", "restore", file)
            self.assertEqual(code, 0, said)
            site.start()
            group.members[0].away = False
            group.await_delivery()
            for member in group.members:
                member.away, member.done = False, []
            feeder = group.feed(window=10)
            group.wait(lambda: all(each.done for each in group.members), "all members work")
            group.finish(feeder)
            group.await_delivery()
        finally:
            group.leave(group.members)
            group.forget(group.publishers[before:])
            site.stop()


class FullDisks(FailureCase):
    def setUp(self):
        self.serial, self.names = 0, iter(range(100))
        self.nodes, self.disks = Nodes(3, EAGER), []
        for node in self.nodes:
            try:
                self.disks.append(self.enterContext(Volume(256 * MIB)))
            except NoVolume as error:
                self.nodes.stop()
                self.skipTest(f"cannot make a volume here: {error}")
            node.data_dir = self.disks[-1].data_dir
        self.addCleanup(self.nodes.stop)
        self.nodes.start()

    def test_new_messages_are_refused_and_one_member_takes_the_backlog(self):
        group = self.group_with_backlog()
        feeder = group.feed(window=1, rate=50)
        group.wait(lambda: feeder.acknowledged, "the publisher has its session")

        def refuses():
            for node, disk in zip(self.nodes, self.disks):
                disk.fill_until(node, FULL, STOPPED, leave=8 * MIB)
            return feeder.refused and all(node.metric("quorate_disk_state") for node in self.nodes)
        group.wait(refuses, "a publish is refused")
        group.members[0].away = False
        group.await_delivery()
        for disk in self.disks:
            disk.unfill()
        before = len(feeder.acknowledged)
        group.wait(lambda: len(feeder.acknowledged) > before + 20, "publishes are accepted again")
        group.finish(feeder)
        group.await_delivery()


if __name__ == "__main__":
    unittest.main()
