"""Rules on one node: what an output keeps, what is refused, and an operator's commands."""

import json
import os
import re
import unittest

from lib.broker import SANITIZED
from lib.rules import PARTS, SPLIT, RuleCase, Tally, expected_outputs, is_poison, publish_once
from lib.wait import let_pass, wait_until

FILES = {
    "mqtt.content_rules": [{"topic": "+/out/json", "json": True},
                           {"topic": "+/out/held", "json": True, "quarantine": "quarantine"}],
    "mqtt.queue_rules": [{"client_id": "slow", "max_queued_messages": 200}]}
ENDLESS = ("SELECT count(*) AS n FROM message, json_each(data) AS a, json_each(data) AS b, "
           "json_each(data) AS c")


class Rules(RuleCase):
    options = {"mqtt.max_packet_size": "512KiB", "mqtt.retained_max_bytes": "1KiB"}

    @classmethod
    def prepare(cls, node):
        for option, rules in FILES.items():
            node.options[option] = os.path.join(node.home, option)
            with open(node.options[option], "w", encoding="utf-8") as out:
                json.dump({"rules": rules}, out)

    def subscriber(self, suffix="out/#"):
        client = self.client()
        client.subscribe(f"{self.name}/{suffix}", qos=2)
        return client

    def test_a_second_rule_sees_the_origin_and_properties_of_the_first_input(self):
        reader, sender = self.subscriber(), self.client("press")
        self.define({"topic": self.name + "/out/moved/${topic[3..]}", "retain": "keep"})
        self.put({"second": {"from": f"{self.name}/out/moved/#", "queue": {"bytes": "1MiB"},
                             "republish": {"topic": f"{self.name}/out/by", "qos": 2,
                                           "payload": "${client_id} ${retain}"}}})
        kept = {"user_property": [("line", "7")], "response_topic": "r", "correlation_data": b"1"}
        described = {**kept, "content_type": "text/plain", "payload_format": 1}
        for qos, retain in ((1, True), (0, False)):
            sender.publish(f"{self.name}/in/a/b", b"m", qos=qos, retain=retain,
                           props={**described, "message_expiry": 1000})
            by, moved = sorted(reader.messages(2), key=lambda each: each.topic)
            for output in (moved, by):
                self.assertIn(output.props.pop("message_expiry"), range(900, 1001))
            self.assertEqual((moved.topic, moved.payload, moved.qos, moved.props),
                             (f"{self.name}/out/moved/a/b", b"m", qos, described))
            self.assertEqual((by.payload, by.qos, by.props),
                             (f"press {json.dumps(retain)}".encode(), 2 * qos, kept))
        self.assertTrue(self.subscriber().message().retain)

    def test_each_limit_makes_one_dead_letter_and_the_other_inputs_stay_in_order(self):
        reader, dead, sender = self.subscriber("out/a"), self.subscriber("out/dead"), self.client()
        self.define({"topic": self.name + "/out/${json:/part}", "payload": "#${json:/n}",
                     "retain": True}, sql=SPLIT)
        poison = [({"parts": ["a", "json"]}, "content rule at line"),
                  ({"parts": ["a", "held"]}, "content rule at line"),
                  ({"parts": ["a", "x" * 5000]}, "mqtt.max_topic_bytes"),
                  ({"parts": ["a", "../set"]}, "republish.topic"),
                  ({"parts": ["a"], "n": "x" * 2000}, "mqtt.retained_max_bytes"),
                  ({"parts": ["a"] * 1001}, "rows"),
                  ({"parts": ["a"] * 9, "n": "x" * 200_000}, "MiB"),
                  ({"parts": ["a"], "n": "x" * 300_000}, "256 KiB")]
        payloads = []
        for number, (value, _) in enumerate(poison):
            payloads += [json.dumps(value), json.dumps({"n": number, "parts": ["a"]})]
        publish_once(sender, f"{self.name}/in/x", payloads)
        self.assertEqual([each.payload.decode() for each in reader.messages(len(poison))],
                         [f"#{number}" for number in range(len(poison))])
        causes = {each.payload.decode(): dict(each.props["user_property"])["quorate-error"]
                  for each in dead.messages(len(poison))}
        for value, cause in poison:
            # A sanitized server can run out of time before it has made so many bytes.
            late = "|of CPU time" if SANITIZED and cause == "MiB" else ""
            self.assertRegex(causes[json.dumps(value)], re.escape(cause) + late)
        self.await_status(lag=0, dead_letters_kept=len(poison))
        self.assertEqual(self.metric("outputs_total", self.name), len(poison))

    def test_an_output_above_the_packet_limit_is_redriven_after_a_correction(self):
        reader, sender = self.subscriber("out/x"), self.client()
        self.define({"topic": f"{self.name}/out/x", "payload": "${payload}${payload}"})
        for qos, letters in ((1, 1), (0, 2)):
            sender.publish(f"{self.name}/in/x", bytes([qos]) * 300_000, qos=qos)
            self.await_status(lag=0, dead_letters_kept=letters)
        self.assertIn("mqtt.max_packet_size", self.show(self.name))
        self.define({"topic": f"{self.name}/out/x"})
        self.ask("connector", "dead-letters", "redrive", self.name)
        self.assertEqual([each.payload for each in reader.messages(2)],
                         [b"\1" * 300_000, b"\0" * 300_000])

    def test_put_pause_and_a_kill_during_a_backlog_change_no_output(self):
        tally = self.begin_backlog(900)
        self.define_split(batch=2)
        self.ask("connector", "pause", self.name)
        self.ask("connector", "resume", self.name)
        self.nodes[0].restart_after_kill()
        self.define_split(batch=1000)
        self.assert_each_once(tally, 900)

    def test_purge_and_remove_during_a_backlog_take_only_whole_inputs(self):
        tally = self.begin_backlog(900)
        self.ask("queue", "purge", f"$connector/{self.name}/0", "--yes")
        self.send_inputs(range(900, 1200))
        tally.read_until(lambda: 900 in tally.seen["a"])
        self.ask("connector", "remove", self.name, "--yes")
        self.define_split()
        self.send_inputs([2000])
        tally.read_through(2000)
        numbers = sorted(set(tally.seen["a"]))
        self.assertEqual([tally.seen[part] for part in PARTS], [numbers] * 3)
        self.assertFalse(any(map(is_poison, numbers)))

    def test_skipped_and_expired_inputs_give_no_outputs(self):
        self.define_split()
        tally = Tally(self, self.name)
        self.ask("connector", "pause", self.name)
        self.send_inputs([0])
        self.send_inputs([1, 2], props={"message_expiry": 1})
        self.send_inputs([3])
        let_pass(2)
        self.ask("connector", "skip", self.name)
        self.ask("connector", "resume", self.name)
        tally.read_through(3)
        tally.read_until(lambda: tally.seen["dead"])
        self.assertEqual(tally.seen, {**expected_outputs([3]), "dead": [0]})

    def test_a_slow_subscriber_paces_the_rule_and_misses_nothing(self):
        self.define_split(batch=4)
        tally = Tally(self, "slow", receive_maximum=2)
        self.send_inputs(range(200))

        def slowly():
            let_pass(0.001)
            return 199 in tally.seen["a"]
        tally.read_until(slowly)
        self.assert_each_once(tally, 200)
        self.assertGreater(self.nodes[0].metric("quorate_publish_paced_total"), 0)
        self.assertNotIn("slow_subscriber_disconnected", self.nodes[0].output())

    def test_a_rule_at_its_limits_delays_no_client_and_no_command(self):
        self.define({"topic": f"{self.name}/out/x"}, sql=ENDLESS)
        client = self.subscriber("echo")
        publish_once(self.client(), f"{self.name}/in/x", [json.dumps([0] * 200)] * 3000)
        wait_until(lambda: self.metric("dead_letters_total", self.name), "it reaches a limit")
        for _ in range(50):
            client.publish(f"{self.name}/echo", b"m", qos=1)
            client.message()
        self.ask("connector", "pause", self.name)
        self.await_status(state="paused")
        self.assertGreater(self.status()["lag"], 1000)


class ShortOfMemory(RuleCase):
    own = True
    options = {"storage.write_buffer": "1MiB", "storage.block_cache": "1MiB", "node.loops": 1,
               "node.workers": 1, "limits.max_unauthenticated_bytes": "1MiB"}

    def test_a_backlog_is_worked_off_while_publishers_are_paused(self):
        node = self.nodes[0]
        self.define_split(batch=100)
        tally = Tally(self, self.name)
        self.ask("connector", "pause", self.name)
        self.send_inputs(range(10))

        def paused():
            """The allocator may return memory at any time, so the limit follows."""
            if node.metric("quorate_overload_level"):
                return True
            limit = node.resident_bytes() * 100 // 72
            self.ask("config", "set", f"limits.memory_high_water={limit}")
            return False
        wait_until(paused, "publishers are paused")
        self.ask("connector", "resume", self.name)
        tally.read_through(9)
        self.assertEqual(tally.seen, expected_outputs(range(10)))


if __name__ == "__main__":
    unittest.main()
