#!/usr/bin/python3
"""The mechanism and the commands of connectors, on one node."""

import unittest

from lib.connector_cases import Mechanism
from lib.connectors import ConnectorCase, Standalone
from lib.wait import wait_until


class OneNode(Mechanism, ConnectorCase):
    def test_a_connector_of_the_file_has_subscribed_at_the_ready_line(self):
        node = Standalone(1, {})
        self.addCleanup(node.stop)
        self.prepare(node)
        self.configure(node, {self.name: self.sink()})
        self.client(node=node.start()).publish(f"{self.name}/t", b"0", 1)
        self.assertEqual(self.hook.await_records(1)[0]["payload"], 0)
        self.assertEqual(node.terminate(), 0)

    def test_a_rejected_message_does_not_block_a_backlog_of_large_ones(self):
        self.hook.answer = lambda request: 413 if request.body.startswith(b"0") else 200
        self.put({self.name: {"from": f"{self.name}/#", "queue": {"bytes": "64MiB"},
                              "retry": {"min": "10ms", "max": "50ms"},
                              "http": {"url": self.hook.url, "format": "raw"}}})
        self.hook.stop()
        writer = self.client()
        for first in b"0111111111":
            writer.publish(f"{self.name}/t", bytes([first]) + bytes(3_100_000), 1)
        self.hook.start()
        self.assertEqual({each.body[:1] for each in self.hook.await_accepted(9)}, {b"1"})
        self.assertEqual(wait_until(lambda: self.metric("dead_letters_total", self.name),
                                    "the dead letter is counted"), 1)


if __name__ == "__main__":
    unittest.main()
