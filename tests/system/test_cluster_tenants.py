#!/usr/bin/python3
"""Tenants on three nodes, also while one of them fails."""

import json
import unittest

from lib.case import quorate_only
from lib.feature_level import FLOOR_LEVEL
from lib.nodes import Nodes
from lib.tenant_cases import OVER_QUOTA, IsolationCases, ManagementCases, QuotaCases, TenantCase
from lib.tenants import USERS, TenantClients, create_tenant, told
from lib.users import ctl
from lib.wait import wait_until


class ThreeNodes(IsolationCases, QuotaCases, ManagementCases, TenantCase):
    count = 3


@quorate_only
class Failures(TenantClients, unittest.TestCase):
    def start(self, count, options=None):
        self.nodes = Nodes(count, {**USERS, "cluster.shards": 8, "node.workers": 1,
                                   **(options or {})})
        self.addCleanup(self.nodes.stop)
        self.nodes.start()

    def test_another_node_finishes_a_removal_whose_node_has_died(self):
        self.start(3, {"cluster.feature_level": FLOOR_LEVEL})
        create_tenant(self.nodes, "acme")
        self.client("acme").publish("kept", b"x", qos=1, retain=True)
        # Without tombstones, its queue holds the removal up until the node is dead.
        outsider = self.durable(None, "collector")
        outsider.subscribe("#", qos=1)
        outsider.disconnect()
        self.durable("acme", "pump").publish("secret", qos=1)
        told(self.nodes[0], "tenant", "remove", "acme", "--delete-data", "--yes")
        status = json.loads(told(self.nodes[0], "-o", "json", "cluster", "status"))
        listed = json.loads(told(self.nodes[0], "-o", "json", "node", "list"))["nodes"]
        name = next(each["name"] for each in listed if each["id"] == status["meta_leader"])
        dead = self.nodes[int(name[1:]) - 1]
        dead.kill()
        left = self.nodes.others(dead)[0]
        wait_until(lambda: ctl(left, "session", "delete", "collector", "--yes")[0] in (0, 3),
                   "the queue is gone", 60)
        wait_until(lambda: ctl(left, "tenant", "create", "acme")[0] == 0,
                   lambda: f"the name is free: {ctl(left, 'tenant', 'show', 'acme')}", 60)

    def test_quotas_count_the_shards_that_a_node_has_no_replica_of(self):
        self.start(4)
        create_tenant(self.nodes, "acme", "--max-sessions", "24", "--max-retained", "24")
        for at in range(24):
            device = self.durable("acme", f"c{at}", node=at)
            self.assertLess(device.publish(f"r/{at}", b"x", qos=1, retain=True).code, 0x80)

        def counted(node):
            use = json.loads(told(node, "-o", "json", "tenant", "show", "acme"))["tenant"]["usage"]
            return (use["connections"], use["sessions"], use["retained"]) == (24, 24, 24)
        wait_until(lambda: all(map(counted, self.nodes)), "every node has the sums")
        for at in range(4):
            self.assertEqual(self.attempt("acme", "new", node=at).connack.code, OVER_QUOTA)
            self.assertEqual(device.publish(f"n/{at}", b"x", qos=1, retain=True).code, OVER_QUOTA)


if __name__ == "__main__":
    unittest.main()
