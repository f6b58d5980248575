#!/usr/bin/python3
"""The admin API of histories on three nodes: any node answers, and none gives a short result."""

import itertools
import json
import time
import unittest

from lib.ctl_case import CONFLICT, NOT_FOUND, UNAVAILABLE
from lib.history import history_leader, history_shard, list_histories, read_history
from lib.history_admin import HistoryAdminCase, payloads_of, publish_all
from lib.nodes import MOVE_DEADLINE
from lib.shards import shard_of
from lib.transport import Timeout
from lib.wait import wait_until


class ThreeNodes(HistoryAdminCase):
    count = 3
    options = {"mqtt.max_queued_messages": 100, "mqtt.max_packet_size": "8MiB"}

    @classmethod
    def setUpClass(cls):
        cls.own = True  # for the partition, but all tests share the nodes
        cls.nodes, cls.partition = cls.make_nodes(cls.addClassCleanup)
        cls.own = False

    def setUp(self):
        super().setUp()
        self.nodes.await_ready()
        self.put_history("h", "in/#")
        self.nodes.await_balance()  # after the fault of the previous test
        self.leader = history_leader(self.nodes, "h")
        self.first, self.second = self.nodes.others(self.leader)

    def record(self, payloads, node=None):
        publish_all(self.client(node=node or self.first), (("in/a", each) for each in payloads))

    def target_elsewhere(self, prefix):
        """A client ID whose shard another node leads than the history's, and that node."""
        for number in itertools.count():
            leader = history_leader(self.nodes, f"x{number}")
            if leader is not self.leader:
                shard = history_shard(f"x{number}")
                ids = (f"{prefix}{each}" for each in itertools.count())
                return next(each for each in ids if shard_of(each, 4) == shard), leader
        return None

    def test_every_node_reads_what_was_just_acknowledged(self):
        sent = []
        for node in self.nodes:
            sent.append(b"%d" % node.number)
            self.record(sent[-1:], self.second)
            self.assertEqual(payloads_of(read_history(node, "h")), sent)
            self.assertEqual(list_histories(node)["h"]["messages"], len(sent))
        self.assertEqual(self.answer("history", "purge", "h", "--yes", node=self.first)["messages"],
                         3)
        self.assertEqual(read_history(self.second, "h"), [])

    def test_a_message_that_needs_fragments_is_read_and_replayed_whole(self):
        sent = [b"before", bytes(range(256)) * 20_000, b"after"]
        self.record(sent)
        self.assertEqual([each["size"] for each in read_history(self.first, "h", "--no-payloads")],
                         [len(each) for each in sent])
        client_id, _ = self.target_elsewhere("large")
        target = self.durable(client_id, self.second)
        target.subscribe("in/#", qos=1)
        self.answer("history", "replay", "h", "--to", client_id, "--yes", node=self.first)
        self.assertTrue([each.payload for each in target.messages(3)] == sent)
        target.unsubscribe("in/#")

    def test_a_deposed_leader_gives_an_error_and_never_a_short_result(self):
        self.record([b"1"])
        follower = self.begin("history", "read", "h", "--follow", "-o", "name", node=self.first)
        self.assertTrue(follower.stdout.readline())
        self.partition.isolate(self.leader)
        self.addCleanup(self.nodes.await_ready)
        self.addCleanup(self.partition.heal)
        # The first begins while the node still takes itself for the leader.
        reads = [self.begin("history", "read", "h", "--timeout", "8s", node=self.leader)]
        self.record([b"2"])
        reads.append(self.begin("history", "read", "h", "--timeout", "2s", node=self.leader))
        self.assertEqual(payloads_of(read_history(self.second, "h")), [b"1", b"2"])
        self.assertTrue(follower.stdout.readline().endswith("-2\n"))
        for each in reads:
            self.assertEqual((each.communicate(timeout=30)[0], each.returncode), ("", UNAVAILABLE))

    def test_a_purge_or_removal_during_a_read_ends_it_aloud(self):
        for code, words in ((CONFLICT, ("history", "purge", "h", "--yes")),
                            (NOT_FOUND, ("connector", "remove", "h", "--yes"))):
            self.record([b"x" * 10_000] * 250)
            # It stops within its first page, until its output is read.
            reader = self.begin("history", "read", "h", "--limit", "0", "-o", "csv",
                                node=self.first)
            self.assertTrue(reader.stdout.readline())
            self.answer(*words, node=self.first)
            reader.stdout.read()
            self.assertEqual(reader.wait(30), code, reader.stderr.read())

    def test_nothing_is_missing_when_the_targets_leader_is_killed_during_a_replay(self):
        sent = [b"%d" % number for number in range(200)]
        self.record(sent)
        client_id, victim = self.target_elsewhere("replayed")
        self.offline(client_id, "in/#")
        replay = ("-o", "json", "history", "replay", "h", "--to", client_id, "--yes")
        running = self.begin(*replay, node=self.leader)
        wait_until(lambda: self.queued(client_id) == 50, "the replay waits")
        victim.kill()
        self.addCleanup(victim.start)
        self.failed_node = victim
        target = self.durable(client_id, self.leader)
        got = []
        deadline = time.monotonic() + MOVE_DEADLINE
        while sent[-1] not in got and time.monotonic() < deadline:
            if running.poll():
                self.assertEqual(running.returncode, UNAVAILABLE, running.stderr.read())
                after = json.loads(running.stdout.read())["next"]
                running = self.begin(*replay, *(("--after", after) if after else ()),
                                     node=self.leader)
            got += self.arrived(target)
        self.assertEqual(list(dict.fromkeys(got)), sent)
        self.assertEqual(running.wait(MOVE_DEADLINE), 0)
        target.unsubscribe("in/#")

    @staticmethod
    def arrived(client):
        """The next payload in a list, which is empty if none comes soon."""
        try:
            return [client.message(0.2).payload]
        except Timeout:
            return []


if __name__ == "__main__":
    unittest.main()
