#!/usr/bin/python3
"""Times, senders and properties of stored messages, and the queue browser, on three nodes."""

import unittest

from lib import queue_cases
from lib.case import quorate_only
from lib.nodes import Nodes


@quorate_only
class ThreeNodes(queue_cases.QueueCases, unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.nodes = Nodes(3, queue_cases.options(cls))
        cls.addClassCleanup(cls.nodes.stop)
        queue_cases.add_other_listeners(cls.nodes[0])
        cls.nodes.start()

    def restart(self):
        for node in self.nodes:
            node.kill()
        self.nodes.start()
        self.nodes.await_balance()


if __name__ == "__main__":
    unittest.main()
