#!/usr/bin/python3
"""Metrics and warnings of jobs, commands, delayed messages and tenants, on one node."""

import unittest

from lib.waiting_warning_cases import WarningCase, WarningCases


class Warnings(WarningCases, WarningCase):
    pass


if __name__ == "__main__":
    unittest.main()
