#!/usr/bin/python3
"""Settings, figures and repair of declared queues on three nodes."""

import unittest

from lib.queue_repair_cases import RepairCases
from lib.waiting_cases import WaitingCase


class ThreeNodes(RepairCases, WaitingCase):
    count = 3


if __name__ == "__main__":
    unittest.main()
