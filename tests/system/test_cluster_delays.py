#!/usr/bin/python3
"""IDs of delayed messages, delayed wills and outputs, and the QoS of commands, on three nodes."""

import unittest

from lib.delay_cases import DelayCases
from lib.waiting_cases import WaitingCase


class ThreeNodes(DelayCases, WaitingCase):
    count = 3


if __name__ == "__main__":
    unittest.main()
