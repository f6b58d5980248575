#!/usr/bin/python3
"""The data directories of a cluster at each feature level between the releases open whole."""

import unittest

import test_cluster_fixtures as released
from lib.fixture_connector import ConnectorChecks, DeadLetterChecks
from lib.fixture_edge import EdgeChecks
from lib.fixture_events import EventChecks
from lib.fixture_history import HistoryChecks


class ThreeNodesOfLevel4(released.ThreeNodes):
    release = "level4"


class ThreeNodesOfLevel5(released.ThreeNodes):
    release = "level5"


class ThreeNodesOfLevel6(released.ThreeNodes):
    release = "level6"


class ThreeNodesOfLevel7(ConnectorChecks, released.ThreeNodes):
    release = "level7"


class ThreeNodesOfLevel9(EdgeChecks, ConnectorChecks, released.ThreeNodes):
    release = "level9"


class ThreeNodesOfLevel10(EdgeChecks, ConnectorChecks, released.ThreeNodes):
    release = "level10"


class ThreeNodesOfLevel11(EdgeChecks, ConnectorChecks, DeadLetterChecks, released.ThreeNodes):
    release = "level11"


class ThreeNodesOfLevel13(EventChecks, released.ThreeNodesOfLevel12):
    release = "level13"
    has_origins = True


class ThreeNodesOfLevel14(HistoryChecks, ThreeNodesOfLevel13):
    release = "level14"


if __name__ == "__main__":
    unittest.main()
