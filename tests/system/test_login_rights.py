"""Logins, their rights, the user store and `apply`, on one node."""

import unittest

from lib import rights_cases as cases
from lib.case import quorate_only


@quorate_only
class Hook(cases.HookCases, unittest.TestCase):
    count = 1


@quorate_only
class Copy(cases.CopyCases, unittest.TestCase):
    count = 1


@quorate_only
class Store(cases.StoreCases, unittest.TestCase):
    count = 1


if __name__ == "__main__":
    unittest.main()
