"""MQTT clients read a history while nodes fail and drain (G13)."""

import collections
import json

from lib.connectors import Publisher
from lib.history import HistoryCase, history_leader, number_of, position_of
from lib.nodes import MOVE_DEADLINE

ALL = "$history/h/earliest/load/#"


class Following(HistoryCase):
    count = 3

    def setUp(self):
        super().setUp()
        self.nodes.await_ready()
        self.put_history("h", "load/#")
        self.nodes.await_balance()  # after the fault of the previous test
        self.leader = history_leader(self.nodes, "h")
        self.first, self.second = self.nodes.others(self.leader)

    def test_its_leader_is_killed_under_load(self):
        reader = self.reader(ALL, node=self.first)
        exact = Publisher(self.client("exact", self.second, clean=False, keep_alive=0,
                                      props={"session_expiry": 3600}), "exact")
        exact.start()
        self.addCleanup(exact.stopping.set)
        writer = self.client(node=self.first)
        got = []
        for number in range(200):
            if number == 100:
                self.leader.kill()
                self.addCleanup(self.leader.start)
                self.failed_node = self.leader
            payload = json.dumps({"publisher": "plain", "n": number}).encode()
            self.assertEqual(writer.publish("load/plain", payload, 1).code, 0)
            if number % 20 == 0:
                got.append(reader.message())
        exact.finish()
        self.assertIsNone(exact.error)
        exact.client.publish("load/exact", b"end", 2)
        got += reader.until("end")

        positions = [position_of(each) for each in got]
        self.assertEqual([number_of(each) for each in positions], list(range(1, len(got) + 1)))
        self.assertEqual([each["position"] for each in self.read("h")][:-1], positions)
        numbers = collections.defaultdict(list)
        for message in (json.loads(each.payload) for each in got):
            numbers[message["publisher"]].append(message["n"])
        self.assertEqual(numbers["exact"], list(range(exact.acknowledged)))
        self.assertEqual(list(dict.fromkeys(numbers["plain"])), list(range(200)))

    def test_a_drained_reader_resumes_on_another_node(self):
        writer = self.client(node=self.first)
        moved, stays = self.reader(ALL, node=self.leader), self.reader(ALL, node=self.second)
        writer.publish("load/a", b"1", 1)
        position = position_of(moved.message())
        name = f"n{self.leader.number}"
        self.assertEqual(self.first.ctl("node", "drain", name, "--wait")[0], 0)
        self.addCleanup(self.first.ctl, "node", "undrain", name)
        self.assertEqual(moved.wait_closed(MOVE_DEADLINE).code, 0x8B)
        writer.publish("load/a", b"2", 1)
        resumed = self.reader(f"$history/h/{position}/load/#", node=self.first)
        self.assertEqual(resumed.message().payload, b"2")
        self.assertEqual([each.payload for each in stays.messages(2)], [b"1", b"2"])

    def test_changes_reach_the_readers_on_every_node(self):
        readers = [self.reader(ALL, node=node) for node in self.nodes]
        self.put_history("h", "load/#", readers=None)
        self.assertEqual([each.wait_closed().code for each in readers], [0x87] * 3)
        self.put_history("h", "load/#")
        readers = [self.reader(ALL, node=node) for node in self.nodes]
        self.remove_all()
        self.assertEqual([each.wait_closed().code for each in readers], [0x97] * 3)
