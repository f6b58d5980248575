"""The statistics below `$SYS/broker/`, on one node; see lib/sys_cases.py."""

import unittest

from lib.device_cases import OneNode
from lib.sys_cases import SysTopics


class Values(OneNode, SysTopics.Values):
    pass


if __name__ == "__main__":
    unittest.main()
