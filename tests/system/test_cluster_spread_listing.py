#!/usr/bin/python3
"""What an operator sees of a spread shared group on three nodes: one group, with all its queues."""

import json
import unittest

from lib.flow_cases import FlowCase, download, upload
from lib.wait import wait_until

MEMBERS = 8
LIMIT = 50_000


class SpreadListing(FlowCase):
    node_count = 3
    options = {"shared.spread_rate": 1, "cluster.shards": 8, "mqtt.max_queued_messages": LIMIT}

    def printed(self, *arguments):
        code, out, err = self.servers[0].ctl(*arguments)
        self.assertEqual(code, 0, err)
        return out

    def asked(self, *arguments):
        return json.loads(self.printed("-o", "json", *arguments))

    def listed(self, *flags):
        """The rows of all pages, one a page."""
        found, after = [], ()
        while after is not None:
            page = self.asked("queue", "list", "--shared", "--limit", "1", *flags, *after)
            found += page["groups"]
            after = ("--after", page["next"]) if page["next"] else None
        return found

    def await_total(self, name, expected):
        wait_until(lambda: self.total(name) == expected,
                   lambda: f"{name} is {expected}, not {self.total(name)}")

    def publish_until_parts_queue(self, topic):
        """Returns the number of messages."""
        publisher, sent = self.client(), []

        def parts_queue():
            sent.extend(upload(publisher, topic, range(len(sent), len(sent) + 20)))
            groups = self.asked("queue", "list", "--shared")["groups"]
            return sum(part["queued"] > 0 for each in groups for part in each["part_queues"]) >= 2
        wait_until(parts_queue, "two parts hold messages")
        self.assertEqual(set(sent), {0})
        return len(sent)

    def test_a_spread_group_is_listed_once_with_the_backlog_of_home_and_parts(self):
        busy, quiet = "$share/busy/jobs", "$share/quiet/reports"
        for number in range(MEMBERS):
            self.subscriber("", busy, client_id=f"worker-{number}").disconnect()
        self.offline("reader", quiet)
        self.fill("reports", range(1))
        count = self.publish_until_parts_queue("jobs")

        self.await_total("quorate_shared_queued_messages", count + 1)
        self.await_total("quorate_shared_groups", 2)
        self.await_total("quorate_shared_groups_spread", 1)
        shards = {self.asked("session", "show", f"worker-{number}")["shard"]
                  for number in range(MEMBERS)}
        home = self.listed("--queued", str(count))[0]["shard"]
        parts = sorted(shards - {home})
        self.await_total("quorate_shared_group_parts", len(parts))
        wait_until(lambda: self.listed("--queued", "2")[0]["parts"] == len(parts),
                   "the home knows all parts")

        small, group = sorted(self.listed(), key=lambda each: each["queued"])
        self.assertEqual((small["group"], small["queued"], small["parts"]), (quiet, 1, 0))
        self.assertEqual((group["group"], group["members"], group["queued"]),
                         (busy, MEMBERS, count))
        self.assertEqual([each["shard"] for each in group["part_queues"]], parts)
        served = sum(each["members"] for each in group["part_queues"])
        self.assertEqual(group["queue_messages_max"], (MEMBERS + served) * LIMIT)
        self.assertEqual(self.listed("--queued", str(count + 1)), [])
        titles, row = self.printed("queue", "list", "--shared", "--queued", "2").splitlines()
        self.assertEqual((titles.split()[-1], row.split()[-1]), ("PARTS", str(len(parts))))

        self.assertEqual([(each["name"], each["members"], each["queued"], each["parts"])
                          for each in self.asked("topic", "explain", "jobs")["groups"]],
                         [("busy/jobs", MEMBERS, count, len(parts))])
        self.assertIn(f"spread over {len(parts) + 1} shards",
                      self.printed("topic", "explain", "jobs"))
        self.assert_logged("event=shared_group_spread", busy)
        self.assertEqual(len(self.logged("event=shared_group_spread")), 1)

        queued = self.asked("queue", "show", "--shared", busy)["messages"]
        self.assertEqual(len({(each["part"], each["number"]) for each in queued}), count)
        self.assertTrue(all(each["client_id"] and each["received_at"] for each in queued))
        last = queued[-1]
        self.assertNotEqual(last["part"], f"shard-{home}")
        self.assertEqual(self.asked("queue", "peek", "--shared", busy, "--part", last["part"],
                                    "--number", str(last["number"]))["message"], last)

        back = self.subscriber("", busy, client_id="worker-0")
        self.assertCountEqual(download(back, count), range(count))
        wait_until(lambda: [each["group"] for each in self.listed()] == [quiet],
                   "the spread group has no backlog")


if __name__ == "__main__":
    unittest.main()
