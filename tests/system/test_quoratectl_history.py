#!/usr/bin/python3
"""`quoratectl history` and `quoratectl connector try` on one node: flags, formats, exit codes."""

import base64
import csv
import io
import json
import re
import subprocess
import unittest

import yaml

from lib import mqtt_wire
from lib.ctl_case import CONFLICT, DENIED, FAILURE, NOT_FOUND, OK, UNAVAILABLE, USAGE
from lib.history import HistoryCase, history, list_histories
from lib.wait import let_pass, wait_until

HOSTILE = b"=cmd()\n\x1b[31m\xff"
RULES = """connectors:
  hot:
    from: ["plant/+/state"]
    queue: {bytes: 1MiB}
    sql: >
      SELECT level(2) AS device, round((data->>'f' - 32) / 1.8, 1) AS celsius
      FROM message WHERE number(data->>'f') > 176
    republish: {topic: "alarms/${topic[2]}"}
  facts:
    from: ["facts/#"]
    queue: {bytes: 1MiB}
    sql: >
      SELECT hex(payload) AS bytes, qos, retain, client_id, user, property('site') AS site
      FROM message
    republish: {topic: described}
  steered:
    from: ["steer/#"]
    queue: {bytes: 1MiB}
    sql: SELECT value AS name FROM message, json_each(data)
    republish: {topic: "to/${json:/name}", payload: "${topic}"}
"""


def payloads(messages):
    return [base64.b64decode(each["payload"]) for each in messages]


def numbered(numbers):
    return [str(number).encode() for number in numbers]


class CommandCase(HistoryCase):
    def run_ctl(self, *arguments, given=b""):
        done = subprocess.run([*self.nodes[0].ctl_command(), *arguments], input=given,
                              capture_output=True, timeout=60, check=False)
        return done.returncode, done.stdout.decode(), done.stderr.decode()

    def output(self, *arguments, given=b""):
        code, out, err = self.run_ctl(*arguments, given=given)
        self.assertEqual(code, OK, err)
        return out

    def answer(self, *arguments, given=b""):
        return json.loads(self.output("-o", "json", *arguments, given=given))

    def assert_refused(self, code, cause, *arguments):
        got, out, err = self.run_ctl(*arguments)
        self.assertEqual((got, out), (code, ""), err)
        self.assertIn(cause, err)

    def token(self, role):
        return self.answer("token", "issue", self.id().rpartition(".")[2][-40:], "--role",
                           role)["token"]


class Histories(CommandCase):
    def setUp(self):
        super().setUp()
        self.put_history("plant", "plant/#")
        self.writer = self.client("writer")

    def record(self, numbers):
        """Even numbers on plant/0, and odd ones on plant/1."""
        for number in numbers:
            self.writer.publish(f"plant/{number % 2}", str(number), qos=1)

    def test_a_long_history_is_read_in_pages_by_every_selector(self):
        for first in range(0, 2190, 30):
            self.writer.send(b"".join(
                mqtt_wire.publish("plant/bulk", b"%d" % number, qos=1, packet_id=number + 1)
                for number in range(first, first + 30)))
            for _ in range(30):
                self.writer.expect(mqtt_wire.PUBACK)
        self.record(range(2190, 2200))
        whole = self.answer("history", "read", "plant", "--limit", "0")
        self.assertEqual(list(whole), ["messages", "next"])
        self.assertEqual(payloads(whole["messages"]), numbered(range(2200)))
        position = [each["position"] for each in whole["messages"]]
        first = self.answer("history", "read", "plant")
        self.assertEqual((first["messages"], first["next"]),
                         (whole["messages"][:100], position[99]))
        self.assertIn(f"continue with --after {position[99]}", self.history_ctl("read", "plant")[2])
        for selectors, numbers in (
                (("--limit", "1001"), range(1001)), (("--last", "1500"), range(700, 2200)),
                (("--last", "3", "--topic", "plant/0"), (2194, 2196, 2198)),
                (("--last", "9", "--after", position[2197]), (2198, 2199)),
                (("--last", "2", "--through", position[7]), (6, 7)),
                (("--after", position[4], "--through", position[7]), (5, 6, 7)),
                (("--after", whole["next"]), ()), (("--topic", "other/#"), ()),
                (("--since", "1h", "--limit", "2"), (0, 1)), (("--until", "1h"), ())):
            self.assertEqual(payloads(self.read("plant", *selectors)), numbered(numbers), selectors)
        at = whole["messages"][1100]["time"]
        self.assertEqual(self.read("plant", "--until", at) + self.read("plant", "--since", at),
                         whole["messages"])
        self.assertEqual(self.read("plant", "--since", at)[0]["time"], at)
        lines = self.output("history", "read", "plant", "--limit", "0").splitlines()
        self.assertEqual([line.split()[-1] for line in lines], ["PAYLOAD", *map(str, range(2200))])

    def test_each_format_has_the_message_and_its_payload_stays_text(self):
        self.writer.publish("plant/x", HOSTILE, qos=2, retain=True,
                            props={"user_property": [("a", "b")]})
        self.addCleanup(self.writer.publish, "plant/x", b"", qos=1, retain=True)
        message = self.await_recorded("plant", 1)[0]
        self.assertLessEqual({
            "topic": "plant/x", "qos": 2, "retain": True, "client_id": "writer", "user": "",
            "size": len(HOSTILE), "payload": base64.b64encode(HOSTILE).decode(), "expired": False,
        }.items(), message.items())
        self.assertEqual(message["user_properties"], [{"name": "a", "value": "b"}])

        def shown(form, *more):
            return self.output("history", "read", "plant", "-o", form, *more)
        escaped = r"=cmd()\n\x1b[31m\xff"
        self.assertEqual(shown("table", "--no-headers").split(),
                         [message["time"], "plant/x", "2", "writer", str(len(HOSTILE)), escaped])
        self.assertIn(message["position"], shown("wide"))
        self.assertEqual(yaml.safe_load(shown("yaml")), json.loads(shown("json")))
        row, = csv.DictReader(io.StringIO(shown("csv")))
        self.assertEqual((row["POSITION"], row["PAYLOAD"]), (message["position"], "'" + escaped))
        for form in ("name", "jsonpath={.messages[*].position}", "jsonpath={.next}"):
            self.assertEqual(shown(form), message["position"] + "\n")

    def test_the_role_read_gets_no_payloads(self):
        self.record(range(1))
        reader = ("--token", self.token("read"), "history")
        self.assert_refused(DENIED, "role", *reader, "read", "plant")
        self.assert_refused(DENIED, "role", *reader, "purge", "plant", "--yes")
        self.assert_refused(DENIED, "role", *reader, "replay", "plant", "--to", "c", "--yes")
        message, = self.answer(*reader, "read", "plant", "--no-payloads")["messages"]
        self.assertEqual((message["payload"], message["size"]), ("", 1))
        self.assertNotIn("PAYLOAD", self.output(*reader, "read", "plant", "--no-payloads"))

    def test_follow_prints_the_last_messages_and_then_new_ones(self):
        self.record(range(5))
        with subprocess.Popen(
                [*self.nodes[0].ctl_command(), "history", "read", "plant", "--last", "2", "-f",
                 "-o", "json", "--timeout", "60s"], stdout=subprocess.PIPE) as follower:
            try:
                self.assertEqual(payloads(json.loads(follower.stdout.readline())["messages"]),
                                 numbered((3, 4)))
                self.record(range(5, 6))
                self.assertEqual(payloads(json.loads(follower.stdout.readline())["messages"]),
                                 numbered((5,)))
            finally:
                follower.terminate()
        self.assertEqual(len(self.output("history", "read", "plant", "-f", "--limit", "3", "-o",
                                         "name").split()), 3)
        # Shorter than the server's wait for a new message.
        self.assertEqual(len(self.output("history", "read", "plant", "-f", "--timeout", "900ms",
                                         "-o", "name").split()), 6)

    def test_list_show_and_purge(self):
        self.record(range(3))
        let_pass(0.01)
        self.record(range(3, 5))
        messages = self.read("plant")
        listed = list_histories(self.nodes[0])["plant"]
        self.assertEqual(
            [listed[name] for name in ("messages", "oldest", "newest", "dropped_early")],
            [5, messages[0]["time"], messages[4]["time"], 0])
        self.assertRegex(self.output("history", "list"),
                         r"NAME +MESSAGES +SIZE +OLDEST +NEWEST +DROPPED EARLY\nplant +5 ")
        self.assertRegex(self.show("plant"), r"messages +5\nsize +\S+ of 64MiB\n")
        self.assertNotIn("lag", self.show("plant"))
        purge = ("history", "purge", "plant", "--before", messages[3]["time"])
        self.assert_refused(USAGE, "add --yes", *purge)
        self.assertEqual(self.output(*purge, "--dry-run"), "would remove 3 messages\n")
        self.assertEqual(self.output(*purge, "--yes"), "removed 3 messages\n")
        self.assertEqual(self.read("plant"), messages[3:])
        self.assert_refused(CONFLICT, "", "history", "read", "plant", "--after",
                            messages[0]["position"])
        self.assertEqual(self.answer("history", "purge", "plant", "--yes")["messages"], 2)
        self.assertEqual(self.read("plant"), [])
        self.assertEqual(self.read("plant", "--last", "3"), [])

    def test_replay_fills_the_queue_of_one_session(self):
        self.record(range(8))
        last = self.read("plant")[-1]["position"]
        billing = self.client("billing", clean=False, props={"session_expiry": 60})
        billing.subscribe("plant/1", qos=1)
        replay = ("history", "replay", "plant", "--to", "billing")
        self.assert_refused(USAGE, "add --yes", *replay)
        self.assertEqual(self.output(*replay, "--dry-run"),
                         "would replay 4 messages; 4 not for the target\n")
        self.assertEqual(self.answer(*replay, "--yes", "--since", "1h"), {
            "replayed": 4, "expired": 0, "unmatched": 4, "next": last, "through": last,
            "complete": True, "dry_run": False})
        self.assertEqual(self.output(*replay, "--yes", "--topic", "plant/1", "--last", "1"),
                         f"replayed 1 message; last confirmed position {last}\n")
        self.assertFalse(self.answer(*replay, "--yes", "--limit", "2")["complete"])
        self.assertEqual([billing.expect(mqtt_wire.PUBLISH).payload for _ in range(6)],
                         numbered((1, 3, 5, 7, 7, 1)))

    def test_a_replay_that_runs_out_of_time_is_continued_with_the_flags_that_it_prints(self):
        for number in range(30):
            self.writer.publish("plant/big", b"%-50000d" % number, qos=1)
        self.put({"copy": {"from": ["plant/#"], "queue": {"bytes": "1MiB"},
                           "republish": {"topic": "copied"}}, "copies": history("copied")})
        self.output("connector", "pause", "copy")
        replay = ("history", "replay", "plant", "--to-connector", "copy", "--yes")

        def begun():
            """The timeout also bounds the first request, so a slow run may replay nothing."""
            code, out, err = self.run_ctl(*replay, "--since", "1h", "--timeout", "1s", "-o", "json")
            self.assertEqual(code, UNAVAILABLE, err)
            return (out, err) if out else None

        out, err = wait_until(begun, "the replay begins")
        flags = re.search(r"--since \d{4}-.*", err)[0].split()
        self.assertEqual(flags[flags.index("--after") + 1], json.loads(out)["next"])
        self.writer.publish("plant/late", b"30", qos=1)
        self.output("connector", "resume", "copy")
        self.assertEqual(json.loads(out)["replayed"] + self.answer(*replay, *flags)["replayed"], 30)
        self.assertEqual(sorted(map(int, payloads(self.await_recorded("copies", 31)))),
                         list(range(31)))

    def test_a_rule_gets_its_own_dead_letters_again(self):
        def rule(topic):
            return {"route": {"from": ["in/+"], "queue": {"bytes": "1MiB"},
                              "republish": {"topic": topic}}}
        self.put({**rule("plant/${json:/to}"), "dead": history("$dead-letter/#")})
        self.writer.publish("in/a", b"{}", qos=1)
        self.await_recorded("dead", 1)
        self.put(rule("plant/${topic[2]}"))
        self.assertEqual(self.answer("history", "replay", "dead", "--to-connector", "route",
                                     "--dead-letters", "--yes")["replayed"], 1)
        self.assertEqual(self.await_recorded("plant", 1)[0]["topic"], "plant/a")
        wait_until(lambda: re.search(r"\noutputs +1\n", self.show("route")), "the output counts")
        self.assertIn("OUTPUTS", self.output("connector", "list"))
        self.assertNotIn("OUTPUTS", self.output("connector", "list", "-o", "csv"))

    def test_wrong_requests_name_their_cause(self):
        for verb in (("read",), ("purge", "--yes"), ("replay", "--to", "c", "--yes")):
            self.assert_refused(NOT_FOUND, "nothing", "history", *verb, "nothing", "-o", "json")
        self.assert_refused(NOT_FOUND, "", "history", "replay", "plant", "--to", "nobody", "--yes")
        for cause, *arguments in (
                ("noon", "read", "--since", "noon"), ("position", "read", "--after", "7"),
                ("topic filter", "read", "--topic", "a/#/b"), ("above 0", "read", "--last", "0"),
                ("not both", "read", "--last", "1", "--limit", "1"),
                ("--follow", "read", "-f", "--until", "1h"), ("either --to", "replay", "--yes"),
                ("either --to", "replay", "--yes", "--to", "a", "--to-connector", "b"),
                ("needs --to-connector", "replay", "--yes", "--to", "a", "--dead-letters"),
                ("not empty", "purge", "--yes", "--before", "")):
            self.assert_refused(USAGE, cause, "history", *arguments, "plant")


class Try(CommandCase):
    def setUp(self):
        super().setUp()
        self.rules = self.file("rules.yaml", RULES)

    def test_each_outcome_has_its_output_and_exit_code(self):
        hot = ("connector", "try", "hot", "-f", self.rules, "--topic", "plant/press/state")
        self.assertEqual(self.output(*hot, "--payload", '{"f":212}'),
                         'alarms/press  {"device":"press","celsius":100.0}\n')
        self.assertEqual(self.run_ctl(*hot, "--payload", '{"f":70}'),
                         (OK, "", "quoratectl: filtered: the message gives no output\n"))
        self.assertEqual(self.answer(*hot, "--payload", "{}")["outcome"], "filtered")
        steered = ("connector", "try", "steered", "-f", self.rules, "--topic", "steer/1")
        self.assertEqual(self.output(*steered, "--payload", '["a","b"]'),
                         "to/a  steer/1\nto/b  steer/1\n")
        code, out, err = self.run_ctl(*steered, "--payload", '["a","../set"]', "-o", "json")
        reply = json.loads(out)
        self.assertEqual((code, reply["outcome"], reply["outputs"]), (FAILURE, "dead_letter", []))
        self.assertIn(f"dead letter: {reply['error']}", err)
        self.assertEqual(self.answer("connector", "list")["connectors"], [])

    def test_a_stored_rule_sees_all_of_the_message_and_publishes_nothing(self):
        self.put(RULES)
        self.put_history("seen", "described")
        facts = ("connector", "try", "facts", "--topic", "facts/1", "--qos", "2", "--retain",
                 "--client", "c", "--user", "ann", "--property", "x=", "--property", "site=a=b")
        for source in (("--payload", "-"), ("--payload-file", "-"),
                       ("--payload-file", "/dev/stdin")):
            output, = payloads(self.answer(*facts, *source, given=b"\0\xff\n")["outputs"])
            self.assertEqual(json.loads(output), {"bytes": "00FF0A", "qos": 2, "retain": 1,
                                                  "client_id": "c", "user": "ann", "site": "a=b"})
        self.assertEqual(self.read("seen"), [])
        self.assert_refused(USAGE, "a sink or a rule", "connector", "try", "seen", "--topic", "a")
        self.assert_refused(DENIED, "role", "--token", self.token("operate"), *facts)

    def test_wrong_requests_name_their_cause(self):
        wrong = self.file("wrong.yaml", RULES.replace("level(2)", "load_extension('x')"))
        for code, cause, *arguments in (
                (USAGE, "load_extension", "hot", "-f", wrong), (NOT_FOUND, "use --file", "hot"),
                (USAGE, "both come from standard input", "--payload", "-"),
                (USAGE, "not both", "hot", "--payload", "a", "--payload-file", "b"),
                (USAGE, "limit of 320KiB", "hot", "-f", self.rules, "--payload-file",
                 self.file("large", "x" * 320 * 1024)),
                (USAGE, "NAME=VALUE", "hot", "--property", "a")):
            self.assert_refused(code, cause, "connector", "try", "--topic", "plant/a/state",
                                *arguments)
        self.assert_refused(USAGE, "--topic", "connector", "try", "hot")


if __name__ == "__main__":
    unittest.main()
