#!/usr/bin/python3
"""What a standalone node logs at its first start, and of sessions that stay offline."""

import unittest

from lib.broker import Broker
from lib.case import quorate_only
from lib.log_cases import JSON_LOG, LogCase


@quorate_only
class Logs(LogCase):
    def broker(self, options=None):
        broker = Broker(options)
        self.addCleanup(broker.stop)
        return broker.start()

    def test_a_first_start_logs_under_15_lines(self):
        self.assert_quiet_start([self.broker()])

    def test_offline_sessions_with_a_backlog_get_one_warning_and_a_problem(self):
        self.check_offline_queues([self.broker({**JSON_LOG, "mqtt.offline_queue_warning": "2s"})])


if __name__ == "__main__":
    unittest.main()
