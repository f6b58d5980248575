"""Connectors at the limits of their queues and dead letters, on three nodes."""

import unittest

from lib.connector_limit_cases import LimitCase, Limits, TwoWay, TwoWays, fill
from lib.feature_level import FLOOR_LEVEL
from lib.nodes import MOVE_DEADLINE
from lib.wait import wait_until


class ThreeNodes(Limits, LimitCase):
    count = 3


class Bridge(TwoWays, TwoWay):
    count = 3
    options = {"mqtt.max_packet_size": "1MiB"}


class Upgrade(LimitCase):
    count = 3
    own = True

    @classmethod
    def prepare(cls, node):
        if node.number == 3:
            node.options = {**node.options, "cluster.feature_level": FLOOR_LEVEL}

    def test_connectors_take_the_new_defaults_when_the_level_rises(self):
        def await_counts(count):
            wait_until(lambda: all(
                self.ask("show", name)["partitions"][0]["queue_messages_max"] == count
                for name in places), lambda: self.show("running"), MOVE_DEADLINE)
        places = {"running": "n1", "paused": "n1", "held": "n2"}
        self.hook.stop()
        self.assertEqual(self.nodes[1].ctl("config", "set", "node.hold_connectors=true")[0], 0)
        self.put({name: {"from": [f"in/{name}"], "queue": {"bytes": "64KiB"}, "nodes": [node],
                         "http": self.lenient()} for name, node in places.items()})
        self.ask("pause", "paused")
        self.await_state("held", "held")
        await_counts(1_000_000)
        last = self.nodes[2]
        last.kill()
        last.options = {**last.options, "cluster.feature_level": 0}
        last.restart_after_kill()
        self.nodes.await_ready()
        await_counts(12_000_000)
        for name in places:
            self.assertEqual(len(fill(self.publisher, f"in/{name}", 10_000, 10)), 6)


if __name__ == "__main__":
    unittest.main()
