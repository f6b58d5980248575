#!/usr/bin/python3
"""Tombstones and marks of tenants on three nodes."""

import unittest

from lib.tenant_removal_cases import MarkCases, RemovalCase, TombstoneCases


class ThreeNodes(TombstoneCases, MarkCases, RemovalCase):
    count = 3


if __name__ == "__main__":
    unittest.main()
