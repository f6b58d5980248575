#!/usr/bin/python3
"""Declared queues, commands and delayed messages on one node."""

import glob
import json
import subprocess
import time
import unittest
from datetime import datetime

from lib.connectors import Standalone
from lib.shared_rights_cases import RightsCase
from lib.tenants import add_users
from lib.wait import wait_until
from lib.waiting_cases import (OVER_QUOTA, CommandCases, DelayedCases, HookCases, QueueCases,
                               WaitingCase)


class OneNode(QueueCases, CommandCases, DelayedCases, WaitingCase):
    pass


class Hook(HookCases, RightsCase):
    pass


class Restarts(WaitingCase):
    own = True

    def leave_work(self):
        """A worker holds a job, a command waits for its device, and two messages for their time."""
        self.create()
        self.feed("held", "queued")
        self.listener(self.share, props={"receive_maximum": 1}).next_publish()
        reader = self.durable(None, "reader")
        reader.subscribe(f"{self.name}/receipts", "late/#", qos=2)
        reader.disconnect()
        self.durable(None, "pump").disconnect()
        self.assertEqual(self.command("pump")[0], 200)
        self.post(topic=f"{self.name}/later", delay=3600)
        self.due_at = datetime.fromisoformat(self.delayed()[0]["due_at"])
        self.post(topic="late/1", payload="due", delay=3)
        return time.monotonic() + 3

    def check_work(self):
        reader = self.durable(None, "reader")
        self.assertEqual(reader.message().payload, b"due")
        self.assertEqual(sorted(self.texts(self.listener(self.share).messages(2))),
                         ["held", "queued"])
        self.assertEqual(self.durable(None, "pump").message().payload, b"now")
        self.assertEqual(self.outcome(reader), "delivered")
        # Its time has passed while the node was down.
        later, = self.delayed()
        self.assertLess(abs(datetime.fromisoformat(later["due_at"]) - self.due_at).seconds, 2)
        self.assertTrue(self.queue()["ready"])

    def test_all_three_survive_a_kill(self):
        due = self.leave_work()
        self.nodes[0].kill()
        wait_until(lambda: time.monotonic() > due, "a message is due")
        self.nodes[0].start()
        self.check_work()

    def test_a_backup_holds_all_three(self):
        due = self.leave_work()
        self.told("backup", "create", "--to", self.folder)
        restored = Standalone(1, self.options)
        self.addCleanup(restored.stop)
        self.prepare(restored)
        subprocess.run([*restored.command(), "--restore", glob.glob(self.folder + "/*")[0]],
                       cwd=restored.home, capture_output=True, check=True)
        wait_until(lambda: time.monotonic() > due, "a message is due")
        self.nodes = [restored.start()]
        self.check_work()

    def test_a_command_to_a_clean_session_ends_with_its_node(self):
        reader = self.durable(None, "reader")
        reader.subscribe(f"{self.name}/receipts", qos=2)
        device = self.client(None, "pump")
        self.command("pump")
        device.next_publish()
        self.nodes[0].restart_after_kill()
        self.assertEqual(self.outcome(self.durable(None, "reader")), "dropped session_ended")


class Defaults(WaitingCase):
    options = {"mqtt.delayed_publish": False}

    @staticmethod
    def populate(nodes):
        add_users(nodes, None, "backend")

    def test_without_the_option_the_prefix_is_an_ordinary_topic(self):
        reader = self.listener("$delayed/#", "$command/#")
        for topic in "$delayed/3600/a", "$command/a":
            reader.publish(topic, qos=1)
            self.assertEqual(reader.message().topic, topic)
        status, body = self.post(topic="a", delay=1)
        self.assertEqual(status, 400)
        self.assertIn("mqtt.delayed_publish", body["error"])

    def test_neither_a_missing_acl_nor_an_old_rule_allows_commands(self):
        self.client(None, "pump")
        for rules in None, [{"allow": "all"}]:
            if rules:
                self.told("acl", "put", "rules", given=json.dumps({"rules": rules}))
            self.assertEqual(self.command("pump")[0], 403)


class Limits(WaitingCase):
    options = {"mqtt.max_delayed_messages": 50, "mqtt.delayed_rate": 20}

    def test_a_full_quota_refuses_and_what_is_due_is_paced(self):
        reader, writer, accepted = self.listener("a"), self.client(None), []

        def refused():
            began = time.monotonic()
            code = writer.publish("$delayed/4/a", qos=1).code
            accepted.extend([began] if code == 0 else [])
            return code == OVER_QUOTA
        for _ in range(50):
            self.assertFalse(refused())
        wait_until(refused, "the quota is full")
        wait_until(lambda: "delayed_messages_full" in self.nodes[0].output(), "it is logged")
        reader.messages(len(accepted), timeout=30)
        self.assertGreater(time.monotonic() - accepted[0], 4 + 1)
        wait_until(lambda: not refused(), "there is room again")


if __name__ == "__main__":
    unittest.main()
