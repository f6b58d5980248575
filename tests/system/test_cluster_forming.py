#!/usr/bin/python3
"""How nodes become one cluster, stay one through restarts, and what a minority says."""

import socket
import unittest

from lib import mqtt_wire as wire
from lib.client import Closed
from lib.cluster_case import ClusterCase
from lib.fixture_state import ask
from lib.nodes import CTL, MOVE_DEADLINE, Nodes
from lib.ports import free_port
from lib.wait import wait_until

UNAVAILABLE, BUSY = 0x88, 0x89
REFUSED = (0x83, 0x97)


class Forming(ClusterCase):
    own = True

    def keep(self, node, text):
        """An acknowledged message in a durable session, to be found later."""
        identity, topic = self.new_id("keeper"), self.topic(text)
        reader = self.durable(node, identity)
        reader.subscribe(topic, qos=1)
        reader.disconnect()
        self.assertEqual(self.client(node).publish(topic, text, 1).code, 0)
        return identity

    def find(self, node, identity, text):
        reader = self.connect_when_possible(node, identity)
        self.assertTrue(reader.connack.session_present)
        self.assertEqual(reader.message().payload, text.encode())
        reader.disconnect()

    def test_a_node_that_is_restarted_comes_back_into_its_cluster(self):
        kept = [self.keep(node, f"before {node.number}") for node in self.nodes]
        for victim in self.nodes:
            victim.kill()
            other = self.nodes.others(victim)[0]
            self.nodes.await_ready([other], MOVE_DEADLINE)
            identity = self.keep(other, f"without {victim.number}")
            victim.start()
            self.nodes.await_ready()
            self.find(victim, identity, f"without {victim.number}")
        for node, identity in zip(self.nodes, kept):
            self.find(self.nodes.others(node)[1], identity, f"before {node.number}")

    def test_all_nodes_killed_at_once_come_back_with_what_was_acknowledged(self):
        kept = [self.keep(node, f"kept {node.number}") for node in self.nodes]
        for node in self.nodes:
            node.kill()
        self.nodes.start()
        for node, identity in zip(self.nodes, kept):
            self.find(self.nodes.others(node)[0], identity, f"kept {node.number}")

    def test_nodes_that_all_come_back_at_other_addresses_find_each_other(self):
        kept = self.keep(self.nodes[0], "kept")
        for node in self.nodes:
            node.kill()
            node.link_port = free_port()
        for node in self.nodes:
            node.seeds = [f"127.0.0.1:{each.link_port}" for each in self.nodes]
        self.nodes.start()
        self.find(self.nodes[1], kept, "kept")
        for node in self.nodes:
            self.find(node, self.keep(node, f"moved {node.number}"), f"moved {node.number}")

    def test_a_minority_refuses_honestly_and_goes_on_when_it_is_none(self):
        last, topic = self.nodes[2], self.topic()
        kept = self.keep(last, "kept")
        reader = self.durable(last)
        reader.subscribe(topic, qos=1)
        old = self.client(last, version=4)
        # Only the refusals get a short time-out, because an election can outlast it.
        self.assertEqual(last.ctl("config", "set", "mqtt.publish_timeout=3s", "--node", "n3")[0], 0)
        for node in self.nodes.others(last):
            node.kill()
        wait_until(lambda: not last.readiness()[0], "the minority is not ready", MOVE_DEADLINE)
        self.assertGreater(len(last.readiness()[1]), 10)
        self.assertIn(reader.publish(topic, "x", 1).code, REFUSED)
        self.assertEqual(reader.subscribe(topic + "/more", qos=1).codes, [0x83])
        # No PUBREC: it has to send the same again.
        reader.send(wire.publish(topic, b"x", qos=2, packet_id=77))
        self.assertEqual(reader.wait_closed(MOVE_DEADLINE).code, 0x83)
        newcomer = self.raw(last)
        self.assertIn(newcomer.connect(self.new_id()).code, (UNAVAILABLE, BUSY))
        with self.assertRaises(Closed):
            old.publish(topic, "x", 1)
        for node in self.nodes.others(last):
            node.launch()
        self.nodes.await_ready()
        self.find(self.nodes[0], kept, "kept")
        self.assertEqual(self.client(self.nodes[1]).publish(topic, "after", 1).code, 0)


class Waiting(unittest.TestCase):
    def test_a_node_alone_waits_for_the_others_says_so_and_can_be_stopped(self):
        nodes = Nodes(3)
        self.addCleanup(nodes.stop)
        nodes[0].launch()
        _, reason = wait_until(
            lambda: ("starting:" in nodes[0].readiness()[1]) and nodes[0].readiness(),
            lambda: "the node says what it waits for: " + nodes.why_not([nodes[0]]))
        self.assertGreater(len(reason), len("starting: "))
        self.assertEqual(nodes[0].terminate(), 0)

    def test_a_link_port_that_is_taken_is_a_failure_and_not_a_damaged_disk(self):
        nodes = Nodes(3)
        self.addCleanup(nodes.stop)
        with socket.create_server(("127.0.0.1", nodes[0].link_port)):
            nodes[0].launch()
            wait_until(lambda: not nodes[0].is_running(), "it ends")
            nodes[0].join()
        self.assertEqual(nodes[0].process.returncode, 1)
        self.assertIn("in use", nodes[0].output())

    def test_a_directory_of_a_node_that_ran_alone_becomes_the_first_of_a_cluster(self):
        nodes = Nodes(3)
        self.addCleanup(nodes.stop)
        first = nodes[0]
        alone = {"cluster.listen": "", "cluster.seeds": [], "cluster.bootstrap_expect": 1}
        options = dict(first.options)
        first.options.update(alone)
        first.start()
        client = first.client()
        client.connect("keeper", clean=False, props={"session_expiry": 3600})
        client.subscribe("kept/#", qos=1)
        client.disconnect()
        writer = first.client()
        writer.connect("writer")
        self.assertEqual(writer.publish("kept/a", "from alone", 1).code, 0)
        writer.disconnect()
        cluster_id = ask(CTL, first, "cluster", "status")["cluster_id"]
        self.assertEqual(first.terminate(), 0)
        first.options.clear()
        first.options.update({**options, "cluster.bootstrap_expect": 1})
        first.seeds = []
        first.start()
        nodes.await_ready([first])
        for node in nodes.others(first):
            node.seeds = [f"127.0.0.1:{first.link_port}"]
            node.launch()
        nodes.await_ready()
        # Connectors name their streams by it.
        self.assertEqual(ask(CTL, nodes[2], "cluster", "status")["cluster_id"], cluster_id)
        reader = nodes[2].client()
        self.assertTrue(reader.connect("keeper", clean=False,
                                       props={"session_expiry": 3600}).session_present)
        self.assertEqual(reader.message(MOVE_DEADLINE).payload, b"from alone")
        reader.disconnect()
        # Alone it would be another cluster.
        self.assertEqual(first.terminate(), 0)
        first.options.update(alone)
        first.launch()
        wait_until(lambda: not first.is_running(), "it does not run alone any more")
        first.join()
        self.assertNotEqual(first.process.returncode, 0)
        self.assertIn("cluster", first.lines[-1])


if __name__ == "__main__":
    unittest.main()
