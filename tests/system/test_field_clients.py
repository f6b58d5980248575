#!/usr/bin/python3
"""TLS devices, Paho and HAProxy against one node; see lib/transport_cases.py."""

import unittest

from lib.broker import Broker
from lib.case import quorate_only
from lib.transport_cases import LISTENERS, OPTIONS, TRANSPORTS, Transports, prepare


@quorate_only
class OneNode(Transports.Case):
    @classmethod
    def setUpClass(cls) -> None:
        broker = Broker(OPTIONS, TRANSPORTS, LISTENERS)
        cls.addClassCleanup(broker.stop)
        prepare(broker)
        cls.nodes = [broker.start()]


if __name__ == "__main__":
    unittest.main()
