"""What no rule allows is denied, inside tenants and after the last list, on three nodes."""

import unittest

from lib import closed_acl_cases as cases
from lib.case import quorate_only


@quorate_only
class Closed(cases.ClosedCases, unittest.TestCase):
    count = 3


if __name__ == "__main__":
    unittest.main()
