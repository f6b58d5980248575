"""What the tests of the Kafka sink on one node share."""

import unittest

from lib import kafka
from lib.sink_case import SinkCase


@unittest.skipUnless(kafka.installed(), kafka.MISSING)
class KafkaCase(SinkCase):
    kind = "kafka"

    def setUp(self):
        self.kafka = kafka.MockKafka()
        self.addCleanup(self.kafka.close)
        self.kafka.create_topic("t")
        super().setUp()

    def section(self, far_side=None, **keys):
        return {"brokers": (far_side or self.kafka).brokers, "topic": "t", **keys}

    def relay(self, **options):
        relay = kafka.KafkaRelay(self.kafka, **options)
        self.addCleanup(relay.close)
        return relay

    def await_values(self, count, topic="t"):
        return [each.value.decode() for each in self.kafka.await_records(topic, count)]
