#!/usr/bin/python3
"""Test messages, the topic search and users given as fields, on one node."""

import json
import select
import subprocess
import unittest

from lib.case import quorate_only
from lib.ctl_case import DENIED, OK, USAGE
from lib.file_broker import FileBroker
from lib.message_cases import OPTIONS, MessageCases, audit_lines, call
from lib.users import CTL, ctl
from lib.wait import wait_until
from lib.webhook import Webhook

FILES = {"acl": "rules:\n  - {deny: publish, topic: 'denied/#'}\n  - {allow: all}\n",
         "content.yaml": """rules:
  - {topic: "rejected/#", max_size: 1B}
  - {topic: "dropped/#", max_size: 1B, action: drop}
  - {topic: "moved/#", forbid: x, quarantine: aside}
"""}


@quorate_only
class OneNode(MessageCases, unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        broker = FileBroker({**OPTIONS, "auth.acl": "acl", "mqtt.content_rules": "content.yaml",
                             "mqtt.max_packet_size": "130KiB", "log.level": "debug"})
        cls.addClassCleanup(broker.stop)
        for name, text in FILES.items():
            broker.write_file(name, text)
        cls.broker = broker.start()
        cls.nodes = [broker]

    def test_the_acl_does_not_apply_but_content_rules_and_size_limits_do(self):
        reader = self.connected()
        reader.subscribe("denied/#", "rejected/#", "dropped/#", "moved/#", "aside/#", qos=1)
        for qos in "01":
            for topic, cause in (("rejected/1", "line 2 rejects"), ("dropped/1", "line 3 drops"),
                                 ("moved/1", "line 4 quarantines the message below aside/")):
                code, _, err = ctl(self.broker, "topic", "publish", topic, "xx", "--qos", qos)
                self.assertEqual(code, USAGE, err)
                self.assertIn(cause, err)
        code, _, err = ctl(self.broker, "topic", "publish", "denied/" + "t" * 3000, "-",
                           given="x" * (128 << 10))
        self.assertEqual(code, USAGE, err)
        self.assertIn("mqtt.max_packet_size", err)
        self.reply("topic", "publish", "denied/1", "end")
        self.assertEqual([each.topic for each in reader.until("end")], ["aside/moved/1"] * 2)

    def test_a_watch_and_a_trace_see_it_and_no_client_remains(self):
        def started(*words):
            process = subprocess.Popen([CTL, "--server", f"127.0.0.1:{self.broker.admin_port}",
                                        *words], stdout=subprocess.PIPE, stderr=subprocess.PIPE,
                                       text=True)
            self.addCleanup(process.communicate)
            self.addCleanup(process.kill)
            return process
        connects = self.broker.metric("quorate_connects_total")
        trace = started("trace", "tail", "--topic", "seen/#", "--timeout", "60s")

        def watched():
            """Its entries. On a busy machine a watch can end before the first message."""
            watch = started("topic", "tree", "seen", "--watch", "2s", "-o", "json")
            self.assertIn("watching for 2s", watch.stderr.readline())

            def both_have_printed():
                self.reply("topic", "publish", "seen/1", "live")
                return watch.poll() is not None and select.select([trace.stdout], [], [], 0)[0]
            wait_until(both_have_printed, "the watch has ended and the trace has a line")
            return json.loads(watch.stdout.read())["entries"]
        self.assertEqual(wait_until(watched, "a watch sees it")[0]["live"]["text"], "live")
        self.assertTrue(any("$admin" in line and "seen/1" in line for line in trace.stdout))
        for noun in ("client", "session"):
            self.assertNotIn("$admin", ctl(self.broker, noun, "list")[1])
        self.assertEqual(self.broker.metric("quorate_connects_total"), connects)

    def test_a_connector_forwards_it(self):
        server = Webhook().start()
        self.addCleanup(server.stop)
        code, _, err = ctl(self.broker, "connector", "put", "-", given=json.dumps(
            {"connectors": {"hook": {"from": ["hook/#"], "queue": {"bytes": "16MiB"},
                                     "http": {"url": server.url}}}}))
        self.assertEqual(code, OK, err)
        self.reply("topic", "publish", "hook/1", "text")
        record, = server.await_records(1)
        self.assertEqual((record["client_id"], record["payload"]), ("$admin", "text"))

    def test_publishing_is_for_admins_and_audited_without_the_payload(self):
        for role, expected in (("read", DENIED), ("operate", DENIED), ("admin", OK)):
            token = self.reply("token", "issue", f"{role}er", "--role", role)["token"]
            wait_until(lambda: ctl(self.broker, "topic", "search", "x", token=token)[0] == OK,
                       f"{role} may search")
            self.assertEqual(ctl(self.broker, "topic", "publish", "audited", "confidential",
                                 "--retain", token=token)[0], expected)
            self.assertEqual(call(self.broker, "UserPut", token, name="by-role", password="p",
                                  dry_run=True)[0], expected)
        line = wait_until(lambda: next((each for each in audit_lines(self.broker, "topic publish")
                                        if each.get("who") == "token adminer"), None), "the audit")
        self.assertEqual((line["on"], line["after"], line["result"]),
                         ("audited", "12 bytes, QoS 1, retained", "done"))
        self.assertNotIn("confidential", self.broker.output())

    def test_bad_user_fields_are_refused_and_the_password_is_shown_nowhere(self):
        for request, cause in (({"name": "eve:hunter2"}, "without colons"),
                               ({"name": "eve\nroot"}, "control characters"),
                               ({"name": "#token"}, "must not start with"),
                               ({"name": ""}, "expected a user name"),
                               ({"name": "eve", "groups": "a\nroot:hunter2"}, "group names"),
                               ({"name": "eve", "line": "eve:hunter2"}, "either `line`"),
                               ({"name": "eve", "password": ""}, "a new user needs a password")):
            code, _, err = call(self.broker, "UserPut", **{"password": "hunter2", **request})
            self.assertEqual(code, USAGE, err)
            self.assertIn(cause, err)
            self.assertNotIn("hunter2", err)
        self.assertNotIn("eve", ctl(self.broker, "user", "list")[1])
        self.assertEqual(call(self.broker, "UserPut", name="eve", password="hunter2",
                              groups="ops")[0], OK)
        wait_until(lambda: any(each.get("after") == "a user in ops, with a new password"
                               for each in audit_lines(self.broker, "user put")), "the audit")
        self.assertNotIn("hunter2",
                         self.broker.output() + json.dumps(audit_lines(self.broker, "user put")))


@quorate_only
class RetainedLimit(unittest.TestCase):
    def test_a_retained_message_above_its_size_limit_is_refused(self):
        broker = FileBroker({"mqtt.retained_max_bytes": "1KiB"})
        self.addCleanup(broker.stop)
        code, _, err = ctl(broker.start(), "topic", "publish", "a", "x" * 1025, "--retain")
        self.assertEqual(code, USAGE, err)
        self.assertIn("mqtt.retained_max_bytes", err)


if __name__ == "__main__":
    unittest.main()
