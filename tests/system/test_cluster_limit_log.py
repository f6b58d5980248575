"""Limits name the client and their option in the log, on three nodes; see lib/limit_cases.py."""

import unittest

from lib.device_cases import ThreeNodes
from lib.limit_cases import Limits


class Logged(ThreeNodes, Limits.Logged):
    pass


if __name__ == "__main__":
    unittest.main()
