"""The order of one connection's packets on a single node (docs/ordering.md)."""

import unittest

from lib.broker import Broker
from lib.case import BrokerCase, quorate_only
from lib.order_rules import LIVE_ONLY, OrderRules, burst, complete, payloads
from lib.volatile import FaultyBroker

# Several threads of each kind, however many processors the machine has.
THREADS = {"node.loops": 2, "node.workers": 3}
SYNCS = "quorate_raft_fsync_seconds_count"


@quorate_only
class OneNode(OrderRules, BrokerCase):
    options = THREADS

    def connect(self, _place, client_id=None, durable=False, **options):
        return (self.durable if durable else self.client)(5, client_id, **options)

    def ordered(self, suffix):
        return self.topic(suffix)

    def use_own(self, broker):
        self.addCleanup(broker.stop)
        self.broker = broker.start()

    def test_a_will_does_not_overwrite_online_after_sigkill(self):
        self.use_own(Broker(THREADS))

        def restart():
            self.broker.restart_after_kill()
            return self.raw
        self.assert_online_survives(restart)

    def test_a_gateway_that_retains_1000_topics_shares_commits(self):
        self.use_own(FaultyBroker(THREADS))
        readers = self.readers(self.topic("#"), 0)
        writer = self.connect(0)
        messages = [(self.topic(str(n)), str(n), True) for n in range(1000)]
        self.broker.fault("sync_delay 10")
        before = self.broker.metric(SYNCS)
        writer.send(burst(writer, messages, 0))
        for reader in readers:
            self.assertEqual(payloads(reader, 1000), [each[1] for each in messages])
        self.wait_for(lambda: self.broker.metric("quorate_retained_messages") >= 1000,
                      "the metrics cover the burst")
        self.assertIn(self.broker.metric(SYNCS) - before, range(1, 250))

    def test_a_refused_retained_message_does_not_hold_up_the_next(self):
        self.use_own(Broker({**THREADS, "mqtt.retained_max": 1}))
        reader, writer = self.connect(0), self.connect(0)
        reader.subscribe((self.topic("#"), 1 | LIVE_ONLY))
        writer.publish(self.topic("only"), "first", qos=1, retain=True)
        writer.send(burst(writer, [(self.topic(str(n)), "refused", True) for n in range(8)], 0)
                    + burst(writer, [(self.topic("only"), "second", True),
                                     (self.topic("0"), "third", False)], 1))
        complete(writer, 2, 1)
        self.assertEqual(payloads(reader, 3), ["first", "second", "third"])


if __name__ == "__main__":
    unittest.main()
