#!/usr/bin/python3
"""Messages that belong to a trace, as an OpenTelemetry receiver and the logs are told of them."""

import json
import unittest

from lib.broker import Broker
from lib.case import quorate_only
from lib.cluster_case import ClusterCase
from lib.otlp import METHOD, SpanReceiver
from lib.wait import wait_until

TRACE, PARENT = "0af7651916cd43dd8448eb211c8031", "b7ad6b7169203331"  # a test adds two digits


def context(number, sampled=True):
    flags = "01" if sampled else "00"
    return {"user_property": [("traceparent", f"00-{TRACE}{number:02x}-{PARENT}-{flags}")]}


class Spans(ClusterCase):
    @classmethod
    def setUpClass(cls):
        cls.receiver = SpanReceiver().start()
        cls.addClassCleanup(cls.receiver.stop)
        cls.options = {"tracing.target": f"127.0.0.1:{cls.receiver.port}"}

    def test_each_node_that_a_message_passes_tells_of_it(self):
        topic, reader_id, writer_id = self.topic(), self.new_id("r"), self.new_id("w")
        reader = self.client(self.nodes[0], reader_id)
        reader.subscribe(topic, qos=1)
        writer = self.client(self.nodes[1], writer_id)
        writer.publish(topic, b"12345", 1, props=context(1))
        self.assertEqual(reader.message().props["user_property"],
                         context(1)["user_property"])
        sent = self.receiver.await_span(name="publish", trace=f"{TRACE}01")
        got = self.receiver.await_span(name="deliver", trace=f"{TRACE}01")
        for span, node, client in ((sent, "n2", writer_id), (got, "n1", reader_id)):
            self.assertEqual(
                (span["node"], span["parent"], span["messaging.client.id"],
                 span["messaging.system"], span["messaging.destination.name"],
                 span["messaging.message.body.size"], span["mqtt.qos"], span["error"]),
                (node, PARENT, client, "mqtt", topic, 5, 1, False))
            self.assertEqual(len(span["id"]), 16)
        self.assertNotEqual(sent["id"], got["id"])
        self.assertGreater(sent["ended"], sent["began"])  # until its PUBACK
        self.assertIn(METHOD, self.receiver.methods)

    def test_a_refused_message_is_an_error_and_one_that_is_not_sampled_nobodys_business(self):
        writer = self.client(self.nodes[0])
        writer.publish(self.topic(), b"", 1, props=context(2, sampled=False))
        self.assertEqual(writer.publish("$SYS/x", b"", 1, props=context(3)).code, 0x87)
        span = self.receiver.await_span(name="publish", trace=f"{TRACE}03")
        self.assertEqual((span["error"], span["mqtt.reason_code"]), (True, 0x87))
        self.assertNotIn(f"{TRACE}02", [each["trace"] for each in self.receiver.spans])


@quorate_only
class Begun(unittest.TestCase):
    def test_a_message_without_a_trace_is_given_one_that_logs_and_a_late_receiver_have(self):
        receiver = SpanReceiver()
        self.addCleanup(receiver.stop)
        broker = Broker({"cluster.shards": 4, "log.level": "debug", "log.format": "json",
                         "tracing.begin_one_in": 1,
                         "tracing.target": f"127.0.0.1:{receiver.port}"})
        self.addCleanup(broker.stop)
        broker.start()
        with broker.client() as reader, broker.client(version=4) as writer:
            reader.connect("r")
            reader.subscribe("t", qos=2)
            writer.connect("w")
            writer.publish("t", b"x", 2)
            [(name, given)] = reader.message().props["user_property"]
        self.assertEqual(name, "traceparent")

        def told():
            lines = [json.loads(line) for line in broker.lines if given in line]
            return {each["action"]: each["client"] for each in lines}
        wait_until(lambda: told() == {"publish": "w", "deliver": "r"}, lambda: f"lines: {told()}")
        wait_until(lambda: "otlp_export_failed" in broker.output(), "the receiver is missed")
        receiver.start()
        _, trace, span, _ = given.split("-")
        first = receiver.await_span(name="publish", trace=trace)
        self.assertEqual((first["id"], first["parent"]), (span, ""))
        self.assertEqual(receiver.await_span(name="deliver", trace=trace)["parent"], span)


if __name__ == "__main__":
    unittest.main()
