#!/usr/bin/python3
"""Full queues, dead letters and budgets lose nothing that was acknowledged, on three nodes."""

import unittest

from lib import kept_cases as cases


class FullQueues(cases.FullQueueCases, cases.RefusedJobCases, cases.SmallLimits):
    count = 3


class Budgets(cases.BudgetCases, cases.SmallBudget):
    count = 3


class Upgrade(cases.UpgradeCases, cases.Upgrading):
    count = 3


if __name__ == "__main__":
    unittest.main()
