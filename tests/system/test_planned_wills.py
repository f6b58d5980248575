#!/usr/bin/python3
"""mqtt.planned_will_delay on a single node, whose clients can only come back to it."""

import unittest

from lib.broker import Broker
from lib.roaming import Device, Devices, wills_heard
from lib.wait import wait_until


class PlannedWills(unittest.TestCase):
    def restart(self, options):
        """Returns the broker, and a subscriber that has missed no will."""
        broker = Broker(options).start()
        self.addCleanup(broker.stop)

        def watcher():
            client = broker.client()
            self.addCleanup(client.close)
            client.connect("watcher", clean=False, props={"session_expiry": 3600})
            return client
        watcher().subscribe("wills/#", qos=1)
        devices = Devices((Device(f"d{i}", [broker.ports["tcp"]], durable=i % 2 == 0)
                           for i in range(4)), delay=0.05).start(self.addCleanup)
        devices.all[0].gone = devices.all[1].gone = True
        self.assertEqual(broker.terminate(), 0)
        broker.start()
        wait_until(lambda: devices.moves() == 4, "all have lost their connection")
        devices.await_connected()
        return broker, watcher()

    def test_only_the_wills_of_clients_that_stay_away_are_published_after_a_restart(self):
        broker, watcher = self.restart({"mqtt.planned_will_delay": "5s"})
        self.assertEqual(sorted(each.payload for each in watcher.messages(2)), [b"d0", b"d1"])
        wait_until(lambda: broker.metric("quorate_wills_pending") == 0, "no will is pending")
        self.assertEqual(wills_heard(watcher, watcher), {})

    def test_wills_are_published_at_once_by_default(self):
        _, watcher = self.restart({})
        self.assertEqual({each.payload for each in watcher.messages(4)},
                         {b"d0", b"d1", b"d2", b"d3"})


if __name__ == "__main__":
    unittest.main()
