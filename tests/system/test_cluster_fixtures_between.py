#!/usr/bin/python3
"""The data directories of a cluster at each feature level between the releases open whole."""

import unittest

import test_cluster_fixtures as released
from lib.fixture_levels import add_levels

add_levels(globals(), released.ThreeNodes, 4, 5, 6, 7, 9, 10, 11, 13, 14)

if __name__ == "__main__":
    unittest.main()
