"""The readers, without a broker."""

import socket
import unittest

from lib.client import Client
from lib.transport import Stream
from lib.workload.receivers import Fleet
from lib.workload.site import Site
from lib.workload.specs import Reader, Subscription


class Fleets(unittest.TestCase):
    def test_a_device_reads_while_those_before_it_take_their_time(self):
        site = Site([None])
        reader = Reader("fleet", True, "slow", 1, 5, 1024, 1, 0)
        fleet = Fleet(reader, Subscription("fleet", "firmware", "fleet", (reader,)), site)
        first, second, last = fleet.devices = fleet.devices[:3]
        near, far = socket.socketpair()
        self.addCleanup(near.close)
        self.addCleanup(far.close)
        last.client, seen = Client(Stream(near)), []

        def slow_step():
            far.sendall(b"waiting")
            fleet.pace.next = 0
        first.step, last.step = slow_step, lambda: None
        second.step = lambda: seen.append(last.client.buffer)
        fleet.step()
        self.assertEqual(seen, [b"waiting"])
