#!/usr/bin/python3
"""What quoratectl shows of clients and topics, whichever node they and it are connected to."""

import json
import unittest

from lib.cluster_case import ClusterCase
from lib.wait import wait_until

OK, FAILURE, USAGE, NOT_FOUND = range(4)
ADMINISTRATIVE = 0x98


class Clients(ClusterCase):
    own = True
    options = {"cluster.shards": 4}

    def asked(self, node, *arguments):
        code, out, err = node.ctl("-o", "json", *arguments)
        self.assertEqual((code, err), (OK, ""))
        return json.loads(out)

    def test_a_list_has_every_client_of_every_node_once_page_by_page(self):
        names = {self.new_id(): None for _ in range(9)}
        for at, name in enumerate(names):
            names[name] = self.raw(self.nodes[at % 3], version=5 if at % 2 else 4)
            names[name].connect(name)
        listed = self.asked(self.nodes[1], "client", "list", "--client", "*")["clients"]
        told = [each["client_id"] for each in listed if each["client_id"] in names]
        self.assertEqual(sorted(told), sorted(names))
        by_name = {each["client_id"]: each for each in listed}
        for at, name in enumerate(names):
            each = by_name[name]
            self.assertEqual((each["node"], each["protocol"]),
                             (at % 3 + 1, "5.0" if at % 2 else "3.1.1"))
            self.assertRegex(each["address"], r"^127\.0\.0\.1:\d+$")
            self.assertRegex(each["connected_at"], r"^20\d\d-\d\d-\d\dT\d\d:\d\d:\d\dZ$")
        paged, after = [], ()
        while True:
            page = self.asked(self.nodes[2], "client", "list", "--limit", "2", *after)
            self.assertLessEqual(len(page["clients"]), 2)
            paged += [each["client_id"] for each in page["clients"]]
            if not page["next"]:
                break
            after = ("--after", page["next"])
        self.assertEqual(sorted(paged), sorted(each["client_id"] for each in listed))
        only = self.asked(self.nodes[0], "client", "list", "--protocol", "3.1.1", "--node", "n1")
        self.assertEqual({each["client_id"] for each in only["clients"]},
                         {name for at, name in enumerate(names) if at % 2 == 0 and at % 3 == 0})
        table = self.nodes[0].ctl("client", "list", "--no-headers", "--client", told[0])[1]
        self.assertEqual(len(table.splitlines()), 1)
        self.assertTrue(table.startswith(told[0]))
        self.assertEqual(self.nodes[0].ctl("client", "list", "--after", "x")[0], USAGE)

    def test_a_durable_session_shows_its_subscriptions_and_queue_connected_or_not(self):
        name, topic = self.new_id("meter"), self.topic()
        reader = self.durable(self.nodes[0], name)
        reader.subscribe(topic, qos=1)
        shown = self.asked(self.nodes[2], "client", "show", name)["client"]
        self.assertEqual((shown["node"], shown["durable"], shown["queued"]), (1, True, 0))
        self.assertEqual(shown["subscribed"], [{"filter": topic, "qos": 1}])
        reader.disconnect()
        writer = self.client(self.nodes[1])
        for number in range(3):
            self.assertEqual(writer.publish(topic, str(number), 1).code, 0)
        shown = wait_until(
            lambda: (found := self.asked(self.nodes[2], "client", "show", name)["client"])
            ["node"] == 0 and found, "it is away")
        self.assertEqual((shown["queued"], shown["subscriptions"]), (3, 1))
        self.assertIn(f"{topic} (QoS 1)", self.nodes[1].ctl("client", "show", name)[1])
        self.assertEqual(self.nodes[1].ctl("client", "show", "nobody")[0], NOT_FOUND)

    def test_a_client_is_disconnected_from_any_node_and_told_why(self):
        name = self.new_id()
        victim = self.raw(self.nodes[2])
        victim.connect(name)
        code, out, err = self.nodes[0].ctl("client", "disconnect", name)
        self.assertEqual((code, out, err), (OK, f"disconnected {name} from node n3\n", ""))
        self.assertEqual(victim.wait_closed().code, ADMINISTRATIVE)
        self.assertEqual(self.nodes[0].ctl("client", "disconnect", name)[0], NOT_FOUND)

    def test_a_topic_is_explained_with_every_route_and_subscriber_of_a_message(self):
        base = self.topic()
        topic = f"{base}/t"
        live, away, member = self.new_id("live"), self.new_id("away"), self.new_id("member")
        reader = self.raw(self.nodes[0])
        reader.connect(live)
        reader.subscribe(f"{base}/+", qos=1)
        durable = self.durable(self.nodes[1], away)
        durable.subscribe(topic, qos=2)
        durable.disconnect()
        shared = self.raw(self.nodes[2])
        shared.connect(member)
        shared.subscribe(f"$share/g/{base}/#", qos=1)
        self.client(self.nodes[1]).publish(topic, "kept", 1, retain=True)
        for node in self.nodes:
            told = self.asked(node, "topic", "explain", topic)
            self.assertTrue(told["retained"])
            self.assertEqual((told["retained_bytes"], told["missing"]), (4, []))
            self.assertEqual(sorted(told["replicas"]), [1, 2, 3])
            self.assertIn(told["owner"], told["replicas"])
            found = {each["client_id"]: each for each in told["subscribers"]}
            self.assertEqual(sorted(found), sorted([live, away]))
            self.assertEqual((found[live]["node"], found[live]["filter"], found[live]["qos"]),
                             (1, f"{base}/+", 1))
            self.assertEqual((found[away]["node"], found[away]["durable"]), (0, True))
            self.assertEqual([each["name"] for each in told["groups"]], [f"g/{base}/#"])
            routes = {each["to"]: each["node"] for each in told["routes"]}
            self.assertEqual(routes["node-1"], 1)
            self.assertIn(f"$share/g/{base}/#", routes)
            self.assertEqual(len([to for to in routes if to.startswith("shard-")]), 1)
        self.assertIsNone(told["access"])
        out = self.nodes[0].ctl("topic", "explain", topic, "user=alice")[1]
        self.assertRegex(out, r"access +allowed +allowed: no ACL rules are configured")
        self.assertEqual(self.nodes[0].ctl("topic", "explain", "a/+")[0], USAGE)


if __name__ == "__main__":
    unittest.main()
