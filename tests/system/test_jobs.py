#!/usr/bin/python3
"""Failed and overdue jobs of a declared queue are tried again, on one node."""

import unittest

from lib import job_cases as cases


class Attempts(cases.RetryCases, cases.DeadlineCases, cases.JobCase):
    pass


if __name__ == "__main__":
    unittest.main()
