"""The publish API on three nodes."""

import unittest

from lib.publish_cases import ApiCase, Shared, needs_grpc
from lib.wait import wait_until


class ThreeNodes(Shared, ApiCase):
    count = 3

    def test_a_drained_node_answers_503(self):
        self.assertEqual(self.node.ctl("node", "drain", "n1")[0], 0)
        wait_until(lambda: self.status("a") == 503, "the node refuses requests")
        self.assertEqual(self.node.ctl("node", "undrain", "n1")[0], 0)
        wait_until(lambda: self.status("a") == 200, "the node serves requests")
        self.nodes.await_ready()

    @needs_grpc
    def test_without_a_quorum_the_answer_is_503(self):
        client = self.grpc()
        self.assertEqual(client.publish(topic="a"), "OK")
        # This test sorts last. The others keep the default, which outlasts a change of leaders.
        self.assertEqual(self.node.ctl("config", "set", "mqtt.publish_timeout=4s")[0], 0)
        self.addCleanup(self.start_nodes)
        for node in self.nodes.others(self.node):
            node.kill()
        call = client.begin_publish(topic="a", retain=True, payload=b"x")
        response = self.post([{"topic": "#"}, {"topic": "a", "payload": "x", "retain": True}])
        self.assertEqual((response.status, response.json["results"][1]["status"]), (503, 503))
        self.assertEqual(call.code().name, "UNAVAILABLE")


if __name__ == "__main__":
    unittest.main()
