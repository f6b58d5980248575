#!/usr/bin/python3
"""Flow control (G11) on one node: the cases of lib/flow_cases.py."""

import unittest

from lib import flow_cases


class Queues(flow_cases.Queues):
    node_count = 1


class Holds(flow_cases.Holds):
    node_count = 1


class SharedGroups(flow_cases.SharedGroups):
    node_count = 1


class Budgets(flow_cases.Budgets):
    node_count = 1


if __name__ == "__main__":
    unittest.main()
