#!/usr/bin/python3
"""What a worker holds and sees, and which of its jobs is charged, on one node."""

import unittest

from lib import job_cases as cases


class Workers(cases.GuiltCases, cases.PrefetchCases, cases.Qos0Cases, cases.PropertyCases,
              cases.NameCases, cases.JobCase):
    pass


class Restarts(cases.RestartCases, cases.JobCase):
    pass


if __name__ == "__main__":
    unittest.main()
