#!/usr/bin/python3
"""What messages have to be: refused, dropped, sent elsewhere, on every way in."""

import subprocess
import unittest

from lib.case import quorate_only
from lib.client import Closed
from lib.file_broker import FileBroker
from lib.users import UsersCase

RULES = """rules:
  - {topic: "state/#", json_schema: schema.json}
  - {topic: "text/#", text: declared}
  - {topic: "small/#", max_size: 4B, action: drop}
  - {topic: "odd/#", forbid: x, quarantine: aside}
"""
SCHEMA = '{"type": "object", "required": ["on"]}'


@quorate_only
class ContentRules(UsersCase):
    def start_with_rules(self):
        broker = FileBroker({"mqtt.content_rules": "rules.yaml"})
        self.addCleanup(broker.stop)
        broker.write_file("rules.yaml", RULES)
        broker.write_file("schema.json", SCHEMA)
        return broker.start()

    def client(self, broker, client_id, version=5, **options):
        client = self.attempt(broker, version=version, client_id=client_id, **options)
        self.assertEqual(client.connack.code, 0)
        return client

    def test_what_is_wrong_reaches_nobody_and_its_publisher_is_told(self):
        broker = self.start_with_rules()
        reader = self.client(broker, "reader")
        reader.subscribe("#", qos=2)
        durable = {"clean": False, "props": {"session_expiry": 60}}
        for publisher in (self.client(broker, "a"), self.client(broker, "b", **durable)):
            for qos in (1, 2):
                self.assertEqual(publisher.publish("state/1", b"off", qos=qos).code, 0x83)
                self.assertEqual(publisher.publish("text/1", b"\xff", qos=qos,
                                                   props={"payload_format": 1}).code, 0x99)
                self.assertEqual(publisher.publish("state/1", b'{"on":1}', qos=qos).code, 0)
            publisher.publish("state/1", b"off")
            for qos in (1, 2):
                self.assertEqual(publisher.publish("small/1", b"large", qos=qos).code, 0)
            self.assertEqual(publisher.publish("odd/1", b"x", qos=1, retain=True).code, 0)
        old = self.client(broker, "old", 4)
        old.publish("small/1", b"large", qos=1)
        self.assertRaises(Closed, old.publish, "state/1", b"off", qos=1)
        publisher.publish("end", b"end", qos=1)
        got = [(each.topic, each.payload) for each in reader.until("end")]
        good = ("state/1", b'{"on":1}')
        self.assertEqual(got, [good, good, ("aside/odd/1", b"x")] * 2)
        name = "quorate_content_refused_total"
        self.assertEqual(broker.metric(name, check="json_schema"), 7)
        self.assertEqual(broker.metric(name, check="text"), 4)
        late = self.client(broker, "late")
        late.subscribe("aside/#")
        late.silence()

    def test_a_protobuf_string_that_is_no_text_is_refused_without_a_line_of_the_library(self):
        broker = FileBroker({"mqtt.content_rules": "rules.yaml"})
        self.addCleanup(broker.stop)
        broker.write_file("m.proto", 'syntax = "proto3"; message M { string name = 1; }')
        subprocess.run(["protoc", "-om.pb", "m.proto"], cwd=broker.home, check=True)
        broker.write_file("rules.yaml",
                          "rules: [{topic: m, protobuf: {descriptors: m.pb, message: M}}]")
        writer = self.attempt(broker.start())
        self.assertLess(writer.publish("m", b"\x0a\x01a", qos=1).code, 0x80)
        self.assertEqual(writer.publish("m", b"\x0a\x01\xff", qos=1).code, 0x83)
        broker.lines_since(0, "event=content_rule_violated")
        self.assertNotIn("libprotobuf", broker.output())

    def test_a_will_is_judged_when_it_is_left(self):
        broker = self.start_with_rules()
        for topic, payload, code in (("state/1", b"off", 0x83), ("state/1", b'{"on":0}', 0),
                                     ("small/1", b"large", 0), ("odd/1", b"x", 0)):
            client = self.attempt(broker, client_id="c",
                                  will={"topic": topic, "payload": payload})
            self.assertEqual(client.connack.code, code, topic)
        reader = self.client(broker, "reader")
        reader.subscribe("#")
        client.abort()
        self.assertEqual(reader.message().topic, "aside/odd/1")

    def test_a_broken_file_keeps_the_old_rules_and_raises_an_alarm(self):
        broker = self.start_with_rules()
        client = self.client(broker, "c")
        broker.write_file("schema.json", '{"requierd": []}')
        lines = "\n".join(broker.hang_up("failed"))
        self.assertRegex(lines, r"rules\.yaml:2: json_schema: .*a draft 7 keyword.*requierd")
        stale = "quorate_security_file_stale"
        self.assertEqual(broker.metric(stale, file="content_rules"), 1)
        self.assertEqual(client.publish("state/1", b"off", qos=1).code, 0x83)
        broker.write_file("schema.json", "true")
        broker.hang_up()
        self.assertEqual(broker.metric(stale, file="content_rules"), 0)
        self.assertIn(client.publish("state/1", b"1", qos=1).code, (0, 0x10))
        self.assertEqual(client.publish("state/1", b"off", qos=1).code, 0x83)
        self.assertEqual(broker.metric("quorate_publish_refused_total", reason="content"), 2)


if __name__ == "__main__":
    unittest.main()
