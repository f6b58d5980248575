"""An idle node writes nothing to disk; see lib/idle_cases.py."""

import unittest

from lib.device_cases import OneNode
from lib.idle_cases import Idle


class Disk(OneNode, Idle.Disk):
    pass


if __name__ == "__main__":
    unittest.main()
