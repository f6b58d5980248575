"""The Kafka sink on three nodes, under faults."""

import unittest

from lib import kafka
from lib.connectors import ConnectorCase, Faults


@unittest.skipUnless(kafka.installed(), kafka.MISSING)
class KafkaFaults(Faults, ConnectorCase):
    def setUp(self):
        self.far_side = kafka.MockKafka(3)
        self.addCleanup(self.far_side.close)
        self.far_side.create_topic("load", 6)
        super().setUp()

    def definition(self):
        return {"from": ["load/#"], "queue": {"bytes": "64MiB"},
                "kafka": {"brokers": self.far_side.brokers, "topic": "load"}}
