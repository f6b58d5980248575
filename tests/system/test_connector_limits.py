"""Connectors at the limits of their queues and dead letters, on one node."""

import unittest

from lib.connector_limit_cases import LimitCase, Limits, TwoWay, TwoWays


class OneNode(Limits, LimitCase):
    pass


class Bridge(TwoWays, TwoWay):
    options = {"mqtt.max_packet_size": "1MiB"}


if __name__ == "__main__":
    unittest.main()
