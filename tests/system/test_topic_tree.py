#!/usr/bin/python3
"""`quoratectl topic tree` on one node."""

import csv
import io
import json
import os
import secrets
import subprocess
import unittest

from lib import mqtt_wire as wire
from lib.broker import BINARY
from lib.case import quorate_only
from lib.ctl_case import DENIED, OK, USAGE
from lib.file_broker import FileBroker
from lib.topic_tree_cases import OPTIONS, TreeCases
from lib.users import ctl
from lib.wait import wait_until


@quorate_only
class OneNode(TreeCases, unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        broker = FileBroker({**OPTIONS, "auth.acl": "acl"})
        cls.addClassCleanup(broker.stop)
        broker.write_file("acl",
                          "topic readwrite #\ntopic readwrite $own/#\ntopic deny plain/denied\n")
        cls.nodes = [broker.start()]

    def test_previews_are_bounded_and_hostile_text_stays_text(self):
        self.retain({"text/long": "x" + "é" * 5000, "text/binary": b"\xff\x00",
                     "text/a\u202eb": "=1+1", "text/lines": "\x1b[2Ja\nb"})
        value = self.topics("text")["text/long"]["retained"]
        self.assertEqual((value["bytes"], value["qos"], value["text"]), (10001, 1, "x" + "é" * 127))
        table = self.printed("text")
        self.assertEqual(len(table.splitlines()), 5, table)
        for shown in ("text/a\\u202eb", "\\x1b[2Ja\\nb", "(binary)", "é..."):
            self.assertIn(shown, table)
        rows = list(csv.DictReader(io.StringIO(self.printed("text", "-o", "csv"))))
        self.assertEqual((len(rows), rows[0]["VALUE"], rows[0]["BYTES"]), (4, "'=1+1", "4"))

    def test_bad_arguments_are_usage_errors(self):
        for words in (("a/#",), ("--after", "zz"), ("--watch", "1s", "--limit", "1")):
            self.assertEqual(ctl(self.nodes[0], "topic", "tree", *words)[0], USAGE, words)

    def test_a_watch_has_other_topics_too_but_not_what_was_refused(self):
        writer = self.writer(version=4)

        def publish():
            for topic, payload in (("plain/a/b", "1"), ("plain/a/b", "2"), ("plain/denied", "3")):
                writer.publish(topic, payload)
        found = self.watched("plain", publish)
        self.assertEqual(list(found), ["plain/a", "plain/a/b"])
        self.assertEqual(found["plain/a/b"]["live"]["text"], "2")

    def test_a_level_longer_than_a_page_is_listed_whole(self):
        writer, names = self.writer(), [f"wide/{at:04}" for at in range(1200)]
        writer.send(b"".join(wire.publish(name, "v", retain=True) for name in names))
        wait_until(lambda: self.printed("wide", "-o", "name").split() == names, "all are listed")


@quorate_only
class Roles(unittest.TestCase):
    def test_payloads_are_for_the_role_admin_and_are_audited(self):
        tokens = {role: secrets.token_hex(32) for role in ("read", "operate", "admin")}
        broker = FileBroker({"admin.tokens_file": "tokens"})
        self.addCleanup(broker.stop)
        broker.write_file("tokens", "".join(
            subprocess.run([BINARY, "--hash-token", role, "--role", role], input=token, text=True,
                           capture_output=True, check=True).stdout
            for role, token in tokens.items()))
        with broker.start().client() as client:
            client.connect("c")
            client.publish("a/b", "secret", qos=1, retain=True)

        def ask(role, *words):
            return ctl(broker, "topic", "tree", "a", "-o", "json", *words, token=tokens[role])
        self.assertEqual(ask("operate")[0], DENIED)
        self.assertEqual(ask("operate", "--watch", "1s")[0], DENIED)
        code, out, err = ask("read", "--no-payloads")
        self.assertEqual(code, OK, err)
        value = json.loads(out)["entries"][0]["retained"]
        self.assertEqual((value["bytes"], value["preview"], value["text"]), (6, "", ""))
        self.assertIn("secret", ask("admin", "--watch", "1s")[1])

        def done():
            with open(os.path.join(broker.data_dir, "audit.log"), encoding="ascii") as log:
                lines = [json.loads(line) for line in log if line.endswith("\n")]
            return [(line["act"], line.get("on")) for line in lines
                    if line["act"].startswith("topic") and line["result"] == "done"]
        wait_until(lambda: done() == [("topic tree --watch", "a"), ("topic tree", "a")], done)


if __name__ == "__main__":
    unittest.main()
