"""Nodes that have each run alone, and then get each other as seeds."""

import json
import shutil
import signal
import socket
import unittest

from lib.case import quorate_only
from lib.default_node import DefaultNode
from lib.nodes import FORM_DEADLINE, Nodes
from lib.recovery import offline_ctl
from lib.users import ctl, hashed
from lib.wait import wait_until

DIRECTORY_UNUSABLE = 3
DURABLE = {"clean": False, "props": {"session_expiry": 3600}}


def keep_session(node):
    """Whether the node had it before."""
    with node.client() as client:
        client.connect("kept", **DURABLE)
        client.subscribe("t", qos=1)
        return client.connack.session_present


@quorate_only
class SoleMembers(unittest.TestCase):
    def setUp(self):
        self.nodes = Nodes(0)
        self.addCleanup(self.nodes.stop)
        self.nodes.nodes = [DefaultNode(number, {"cluster.bootstrap_expect": 3})
                            for number in (1, 2, 3)]
        for node in self.nodes:
            node.start()

    def configure_seeds(self, expect=3, restored=()):
        """A node that is restored from its own backup serves without a peer."""
        for node in self.nodes:
            backup = f"{node.home}/backup"
            if node in restored:
                self.assertEqual(node.ctl("backup", "create", backup)[0], 0)
            self.assertEqual(node.terminate(), 0)
            if node in restored:
                shutil.rmtree(node.data_dir)
                self.assertEqual(offline_ctl(node, "backup", "restore", backup)[0], 0)
            node.options["cluster.bootstrap_expect"] = expect
            node.seeds = [f"127.0.0.1:{each.link_port}" for each in self.nodes]

    def assert_one_cluster(self):
        def members(node):
            self.assertTrue(node.is_running(), node.output())
            code, out, _ = node.ctl("-o", "json", "node", "list")
            return 0 if code else len(json.loads(out)["nodes"])
        wait_until(lambda: all(members(node) == 3 for node in self.nodes), self.nodes.why_not,
                   FORM_DEADLINE)
        self.nodes.await_ready()
        with self.nodes[0].client() as reader, self.nodes[2].client() as writer:
            reader.connect("reader", **DURABLE)
            reader.subscribe("t", qos=1)
            writer.connect("writer")
            writer.publish("t", b"across", qos=1)
            self.assertEqual(reader.message().payload, b"across")

    def assert_stops(self, node):
        self.assertEqual(node.process.wait(FORM_DEADLINE), DIRECTORY_UNUSABLE)
        node.join()
        self.assertIn(f"To join that cluster, move {node.data_dir} away", node.output())

    def assert_waits(self, node):
        wait_until(lambda: "a second node to join" in node.readiness()[1], node.output,
                   FORM_DEADLINE)
        self.assertRaises(ConnectionRefusedError, socket.create_connection,
                          ("127.0.0.1", node.ports["tcp"]))

    def test_a_node_that_expects_peers_takes_no_client_until_one_has_joined(self):
        first, second, third = self.nodes
        keep_session(first)
        keep_session(second)
        self.configure_seeds()
        self.assert_waits(first.launch())
        self.assertEqual(first.terminate(), 0)
        self.assert_waits(first.launch())
        self.assert_stops(second.launch())
        self.assert_waits(first)
        self.nodes.await_ready([first, third.launch()])
        self.assertTrue(keep_session(third))

    def test_seeds_alone_make_a_node_wait_unless_they_only_name_itself(self):
        first, second, third = self.nodes
        keep_session(first)
        self.configure_seeds(expect=1)
        third.seeds = [f"127.0.0.1:{third.link_port}"]
        third.options["cluster.advertise"] = f"localhost:{third.link_port}"
        self.assertFalse(keep_session(third.start()))
        third.kill()
        self.assert_waits(first.launch())
        self.nodes.await_ready([first, second.launch()])
        self.assertTrue(keep_session(second))

    def test_nodes_that_cannot_reach_each_other_all_wait_and_then_become_one_cluster(self):
        keep_session(self.nodes[1])
        self.configure_seeds()
        for node in self.nodes:
            self.assert_waits(node.launch())
            node.freeze()
        for node in self.nodes:
            node.process.send_signal(signal.SIGCONT)
        self.assert_one_cluster()
        self.assertTrue(keep_session(self.nodes[0]))

    def test_a_node_that_waits_yields_to_one_that_serves(self):
        first, second, _ = self.nodes
        keep_session(first)
        keep_session(second)
        self.configure_seeds(restored=[second])
        self.assert_waits(first.launch())
        first.freeze()
        second.start()
        first.process.send_signal(signal.SIGCONT)
        self.assert_stops(first)
        self.assertTrue(keep_session(second))

    def test_unused_nodes_that_start_together_become_one_cluster(self):
        self.configure_seeds()
        for node in self.nodes:
            node.launch()
        self.assert_one_cluster()
        self.assertNotIn("layout_ignored", "".join(node.output() for node in self.nodes))

    def test_a_number_of_shards_that_comes_too_late_is_warned_of(self):
        self.configure_seeds()
        for node in self.nodes:
            node.options["cluster.shards"] = 256
            node.launch()
        self.assert_one_cluster()
        for node in self.nodes:
            self.assertRegex(node.output(), "shards=64 .*event=layout_ignored")

    def test_an_unused_node_that_serves_joins_a_later_one_with_data(self):
        keep_session(self.nodes[1])
        self.configure_seeds(restored=self.nodes[:1])
        for node in self.nodes:
            node.start()
        self.assert_one_cluster()
        self.assertTrue(keep_session(self.nodes[0]))

    def test_later_nodes_with_data_or_users_stop_and_keep_them(self):
        first, second, third = self.nodes
        keep_session(first)
        keep_session(second)
        third.options["auth.cluster_users"] = True
        third.restart_after_kill()
        self.assertEqual(ctl(third, "user", "put", given=hashed("alice", "secret"))[0], 0)
        self.configure_seeds(restored=[first])
        first.start()
        for node in second, third:
            self.assert_stops(node.launch())
            node.seeds = []
        self.assertTrue(keep_session(first))
        self.assertTrue(keep_session(second.start()))
        self.assertIn("alice", third.start().ctl("user", "list")[1])

    def test_one_of_two_that_serve_stops_when_they_meet(self):
        first, second, _ = self.nodes
        keep_session(first)
        keep_session(second)
        self.configure_seeds(restored=[first, second])
        first.start().freeze()
        second.start()
        first.process.send_signal(signal.SIGCONT)
        ended = wait_until(lambda: [each for each in (first, second) if not each.is_running()],
                           "one of them stops", FORM_DEADLINE)
        self.assert_stops(ended[0])
        survivor = second if ended == [first] else first
        self.nodes.await_ready([survivor])
        self.assertTrue(keep_session(survivor))

    def test_a_node_yields_to_a_seed_that_does_not_know_of_it(self):
        first, second, _ = self.nodes
        keep_session(second)
        self.configure_seeds(restored=[first, second])
        first.seeds.remove(f"127.0.0.1:{second.link_port}")
        first.start()
        self.assert_stops(second.start())
        self.assertTrue(first.is_running())


@quorate_only
class WithLogins(unittest.TestCase):
    def test_what_a_node_notes_of_its_logins_is_no_data_of_its_own(self):
        nodes = Nodes(2, {"auth.password_file": "users"})
        self.addCleanup(nodes.stop)
        for node in nodes:
            node.write_file("users", hashed("pump", "secret").strip() + ":$tenant:acme\n")
            options, seeds = node.options, node.seeds
            node.options, node.seeds = {**options, "cluster.bootstrap_expect": 1}, []
            node.start()
            wait_until(lambda at=node: json.loads(
                at.ctl("-o", "json", "user", "list", "--removed")[1])["total"], "the line is noted")
            self.assertEqual(node.terminate(), 0)
            node.options, node.seeds = options, seeds
        for node in nodes:
            node.launch()
        nodes.await_ready()
        self.assertEqual(len(nodes[0].listed()), 2)
