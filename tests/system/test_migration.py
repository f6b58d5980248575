"""Bridges, the migration recipe and `$queue/`, on one node; see lib/bridge_cases.py."""

import unittest

from lib.bridge_cases import Bridges
from lib.device_cases import OneNode


class RealBridge(OneNode, Bridges.RealBridge):
    pass


class Backlog(OneNode, Bridges.Backlog):
    pass


class UnderRules(OneNode, Bridges.UnderRules):
    pass


if __name__ == "__main__":
    unittest.main()
