#!/usr/bin/python3
"""The cases of lib/backlog_cases.py on three nodes, and those that only a cluster has."""

import json
import signal
import unittest

from lib import backlog_cases
from lib.flow_cases import QUOTA_EXCEEDED
from lib.nodes import Nodes
from lib.wait import let_pass, wait_until


class Groups(backlog_cases.Groups):
    node_count = 3
    options = {**backlog_cases.Groups.options, "cluster.shards": 8}  # each node leads one


class Restarts(backlog_cases.Restarts):
    node_count = 3


class RetainedFirst(backlog_cases.RetainedFirst):
    node_count = 3


class Pacing(backlog_cases.Pacing):
    node_count = 3


class Windows(backlog_cases.Windows):
    node_count = 3


class GivenOptions(backlog_cases.GivenOptions):
    node_count = 3


class OneShard(unittest.TestCase):
    def setUp(self):
        self.nodes = Nodes(3, {"cluster.shards": 1, "mqtt.max_outbox_messages": 1})
        self.addCleanup(self.nodes.stop)
        self.nodes.start()
        groups = json.loads(self.nodes[0].ctl("-o", "json", "raft", "groups")[1])["groups"]
        self.groups = {each["name"]: each["leader"] for each in groups}
        self.by_id = {each["id"]: self.nodes[int(name[1:]) - 1]
                      for name, each in self.nodes[0].listed().items()}
        self.leader = self.by_id[self.groups["shard-0"]]

    def client(self, node, **options):
        client = node.client()
        self.addCleanup(client.close)
        client.connect(**options)
        return client

    def test_too_many_pending_wills_refuse_only_a_connect_with_a_will(self):
        will = {"topic": "wills", "payload": "gone", "qos": 1}
        silent = next(node for node in self.nodes.others(self.leader)
                      if node is not self.by_id[self.groups["meta"]])
        watcher = self.client(self.leader)
        for each in (watcher, self.client(silent)):
            each.subscribe("wills", qos=1)
        devices = [self.client(self.leader, will=will) for _ in range(3)]
        silent.process.send_signal(signal.SIGSTOP)  # the wills wait for it until it is fenced
        for device in devices:
            device.abort()
        self.assertEqual([each.payload for each in watcher.messages(3)], [b"gone"] * 3)
        self.assertEqual(self.client(self.leader, will=will).connack.code, QUOTA_EXCEEDED)
        self.assertEqual(self.client(self.leader).connack.code, 0)
        silent.process.send_signal(signal.SIGCONT)
        wait_until(lambda: self.client(self.leader, will=will).connack.code == 0, "there is room")

    def test_a_picked_message_that_expires_is_counted_and_frees_its_slot(self):
        member = self.client(self.leader, props={"receive_maximum": 1})
        member.subscribe("$share/g/jobs", qos=1)
        publisher = self.client(self.leader)
        publisher.publish("jobs", "brief", qos=1, props={"message_expiry": 2})
        held = member.next_publish()
        let_pass(3)
        successor = self.nodes.others(self.leader)[0]
        code, _, complaint = successor.ctl("raft", "transfer-leader", "shard-0",
                                           f"n{successor.number}")
        self.assertEqual(code, 0, complaint)
        wait_until(lambda: successor.metric(backlog_cases.DROPPED, reason="expired") == 1,
                   "the drop is counted")
        member.acknowledge(held)
        publisher.publish("jobs", "next", qos=1)
        self.assertEqual(member.message().payload, b"next")

    def test_a_nearly_full_disk_refuses_a_clean_sessions_qos_2(self):
        away = self.client(self.leader, client_id="away", props={"session_expiry": 3600})
        away.subscribe("queued", qos=2)
        self.client(self.leader).subscribe("$share/g/jobs", qos=2)
        for node in self.nodes:
            self.assertEqual(node.ctl("config", "set", "storage.disk_high_water=1")[0], 0)
        publisher = self.client(self.leader)
        for topic in ("queued", "jobs"):
            wait_until(lambda: publisher.publish(topic, qos=1).code == QUOTA_EXCEEDED, "the mark")
            self.assertEqual(publisher.publish(topic, qos=2).code, QUOTA_EXCEEDED)


if __name__ == "__main__":
    unittest.main()
