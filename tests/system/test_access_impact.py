#!/usr/bin/python3
"""`acl put` and `acl remove` say which subscriptions they end, and end them."""

import unittest

from lib.broker import Broker
from lib.cluster_case import ClusterCase
from lib.users import ctl
from lib.wait import wait_until

KEPT_ONLY = 'rules: [{allow: all, topic: "kept/#"}]'
ALL = 'rules: [{allow: all, topic: "#"}]'


class Cases:
    """In a cluster, the clients are on another node than the one that is asked."""

    own = True
    options = {"cluster.shards": 4, "auth.suspend_for": "0s"}

    def test_a_dry_run_lists_the_subscriptions_that_would_end_and_changes_nothing(self):
        first, middle, last = self.nodes[0], self.nodes[len(self.nodes) // 2], self.nodes[-1]
        durable, memory = self.durable(middle, "durable"), self.client(last, "memory", 4)
        durable.subscribe("hello/#", "kept/a", qos=1)
        memory.subscribe("hello/a", "$share/g/hello/b", "kept/b", qos=1)
        self.client(first, "untouched").subscribe("kept/c", qos=1)

        def dry_run(rules):
            """The rows of a complete answer; a busy machine may answer "at least"."""
            def complete():
                code, out, err = ctl(first, "acl", "put", "a", "--dry-run", given=rules)
                self.assertEqual(code, 0, err)
                return "at least" not in err and (out, err)
            out, err = wait_until(complete, "all subscriptions are counted")
            self.assertIn("dry run: nothing was changed", err)
            return [line.split() for line in out.splitlines()]
        self.assertEqual(dry_run(KEPT_ONLY), [["CLIENT", "ID", "USER", "FILTER"],
                                              ["durable", "-", "hello/#"],
                                              ["memory", "-", "$share/g/hello/b"],
                                              ["memory", "-", "hello/a"]])
        self.assertEqual(dry_run(ALL), [])

        self.assertEqual(ctl(first, "-o", "name", "acl", "list"), (0, "", ""))
        writer = self.client(first, "writer")
        for topic in "hello/a", "hello/b":
            self.assertEqual(writer.publish(topic, b"x", qos=1).code, 0)
            self.assertEqual([durable.message().topic, memory.message().topic], [topic] * 2)

    def test_an_mqtt_3_client_that_loses_a_subscription_is_disconnected_and_can_return(self):
        first, last = self.nodes[0], self.nodes[-1]
        for name, clean in ("memory", True), ("durable", False):
            with self.subTest(session=name):
                topic = f"hello/{name}"
                client = self.client(last, name, 4, clean=clean)
                self.assertEqual(client.subscribe(topic, qos=1).codes, [1])
                code, _, err = ctl(first, "acl", "put", "a", given=KEPT_ONLY)
                self.assertEqual(code, 0, err)
                self.assertIsNone(client.wait_closed())

                client = self.client(last, name, 4, clean=clean)
                self.assertEqual(client.connack.session_present, not clean)
                self.assertEqual(client.subscribe(topic, qos=1).codes, [0x80])
                self.assertEqual(ctl(first, "acl", "remove", "a", "--open")[:2], (0, ""))
                self.assertEqual(client.subscribe(topic, qos=1).codes, [1])
                self.client(first, f"{name}-writer").publish(topic, b"back", qos=1)
                self.assertEqual(client.message().payload, b"back")
                client.disconnect()


class Standalone(Cases, ClusterCase):
    def setUp(self):
        broker = Broker(self.options)
        self.addCleanup(broker.stop)
        self.nodes = [broker.start()]


class Impact(Cases, ClusterCase):
    def subscriptions(self, client_id):
        listed = ctl(self.nodes[0], "-o", "jsonpath={.client.subscriptions}", "client", "show",
                     client_id)
        return int(listed[1])

    def test_the_count_of_a_dry_run_is_what_the_change_ends_on_all_nodes(self):
        first, second, third = self.nodes
        durable = self.client(second, "durable", 4, clean=False)
        memory, untouched = self.client(third, "memory", 4), self.durable(first, "untouched")
        for client, filters in ((durable, ["hello/#", "kept/a"]),
                                (memory, ["hello/a", "$share/g/hello/b", "kept/b"]),
                                (untouched, ["kept/c"])):
            for each in filters:
                client.subscribe(each, qos=1)

        def says(text, *words, given=""):
            def said():
                code, _, err = ctl(first, "acl", *words, "--dry-run", given=given)
                self.assertEqual(code, 0, err)
                return text in err
            wait_until(said, text)  # a busy machine may answer "at least"
        says("would end 3 subscriptions of 2 connected clients", "put", "a", given=KEPT_ONLY)
        says("would end 0 subscriptions", "put", "a", given=ALL)
        self.assertEqual([self.subscriptions("durable"), self.subscriptions("memory")], [2, 3])

        self.assertEqual(ctl(first, "acl", "put", "all", given=ALL), (0, "", ""))
        self.assertEqual(ctl(first, "acl", "put", "kept", given=KEPT_ONLY), (0, "", ""))
        says("would end 3 subscriptions", "remove", "all")
        code, _, err = ctl(first, "acl", "put", "all", given=KEPT_ONLY)
        self.assertEqual(code, 0, err)
        self.assertRegex(err, "ended (3 subscriptions of 2 connected clients|at least)")
        wait_until(lambda: "event=acl_change_ended_subscriptions" in first.output(),
                   "it is logged")
        for client in durable, memory:
            self.assertIsNone(client.wait_closed())
        wait_until(lambda: self.subscriptions("durable") == 1, "the session keeps the other one")
        untouched.ping()


if __name__ == "__main__":
    unittest.main()
