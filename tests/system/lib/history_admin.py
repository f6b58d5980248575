"""Tests of the service Histories, through quoratectl."""

import base64
import json
import subprocess

from lib import mqtt_wire
from lib.history import HistoryCase


def payloads_of(messages):
    return [base64.b64decode(each["payload"]) for each in messages]


def rule(source, topic, **more):
    return {"from": [source], "queue": {"bytes": "1MiB"}, "republish": {"topic": topic}, **more}


def publish_all(client, messages):
    """Publishes (topic, payload) pairs at QoS 1, several at a time."""
    messages = list(messages)
    for first in range(0, len(messages), 25):
        batch = messages[first:first + 25]
        client.send(b"".join(
            mqtt_wire.publish(topic, payload, qos=1, packet_id=client.take_id())
            for topic, payload in batch))
        for _ in batch:
            answer = client.expect(mqtt_wire.PUBACK)
            if answer.code >= 0x80:
                raise AssertionError(f"refused: {answer}")


class HistoryAdminCase(HistoryCase):
    def answer(self, *arguments, node=None):
        code, out, err = (node or self.healthy()[0]).ctl("-o", "json", *arguments)
        self.assertEqual(code, 0, err)
        return json.loads(out)

    def assert_refused(self, code, cause, *arguments):
        got, _, err = self.healthy()[0].ctl(*arguments)
        self.assertEqual(got, code, err)
        self.assertIn(cause, err)

    def begin(self, *arguments, node=None):
        """A quoratectl that runs beside the test."""
        process = self.enterContext(subprocess.Popen(
            [*(node or self.healthy()[0]).ctl_command(), *arguments], text=True,
            stdout=subprocess.PIPE, stderr=subprocess.PIPE))
        self.addCleanup(process.kill)
        return process

    def durable(self, client_id, node=None):
        return self.client(client_id, node, clean=False, keep_alive=0,
                           props={"session_expiry": 3600})

    def offline(self, client_id, topic_filter):
        """Leaves a durable session with that subscription."""
        client = self.durable(client_id)
        client.subscribe(topic_filter, qos=1)
        client.disconnect()

    def queued(self, client_id):
        return self.answer("session", "show", client_id)["queued"]
