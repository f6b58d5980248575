"""Bridges, the migration recipe and `$queue/`, on three nodes; see lib/bridge_cases.py."""

import unittest

from lib.bridge_cases import Bridges
from lib.device_cases import ThreeNodes


class RealBridge(ThreeNodes, Bridges.RealBridge):
    pass


class Backlog(ThreeNodes, Bridges.Backlog):
    pass


class UnderRules(ThreeNodes, Bridges.UnderRules):
    pass


if __name__ == "__main__":
    unittest.main()
