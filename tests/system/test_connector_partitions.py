#!/usr/bin/python3
"""Connectors with many partitions, on one node."""

import unittest

from lib.partition_cases import Cases


class Running(Cases.Running):
    count = 1


if __name__ == "__main__":
    unittest.main()
