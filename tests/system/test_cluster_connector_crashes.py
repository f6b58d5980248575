"""A connector cannot keep a cluster down (G17)."""

import unittest

from lib import neighbour_cases as cases
from lib.case import quorate_only


@quorate_only
class Crash(cases.CrashCases, unittest.TestCase):
    count = 3


if __name__ == "__main__":
    unittest.main()
