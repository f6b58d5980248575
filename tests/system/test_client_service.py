#!/usr/bin/python3
"""`quoratectl client search`, `history` and `explain` on one node."""

import os
import unittest

from lib import mqtt_wire as wire
from lib.broker import Broker
from lib.case import quorate_only
from lib.client_service_cases import DURABLE, ClientCases, ClientSteps, make_options
from lib.file_broker import FileBroker
from lib.wait import wait_until


@quorate_only
class OneNode(ClientCases, unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        broker = Broker({**make_options(cls), "limits.output_burst": "0"}, ("tcp", "ws", "unix"))
        cls.addClassCleanup(broker.stop)
        cls.nodes = [broker.start()]

    def test_other_transports_have_a_history(self):
        for transport in ("ws", "unix"):
            with self.nodes[0].client(4, transport) as client:
                client.connect("by-" + transport)
            self.assertEqual([each["what"] for each in self.events("by-" + transport, 2)],
                             ["disconnect", "connect"])

    def test_drops_on_the_connection_of_a_durable_client_count_in_its_rank(self):
        self.leave("drops-oldest", "drops/1")
        self.send("drops/1", *"123")
        self.join("drops-none", **DURABLE)
        self.join("drops-deaf", "drops/0", qos=0, **DURABLE)
        writer = self.join("")

        def flooded():
            writer.send(wire.publish("drops/0", bytes(100_000)) * 50)
            writer.ping()
            # The kernel's buffers may still take all that a flood has left.
            reply = self.ask("explain", "drops-deaf", "drops/0")
            return reply["outcome"] == "unknown" and self.pages("drops-deaf")[0]["dropped"] > 1
        wait_until(flooded, "QoS 0 is dropped, and delivery is not promised")
        order = ["drops-none", "drops-oldest", "drops-deaf"]
        self.assertEqual(self.found("drops-", "--sort", "dropped", limit=1), order)
        self.assertEqual(self.found("drops-", "--sort", "dropped", "--descending", limit=1),
                         order[::-1])


@quorate_only
class Configured(ClientSteps, unittest.TestCase):
    """An ACL in mosquitto's format accepts any subscription and checks each message."""

    @classmethod
    def setUpClass(cls):
        broker = FileBroker({"auth.acl": "acl", "mqtt.queue_qos0": True,
                             "limits.flapping_rate": "3/h"})
        cls.addClassCleanup(broker.stop)
        with open(os.path.join(broker.home, "acl"), "w", encoding="utf-8") as out:
            out.write("topic deny a/secret\ntopic write #\ntopic read a/open\ntopic read q/#\n")
        cls.nodes = [broker.start()]

    def test_a_delivery_that_the_acl_denies_is_not_promised(self):
        client = self.join("reader", "a/#")
        self.assert_explained("reader", "a/secret", "not_delivered", "subscription pass",
                              "acl fail .*acl:1:")
        self.assert_explained("reader", "a/other", "not_delivered", "no rule allows it")
        self.assert_explained("reader", "a/open", "delivered")
        self.send("a/other", "no")
        self.send("a/open", "yes")
        self.assert_receives(client, "yes")

    def test_qos_0_is_queued_if_the_option_says_so(self):
        self.leave("zero", "q/t", qos=0)
        self.assert_explained("zero", "q/t", "queued", "QoS 0 are queued too")
        self.send("q/t", "yes")
        self.assert_receives(self.join("zero", **DURABLE), "yes")

    def test_a_refusal_by_a_limit_names_the_option(self):
        wait_until(lambda: self.attempt("flapper").connack.code != 0, "it is refused")
        last = self.ask("history", "flapper")["events"][0]
        self.assertEqual(last["what"], "refused")
        self.assertIn("see limits.flapping_rate", last["reason"])


if __name__ == "__main__":
    unittest.main()
