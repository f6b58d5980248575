#!/usr/bin/python3
"""Subscriptions that lose their right, on one node."""

import glob
import json
import subprocess
import unittest

from lib.case import quorate_only
from lib.connectors import Standalone
from lib.file_broker import FileBroker
from lib.suspension_cases import (HookCase, HookCases, LapseCases, RuleCases, SuspensionCase,
                                  numbers, send_all, texts)
from lib.wait import wait_until
from lib.waiting_cases import DROPPED


class Rules(RuleCases, SuspensionCase):
    pass


class Lapse(LapseCases, SuspensionCase):
    pass


class Hook(HookCases, HookCase):
    pass


class EmqxHook(HookCase):
    """It is asked about filters, and not about messages."""

    @classmethod
    def prepare(cls, node):
        super().prepare(node)
        del node.options["auth.hook.superuser_url"]
        body = json.dumps('{"name": "${username}"}')  # quoted, or it would be read as a mapping
        node.options.update({"auth.hook.format": "emqx", "auth.hook.body": body,
                             "auth.hook.acl_body": body.replace("username", "topic")})
        cls.store.answer = lambda request: (request.path == "/acl" and cls.store.status) or 204

    test_a_spell_of_403_costs_no_backlog = HookCases.test_a_spell_of_403_costs_no_backlog
    test_a_404_of_a_proxy_denies_nothing = HookCases.test_a_404_of_a_proxy_denies_nothing


class Restarts(SuspensionCase):
    own = True

    def put_acl(self, *first):
        """Without a clean-up, since the node is replaced."""
        self.told("acl", "put", "rules", given=f"rules: {[*first, {'allow': 'all'}]}")

    def test_a_suspension_survives_a_kill_and_a_backup(self):
        reader = self.subscribed()
        self.deny()
        self.send(numbers(40))
        self.assert_only_others_pass(reader)
        reader.disconnect()
        self.nodes[0].restart_after_kill()
        self.send(numbers(10, 40))
        self.told("backup", "create", "--to", self.folder)
        restored = Standalone(1, self.options)
        self.addCleanup(restored.stop)
        self.prepare(restored)
        subprocess.run([*restored.command(), "--restore", glob.glob(self.folder + "/*")[0]],
                       cwd=restored.home, capture_output=True, check=True)
        self.nodes = [restored.start()]
        reader = self.reader()
        self.assert_only_others_pass(reader)
        self.allow()
        self.assertEqual(texts(reader.messages(50)), numbers(50))


@quorate_only
class MosquittoAcl(unittest.TestCase):
    """Such a file accepts every subscription, and denies only messages."""

    def setUp(self):
        self.broker = FileBroker({"auth.acl": "acl", "log.level": "info"})
        self.addCleanup(self.broker.stop)
        self.write_rules("a/open", "a/end")
        self.broker.start()
        self.reader, self.writer = self.broker.client(), self.broker.client()
        self.addCleanup(self.reader.close)
        self.addCleanup(self.writer.close)
        self.reader.connect("reader", clean=False, props={"session_expiry": 600})
        self.reader.subscribe("a/#", "other", qos=1)
        self.writer.connect("writer")

    def write_rules(self, *readable):
        with open(f"{self.broker.home}/acl", "w", encoding="utf-8") as out:
            out.write("topic write #\n")
            out.writelines(f"topic read {each}\n" for each in ("other", *readable))

    def reload(self, *readable):
        self.write_rules(*readable)
        self.broker.hang_up()

    def test_a_steady_denial_piles_nothing_up_and_a_mistake_loses_nothing(self):
        for mistake, passes in ((), "other"), (("a/end",), "a/end"):
            send_all(self.writer, "a/closed", numbers(10))
            self.writer.publish("a/end", "end", qos=1)
            self.assertEqual(self.reader.until("end"), [])
            self.reload(*mistake)
            send_all(self.writer, "a/open", numbers(30))
            self.writer.publish(passes, "end", qos=1)
            self.assertEqual(self.reader.until("end"), [])
            self.reload("a/open", "a/end")
            self.assertEqual(texts(self.reader.messages(30)), numbers(30))
        wait_until(lambda: self.broker.metric(DROPPED, reason="denied") == 20, "they are counted")


if __name__ == "__main__":
    unittest.main()
