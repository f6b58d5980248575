#!/usr/bin/python3
"""The files of the feature levels between the releases, and the data directories of older releases,
open whole on one node."""

import unittest

import test_fixtures
from lib.fixture_levels import add_levels

add_levels(globals(), test_fixtures.OneNode, *range(4, 16))
add_levels(globals(), test_fixtures.Backup, 4, 5, 6, 7, 9, 10, 11, 13, 14)

if __name__ == "__main__":
    unittest.main()
