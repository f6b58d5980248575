#!/usr/bin/python3
"""Tombstones and marks of tenants on one node, through a restore and through an upgrade."""

import glob
import json
import pathlib
import subprocess
import tempfile
import unittest

from lib.broker import Broker
from lib.case import quorate_only
from lib.feature_level import CURRENT_LEVEL, FLOOR_LEVEL
from lib.tenant_removal_cases import CONFLICT, DENIED, MarkCases, RemovalCase, TombstoneCases
from lib.tenants import USERS, TenantClients, create_tenant, told, user_line
from lib.users import ctl
from lib.wait import wait_until


class OneNode(TombstoneCases, MarkCases, RemovalCase):
    pass


@quorate_only
class OwnBroker(TenantClients, unittest.TestCase):
    def start(self, options=None):
        self.folder = self.enterContext(tempfile.TemporaryDirectory())
        broker = Broker({**USERS, **(options or {})})
        self.addCleanup(broker.stop)
        self.nodes = [broker.start()]
        return broker

    def test_a_restart_and_a_backup_keep_the_tombstone(self):
        broker = self.start()
        self.assertEqual(ctl(broker, "tenant", "create", "acme")[2], "")
        told(broker, "tenant", "remove", "acme", "--yes")
        wait_until(lambda: ctl(broker, "tenant", "show", "acme", "--removed")[0] == 0, "it is gone")
        told(broker, "backup", "create", "--to", self.folder)
        broker.restart_after_kill()
        restored = Broker(USERS)
        self.addCleanup(restored.stop)
        subprocess.run([*restored.command(), "--restore", glob.glob(self.folder + "/*")[0]],
                       cwd=restored.home, capture_output=True, check=True)
        for node in broker, restored.start():
            self.nodes = [node]
            self.assertEqual(self.client(None).subscribe("tenants/acme/#").codes, [DENIED])
            self.assertEqual(ctl(node, "tenant", "create", "acme")[0], CONFLICT)
            told(node, "tenant", "create", "acme", "--reuse")

    def test_lines_and_listeners_that_name_a_tenant_keep_its_name_reserved(self):
        broker = Broker({**USERS, "auth.password_file": "lines"},
                        listener={"tcp": {"tenant": "door"}})
        self.addCleanup(broker.stop)
        broker.write_file("lines", user_line("old", "$tenant:acme") + user_line("old", "staff"))
        self.nodes = [broker.start()]
        for name, place in ("acme", "password file user old"), ("door", "listener tcp://"):
            told(broker, "tenant", "create", name)
            self.assertIn(place, ctl(broker, "tenant", "remove", name, "--yes")[2])
            wait_until(lambda gone=name: gone in told(broker, "tenant", "list", "--removed"), name)
            for words in ("create", name, "--reuse"), ("forget", name, "--yes"):
                code, _, said = ctl(broker, "tenant", *words)
                self.assertEqual((code, place in said), (CONFLICT, True), said)
        broker.write_file("lines", user_line("other"))
        told(broker, "config", "reload")
        told(broker, "tenant", "create", "acme", "--reuse")

    def test_a_line_whose_group_has_no_value_logs_nobody_in(self):
        groups = {"a": "$tenant:", "b": "staff,$login:", "c": "$client=", "whole": "staff"}
        broker = Broker({**USERS, "auth.password_file": "lines"})
        self.addCleanup(broker.stop)
        broker.write_file("lines", "".join(user_line(*each) for each in groups.items()))
        self.nodes = [broker.start()]
        self.assertEqual([self.attempt(name).connack.code for name in groups], [DENIED] * 3 + [0])
        wait_until(lambda: "has no value" in broker.output(), "the cause is logged")

    def test_a_listener_with_an_empty_tenant_is_refused(self):
        broker = Broker(USERS, listener={"tcp": {"tenant": ""}})
        self.addCleanup(broker.stop)
        done = subprocess.run([*broker.command(), "--check-config"], cwd=broker.home,
                              capture_output=True, text=True, check=False)
        self.assertIn("the name of a tenant", done.stderr)

    def test_the_upgrade_ends_a_waiting_removal_and_is_no_conflict_for_apply(self):
        broker = self.start({"cluster.feature_level": FLOOR_LEVEL})

        def apply(**keys):
            pathlib.Path(self.folder, "tenants.json").write_text(
                json.dumps({"tenants": [{"name": "bolt", **keys}]}), encoding="utf-8")
            return ctl(broker, "apply", "-f", self.folder)
        self.assertEqual(apply()[0], 0)
        self.assertIn("feature level 18", apply(open=True)[2])
        create_tenant(self.nodes, "acme")
        told(broker, "queue", "create", "all", "#")
        self.client("acme").publish("secret", qos=1)
        self.assertIn("is being removed",
                      told(broker, "tenant", "remove", "acme", "--delete-data", "--yes"))
        self.assertIn("$share/all/#", told(broker, "tenant", "show", "acme"))
        broker.options["cluster.feature_level"] = CURRENT_LEVEL
        broker.restart_after_kill()
        wait_until(lambda: ctl(broker, "tenant", "show", "acme", "--removed")[0] == 0,
                   "its tombstone", 60)
        wait_until(lambda: " open" in told(broker, "tenant", "list"), "the mark")
        code, _, said = apply(max_sessions=5)
        self.assertEqual((code, "stays open" in said), (0, True), said)
        worker = self.client(None)
        worker.subscribe("$share/all/#", qos=1)
        self.client(None).publish("end", b"the end", qos=1)
        self.assertEqual(worker.until(b"the end"), [])


if __name__ == "__main__":
    unittest.main()
