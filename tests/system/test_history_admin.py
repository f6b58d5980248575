#!/usr/bin/python3
"""The admin API of histories on one node: replays, limits, the audit log, other commands."""

import json
import unittest

from lib.ctl_case import CONFLICT, DENIED, NOT_FOUND, UNAVAILABLE, USAGE
from lib.history import history
from lib.history_admin import HistoryAdminCase, payloads_of, publish_all, rule
from lib.ports import free_port
from lib.wait import wait_until


class OneNode(HistoryAdminCase):
    options = {"audit.enabled": True, "mqtt.max_queued_messages": 100}

    def setUp(self):
        super().setUp()
        self.put_history("h", "in/#")
        self.writer = self.client("writer")

    def record(self, count):
        payloads = [b"%d" % number for number in range(count)]
        publish_all(self.writer, ((f"in/{int(each) % 10}", each) for each in payloads))
        return payloads

    def audited(self, act):
        lines = self.nodes[0].ctl("audit", "tail", "--lines", "1000")[1].splitlines()
        return [each for each in lines if act in each]

    def test_a_replay_waits_at_half_of_the_queue_and_ends_where_the_history_did(self):
        sent = self.record(300)
        self.offline("slow", "in/#")
        replay = self.begin("-o", "json", "history", "replay", "h", "--to", "slow", "--yes")
        wait_until(lambda: self.queued("slow") == 50, "the queue is half full")
        self.writer.publish("in/live", b"live", qos=1)
        self.assertEqual(self.queued("slow"), 51)
        got = [each.payload for each in self.durable("slow").messages(301)]
        self.assertEqual(got, [*sent[:50], b"live", *sent[50:]])
        self.assertEqual(json.loads(replay.communicate(timeout=30)[0])["replayed"], 300)

    def test_a_replayed_message_has_qos_1_and_no_retain_flag_unless_it_has_expired(self):
        self.writer.publish("in/old", b"old", qos=1, props={"message_expiry": 1})
        self.writer.publish("in/new", b"new", retain=True, props={"user_property": [("a", "b")]})
        wait_until(lambda: self.await_recorded("h", 2)[0]["expired"], "the first has expired")
        self.writer.publish("in/new", b"", qos=1, retain=True)
        target = self.durable("fresh")
        target.subscribe("in/#", qos=2)
        done = self.answer("history", "replay", "h", "--to", "fresh", "--limit", "2", "--yes")
        self.assertEqual((done["replayed"], done["expired"]), (1, 1))
        got = target.message()
        self.assertEqual((got.payload, got.qos, got.retain, got.props["user_property"]),
                         (b"new", 1, False, [("a", "b")]))

    def test_only_durable_sessions_sinks_and_rules_take_a_replay(self):
        self.record(1)
        self.put({"far": {"queue": {"bytes": "1MiB"}, "out": [{"topic": "bridged/#"}], "mqtt": {
            "url": f"tcp://127.0.0.1:{free_port()}", "client_id": "far"}}})
        self.client("clean").subscribe("in/#", qos=1)
        for code, cause, *target in (
                (NOT_FOUND, "no durable session", "--to", "clean"),
                (USAGE, "--to-connector", "--to", "$connector/h/0"),
                (USAGE, "only a sink or a rule", "--to-connector", "h"),
                (USAGE, "only a sink or a rule", "--to-connector", "far")):
            self.assert_refused(code, cause, "history", "replay", "h", "--yes", *target)

    def test_a_message_above_the_targets_limit_stops_the_replay_aloud(self):
        publish_all(self.writer, (("in/a", each) for each in (b"1", bytes(700_000), b"3")))
        self.put({"r": {**rule("in/#", "out", partitions=1), "queue": {"bytes": "512KiB"}}})
        replay = ("history", "replay", "h", "--to-connector", "r", "--yes")
        large = self.read("h", "--no-payloads")[1]["position"]
        self.assert_refused(CONFLICT, f"--after {large}", *replay)
        self.assertEqual(self.answer(*replay, "--after", large)["replayed"], 1)

    def test_a_replay_reaches_every_partition_once_and_in_the_order_of_each_topic(self):
        sent = self.record(200)
        small = {"bytes": "4MiB", "messages": 80}
        self.put({"r": {**rule("in/#", "out/${topic[2]}", partitions=4), "queue": small},
                  "outs": history("out/#")})
        done = self.answer("history", "replay", "h", "--to-connector", "r", "--yes")
        self.assertEqual(done["replayed"], 200)
        by_topic = sorted(self.await_recorded("outs", 200), key=lambda each: each["topic"])
        self.assertEqual(payloads_of(by_topic), sorted(sent, key=lambda each: int(each) % 10))

    def test_a_connector_gets_only_its_own_dead_letters_whatever_publishers_claim(self):
        self.put({"a": rule("a/+", "out/${json:/to}"), "b": rule("b/+", "out/${json:/to}"),
                  "copy": rule("$dead-letter/a", "forged"),
                  "dead": history("$dead-letter/#", "forged"), "outs": history("out/#")})
        claim = {"user_property": [("quorate-topic", "a/forged"), ("site", "x")]}
        for topic in ("a/real", "b/other", "forged"):
            self.writer.publish(topic, b"{}", qos=1, props=claim)
        self.await_recorded("dead", 4)
        self.put({"a": rule("a/+", "out/${topic[2]}")})
        done = self.answer("history", "replay", "dead", "--to-connector", "a", "--dead-letters",
                           "--yes")
        self.assertEqual((done["replayed"], done["unmatched"]), (1, 3))
        output, = self.await_recorded("outs", 1)
        self.assertEqual((output["topic"], output["user_properties"]),
                         ("out/real", [{"name": "site", "value": "x"}]))

    def test_reads_of_payloads_are_audited_once_and_trials_without_their_payload(self):
        self.put_history("audited", "in/#")
        self.record(2100)
        before = len(self.audited("history read"))
        self.assertEqual(len(self.read("audited", "--no-payloads")), 2100)
        token = self.answer("token", "issue", "inspector", "--role", "inspect")["token"]
        read = self.answer("--token", token, "history", "read", "audited", "--limit", "0")
        self.assertEqual(len(read["messages"]), 2100)
        self.assert_refused(DENIED, "role", "--token", token, "history", "purge", "h", "--yes")
        path = self.file("r.yaml", json.dumps({"connectors": {"r": rule("in/#", "out")}}))
        tried = self.answer("connector", "try", "r", "-f", path, "--topic", "else", "--payload",
                            "confidential")
        self.assertEqual(tried["outcome"], "output")
        entry, = wait_until(lambda: self.audited("connector try"), "the trial is audited")
        self.assertNotIn("confidential", entry + self.nodes[0].output())
        entry, = self.audited("history read")[before:]
        self.assertIn("token inspector", entry)

    def test_followers_leave_threads_for_other_calls(self):
        self.record(1)
        followers = []
        for _ in range(12):
            followers.append(self.begin("history", "read", "h", "--follow", "-o", "name"))
            self.assertTrue(followers[-1].stdout.readline())
        self.assertEqual(len(self.answer("history", "list")["histories"]), 1)
        self.record(1)
        last = self.read("h")[-1]["position"]
        self.assertEqual([each.stdout.readline().strip() for each in followers], [last] * 12)

    def test_commands_for_queues_and_connectors_know_a_history(self):
        self.put_history("h", "in/#", size="4MiB")
        publish_all(self.writer, (("in/a", bytes(20_000)) for _ in range(100)))
        session = "$connector/h/0"
        self.assert_refused(CONFLICT, "history purge h", "queue", "purge", session, "--yes")
        self.assert_refused(CONFLICT, "history purge h", "session", "delete", session, "--yes")
        self.assert_refused(USAGE, "history read", "queue", "show", session)
        for words in (("skip", "h"), ("dead-letters", "list", "h"), ("pause", "h", "--dry-run")):
            self.assert_refused(USAGE, "is a history", "connector", *words)
        smaller = json.dumps({"connectors": {"h": history("in/#", size="1MiB")}})
        _, out, err = self.ctl("put", self.file("smaller.yaml", smaller), "--dry-run")
        self.assertRegex(out + err, r"would delete about [45]\d recorded messages")
        removal = self.answer("connector", "remove", "h", "--dry-run")
        self.assertEqual(removal["connectors"][0]["discarded"], 100)

    def test_a_full_queue_ends_the_replay_at_its_timeout(self):
        self.record(60)
        self.offline("away", "in/#")
        replay = ("history", "replay", "h", "--to", "away", "--yes", "--timeout", "1s")

        def refusal():
            """The timeout also bounds the first request, so a slow run may not reach the queue."""
            code, _, err = self.nodes[0].ctl(*replay)
            self.assertEqual(code, UNAVAILABLE, err)
            return err if "above half" in err else None

        wait_until(refusal, "a replay fills half of the queue")
        self.assertIn("--after", wait_until(refusal, "a replay finds no room"))

    def test_a_replay_that_has_only_waited_notices_a_purge(self):
        self.offline("full", "in/#")
        self.addCleanup(self.answer, "session", "delete", "full", "--yes")
        self.record(60)
        before = len(self.audited("history replay"))
        replay = self.begin("history", "replay", "h", "--to", "full", "--yes")
        wait_until(lambda: len(self.audited("history replay")) > before, "a step has waited")
        self.answer("history", "purge", "h", "--yes")
        self.assertIn("position is gone", replay.communicate(timeout=30)[1])
        self.assertEqual(replay.returncode, CONFLICT)


if __name__ == "__main__":
    unittest.main()
