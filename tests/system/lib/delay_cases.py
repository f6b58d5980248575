"""IDs of delayed messages, delayed wills and outputs, and the QoS of commands."""

import itertools
import json
import time

from lib import mqtt_wire as wire
from lib.publish_cases import GrpcClient, basic, needs_grpc
from lib.tenants import PASSWORD, create_tenant
from lib.wait import wait_until
from lib.waiting_cases import DENIED, INVALID_TOPIC, REFUSED


class DelayCases:
    """Mix it into a WaitingCase."""

    def delay(self, client, qos=1):
        """The user properties of the answer to a delayed message."""
        packet_id = client.take_id()
        client.send(wire.publish(f"$delayed/3600/{self.name}/a", qos=qos, packet_id=packet_id))
        answer = client.expect(wire.PUBACK if qos == 1 else wire.PUBREC)
        self.assertEqual(answer.code, 0)
        if qos == 2:
            client.release(packet_id)
        return dict(answer.props.get("user_property", []))

    def test_each_publisher_gets_the_id_that_cancels_its_message(self):
        topic = f"{self.name}/a"
        ids = [self.delay(client, qos)["quorate-delayed-id"] for client, qos in itertools.product(
            (self.client(None), self.durable(None, self.name, node=1)), (1, 2))]
        ids.append(self.post(topic=topic, delay=3600)[1]["delayed_id"])
        words = ("publish", topic, "x", "--delay", "1h", "--broker",
                 f"tcp://127.0.0.1:{self.nodes[0].ports['tcp']}")
        ids += [self.told(*words).strip(), self.read(*words)["delayed_id"]]
        self.assertCountEqual([each["id"] for each in self.delayed()], ids)
        self.told("delayed", "cancel", ids[0], "--yes")
        self.assertCountEqual([each["id"] for each in self.delayed()], ids[1:])

    @needs_grpc
    def test_grpc_returns_the_id(self):
        client = GrpcClient(self.nodes[0].ports["grpc"])
        self.addCleanup(client.channel.close)
        call = client.begin_publish(basic("backend", PASSWORD.decode()), topic=f"{self.name}/a",
                                    delay=3600)
        result = client.types.PublishResult.FromString(call.result())
        self.assertEqual([each["id"] for each in self.delayed()], [result.delayed_id])

    def test_the_id_is_left_out_where_mqtt_allows_no_property(self):
        quiet = self.client(None, props={"request_problem_information": 0})
        self.assertEqual(self.delay(quiet), {})
        old = self.client(None, version=4)
        self.assertEqual(old.publish(f"$delayed/3600/{self.name}/a", qos=1).code, 0)
        self.assertEqual(len(self.delayed()), 2)

    def test_a_delayed_will_comes_once_and_not_early_also_in_a_tenant(self):
        create_tenant(self.nodes, self.name, "--open")
        topic = f"{self.name}/gone"
        will = {"topic": f"$delayed/1/{topic}", "payload": "gone", "qos": 2}
        readers = {user: self.listener(topic, user=user, qos=2) for user in (None, self.name)}
        self.client(None, will={**will, "payload": "left"}).disconnect()
        for user, reader in readers.items():
            device = self.client(user, node=1, will=will)
            began = time.monotonic()
            device.abort()
            got = reader.message()
            self.assertGreaterEqual(time.monotonic() - began, 1)
            self.assertEqual((got.topic, got.payload), (topic, b"gone"))
        for reader in readers.values():
            reader.publish(topic, "end", qos=2)
            self.assertEqual(reader.until("end"), [])

    def test_a_delayed_will_is_judged_at_connect(self):
        for topic, code in (("1/closed/a", DENIED), ("1/$SYS/a", DENIED), ("1/json/a", REFUSED),
                            ("soon/a", INVALID_TOPIC), ("5", INVALID_TOPIC),
                            (f"{int(time.time()) + 60}/a", INVALID_TOPIC)):
            will = {"topic": f"$delayed/{topic}", "payload": "x"}
            connack = self.attempt(None, will=will).connack
            self.assertEqual(connack.code, code, topic)
            if code == INVALID_TOPIC:
                self.assertIn("seconds", connack.props["reason_string"])

    def start_rule(self, topic):
        self.put({self.name: {"from": [f"{self.name}/in/+"], "queue": {"bytes": "1MiB"},
                              "republish": {"topic": topic, "qos": 2}}})
        self.await_state(self.name)

    def test_a_rules_delayed_output_comes_once_and_not_early_also_in_a_tenant(self):
        create_tenant(self.nodes, f"{self.name}t", "--open")
        self.start_rule(f"$delayed/${{topic[3]}}/tenants/{self.name}t/out")
        reader = self.listener("out", user=f"{self.name}t", qos=2)
        began = time.monotonic()
        writer = self.client(None)
        for qos in 0, 1, 2:
            writer.publish(f"{self.name}/in/1", str(qos), qos=qos)
        got = [reader.message()]
        self.assertGreaterEqual(time.monotonic() - began, 1)
        self.assertCountEqual(self.texts(got + reader.messages(2)), ["0", "1", "2"])
        self.feed("end", topic="in/0")
        self.assertEqual(reader.until("end"), [])

    def test_an_invalid_delayed_output_makes_a_dead_letter(self):
        self.start_rule("$delayed/${topic[3]}/json/out")
        causes = {"soon": "whole number of seconds", "42949670": "42949669", "1": "content rule"}
        for delay in causes:
            self.feed("no JSON", topic=f"in/{delay}")

        def letters():
            return json.dumps(self.read("connector", "dead-letters", "list", self.name))
        wait_until(lambda: all(each in letters() for each in causes.values()), letters)

    def test_a_command_has_at_most_the_qos_of_the_subscription(self):
        receipts = self.receipts()
        for at, (connect, qos) in enumerate(itertools.product((self.client, self.durable),
                                                              (0, 1, 2))):
            device = connect(None, f"{self.name}-{at}", node=at)
            device.subscribe("pumps/#", qos=qos)
            self.assertEqual(self.post(topic="pumps/a", target=device.client_id, qos=2)[0], 200)
            got = device.message()
            self.assertEqual((got.qos, got.retain), (qos, False))
            self.command(device.client_id, qos=2)
            self.assertEqual(device.message().qos, max(qos, 1))
            self.assertEqual(self.outcome(receipts), "delivered")
            self.post(topic="other", target=device.client_id, qos=2)
            self.assertEqual(device.message().qos, 2)
        wait_until(lambda: self.name not in self.told("command", "list"), "all have ended")

    def test_an_offline_device_with_qos_0_keeps_its_command(self):
        device = self.durable(None, self.name)
        device.subscribe("pumps/#", qos=0)
        device.disconnect()
        self.assertEqual(self.post(topic="pumps/a", payload="now", target=self.name)[0], 200)
        got = self.durable(None, self.name, node=1).message()
        self.assertEqual((got.payload, got.qos), (b"now", 0))
