"""A node that hears the cluster and does not obey new access rules acts on nothing (G9, G10)."""

import contextlib
import os
import signal
import unittest

from lib import mqtt_wire as wire
from lib.cluster_case import ClusterCase
from lib.nodes import Nodes
from lib.users import ctl
from lib.wait import let_pass

RULES = "rules: [{deny: publish, topic: t/closed}, {allow: all}]"


class Lagging(ClusterCase):
    own = True

    def setUp(self):
        """Each test starts its nodes."""

    def start(self, timeout):
        self.nodes = Nodes(3, {"auth.ban_file": "bans", "auth.allow_anonymous": True,
                               "mqtt.publish_timeout": timeout})
        self.addCleanup(self.nodes.stop)
        for node in self.nodes:
            os.mknod(os.path.join(node.home, "bans"))
        self.nodes.start()
        self.reader = self.durable(self.nodes[0], "reader")
        self.reader.subscribe("t/#", qos=1)
        return self.client(self.nodes[2], "memory"), self.durable(self.nodes[2], "durable")

    @contextlib.contextmanager
    def lag(self, *nodes):
        """RULES are made while the main threads of these nodes read their bans from a pipe."""
        with contextlib.ExitStack() as pipes:
            for node in nodes:
                bans = os.path.join(node.home, "bans")
                os.remove(bans)
                os.mkfifo(bans)
                node.process.send_signal(signal.SIGHUP)
                pipes.enter_context(open(bans, "wb"))
                os.remove(bans)
                os.mknod(bans)
            self.assertEqual(ctl(self.nodes[0], "--timeout", "40", "acl", "put", "p", given=RULES),
                             (0, "", ""))
            yield

    def test_what_waited_for_it_is_judged_by_the_new_rules(self):
        memory, durable = self.start("2m")
        with self.lag(self.nodes[2]):
            for client, qos in ((memory, 1), (durable, 2)):
                client.send(wire.publish("t/closed", b"x", qos=qos, packet_id=9))
            memory.send(wire.publish("t/open", b"end", qos=1, packet_id=10))
            let_pass(3)
        self.assertEqual(durable.expect(wire.PUBREC).code, 0x87)
        self.assertEqual([memory.expect(wire.PUBACK).code for _ in range(2)], [0x87, 0])
        self.assertEqual(self.reader.until("end"), [])

    def test_publishes_are_refused_when_it_lasts(self):
        memory, durable = self.start("4s")
        with self.lag(self.nodes[2]):
            durable.send(wire.publish("t/closed", b"x", qos=2, packet_id=9))
            for number in range(1, 101):
                memory.send(wire.publish("t/closed", b"x", qos=1, packet_id=number))
            self.assertEqual({memory.expect(wire.PUBACK).code for _ in range(100)}, {0x83})
            last = durable.receive()
            self.assertEqual((last.kind, last.code), (wire.DISCONNECT, 0x83))
        self.assertGreaterEqual(
            self.nodes[2].metric("quorate_publish_refused_total", reason="no_quorum"), 100)

    def test_a_will_that_is_due_there_waits_for_the_new_rules(self):
        self.start("2m")
        names = [f"device{n}" for n in range(24)]  # of every shard
        for name in names:
            self.durable(self.nodes[0], name, will={
                "topic": "t/closed", "payload": b"x", "qos": 1, "props": {"will_delay": 600}
            }).disconnect(0x04)
        with self.lag(*self.nodes):  # one alone would hand its shards to the others
            successors = [self.raw(self.nodes[0]) for _ in names]
            for name, client in zip(names, successors):
                client.send(wire.connect(name, will={"topic": "t/open", "payload": b"", "qos": 1}))
            let_pass(1)
        for client in successors:
            self.assertEqual(client.expect(wire.CONNACK).code, 0)
            client.abort()
        self.assertEqual({each.topic for each in self.reader.messages(len(names))}, {"t/open"})
        self.reader.silence()


if __name__ == "__main__":
    unittest.main()
