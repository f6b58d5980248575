"""The Kafka sink on three nodes, under faults."""

import unittest

from lib import kafka
from lib.connectors import ConnectorCase, Faults
from lib.nodes import MOVE_DEADLINE
from lib.wait import wait_until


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

    def test_its_node_is_killed_while_kafka_refuses_every_record(self):
        holder = self.begin_load()
        self.far_side.fail_produce(*[kafka.INVALID_RECORD] * 10000)
        self.await_state("sink", "retrying")
        holder.kill()
        self.failed_node = holder
        self.await_state("sink", "retrying")
        self.far_side.accept_produce()
        for publisher in self.publishers:
            publisher.finish()
        wait_until(lambda: all(set(self.arrived()[each.publisher]) >= set(range(each.acknowledged))
                               for each in self.publishers),
                   lambda: f"all arrives: {self.show('sink')}", MOVE_DEADLINE)
