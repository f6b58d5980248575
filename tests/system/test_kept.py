#!/usr/bin/python3
"""Full queues, dead letters and budgets lose nothing that was acknowledged, on one node."""

import unittest

from lib import kept_cases as cases


class FullQueues(cases.FullQueueCases, cases.RefusedJobCases, cases.SmallLimits):
    pass


class Budgets(cases.BudgetCases, cases.SmallBudget):
    pass


class Upgrade(cases.UpgradeCases, cases.Upgrading):
    pass


if __name__ == "__main__":
    unittest.main()
