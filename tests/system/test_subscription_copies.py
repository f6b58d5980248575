"""mqtt.copy_per_identifier, and topics of a history that match their filter."""

import unittest

from lib.history import HistoryCase

DURABLE = {"clean": False, "props": {"session_expiry": 600}}


class Copies(HistoryCase):
    options = {"mqtt.copy_per_identifier": True, "mqtt.max_queued_messages": 400}

    def subscribe(self, client):
        client.subscribe("home/#", qos=1, props={"subscription_identifier": 1})
        client.subscribe("home/a", qos=2, props={"subscription_identifier": 2})
        client.subscribe("home/+", "+/a", qos=1)

    def assert_copies(self, client, qos):
        found = client.messages(4)
        self.assertCountEqual(
            [(each.topic, each.qos, *each.props.get("subscription_identifier", ()))
             for each in found], [("home/a", min(qos, 1), 1), ("home/a", qos, 2),
                                  ("home/a", min(qos, 1)), ("home", min(qos, 1), 1)])

    def send(self, qos):
        sender = self.client(node=self.nodes[-1])
        sender.publish("home/a", b"x", qos=qos)
        sender.publish("home", b"x", qos=qos)

    def test_each_identifier_gets_a_copy_also_through_a_restart(self):
        clients = [self.client(), self.client("durable", **DURABLE)]
        for client in clients:
            self.subscribe(client)
        for qos in range(3):
            self.send(qos)
            for client in clients:
                self.assert_copies(client, qos)
        with self.client("away", **DURABLE) as away:
            self.subscribe(away)
        self.send(1)
        for node in self.nodes:
            node.restart_after_kill()
        back = self.client("away", **DURABLE)
        self.assert_copies(back, 1)
        self.send(2)
        self.assert_copies(back, 2)

    def test_copies_that_wait_for_retained_messages_survive_a_restart(self):
        sender = self.client()
        for number in range(150):  # more than a replay puts into the queue at once
            sender.publish(f"held/{number}", b"old", qos=1, retain=True)
        client = self.client("held", clean=False,
                             props={**DURABLE["props"], "receive_maximum": 5})
        client.subscribe("held/a", qos=1, props={"subscription_identifier": 2})
        client.subscribe("held/#", qos=1, props={"subscription_identifier": 1})
        sent = [b"%d" % number for number in range(10)]
        for payload in sent:
            sender.publish("held/a", payload, qos=1)
        for node in self.nodes:
            node.restart_after_kill()
        client, seen = self.client("held", **DURABLE), {1: [], 2: []}
        while any(len(each) < len(sent) for each in seen.values()):
            if (packet := client.message()).topic == "held/a":
                seen[packet.props["subscription_identifier"][0]].append(packet.payload)
        self.assertEqual(seen, {1: sent, 2: sent})

    def test_a_later_subscription_gets_a_retained_value_that_waits_for_an_earlier_one(self):
        sender = self.client()
        for number in range(300):
            sender.publish(f"late/{number}", b"old", qos=1, retain=True)
        for name, props in {"clean": {}, "stored": DURABLE["props"]}.items():
            client = self.client(name, props={**props, "receive_maximum": 5})
            client.subscribe("late/#", qos=1, props={"subscription_identifier": 1})
            sender.publish(topic := f"late/{name}", b"new", qos=1, retain=True)
            client.subscribe(topic, qos=1, props={"subscription_identifier": 2})
            waiting = {1, 2}
            while waiting:
                if (packet := client.message()).topic == topic:
                    waiting -= set(packet.props["subscription_identifier"])
                    self.assertEqual(packet.payload, b"new")

    def test_a_prefixed_history_matches_its_filter(self):
        self.put_history("h", "plant/#")
        sender = self.client()
        for topic in ("plant/7/t", "plant/8/t"):
            sender.publish(topic, b"1", qos=1)
        for version in (4, 5):
            reader = self.reader("$history/h/prefixed/-1h/plant/8/+", version=version)
            self.assertEqual(reader.message().topic, "$history/h/prefixed/-1h/plant/8/t")


if __name__ == "__main__":
    unittest.main()
