"""Readers of what a rule or a history makes of a flow."""

import dataclasses
import json
import os
import time

from lib import mqtt_wire as wire
from lib.workload.history import NEVER, Delivery
from lib.workload.readers import MqttReader


def put_connectors(site, node, definitions):
    site.connectors.update(definitions)
    path = os.path.join(node.home, f"{min(definitions)}.yaml")
    with open(path, "w", encoding="utf-8") as out:
        json.dump({"connectors": definitions}, out)
    site.ctl(node, "connector", "put", path)


class ConnectorReader(MqttReader):
    """Reads what a connector makes of the flow. A delivery counts at the QoS of its publisher,
    which decides whether it may come twice."""

    prefix = ""  # before the original topic
    defined = False

    def turn(self):
        if not self.defined:
            put_connectors(self.site, self.node, {self.subscription.name: {
                "from": self.subscription.filters, **self.definition()}})
            self.defined = True
        super().turn()

    def definition(self):
        raise NotImplementedError

    def delivery_of(self, packet):
        message = self.history.identify(packet.topic.removeprefix(self.prefix), packet.payload)
        # The first copy of a QoS 2 packet is the delivery, whenever its PUBREC follows.
        return Delivery(message, time.monotonic(), message.qos, packet.retain,
                        answered=packet.qos == 2)


class RuleReader(ConnectorReader):
    prefix = "ruled/"

    def __init__(self, *arguments):
        super().__init__(*arguments)
        self.filters = [self.prefix + each for each in self.filters]

    def definition(self):
        sql = "SELECT payload FROM message WHERE level(1) REGEXP '^f[0-9]$'"
        return {"queue": {"bytes": "256MiB"}, "partitions": 2,
                "republish": {"topic": self.prefix + "${topic}", "qos": 2},
                **({"sql": sql} if self.subscription.sql else {})}


class DeadLetterReader(ConnectorReader):
    """No payload of a flow is JSON, so a rule that needs a member makes a dead letter of each."""

    def __init__(self, *arguments):
        super().__init__(*arguments)
        self.filters = [f"dead/{self.subscription.name}"]

    def definition(self):
        needs = ({"sql": "SELECT payload FROM message WHERE number(data->>'f') > 176"}
                 if self.subscription.sql else {"where": "${json:/f} > 176"})
        return {"queue": {"bytes": "256MiB"}, "partitions": 2, "dead_letter": self.filters[0],
                "republish": {"topic": "unreached"}, **needs}

    def delivery_of(self, packet):
        topic = dict(packet.props["user_property"])["quorate-topic"]
        return Delivery(self.history.identify(topic, packet.payload), time.monotonic(), packet.qos)


class HistoryReader(ConnectorReader):
    """A clean session that misses nothing, because it resumes behind its last position."""

    def __init__(self, spec, *arguments):
        super().__init__(dataclasses.replace(spec, durable=False), *arguments)
        self.resume_at("earliest")

    def resume_at(self, start):
        self.positioned = NEVER if start == "earliest" else time.monotonic()
        self.filters = [f"$history/{self.subscription.name}/{start}/{self.subscription.flow}/#"]

    def definition(self):
        return {"history": {"age": "24h", "bytes": "1GiB", "readers": "anyone"}}

    def take(self, packet):
        if packet.kind == wire.SUBACK and self.positioned < self.history.restored:
            if packet.codes[0] < 0x80:
                raise AssertionError(f"{self.filters} is from before the restore and was accepted")
            self.resume_at("earliest")
        return super().take(packet)

    def delivery_of(self, packet):
        self.resume_at(dict(packet.props["user_property"])["quorate-position"])
        return dataclasses.replace(super().delivery_of(packet), answered=True)
