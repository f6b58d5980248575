#!/usr/bin/python3
"""Connectors with many partitions, on three nodes."""

import unittest

from lib.partition_cases import Cases


class Running(Cases.Running):
    count = 3


if __name__ == "__main__":
    unittest.main()
