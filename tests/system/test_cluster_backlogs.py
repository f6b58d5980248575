#!/usr/bin/python3
"""The cases of lib/backlog_cases.py on three nodes."""

import unittest

from lib import backlog_cases


class Groups(backlog_cases.Groups):
    node_count = 3
    options = {**backlog_cases.Groups.options, "cluster.shards": 8}  # each node leads one


class Restarts(backlog_cases.Restarts):
    node_count = 3


class RetainedFirst(backlog_cases.RetainedFirst):
    node_count = 3


class Pacing(backlog_cases.Pacing):
    node_count = 3


class Windows(backlog_cases.Windows):
    node_count = 3


class GivenOptions(backlog_cases.GivenOptions):
    node_count = 3


if __name__ == "__main__":
    unittest.main()
