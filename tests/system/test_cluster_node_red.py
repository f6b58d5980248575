"""Node-RED and what it needs, on three nodes."""

import unittest

import test_node_red
import test_subscription_copies


class NodeRed(test_node_red.NodeRed):
    count = 3


class Copies(test_subscription_copies.Copies):
    count = 3


if __name__ == "__main__":
    unittest.main()
