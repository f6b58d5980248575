#!/usr/bin/python3
"""Queues outside tenants store a tenant's messages only with a grant: on one node."""

import glob
import json
import pathlib
import subprocess
import tempfile
import unittest

from lib.broker import Broker
from lib.case import quorate_only
from lib.feature_level import CURRENT_LEVEL, FLOOR_LEVEL, level_of_cluster
from lib.tenants import USERS, TenantClients, add_users, create_tenant, told
from lib.users import CTL, ctl
from lib.wait import wait_until
from lib.wall_cases import WallCase, WallCases


class OneNode(WallCases, WallCase):
    pass


@quorate_only
class OwnBroker(TenantClients, unittest.TestCase):
    def start(self, options=None):
        """The sessions `backend` and `plain` subscribe before the tenant exists."""
        broker = Broker({**USERS, **(options or {})})
        self.addCleanup(broker.stop)
        self.nodes = [broker.start()]
        add_users(self.nodes, None, "backend", "plain")
        self.put_rules("*")
        clients = [self.durable(user, user) for user in ("backend", "plain")]
        for client in clients:
            client.subscribe("#", qos=1)
        create_tenant(self.nodes, "acme")
        return clients

    def put_rules(self, grants):
        rules = [{"allow": "all", "user": "backend", "cross_tenant": grants},
                 {"allow": "all", "user": "plain"}, {"allow": "all", "tenant": "*"}]
        told(self.nodes[0], "acl", "put", "rules", given=json.dumps({"rules": rules}))

    def queued_after_a_message(self):
        self.client("acme").publish("status", b"x", qos=1)
        return self.queued()

    def queued(self):
        return [json.loads(told(self.nodes[0], "-o", "json", "session", "show", user))["queued"]
                for user in ("backend", "plain")]

    def backlog(self):
        listed = json.loads(told(self.nodes[0], "-o", "json", "queue", "declared"))
        return listed["queues"][0]["queued"]

    def test_a_restart_and_a_restore_keep_grants_that_are_older_than_the_tenant(self):
        for client in self.start():
            client.disconnect()
        folder = self.enterContext(tempfile.TemporaryDirectory())
        self.assertEqual(self.queued_after_a_message(), [1, 0])
        told(self.nodes[0], "backup", "create", "--to", folder)
        self.nodes[0].restart_after_kill()
        self.assertEqual(self.queued_after_a_message(), [2, 0])
        restored = Broker(USERS)
        self.addCleanup(restored.stop)
        subprocess.run([*restored.command(), "--restore", glob.glob(folder + "/*")[0]],
                       cwd=restored.home, capture_output=True, check=True)
        self.nodes = [restored.start()]
        self.assertEqual(self.queued_after_a_message(), [2, 0])

    def test_what_is_older_than_the_wall_goes_on_matching_until_it_is_said_again(self):
        clients = self.start({"cluster.feature_level": FLOOR_LEVEL})
        broker = self.nodes[0]
        told(broker, "queue", "create", "old", "#")
        self.assertIn("level 18", ctl(broker, "queue", "set", "old", "--no-cross-tenant")[2])
        for client in clients:
            client.disconnect()
        broker.terminate()
        broker.options = dict(USERS)
        broker.start()
        wait_until(lambda: level_of_cluster(CTL, broker) == CURRENT_LEVEL, "the new level")
        folder = self.enterContext(tempfile.TemporaryDirectory())
        wanted = pathlib.Path(folder, "queues.yaml")
        wanted.write_text("queues: [{name: old, filter: '#', max_age: 1h}]", encoding="utf-8")
        told(broker, "apply", "-f", str(wanted))
        self.assertEqual((self.queued_after_a_message(), self.backlog()), ([1, 1], 1))
        plain = self.durable("plain", "plain")
        plain.subscribe("#", qos=1)
        wait_until(lambda: self.queued()[1] == 0, "its delivery is denied")
        told(broker, "queue", "set", "old", "--no-cross-tenant")
        plain.disconnect()
        self.assertEqual((self.queued_after_a_message(), self.backlog()), ([2, 0], 1))
        self.assertEqual(len(self.durable("backend", "backend").messages(2)), 2)
        self.assertNotIn("session_grant_late", broker.output())

    def test_a_lost_grant_ends_with_its_suspension(self):
        self.start({"auth.suspend_for": "2s"})
        self.put_rules(False)
        device = self.client("acme")
        self.assertEqual(device.publish("status", b"x", qos=1).code, 0)
        wait_until(lambda: device.publish("status", b"x", qos=1).code == 0x10,
                   "no subscriber matches")


if __name__ == "__main__":
    unittest.main()
