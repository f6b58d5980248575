#!/usr/bin/python3
"""Settings, figures and repair of declared queues on one node."""

import unittest

from lib.queue_repair_cases import RepairCases
from lib.waiting_cases import WaitingCase


class OneNode(RepairCases, WaitingCase):
    pass


if __name__ == "__main__":
    unittest.main()
