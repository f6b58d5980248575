"""Limits name the client and their option in the log, on one node; see lib/limit_cases.py."""

import unittest

from lib.broker import Broker
from lib.device_cases import OneNode
from lib.limit_cases import Limits
from lib.wait import wait_until


class Logged(OneNode, Limits.Logged):
    def test_a_full_listener_and_the_reserve_of_descriptors(self):
        for option, more in (("listeners[0].max_connections",
                              {"listener": {"tcp": {"max_connections": 2}}}),
                             ("limits.fd_reserve", {"file_limit": 400})):
            broker = Broker({"cluster.shards": 4}, **more)
            self.addCleanup(broker.stop)
            broker.start()
            for _ in range(250):
                self.addCleanup(broker.stream().close)
            wait_until(lambda b=broker, o=option: o in b.output(), option + " is logged")


if __name__ == "__main__":
    unittest.main()
