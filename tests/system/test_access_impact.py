#!/usr/bin/python3
"""`acl put` and `acl remove` say how many subscriptions they end."""

import unittest

from lib.cluster_case import ClusterCase
from lib.users import ctl
from lib.wait import wait_until

KEPT_ONLY = 'rules: [{allow: all, topic: "kept/#"}]'
ALL = 'rules: [{allow: all, topic: "#"}]'


class Impact(ClusterCase):
    own = True
    options = {"cluster.shards": 4}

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
