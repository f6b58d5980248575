#!/usr/bin/python3
"""`quoratectl client search`, `history` and `explain` on three nodes."""

import json
import signal
import unittest

from lib.client_service_cases import DURABLE, ClientCases, make_options
from lib.ctl_case import PARTIAL
from lib.nodes import MOVE_DEADLINE, Nodes
from lib.wait import wait_until


class ThreeNodes(ClientCases, unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.nodes = Nodes(3, make_options(cls))
        cls.addClassCleanup(cls.nodes.stop)
        cls.nodes.start()

    def partial(self, *words):
        code, out, err = self.nodes[0].ctl("-o", "json", "--timeout", "30s", "client", *words)
        self.assertEqual(code, PARTIAL, err)
        return json.loads(out)

    # Its name sorts last, because it leaves no cluster for other tests.
    def test_without_nodes_they_are_named_and_nothing_is_promised(self):
        for at, node in enumerate(self.nodes):
            client = node.client()
            self.addCleanup(client.close)
            client.connect(f"lost-{at}", **DURABLE)
            client.subscribe("lost/t", qos=1)
        third = self.ask("search", "lost-2")["clients"][0]["node"]
        self.nodes[2].process.send_signal(signal.SIGSTOP)
        self.addCleanup(self.nodes[2].kill)
        self.assertIn(f"node-{third}", [each["part"] for each in self.partial("search")["missing"]])
        self.assertNotEqual(self.partial("explain", "lost-2", "lost/t")["outcome"], "delivered")

        def moved():
            reply = self.partial("search", "lost-")
            return ([each["part"] for each in reply["missing"]] == [f"node-{third}"] and
                    [each["node"] != 0 for each in reply["clients"]] == [True, True, False])
        wait_until(moved, "its client is an offline session", MOVE_DEADLINE)
        history = self.partial("history", "lost-2")
        self.assertEqual((history["events"], [each["node"] for each in history["missing"]]),
                         ([], [third]))
        self.assertEqual(self.partial("explain", "lost-2", "lost/t")["outcome"], "queued")
        wait_until(lambda: self.partial("explain", "lost-0", "lost/t")["outcome"] == "delivered",
                   "the others serve", MOVE_DEADLINE)
        self.nodes[1].kill()
        self.assertEqual(self.partial("explain", "lost-0", "lost/t")["outcome"], "unknown")
        self.assertEqual(self.partial("explain", "nobody", "lost/t")["outcome"], "unknown")


if __name__ == "__main__":
    unittest.main()
