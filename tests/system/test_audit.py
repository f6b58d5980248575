#!/usr/bin/python3
"""The audit log: what stands in it, what does not, and that a change shows."""

import json
import os
import subprocess
import unittest

from lib.case import quorate_only
from lib.file_broker import FileBroker
from lib.nodes import CTL
from lib.users import UsersCase, ctl, hashed

RULES = "rules:\n  - {allow: all, topic: \"open/#\"}\n"


def verified(*files):
    """(exit code, what was found or what is wrong)"""
    done = subprocess.run([CTL, "-o", "json", "audit", "verify", *files], capture_output=True,
                          text=True, timeout=60, check=False)
    return done.returncode, json.loads(done.stdout) if done.stdout else done.stderr


@quorate_only
class AuditLog(UsersCase):
    def path(self, broker, name="audit.log"):
        return os.path.join(broker.data_dir, name)

    def lines(self, broker, name="audit.log"):
        with open(self.path(broker, name), encoding="ascii") as log:
            return [json.loads(line) for line in log if line.endswith("\n")]

    def await_line(self, broker, name="audit.log", **wanted):
        def found():
            return next((line for line in self.lines(broker, name)
                         if all(line.get(key) == value for key, value in wanted.items())), None)
        return self.wait_for(found, lambda: f"{wanted} in {self.lines(broker, name)}")

    def await_clients_line(self, broker, **wanted):
        return self.await_line(broker, "audit-clients.log", **wanted)

    def test_who_did_what_stands_there_with_before_and_after_and_without_secrets(self):
        broker = self.start(hashed("alice", "CANARY-a"), {"auth.cluster_users": True})
        carol = hashed("carol", "CANARY-c").strip()
        self.assertEqual(ctl(broker, "user", "put", given=carol + "\n")[0], 0)
        self.assertEqual(ctl(broker, "user", "put", given=carol + ":ops\n")[0], 0)
        self.assertEqual(ctl(broker, "user", "remove", "nobody")[0], 3)
        line = self.await_line(broker, act="user put", after="a user in ops")
        self.assertEqual((line["on"], line["before"], line["who"], line["result"]),
                         ("carol", "a user", "loopback", "done"))
        self.assertIn("127.0.0.1", line["from"])
        self.assertNotEqual(self.await_line(broker, act="user remove")["result"], "done")
        self.assertEqual(self.code(broker, "alice", "CANARY-wrong", client_id="c"), 0x86)
        line = self.await_clients_line(broker, act="connect", on="alice")
        self.assertEqual((line["client"], line["result"]), ("c", "refused: wrong password"))
        broker.reload(mqtt__max_topic_levels=7)
        self.await_line(broker, act="reload", on="mqtt.max_topic_levels", result="done")
        self.await_line(broker, act="option", on="mqtt.max_topic_levels", before="64", after="7")
        self.assertFalse([each for each in self.lines(broker) if each["act"] == "connect"])
        text = "".join(json.dumps(self.lines(broker, name))
                       for name in ("audit.log", "audit-clients.log"))
        self.assertNotIn("CANARY", text)
        self.assertNotIn(carol.split("$")[-1], text)
        self.assertEqual(os.stat(self.path(broker)).st_mode & 0o077, 0)

    def test_a_denial_is_told_once_and_what_follows_is_counted(self):
        broker = FileBroker({"auth.acl": "acl.yaml", "audit.client_rate": "10/s"})
        self.addCleanup(broker.stop)
        broker.write_file("acl.yaml", RULES)
        broker.start()
        client = self.attempt(broker, client_id="c")
        for _ in range(20):
            self.assertEqual(client.publish("shut", b"x", qos=1).code, 0x87)
        self.assertEqual(client.subscribe("shut/#").codes, [0x87])
        line = self.await_clients_line(broker, act="publish")
        self.assertEqual((line["client"], line["on"], line["result"]),
                         ("c", "shut", "denied by access rules"))
        self.assertEqual(self.await_clients_line(broker, act="subscribe",
                                                 on="shut/#")["held_back"], 19)
        self.assertEqual(broker.metric("quorate_audit_held_back_total"), 19)
        self.assertEqual(broker.metric("quorate_audit_failing"), 0)

    def test_the_chain_goes_through_kills_and_a_change_shows(self):
        broker = self.start(hashed("alice", "a"))
        self.await_line(broker, act="start")
        broker.restart_after_kill()
        self.wait_for(lambda: len(self.lines(broker)) >= 2, "the second start")
        self.assertEqual(broker.terminate(), 0)
        self.assertEqual([line["act"] for line in self.lines(broker)], ["start", "start", "stop"])
        code, found = verified(self.path(broker))
        self.assertEqual((code, found["lines"], found["last"]), (0, 3, 3))
        with open(self.path(broker), encoding="ascii") as log:
            text = log.read()
        forged = os.path.join(broker.home, "forged")
        for wrong in (text.replace("start", "stare", 1), text.split("\n", 2)[0] + "\n" +
                      text.split("\n", 2)[2]):
            with open(forged, "w", encoding="ascii") as out:
                out.write(wrong)
            code, complaint = verified(forged)
            self.assertEqual(code, 1)
            self.assertIn("forged:2: ", complaint)


if __name__ == "__main__":
    unittest.main()
