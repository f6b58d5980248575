#!/usr/bin/python3
"""Queues outside tenants store a tenant's messages only with a grant: on one node."""

import glob
import json
import subprocess
import tempfile
import unittest

from lib.broker import Broker
from lib.case import quorate_only
from lib.tenants import USERS, TenantClients, add_users, create_tenant, told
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
        self.put_rules(True)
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
        return [json.loads(told(self.nodes[0], "-o", "json", "session", "show", user))["queued"]
                for user in ("backend", "plain")]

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

    def test_a_lost_grant_ends_with_its_suspension(self):
        self.start({"auth.suspend_for": "2s"})
        self.put_rules(False)
        device = self.client("acme")
        self.assertEqual(device.publish("status", b"x", qos=1).code, 0)
        wait_until(lambda: device.publish("status", b"x", qos=1).code == 0x10,
                   "no subscriber matches")


if __name__ == "__main__":
    unittest.main()
