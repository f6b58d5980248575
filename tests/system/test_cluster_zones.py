#!/usr/bin/python3
"""Six nodes in three zones: replicas spread over the zones, and a whole zone may fail."""

import collections
import json
import random
import sys
import time
import unittest
from typing import Any

from lib.broker import Broker, command_line
from lib.case import quorate_only
from lib.load import PUBLISHERS, ROOM, LoadCase
from lib.nodes import FORM_DEADLINE, MOVE_DEADLINE, Node, Nodes
from lib.users import ctl
from lib.wait import wait_until
from lib.workload.specs import UNPACED, Source

ZONES = ("a", "a", "b", "b", "c", "c")
SHARDS = 16
OPTIONS = {**ROOM, "cluster.shards": SHARDS, "node.loops": 1, "node.workers": 1}


def groups(node: Node) -> list[dict[str, Any]]:
    return list(json.loads(node.ctl("-o", "json", "raft", "groups")[1])["groups"])


def zones_of(node: Node) -> tuple[str, ...]:
    return tuple(each["zone"] for _, each in sorted(node.listed().items()))


@quorate_only
class Zones(LoadCase):
    def six_nodes(self, zones: tuple[str, ...]) -> Nodes:
        nodes = Nodes(6, OPTIONS)
        self.addCleanup(nodes.stop)
        for node, zone in zip(nodes, zones):
            node.options = {**node.options, "node.zone": zone}
        nodes.start()
        return nodes

    def await_spread(self, node: Node) -> None:
        wait_until(lambda: zones_of(node) == ZONES, "the zones are recorded", FORM_DEADLINE)
        code, _, errors = node.ctl("--timeout", "100", "cluster", "wait", "--for", "settled")
        self.assertEqual(code, 0, errors)
        zone = {each["id"]: each["zone"] for each in node.listed().values()}
        replicas: collections.Counter[int] = collections.Counter()
        for group in groups(node):
            held = sorted(collections.Counter(zone[each] for each in group["voters"]).values())
            is_shard = group["name"].startswith("shard")
            self.assertEqual(held, [1, 1, 1] if is_shard else [1, 2, 2], group)
            replicas.update(group["voters"] if is_shard else [])
        self.assertEqual(list(replicas.values()), [SHARDS // 2] * 6)
        code, out, _ = node.ctl("check", "quorum")
        self.assertEqual((code, out), (0, "OK - 1 more node may fail; any one zone may fail\n"))

    def serves_every_shard(self, survivors: list[Node]) -> None:
        for n in range(60):
            with survivors[n % len(survivors)].client() as client:
                client.deadline = MOVE_DEADLINE
                answer = client.connect(f"device{n}", clean=False, props={"session_expiry": 60})
                self.assertEqual(answer.code, 0, f"device{n}")
                for topic in range(5):
                    self.assertEqual(client.publish(f"plant/{n}/{topic}", "x", 1).code & 0x80, 0)

    def test_killing_the_zone_of_the_meta_leader_loses_nothing_and_all_are_served(self) -> None:
        nodes = self.six_nodes(ZONES)
        self.await_spread(nodes[0])
        leader = next(each["leader"] for each in groups(nodes[0]) if each["name"] == "meta")
        lost = next(each["zone"] for each in nodes[0].listed().values() if each["id"] == leader)
        survivors = [node for node, zone in zip(nodes, ZONES) if zone != lost]
        victims = [node for node in nodes if node not in survivors]
        rng = random.Random(1)
        self.begin(survivors, rng, 1)
        timed = self.load.publish(*(
            Source(f"t{n}", "load", node=n, first_topic=PUBLISHERS + n, rate=UNPACED)
            for n in range(8)))
        wait_until(lambda: all(each.acknowledged for each in timed), "all publish", MOVE_DEADLINE)

        for node in victims:
            node.process.kill()
        for node in victims:
            survivors[0].await_down(f"n{node.number}")
        down_at = time.monotonic()
        wait_until(lambda: all(each.acknowledged[-1].answered > down_at for each in timed),
                   "all go on", MOVE_DEADLINE)
        self.finish()
        print(f"longest pause of acknowledgements: {max(t.longest_wait() for t in timed):.2f} s",
              file=sys.stderr)
        self.serves_every_shard(survivors)
        self.assertEqual([each.refused for each in timed], [0] * len(timed))

        code, out, _ = survivors[0].ctl("check", "quorum")
        self.assertEqual(code, 1, out)
        for zone in "abc":
            self.assertEqual(f" {zone} (" in out, zone != lost, out)
        # A start without the option keeps the zone.
        for node in victims:
            del node.options["node.zone"]
            node.restart_after_kill()
        nodes.await_ready()
        self.await_spread(survivors[0])

    def test_an_existing_cluster_moves_its_replicas_under_load_when_it_gets_zones(self) -> None:
        nodes = self.six_nodes(("",) * 6)
        self.assertNotIn("ZONE", nodes[0].ctl("node", "list")[1])
        rng = random.Random(2)
        self.begin(nodes, rng, 6)
        for node, zone in zip(nodes, ZONES):
            code, _, errors = node.ctl("node", "restart-safe", f"n{node.number}", "--wait")
            self.assertEqual(code, 0, errors)
            self.assertEqual(node.terminate(), 0)
            node.options = {**node.options, "node.zone": zone}
            node.start()
            nodes.await_ready()
        self.await_spread(nodes[0])
        self.finish()

        listed = nodes[0].ctl("node", "list")[1].splitlines()
        self.assertEqual(listed[0].split()[-2:], ["ZONE", "NOTE"])
        self.assertEqual(sorted(line.split()[-1] for line in listed[1:]), list(ZONES))
        self.assertTrue(nodes[0].ctl("-o", "csv", "node", "list")[1].lower().splitlines()[0]
                        .endswith("note,zone"))
        self.assertIn("n3 [b]", nodes[0].ctl("cluster", "topology")[1])
        self.assertRegex(nodes[0].ctl("node", "show", "n5")[1], r"(?m)^zone +c$")

    def test_a_standalone_node_shows_its_zone_and_a_bad_name_is_refused(self) -> None:
        broker = Broker({"node.zone": "eu-west-1a"})
        self.addCleanup(broker.stop)
        self.assertIn("eu-west-1a", ctl(broker.start(), "node", "list")[1])
        done = command_line("--check-config", "--set", "node.zone=rack 1")
        self.assertEqual(done.returncode, 2)
        self.assertIn("node.zone: expected at most 128 letters", done.stdout + (done.stderr or ""))


if __name__ == "__main__":
    unittest.main()
