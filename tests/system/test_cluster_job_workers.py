#!/usr/bin/python3
"""What a worker holds and sees, and which of its jobs is charged, on three nodes."""

import unittest

from lib import job_cases as cases


class Workers(cases.GuiltCases, cases.PrefetchCases, cases.Qos0Cases, cases.PropertyCases,
              cases.NameCases, cases.JobCase):
    count = 3


if __name__ == "__main__":
    unittest.main()
