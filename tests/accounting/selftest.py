#!/usr/bin/python3
"""Runs the tests of the checker and of the plans. Needs no broker."""

import os
import sys
import unittest

if __name__ == "__main__":
    result = unittest.TextTestRunner().run(unittest.defaultTestLoader.discover(
        os.path.dirname(os.path.abspath(__file__)), pattern="*_test.py"))
    failed = len(result.failures) + len(result.errors)
    print(f"{result.testsRun - failed} passed, {failed} failed, 0 skipped")
    sys.exit(1 if failed else 0)
