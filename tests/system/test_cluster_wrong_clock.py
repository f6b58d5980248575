#!/usr/bin/python3
"""Three nodes, of which one returns from an outage with a wrong wall clock."""

import signal
import unittest

from lib.case import quorate_only
from lib.nodes import FORM_DEADLINE
from lib.recovery import durable
from lib.sick_disks import DefaultNodes, SlowNode
from lib.wait import wait_until

SENDERS = 16


@quorate_only
class WrongClock(unittest.TestCase):
    def delay(self, node, seconds, payload):
        """Each sender's message waits in the shard of its client ID."""
        topic = f"$delayed/{seconds}/valve"
        for number in range(SENDERS):
            sender = durable(self, node, f"sender-{number}")
            wait_until(lambda at=sender: at.publish(topic, payload, qos=1).code < 0x80,
                       "it is taken", FORM_DEADLINE)
            sender.disconnect()

    def test_nothing_is_early_while_a_replica_kept_running(self):
        nodes = DefaultNodes(3, {"cluster.shards": 8, "mqtt.delayed_publish": True}, SlowNode)
        self.addCleanup(nodes.stop)
        nodes.start()
        lost, wrong, running = nodes
        reader = durable(self, lost, "reader")
        reader.subscribe("valve", qos=1)
        reader.disconnect()
        # The node that keeps running falls behind, so the one that returns wins the elections.
        running.freeze()
        self.delay(lost, 1800, b"early")
        lost.kill()
        wrong.kill()
        wrong.launch().fault("wall_step 3600")
        running.process.send_signal(signal.SIGCONT)
        nodes.await_ready([wrong, running])
        # A shard publishes what is due in order, so these come after any that are early.
        self.delay(wrong, 1, b"due")
        received = durable(self, running, "reader").messages(SENDERS)
        self.assertEqual([each.payload for each in received], [b"due"] * SENDERS)


if __name__ == "__main__":
    unittest.main()
