"""A mosquitto.conf as the base of three nodes: clients see what they see of mosquitto."""

import pathlib
import unittest

from lib import mosquitto_conf as conf
from lib.mosquitto import Mosquitto
from lib.nodes import MOVE_DEADLINE, Nodes


class ThreeNodes(unittest.TestCase):
    def make_nodes(self):
        nodes = Nodes(0, {"cluster.bootstrap_expect": 3, "cluster.shards": 4})
        self.addCleanup(nodes.stop)
        nodes.nodes += [conf.ConfNode(number, nodes.options) for number in (1, 2, 3)]
        for node in nodes:
            node.seeds = [f"127.0.0.1:{each.link_port}" for each in nodes]
        return nodes

    def test_clients_see_what_they_see_of_mosquitto(self):
        files = conf.AccessFiles(conf.scratch(self))
        nodes = self.make_nodes()
        sites = [conf.Site(node.home, files) for node in nodes]
        nodes.start()
        self.assertEqual(sites[2].admitted(), conf.ADMITTED)
        self.assertEqual(conf.delivered(*sites), conf.DELIVERED)

    def test_a_bridge_section_on_every_node_forwards_one_copy(self):
        other = Mosquitto(conf.scratch(self), "")
        self.addCleanup(other.stop)
        there = self.enterContext(other.client())
        there.deadline = MOVE_DEADLINE
        there.connect("there")
        there.subscribe("up/#", "$SYS/broker/connection/edge/state", qos=1)
        nodes = self.make_nodes()
        for node in nodes:
            pathlib.Path(node.home, "mosquitto.conf").write_text(
                f"listener {node.ports['tcp']} 127.0.0.1\nallow_anonymous true\n"
                f"connection up\naddress 127.0.0.1:{other.port}\nremote_clientid edge\n"
                "topic up/# out 2\n", encoding="utf-8")
        nodes.start()
        self.assertEqual(there.message().payload, b"1")
        # QoS 2, so that a move of the bridge while the cluster settles repeats nothing.
        for node, payload in zip([*nodes, nodes[0]], (b"a", b"b", b"c", b"end")):
            with node.client(5) as here:
                here.connect("")
                here.publish("up/value", payload, qos=2)
        self.assertEqual(sorted(each.payload for each in there.until("end")
                                if each.topic == "up/value"), [b"a", b"b", b"c"])


if __name__ == "__main__":
    unittest.main()
