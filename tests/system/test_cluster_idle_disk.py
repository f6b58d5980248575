"""Three idle nodes write nothing to disk; see lib/idle_cases.py."""

import unittest

from lib.device_cases import ThreeNodes
from lib.idle_cases import Idle


class Disk(ThreeNodes, Idle.Disk):
    pass


if __name__ == "__main__":
    unittest.main()
