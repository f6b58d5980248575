#!/usr/bin/python3
"""TLS devices, Paho and HAProxy against three nodes; see lib/transport_cases.py."""

import unittest

from lib.case import quorate_only
from lib.nodes import Nodes
from lib.transport_cases import LISTENERS, OPTIONS, TRANSPORTS, Transports, prepare


@quorate_only
class ThreeNodes(Transports.Case):
    @classmethod
    def setUpClass(cls) -> None:
        nodes = Nodes(3, OPTIONS, TRANSPORTS, LISTENERS)
        cls.addClassCleanup(nodes.stop)
        for node in nodes:
            prepare(node)
        cls.nodes = list(nodes.start())


if __name__ == "__main__":
    unittest.main()
