#!/usr/bin/python3
"""Metrics and warnings of jobs, commands, delayed messages and tenants, on three nodes."""

import unittest

from lib.wait import wait_until
from lib.waiting_warning_cases import QUEUE, WarningCase, WarningCases


class Warnings(WarningCases, WarningCase):
    count = 3


class Spread(WarningCase):
    count = 3
    options = {"shared.spread_rate": 1}

    def test_the_figures_of_a_spread_queue_add_up_over_the_nodes(self):
        self.fill("wide", 0, "--prefetch", "2")
        for number in range(6):
            self.durable(None, f"w{number}", node=number).subscribe("$share/wide/wide", qos=1)
        writer, codes = self.client(None), []

        def feed():
            codes.extend(writer.publish("wide", "job", qos=1).code for _ in range(20))
            return self.total("quorate_shared_group_parts") > 0
        wait_until(feed, "the queue is spread")
        feed()
        self.assertEqual(set(codes), {0})
        self.await_jobs("wide", waiting=len(codes) - 12, open=12)
        self.await_total(QUEUE + "workers", 6, queue="wide")


if __name__ == "__main__":
    unittest.main()
