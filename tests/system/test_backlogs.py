#!/usr/bin/python3
"""The cases of lib/backlog_cases.py on one node."""

import unittest

from lib import backlog_cases


class Groups(backlog_cases.Groups):
    node_count = 1


class Restarts(backlog_cases.Restarts):
    node_count = 1


class RetainedFirst(backlog_cases.RetainedFirst):
    node_count = 1


class Pacing(backlog_cases.Pacing):
    node_count = 1


class Windows(backlog_cases.Windows):
    node_count = 1


class GivenOptions(backlog_cases.GivenOptions):
    node_count = 1


if __name__ == "__main__":
    unittest.main()
