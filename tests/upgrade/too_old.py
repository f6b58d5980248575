#!/usr/bin/python3
"""This build among nodes of a release before 0.6.0: tests/upgrade/too_old.py OLD_BIN_DIR"""

import pathlib
import sys
import unittest

from lib.broker import BINARY
from lib.feature_level import CURRENT_LEVEL, FLOOR_LEVEL, level_of_cluster
from lib.fixture_case import receive_until
from lib.nodes import CTL, FORM_DEADLINE, Nodes
from lib.wait import wait_until

ADVICE = "upgrade through 0.6.0"
DURABLE = {"props": {"session_expiry": 3600}}


class TooOld(unittest.TestCase):
    old = ""

    def found(self, count):
        self.nodes = Nodes(count)
        self.addCleanup(self.nodes.stop)
        for node in self.nodes:
            node.binary = self.old
        self.nodes.start()
        with self.nodes[0].client() as reader:
            reader.connect("reader", clean=False, **DURABLE)
            reader.subscribe("t/#", qos=2)
        self.sent = []
        self.publish(self.nodes[0])

    def publish(self, node):
        with node.client() as writer:
            writer.connect()
            for n in range(50):
                self.sent.append(b"%d" % len(self.sent))
                self.assertFalse(writer.publish(f"t/{n}", self.sent[-1], qos=2).code)

    def restart(self, node, binary):
        self.assertEqual(node.terminate(), 0)
        node.binary = binary
        return node.launch()

    def await_advice(self, node):
        wait_until(lambda: ADVICE in node.readiness()[1], node.output, FORM_DEADLINE)
        self.assertFalse(node.readiness()[0])
        node.lines_since(node.mark, ADVICE)

    def await_level(self, level):
        wait_until(lambda: level_of_cluster(CTL, self.nodes[0]) == level, f"level {level}")

    def assert_nothing_lost(self, node):
        with node.client() as reader, node.client() as writer:
            reader.connect("reader", clean=False, **DURABLE)
            writer.connect()
            writer.publish("t/end", b"end", qos=2)
            self.assertEqual([each.payload for each in receive_until(reader, b"end")], self.sent)

    def test_a_new_node_stays_unready_and_can_go_back(self):
        self.found(3)
        first, second, third = self.nodes
        self.await_advice(self.restart(first, BINARY))
        self.nodes.await_ready([second, third])
        self.publish(second)
        self.nodes.await_ready([self.restart(first, self.old)])
        self.nodes.await_replicated()
        second.kill()
        self.nodes.await_ready([first, third])
        self.publish(first)
        self.assert_nothing_lost(first)

    def test_a_new_node_that_joins_stays_unready_and_can_join_with_the_old_release(self):
        self.found(3)
        newcomer = self.nodes.add()
        self.await_advice(newcomer)
        self.publish(self.nodes[0])
        self.nodes.await_ready([self.restart(newcomer, self.old)])
        self.assert_nothing_lost(newcomer)

    def test_rolling_on_regardless_loses_nothing_and_shuts_the_last_old_node_out(self):
        self.found(3)
        first, second, third = self.nodes
        self.await_advice(self.restart(first, BINARY))
        self.nodes.await_ready([second, third])
        self.publish(third)
        self.restart(second, BINARY)
        self.nodes.await_ready([first, second])
        self.await_level(FLOOR_LEVEL)
        self.publish(first)
        wait_until(lambda: not third.readiness()[0], "the old node is unready")
        third.lines_since(0, "incompatible link protocol")
        self.restart(third, BINARY)
        self.nodes.await_ready()
        self.await_level(CURRENT_LEVEL)
        self.assert_nothing_lost(third)

    def test_one_of_two_waits_beside_an_old_node_and_opens_without_it(self):
        self.found(2)
        first, second = self.nodes
        self.await_advice(self.restart(first, BINARY))
        first.lines_since(first.mark, "startup_still_waiting")  # later than a raise would be
        self.assertNotIn("feature_level_raised_early", first.output())
        second.kill()
        self.restart(first, BINARY).lines_since(first.mark, "feature_level_raised_early")
        second.binary = BINARY
        second.launch()
        self.nodes.await_ready()
        self.assert_nothing_lost(second)


if __name__ == "__main__":
    TooOld.old = str(pathlib.Path(sys.argv.pop(1), "quorate").resolve())
    unittest.main()
