"""A mosquitto.conf as the base of three nodes: clients see what they see of mosquitto."""

import unittest

from lib import mosquitto_conf as conf
from lib.nodes import Nodes


class ThreeNodes(unittest.TestCase):
    def test_clients_see_what_they_see_of_mosquitto(self):
        files = conf.AccessFiles(conf.scratch(self))
        nodes = Nodes(0, {"cluster.bootstrap_expect": 3, "cluster.shards": 4})
        self.addCleanup(nodes.stop)
        nodes.nodes += [conf.ConfNode(number, nodes.options) for number in (1, 2, 3)]
        for node in nodes:
            node.seeds = [f"127.0.0.1:{each.link_port}" for each in nodes]
        sites = [conf.Site(node.home, files) for node in nodes]
        nodes.start()
        self.assertEqual(sites[2].admitted(), conf.ADMITTED)
        self.assertEqual(conf.delivered(*sites), conf.DELIVERED)


if __name__ == "__main__":
    unittest.main()
