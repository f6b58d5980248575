"""Failures of Kafka that may be the fault of a record or of the set-up."""

from lib import kafka
from lib.kafka_case import KafkaCase
from lib.sink_case import user_properties
from lib.wait import wait_until


class Blame(KafkaCase):
    def assert_in_order(self, expected, topic="t"):
        """A witness that was stored just after a correction is sent again in its turn."""
        self.await_sent(len(expected))
        values = self.await_values(len(expected), topic)
        self.assertEqual(list(dict.fromkeys(reversed(values)))[::-1], expected)

    def test_while_every_record_is_refused_all_wait(self):
        self.kafka.fail_produce(*[kafka.INVALID_RECORD] * 10000)
        self.define(self.section())
        values = [str(n) for n in range(4)]
        self.publish("in/a", *values)
        self.await_error("validate record.*connector skip")
        self.kafka.accept_produce()
        self.assert_in_order(values)
        self.await_state(self.name)
        self.assertEqual(self.metric("dead_letters_total", self.name), 0)

    def test_messages_wait_for_a_templated_topic(self):
        self.kafka.create_topic("late")
        self.kafka.set_topic_error("late", kafka.UNKNOWN_TOPIC)
        self.define(self.section(topic="${topic[2]}"))
        self.publish("in/late", "1", "2", "3")
        self.await_error("Unknown topic")
        self.kafka.set_topic_error("late", 0)
        self.assert_in_order(["1", "2", "3"], "late")

    def test_a_templated_topic_is_made_valid_or_rejected(self):
        self.kafka.create_topic("a.b___")
        self.kafka.set_topic_error("missing", kafka.UNKNOWN_TOPIC)
        self.kafka.create_topic("denied", 0)  # Kafka lists no partitions with this error
        self.kafka.set_topic_error("denied", kafka.TOPIC_AUTHORIZATION_FAILED)
        dead = self.subscriber("dead")
        dead.deadline *= 3
        self.define(self.section(topic="${payload}", key=""))
        rejected = ["..", "x" * 250, "__consumer_offsets", "missing", "denied"]
        self.publish("in/a", *rejected, "a/b ü")
        self.assertCountEqual([each.payload.decode() for each in dead.messages(5)], rejected)
        record, = self.kafka.await_records("a.b___", 1)
        self.assertEqual((record.key, record.value), (None, "a/b ü".encode()))

    def test_a_record_on_which_the_connection_closes_does_not_block_the_rest(self):
        def judge(request):
            if b"poison" in request:
                raise ConnectionError("closed")
        relay = self.relay()
        relay.on_produce = judge
        dead = self.subscriber("dead")
        dead.deadline *= 3
        self.define(self.section(relay))
        self.publish("in/a", "poison", "1", "2")
        letter, = dead.messages(1)
        self.assertEqual(letter.payload, b"poison")
        self.assertIn("closes the connection", user_properties(letter)["quorate-error"])
        self.assertEqual(self.await_values(2), ["1", "2"])

    def test_requests_shrink_until_they_are_answered_in_time(self):
        relay = self.relay()
        relay.on_produce = lambda request: kafka.LOSE if len(request) > 25000 else None
        self.define(self.section(relay, timeout="1s"), batch={"messages": 40, "delay": "60s"})
        values = [f"{n:01000}" for n in range(40)]
        self.publish("in/a", *values)
        wait_until(lambda: self.metric("sent_total", self.name) == 40,
                   lambda: self.show(self.name), 90)
        self.assertEqual(list(dict.fromkeys(self.await_values(40))), values)
