"""What this broker refuses of a bridge's input becomes a dead letter and blocks nothing."""

import os

from lib.connectors import ConnectorCase, Standalone
from lib.wait import wait_until


class RefusedInput(ConnectorCase):
    @classmethod
    def prepare(cls, node):
        rules = os.path.join(node.home, "content.yaml")
        with open(rules, "w", encoding="utf-8") as out:
            out.write("rules: [{topic: in/small, max_size: 8}]\n")
        node.arguments += ["--set", f"mqtt.content_rules={rules}", "--set",
                           "mqtt.retained_max_bytes=1KiB"]

    def test_a_content_rule_and_the_retained_limit(self):
        remote = Standalone(1, {})
        self.addCleanup(remote.stop)
        writer = self.client(node=remote.start())
        reader, dead = self.client(), self.client()
        reader.subscribe("in/#", qos=1)
        dead.subscribe("dead", qos=1)
        self.put({"b": {"mqtt": {"url": f"tcp://127.0.0.1:{remote.ports['tcp']}"},
                        "in": [{"topic": "in/#", "qos": 1}], "dead_letter": "dead"}})
        wait_until(lambda: writer.publish("in/probe", b"", 1).code == 0, "the bridge subscribes")
        writer.publish("in/small", b"more than eight", 1)
        writer.publish("in/retained", bytes(2000), 1, retain=True)
        writer.publish("in/last", b"last", 1)
        self.assertEqual({each.topic for each in reader.until(b"last")} - {"in/probe", "in/last"},
                         set())
        self.assertEqual(sorted(len(each.payload) for each in dead.messages(2)), [15, 2000])
