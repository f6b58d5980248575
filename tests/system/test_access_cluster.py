"""Access rules that administrators keep: the same on every node, without a file on any."""

import signal
import unittest

from lib import mqtt_wire as wire
from lib.case import quorate_only
from lib.client import Closed
from lib.nodes import Nodes
from lib.users import ctl
from lib.wait import wait_until

OPEN = 'rules: [{allow: all, topic: "open/#"}]\n'


@quorate_only
class Lists(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.nodes = Nodes(3)
        cls.addClassCleanup(cls.nodes.stop)
        cls.nodes.start()

    def setUp(self):
        self.addCleanup(ctl, self.nodes[0], "acl", "remove", "plant", "--open", "--yes")

    def put(self, node, text):
        self.assertEqual(ctl(node, "acl", "put", "plant", given=text), (0, "", ""))

    def await_verdict(self, code, *question):
        for node in self.nodes:
            wait_until(lambda at=node: ctl(at, "acl", "test", *question)[0] == code,
                       f"node {node.number} judges by the list")

    def client(self, node, client_id):
        client = node.client()
        self.addCleanup(client.close)
        client.connect(client_id)
        self.assertEqual(client.connack.code, 0)
        return client

    def test_a_list_counts_on_every_node_and_ends_what_it_takes_back(self):
        first, second, third = self.nodes
        reader = self.client(second, "r")
        self.assertEqual(reader.subscribe("open/a", qos=1).codes, [1])
        self.put(first, OPEN)
        self.await_verdict(1, "publish", "other")
        for node in self.nodes:
            client = self.client(node, f"c{node.number}")
            self.assertEqual(client.publish("other", b"x", qos=1).code, 0x87)
            self.assertEqual(client.publish("open/a", b"x", qos=1).code, 0)
            self.assertEqual(reader.message().payload, b"x")
        code, out, err = ctl(third, "acl", "put", "plant",
                             given="rules: [{allow: all, topic: open/b}]\n")
        self.assertEqual((code, out), (0, ""), err)
        self.assertRegex(err, "ended (at least )?1 subscription of 1 connected client")
        self.assertEqual(reader.wait_closed().code, 0x87)
        self.assertEqual(ctl(second, "acl", "remove", "plant", "--open")[:2], (0, ""))
        self.await_verdict(0, "publish", "other")

    def test_a_change_is_answered_when_every_node_obeys_it(self):
        clients = [self.client(node, f"now{node.number}") for node in self.nodes]
        for number in range(6):
            rules = OPEN if number % 2 == 0 else 'rules: [{allow: all}]\n'
            self.put(self.nodes[number % 3], rules)
            denied = [client.publish("other", b"x", qos=1).code == 0x87 for client in clients]
            self.assertEqual(denied, [rules == OPEN] * 3, number)

    def test_a_node_that_stood_still_acts_by_no_older_rules(self):
        first, _, third = self.nodes
        client = self.client(third, "still")
        third.freeze()
        try:
            client.send(wire.publish("other", b"x", qos=1, packet_id=9))
            code, _, err = ctl(first, "--timeout", "40", "acl", "put", "plant", given=OPEN)
            self.assertEqual(code, 0, err)
        finally:
            third.process.send_signal(signal.SIGCONT)
        try:
            self.assertEqual(client.expect_for(wire.PUBACK, 9).code, 0x87)
        except (AssertionError, Closed, ConnectionError):
            # The cluster may have given it up meanwhile: then it rejoins, and has taken nothing.
            self.nodes.await_ready()
            self.assertGreater(third.metric("quorate_node_rejoins_total"), 0)
        self.nodes.await_ready()

    def test_a_node_that_starts_serves_nobody_before_it_has_the_lists(self):
        self.put(self.nodes[0], OPEN)
        self.await_verdict(1, "publish", "other")
        node = self.nodes[2]
        node.kill()
        node.launch()
        self.nodes.await_ready()
        client = self.client(node, "c")
        self.assertEqual(client.publish("other", b"x", qos=1).code, 0x87)

    def test_lists_are_shown_as_they_were_put_and_mistakes_change_nothing(self):
        first, second, _ = self.nodes
        self.put(first, OPEN)
        self.await_verdict(1, "publish", "other")
        self.assertEqual(ctl(second, "acl", "list", "--no-headers"),
                         (0, f"plant  {len(OPEN)}B\n", ""))
        for bad, why in (("", "plant:1: "), ("rules: []", "plant:1: "),
                         ("rules:\n- {allow: al}", "plant:2: allow: "),
                         ("topic read a", "plant:1: ")):
            code, _, err = ctl(second, "acl", "put", "plant", given=bad)
            self.assertEqual((code, why in err), (2, True), err)
        self.assertEqual(ctl(second, "acl", "put", "a b", given=OPEN)[0], 2)
        self.assertEqual(ctl(second, "acl", "get", "plant"), (0, OPEN, ""))
        for verb in ("get", "remove"):
            self.assertEqual(ctl(second, "acl", verb, "office")[0], 3)
        code, out, _ = ctl(second, "acl", "test", "subscribe", "open/#")
        self.assertEqual((code, out), (0, "allowed: plant:1: allow all open/#\n"))


if __name__ == "__main__":
    unittest.main()
