#!/usr/bin/python3
"""A node is known by its configured name, also when it ran alone or was restored."""

import json
import subprocess
import tarfile
import unittest
from pathlib import Path

from lib.broker import ROOT, Broker
from lib.case import quorate_only
from lib.certs import make_authority, make_leaf
from lib.fixture_state import OPTIONS
from lib.nodes import FORM_DEADLINE, Node, Nodes
from lib.users import ctl
from lib.wait import wait_until


def names(broker):
    """Of the members, by id."""
    listed = json.loads(ctl(broker, "-o", "json", "node", "list")[1])["nodes"]
    return [each["name"] for each in listed if each["state"] != "gone"]


def unpack(archive, folder):
    with tarfile.open(Path(ROOT, "tests", "fixtures", "cdd5ea1", archive)) as packed:
        for member in packed:
            path = Path(folder, member.name)
            path.parent.mkdir(mode=0o700, parents=True, exist_ok=True)
            path.write_bytes(packed.extractfile(member).read())


def give_directory_of_node_1(broker):
    """One that cdd5ea1 wrote while it ran alone."""
    unpack("one-node.tar.xz", broker.home)
    broker.data_dir = str(Path(broker.home, "n1"))


@quorate_only
class Names(unittest.TestCase):
    def alone(self, options):
        broker = Broker({**OPTIONS, **options})
        self.addCleanup(broker.stop)
        return broker

    def first_of_a_cluster(self):
        nodes = Nodes(1, {**OPTIONS, "node.loops": 1, "node.workers": 1})
        self.addCleanup(nodes.stop)
        nodes[0].seeds = []
        return nodes

    def grow_to_three(self, nodes):
        nodes.options["cluster.bootstrap_expect"] = 3
        nodes.add()
        nodes.add()
        nodes.await_ready()
        self.await_replicas(nodes[0])

    def await_replicas(self, node):
        code, out, _ = node.ctl("--timeout", "100", "check", "replicas", "--wait")
        self.assertEqual(code, 0, out)

    def test_a_single_node_has_its_name_and_follows_a_change(self):
        broker = self.alone({"node.name": "home"}).start()
        self.assertEqual(names(broker), ["home"])
        broker.options["node.name"] = "cellar"
        broker.restart_after_kill()
        self.assertEqual(names(broker), ["cellar"])
        for name in "cellar", "node-1":
            self.assertEqual(ctl(broker, "node", "show", name)[0], 0, name)

    def test_the_directory_of_a_release_is_renamed(self):
        broker = self.alone({"node.name": "home"})
        give_directory_of_node_1(broker)
        self.assertEqual(names(broker.start()), ["home"])

    def test_a_restored_node_has_its_name(self):
        nodes = self.first_of_a_cluster()
        node = nodes[0]
        unpack("backup.tar.xz", node.home)
        subprocess.run([*node.command(), "--restore", "backup"], cwd=node.home, timeout=120,
                       check=True, capture_output=True)
        nodes.start()
        self.assertEqual(names(node), ["n1"])

    def test_node_1_of_a_cluster_is_renamed_after_the_upgrade_and_replaced_under_its_name(self):
        nodes = self.first_of_a_cluster()
        give_directory_of_node_1(nodes[0])
        self.grow_to_three(nodes.start())
        wait_until(lambda: all(names(node)[0] == "n1" for node in nodes), "it is renamed")

        lost = nodes[0]
        lost.kill()
        nodes.drop(lost)
        nodes.add("n1")
        nodes.await_ready()
        self.await_replicas(nodes[0])
        # The lost node is recorded as gone only after its replicas have moved.
        wait_until(lambda: sorted(names(nodes[0])) == ["n1", "n2", "n3"], lambda: names(nodes[0]))
        self.assertEqual(nodes[0].ctl("-o", "name", "node", "list")[1].split().count("n1"), 2)
        table = nodes[0].ctl("--no-headers", "node", "list")[1]
        self.assertEqual(sorted(line.split()[1:3] for line in table.splitlines()),
                         [["n1", "active"], ["n2", "active"], ["n3", "active"]])

    def test_with_link_tls_a_node_is_renamed_only_to_a_name_in_its_certificate(self):
        nodes = self.first_of_a_cluster()
        first = nodes[0]
        give_directory_of_node_1(first)
        authority = make_authority(first.home)

        def tls(*certified):
            uris = ",".join(f"URI:quorate:///name/{name}" for name in certified)
            cert, key = make_leaf(first.home, "-".join(certified), authority, uris)
            return {"cluster.tls.cert": cert, "cluster.tls.key": key,
                    "cluster.tls.ca": authority[0]}
        first.options.update(tls("node-1"))
        nodes.start()
        wait_until(lambda: "node_rename_certificate_mismatch" in first.output(), "the log says it")
        self.assertEqual(names(first), ["node-1"])

        # The second node waits already, and must not learn the name that is about to change.
        first.kill()
        first.options.update(tls("n1"))
        second = Node(2, {**nodes.options, **tls("n2"), "cluster.bootstrap_expect": 3})
        second.seeds = [f"127.0.0.1:{first.link_port}"]
        nodes.nodes.append(second.launch())
        first.launch()
        nodes.await_ready(deadline=FORM_DEADLINE)
        self.assertEqual(names(second), ["n1", "n2"])


if __name__ == "__main__":
    unittest.main()
