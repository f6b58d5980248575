#!/usr/bin/python3
"""Queues outside tenants store a tenant's messages only with a grant: on three nodes."""

import unittest

from lib.wait import wait_until
from lib.wall_cases import WallCase, WallCases


class ThreeNodes(WallCases, WallCase):
    count = 3
    options = {"shared.spread_rate": 20}

    def test_a_spread_group_gives_a_tenants_messages_only_to_members_with_its_grant(self):
        self.grant("acme")
        for at in range(5):
            self.subscriber("plain", self.share, client_id=f"{self.name}-{at}", node=at)
        writer = self.client("plain")

        def spread():
            for _ in range(20):
                writer.publish(self.outside, b"load", qos=1)
            return any("shared_group_spread" in line and self.share[7:] in line
                       for node in self.nodes for line in node.lines)
        backend = self.subscriber("backend", self.share)
        wait_until(spread, "the group is spread")
        denied, payloads = self.denied(), [str(at) for at in range(30)]
        self.send("bolt", "foreign")
        self.send("acme", *payloads)
        got = []
        while len(got) < len(payloads):
            if (payload := backend.message().payload) != b"load":
                got.append(payload.decode())
        self.assertCountEqual(got, payloads)
        self.assertEqual(self.denied(), denied)


if __name__ == "__main__":
    unittest.main()
