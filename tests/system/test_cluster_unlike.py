#!/usr/bin/python3
"""Nodes of one cluster that are not configured alike, as in the middle of a rolling change."""

import json
import unittest
from pathlib import Path

from lib.ctl_case import OK, CtlCase
from lib.feature_level import CURRENT_LEVEL, FLOOR_LEVEL
from lib.nodes import FORM_DEADLINE, Nodes
from lib.wait import wait_until

QUEUED = "mqtt.max_queued_messages"
LEVEL = "cluster.feature_level"


class Unlike(CtlCase):
    @classmethod
    def setUpClass(cls):
        nodes = Nodes(3, {"cluster.shards": 3})
        cls.addClassCleanup(nodes.stop)
        nodes[0].options.update({QUEUED: 10, "node.loops": 1})
        nodes[1].options.update({QUEUED: 20, "node.loops": 4})
        nodes[2].options.update({QUEUED: 30, LEVEL: FLOOR_LEVEL})
        cls._shared = nodes.start()

    def away(self, topic):
        """The name of a session that has subscribed and gone."""
        reader = self.durable(self.nodes[0])
        reader.subscribe(topic, qos=1)
        reader.disconnect()
        return reader.client_id

    def test_a_queue_overflows_alike_on_all_replicas_by_the_limit_of_its_leader(self):
        leaders = {each["name"]: each["leader"] for each in self.asked("raft", "groups")["groups"]}
        nodes = {self.asked("cluster", "status", node=at)["answered_by"]: node
                 for at, node in enumerate(self.nodes)}
        by_limit = {}

        def one_at_each_leader():
            name = self.away(self.topic())
            leader = leaders[f"shard-{self.asked('session', 'show', name)['shard']}"]
            by_limit[nodes[leader].options[QUEUED]] = name
            return len(by_limit) == 3
        wait_until(one_at_each_leader, "each node leads a session")
        writer, sent = self.client(self.nodes[1]), [str(number) for number in range(40)]
        for payload in sent:
            self.assertEqual(writer.publish(self.topic(), payload, 1).code, 0)

        def compared():
            """The command waits only 2 s for a replica that is behind."""
            code, out, _ = self.nodes[0].ctl("-o", "json", "raft", "hash")
            found = [(each["result"], each["nodes"]) for each in json.loads(out)["groups"]]
            return all(result != "unknown" for result, _ in found) and (code, found)
        self.assertEqual(wait_until(compared, "all replicas are compared"),
                         (OK, [("same", [1, 2, 3])] * 5))
        for limit, name in by_limit.items():
            reader = self.durable(self.nodes[2], name)
            self.assertEqual(self.payloads(reader.until(sent[-1])), sent[-limit:-1])

    def test_retained_messages_reach_every_loop_from_nodes_with_fewer_loops(self):
        writer, sent = self.client(self.nodes[2]), [str(number) for number in range(24)]
        for payload in sent:
            self.assertEqual(writer.publish(self.topic(payload), payload, 1, True).code & 0x80, 0)
        for node in self.nodes[:2]:
            for connect in (self.client, self.durable):
                # They stay, so that they are spread over the loops.
                for reader in [connect(node) for _ in range(3 * node.options["node.loops"])]:
                    reader.subscribe(self.topic("+"), qos=1)
                    self.assertCountEqual(self.payloads(reader.messages(len(sent))), sent)

    def levels(self, nodes=(0, 1, 2)):
        return {self.asked("cluster", "status", node=at)["feature_level"] for at in nodes}

    def put_of_level_18(self):
        rules = Path(self.nodes[0].home, "rules.yaml")
        rules.write_text("rules: [{allow: all, topic: '#', cross_tenant: true}]")
        return "acl", "put", "all", "-f", str(rules), "--dry-run"

    def test_the_oldest_node_holds_the_level_back_and_cannot_return_once_it_has_risen(self):
        old, name = self.nodes[2], self.away(self.topic())
        readers = [self.client(node) for node in self.nodes]
        for reader in readers:
            reader.subscribe(self.topic(), qos=1)
        for node in self.nodes:
            self.assertEqual(self.client(node).publish(self.topic(), str(node.number), 1).code, 0)
        for reader in readers:
            self.assertCountEqual(self.payloads(reader.messages(3)), ["1", "2", "3"])
        self.assertEqual(self.levels(), {FLOOR_LEVEL})
        code, _, errors = self.nodes[0].ctl(*self.put_of_level_18())
        self.assertEqual((code, "requires feature level 18" in errors), (2, True), errors)
        self.doCleanups()  # a node that stops would send its clients away one by one

        self.assertEqual(old.terminate(), 0)
        self.nodes[0].await_down("n3")
        self.assertEqual(self.levels((0, 1)), {FLOOR_LEVEL}, "it may come back")
        self.start_upgraded(old)
        wait_until(lambda: self.levels() == {CURRENT_LEVEL}, "the level rises")
        self.assertEqual(self.nodes[0].ctl(*self.put_of_level_18())[0], 0)

        self.assertEqual(old.terminate(), 0)
        old.options[LEVEL] = FLOOR_LEVEL
        old.launch()
        wait_until(lambda: not old.is_running(), "it is refused", FORM_DEADLINE)
        old.join()
        self.assertEqual(old.process.returncode, 1)
        self.assertIn(f"does not support the required feature level (see {LEVEL})", old.output())
        self.assertEqual(self.levels((0, 1)), {CURRENT_LEVEL})
        self.start_upgraded(old)
        self.assertEqual(self.asked("session", "show", name, node=2)["queued"], 3)

        self.nodes.options = {**self.nodes.options, LEVEL: FLOOR_LEVEL}
        late = self.nodes.add()
        wait_until(lambda: not late.is_running(), "a newcomer is refused", FORM_DEADLINE)
        late.join()
        self.nodes.drop(late)
        self.assertIn("refused to admit this node: a node does not support the required feature",
                      late.output())
        self.assertEqual(len(self.asked("node", "list")["nodes"]), 3)

    def start_upgraded(self, node):
        del node.options[LEVEL]
        node.launch()
        self.nodes.await_ready()
        self.nodes.await_spread()


if __name__ == "__main__":
    unittest.main()
