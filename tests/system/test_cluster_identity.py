#!/usr/bin/python3
"""Never two clusters out of one: empty disks, lost disks, foreign disks, a disk that is twice."""

import json
import shutil
import socket
import unittest

from lib.cluster_case import ClusterCase
from lib.nodes import FORM_DEADLINE, MOVE_DEADLINE, Node, Nodes
from lib.ports import free_port
from lib.wait import wait_until

DISK_UNUSABLE = 3
MOVES = 120.0  # every replica of a node, on a busy machine


def await_reason(node, *texts):
    """Until it says that it waits for that."""
    wait_until(lambda: any(text in node.readiness()[1] for text in texts),
               lambda: f"n{node.number} waits for {texts}: {node.readiness()}", FORM_DEADLINE)


def cluster_of(node):
    code, out, err = node.ctl("-o", "json", "cluster", "status")
    if code:
        raise AssertionError(f"exit code {code}: {err}")
    return json.loads(out)["cluster_id"]


def lose_disk(node):
    node.kill()
    shutil.rmtree(node.data_dir)


class FewNodes(unittest.TestCase):
    def nodes(self, count, **options):
        nodes = Nodes(count, {"cluster.bootstrap_expect": 1, **options})
        self.addCleanup(nodes.stop)
        return nodes

    def test_an_empty_node_whose_seeds_are_away_waits_for_them_and_joins(self):
        nodes = self.nodes(2)
        first, newcomer = nodes
        first.seeds = []
        nodes.await_ready([first.launch()])
        cluster = cluster_of(first)
        first.kill()
        newcomer.seeds = [f"127.0.0.1:{first.link_port}"]
        newcomer.launch()
        await_reason(newcomer, "which does not answer")
        first.launch()
        nodes.await_ready()
        self.assertEqual([cluster_of(node) for node in nodes], [cluster, cluster])

    def test_a_node_comes_back_with_a_new_address_although_its_first_seed_is_silent(self):
        nodes = self.nodes(2)
        first, moved = nodes
        first.seeds, moved.seeds = [], first.seeds[:1]
        nodes.start()
        moved.kill()
        with socket.create_server(("127.0.0.1", 0)) as silent:
            moved.seeds.insert(0, f"127.0.0.1:{silent.getsockname()[1]}")
            moved.link_port = free_port()
            moved.launch()
            nodes.await_ready(deadline=MOVE_DEADLINE)

    def test_a_seed_whose_name_stands_for_nothing_is_waited_for(self):
        node, = self.nodes(1)
        node.seeds = ["nowhere.invalid:7400"]
        node.launch()
        await_reason(node, "seed nowhere.invalid:7400")
        self.assertEqual(node.terminate(), 0)

    def test_a_disk_of_another_cluster_than_its_seeds_is_refused(self):
        nodes = self.nodes(2)
        for node in nodes:
            node.seeds = []
            node.launch()
        nodes.await_ready()
        first, other = nodes
        self.assertNotEqual(cluster_of(first), cluster_of(other))
        with other.client() as client:
            client.connect()
            client.publish("kept", b"value", qos=1, retain=True)
        self.assertEqual(other.terminate(), 0)
        other.seeds = [f"127.0.0.1:{first.link_port}"]
        other.launch()
        wait_until(lambda: not other.is_running(), "it ends", MOVE_DEADLINE)
        other.join()
        self.assertEqual(other.process.returncode, DISK_UNUSABLE, other.output()[-2000:])
        self.assertRegex(other.output(),
                         "data directory belongs to cluster .*, but seed .* belongs to cluster")
        self.assertEqual(len(first.listed()), 1)

    def test_members_restart_when_their_only_seed_has_become_another_cluster(self):
        nodes = self.nodes(3)
        for node in nodes:
            node.options = {**node.options, "cluster.bootstrap_expect": 3}
        nodes.start()
        seed, *members = nodes
        for node in nodes:
            node.kill()
        stranger, = self.nodes(1)
        stranger.link_port, stranger.seeds = seed.link_port, []
        nodes.await_ready([stranger.launch()])
        for node in members:
            node.seeds = [f"127.0.0.1:{seed.link_port}"]
            node.launch()
        nodes.await_ready(members)
        self.assertEqual(len(members[0].listed()), 3)

    def test_wrong_seeds_and_strangers_are_logged_and_counted_and_change_nothing(self):
        nodes = self.nodes(2)
        for node in nodes:
            node.seeds = []
            node.launch()
        nodes.await_ready()
        foreign, node = nodes
        member = Node(3, nodes.options)  # a sole member would yield
        member.seeds = [f"127.0.0.1:{node.link_port}"]
        nodes.nodes.append(member.launch())
        nodes.await_ready()
        self.assertEqual(node.terminate(), 0)
        # The seed that is silent might be of its own cluster. No name has an empty label.
        node.seeds = [f"127.0.0.1:{foreign.link_port}", f"127.0.0.1:{free_port()}", "a..b:7400"]
        node.launch()
        nodes.await_ready()
        with socket.create_connection(("127.0.0.1", foreign.link_port)) as stranger:
            stranger.sendall(b"GET / HTTP/1.1\r\n\r\n")
        for seen_by, line, metric, reason in (
                (node, "event=seed_ignored", "refused", "cluster_id"),
                (node, "event=peer_lookup_failed", "reset", "unreachable"),
                (foreign, "event=link_handshake_incomplete", "reset", "refused")):
            wait_until(lambda: line in seen_by.output() and
                       seen_by.metric(f"quorate_link_{metric}_total", reason=reason), line)
        self.assertEqual([len(each.listed()) for each in nodes], [1, 2, 2])


class LostDisks(ClusterCase):
    own = True

    def test_after_the_disks_of_a_majority_are_lost_nothing_begins_but_by_order(self):
        last, *others = self.nodes
        lost = cluster_of(last)
        last.kill()
        for node in others:
            lose_disk(node)
        for node in others:
            node.launch()
        for node in others:
            await_reason(node, "which does not answer")
        # The one that is left knows of the cluster and has no majority: they cannot join it.
        last.launch()
        await_reason(last, "a leader of the meta group")
        for node in others:
            await_reason(node, "admission")
        for node in others:
            node.kill()
            node.options = {**node.options, "cluster.abandon": f"0x{lost}",
                            "cluster.bootstrap_expect": 2}
            node.launch()
        self.nodes.await_ready(others)
        lose_disk(last)
        last.launch()
        self.nodes.await_ready()
        begun = {cluster_of(node) for node in self.nodes}
        self.assertEqual(len(begun), 1)
        self.assertNotEqual(begun, {lost})

    def test_an_empty_disk_with_an_old_name_takes_the_place_of_the_lost_one(self):
        lost, *others = self.nodes
        cluster = cluster_of(lost)
        identity, topic = self.new_id("keeper"), self.topic()
        reader = self.durable(lost, identity)
        reader.subscribe(topic, qos=1)
        reader.disconnect()
        self.assertEqual(self.client(others[0]).publish(topic, "kept", 1).code, 0)
        lose_disk(lost)
        lost.launch()
        self.nodes.await_ready()
        self.assertEqual({cluster_of(node) for node in self.nodes}, {cluster})

        # Only then may another one go: the newcomer begins with nothing.
        def repaired():
            code, out, _ = others[0].ctl("-o", "json", "node", "list")
            held = sorted(each["replicas"] for each in json.loads(out)["nodes"]) if not code else []
            return held[-3:] == [10, 10, 10] and not any(held[:-3])
        wait_until(repaired, "the newcomer holds all, and the lost one nothing", MOVES)
        others[0].kill()
        reader = self.connect_when_possible(lost, identity)
        self.assertEqual(reader.message(MOVE_DEADLINE).payload, b"kept")


class Twins(ClusterCase):
    own = True

    def test_of_two_processes_with_one_identity_only_the_later_goes_on(self):
        first = self.nodes[2]
        self.assertEqual(first.terminate(), 0)
        twin = Node(first.number, self.nodes.options)
        self.addCleanup(twin.stop)
        twin.seeds = first.seeds
        shutil.copytree(first.data_dir, twin.data_dir)
        first.launch()
        self.nodes.await_ready()
        twin.launch()
        wait_until(lambda: not first.is_running(), "the earlier one ends", MOVE_DEADLINE)
        first.join()
        self.assertEqual(first.process.returncode, 1)
        self.assertIn("event=node_fenced_exiting", first.output())
        self.nodes.await_ready([*self.nodes.others(first), twin])
        self.assertEqual(len(twin.listed()), 3)


if __name__ == "__main__":
    unittest.main()
