"""The tests of docs/ordering.md that hold on one node and in a cluster alike."""

import threading

from lib import mqtt_wire as wire

ROUNDS = 20
LIVE_ONLY = 0x20  # Retain Handling 2: a replay that is still running would repeat messages


def burst(client, messages, qos):
    """The PUBLISH packets of (topic, payload, retain) triples, as one piece."""
    return b"".join(
        wire.publish(topic, payload, qos=qos, retain=retain, version=client.version,
                     packet_id=client.take_id() if qos else None)
        for topic, payload, retain in messages)


def complete(client, count, qos):
    """Completes the handshakes of so many PUBLISH packets."""
    if qos == 0:
        return
    answers = [client.expect(wire.PUBACK if qos == 1 else wire.PUBREC) for _ in range(count)]
    assert all(answer.code < 0x80 for answer in answers), answers
    for answer in answers if qos == 2 else ():
        client.release(answer.packet_id)


def payloads(client, count):
    return [packet.payload.decode() for packet in client.messages(count)]


def will_on(topic, qos=1):
    return {"topic": topic, "payload": b"Offline", "qos": qos, "retain": True}


class OrderRules:
    """Needs `connect(place, client_id=None, durable=False, **options)`, where different places
    are different nodes if there are several, and `ordered(suffix)`, a topic of this test."""

    def readers(self, topic_filter, qos):
        """Memory and durable sessions, beside the publisher and elsewhere."""
        found = [self.connect(place, durable=durable)
                 for place in (0, 1) for durable in (False, True)]
        for reader in found:
            reader.subscribe((topic_filter, qos | LIVE_ONLY))
        return found

    def assert_in_order(self, messages, qos, prefix):
        readers = self.readers(self.ordered(f"{prefix}/#"), qos)
        writer = self.connect(0)
        writer.send(burst(writer, messages, qos))
        complete(writer, len(messages), qos)
        for reader in readers:
            self.assertEqual(payloads(reader, len(messages)), [each[1] for each in messages])

    def retained_value(self, topic):
        reader = self.connect(2)
        reader.subscribe(topic, qos=1)
        packet = reader.message()
        reader.disconnect()
        self.assertTrue(packet.retain)
        return packet.payload.decode()

    def test_a_retained_message_is_not_overtaken_by_the_next_one(self):
        for qos in (0, 1, 2):
            with self.subTest(qos=qos):
                messages = [(self.ordered(f"{qos}/{name}{n % 7}"), f"{name}{n}", name == "a")
                            for n in range(ROUNDS) for name in "ab"]
                self.assert_in_order(messages, qos, qos)

    def test_messages_of_many_topics_arrive_in_the_order_sent(self):
        for qos in (0, 1, 2):
            for retain in (False, True):
                with self.subTest(qos=qos, retain=retain):
                    prefix = f"{qos}{retain}"
                    messages = [(self.ordered(f"{prefix}/{n // 2 % 11}"), str(n), retain)
                                for n in range(3 * ROUNDS)]
                    self.assert_in_order(messages, qos, prefix)

    def test_a_publish_behind_a_subscribe_comes_back(self):
        for durable in (False, True):
            client = self.connect(0, durable=durable)
            for n in range(ROUNDS):
                topic, qos = self.topic(f"{durable}/{n}"), n % 2
                topic_filter = topic if n % 4 < 2 else f"{topic}/#"
                client.send(wire.subscribe(client.take_id(), [(topic_filter, 1)])
                            + burst(client, [(topic, str(n), False)], qos))
                client.expect(wire.SUBACK)
                complete(client, 1, qos)
                self.assertEqual(payloads(client, 1), [str(n)])

    def test_a_publish_behind_an_unsubscribe_does_not_come_back(self):
        for durable in (False, True):
            client = self.connect(0, durable=durable)
            topic, end = self.topic(f"{durable}/t"), self.topic(f"{durable}/end")
            client.subscribe(topic, end, qos=1)
            client.send(wire.unsubscribe(client.take_id(), [topic])
                        + burst(client, [(topic, "unwanted", False)], 1))
            client.expect(wire.UNSUBACK)
            complete(client, 1, 1)
            client.publish(end, "end", qos=1)
            self.assertEqual(client.until("end"), [])

    def test_a_subscribe_behind_a_retained_publish_gets_it_as_retained_only(self):
        # The witness's route sends live copies to the same node and, if there is one, loop.
        self.connect(0).subscribe(self.topic("#"))
        for durable in (False, True):
            client = self.connect(0, durable=durable)
            for n in range(ROUNDS):
                topic, qos = self.topic(f"{durable}/{n}"), n % 3
                client.send(burst(client, [(topic, "kept", True)], qos)
                            + wire.subscribe(client.take_id(), [(topic, 1)]))
                answers = [client.read_packet() for _ in range(3 if qos else 2)]
                copy = next(each for each in answers if each.kind == wire.PUBLISH)
                self.assertEqual((copy.payload, copy.retain), (b"kept", True), (durable, qos))
                client.acknowledge(copy)
                for answer in answers:
                    if answer.kind == wire.PUBREC:
                        client.release(answer.packet_id)
                client.publish(topic, "end", qos=min(qos, 1))
                self.assertEqual(client.until("end"), [], (durable, qos))

    def test_a_will_does_not_overwrite_what_the_next_connection_retains(self):
        reader = self.connect(2)
        reader.subscribe((self.topic("#"), 1 | LIVE_ONLY))
        for n in range(ROUNDS):
            topic, name, durable = self.topic(str(n)), self.new_id(), n % 4 < 2
            first = self.connect(0, name, durable, will=will_on(topic, n % 3))
            if n % 2:
                first.abort()
            second = self.connect(1, name, durable)
            second.publish(topic, "Online", qos=n % 3, retain=True)
            self.assertEqual(payloads(reader, 2), ["Offline", "Online"], n)
            self.assertEqual(self.retained_value(topic), "Online")

    def test_two_clients_that_retain_two_topics_in_opposite_orders_both_finish(self):
        x, y = self.ordered("x"), self.ordered("y")
        readers = self.readers(self.ordered("+"), 1)
        sent = {name: [(topics[n % 2], f"{name}{n}", True) for n in range(4 * ROUNDS)]
                for name, topics in (("A", (x, y)), ("B", (y, x)))}
        writers = {name: self.connect(place) for place, name in enumerate(sent)}
        threads = [threading.Thread(target=writer.send, args=(burst(writer, sent[name], 1),))
                   for name, writer in writers.items()]
        for thread in threads:
            thread.start()
        for thread, (name, writer) in zip(threads, writers.items()):
            thread.join()
            complete(writer, len(sent[name]), 1)
        histories = []
        for reader in readers:
            seen = [(each.topic, each.payload.decode()) for each in reader.messages(8 * ROUNDS)]
            for name, messages in sent.items():
                self.assertEqual([each for each in seen if each[1][0] == name],
                                 [each[:2] for each in messages])
            histories.append({topic: [value for at, value in seen if at == topic]
                              for topic in (x, y)})
        # Every reader saw the one order in which the values were written (G4).
        self.assertEqual(histories, histories[:1] * len(readers))
        for topic in (x, y):
            self.assertEqual(self.retained_value(topic), histories[0][topic][-1])

    def test_qos0_that_waits_for_its_turn_is_published_before_the_will(self):
        for ending in ("close", "disconnect", "take-over"):
            with self.subTest(ending=ending):
                readers = self.readers(self.ordered(f"{ending}/#"), 0)
                messages = [(self.ordered(f"{ending}/{n}"), str(n), n % 4 == 0) for n in range(12)]
                name = self.new_id()
                writer = self.connect(0, name, will=will_on(self.ordered(f"{ending}/will"), 0))
                writer.send(burst(writer, messages, 0))
                if ending == "close":
                    writer.close()
                elif ending == "disconnect":
                    writer.disconnect(0x04)
                else:
                    writer.ping()  # the broker has read the burst
                    self.connect(1, name)
                for reader in readers:
                    self.assertEqual(payloads(reader, len(messages) + 1),
                                     [each[1] for each in messages] + ["Offline"])

    def assert_online_survives(self, restart):
        """`restart` kills what the clients of place 0 are connected to, and starts it again."""
        topics = {self.new_id(): self.topic(f"status/{n}") for n in range(60)}
        for n, (name, topic) in enumerate(topics.items()):
            client = self.connect(0, name, n % 2 == 0, will=will_on(topic))
            client.publish(topic, "Online", qos=1, retain=True)
        clients = restart()
        waiting = []
        for n, (name, topic) in enumerate(topics.items()):
            client = clients()
            client.send(wire.connect(name, clean=n % 2 == 1, will=will_on(topic),
                                     props={"session_expiry": 0 if n % 2 else 3600})
                        + burst(client, [(topic, "Online", True)], 1))
            waiting.append(client)
        for client in waiting:
            self.assertEqual(client.expect(wire.CONNACK).code, 0)
            complete(client, 1, 1)
        self.assertEqual({self.retained_value(topic) for topic in topics.values()}, {"Online"})
