#!/usr/bin/python3
"""Declared queues, commands and delayed messages on three nodes, also while one fails."""

import collections
import json
import threading
import unittest

from lib import mqtt_wire as wire
from lib.client import Closed
from lib.nodes import MOVE_DEADLINE
from lib.shared_group import group_status
from lib.shared_rights_cases import RightsCase
from lib.transport import Timeout
from lib.users import CTL
from lib.wait import wait_until
from lib.waiting_cases import CommandCases, DelayedCases, HookCases, QueueCases, WaitingCase


class ThreeNodes(QueueCases, CommandCases, DelayedCases, WaitingCase):
    count = 3


class Hook(HookCases, RightsCase):
    count = 3


class Failures(WaitingCase):
    count = 3
    own = True
    options = {"shared.spread_rate": 1}

    def client(self, *arguments, **options):
        def attempt():
            client = self.attempt(*arguments, **options)
            client.deadline = MOVE_DEADLINE
            return client.connack.code == 0 and client
        return wait_until(attempt, "the session's shard has a leader", MOVE_DEADLINE)

    def start_workers(self):
        """Clean workers that each vanish with jobs in hand. Returns the finished jobs."""
        done, stop = set(), threading.Event()

        def work(node):
            while not stop.is_set() and node.is_running():
                try:
                    with node.client() as worker:
                        worker.connect(props={"receive_maximum": 4})
                        worker.subscribe(self.share, qos=1)
                        for _ in range(10):
                            done.add(worker.message(1).payload.decode())
                except (Closed, Timeout, OSError, AssertionError):
                    pass
        for node in self.nodes:
            thread = threading.Thread(target=work, args=(node,))
            thread.start()
            self.addCleanup(thread.join)
        self.addCleanup(stop.set)
        return done

    def test_no_job_is_lost_with_workers_that_come_and_go_and_a_node_that_dies(self):
        self.create("--retry-delay", "50ms")
        done, writer, accepted = self.start_workers(), self.client(None), set()

        def feed(count):
            for _ in range(count):
                job = str(writer.next_id)
                if writer.publish(f"{self.name}/{job}", job, qos=1).code == 0:
                    accepted.add(job)
        wait_until(lambda: feed(20) or group_status(CTL, self.nodes[0], self.share)["parts"],
                   "the queue is spread", MOVE_DEADLINE)
        for lost in self.nodes[1:]:
            feed(100)
            lost.kill()
            feed(100)
            lost.launch()
            self.nodes.await_ready()
        self.assertGreater(len(accepted), 300)
        wait_until(lambda: accepted <= done,
                   lambda: f"{len(accepted - done)} are missing: {self.queue()}", MOVE_DEADLINE)

    def send_all(self, topics, props):
        """Publishes them at once, kills a node meanwhile, and returns each one's reason code."""
        writer = self.client("backend")
        packets = [wire.publish(topic, str(at), qos=1, packet_id=at + 1, props=props(at))
                   for at, topic in enumerate(topics)]
        writer.send(b"".join(packets[:len(packets) // 2]))
        codes = [writer.expect(wire.PUBACK).code for _ in range(len(packets) // 4)]
        writer.send(b"".join(packets[len(packets) // 2:]))
        self.failed_node = self.nodes[1]
        self.failed_node.kill()
        return codes + [writer.expect(wire.PUBACK).code for _ in packets[len(codes):]]

    def test_each_command_has_one_receipt_through_the_loss_of_a_node(self):
        receipts = self.durable(None, "receipts", node=2)
        receipts.subscribe("receipts", qos=2)
        away = [f"away-{at}" for at in range(6)]
        for target in away:
            self.durable(None, target).disconnect()
        lost = [self.client(None, f"lost-{at}", node=1).client_id for at in range(4)]
        targets = (away + lost) * 6
        codes = self.send_all(["$command/stop"] * len(targets), lambda at: {"user_property": [
            ("quorate-target", targets[at]), ("quorate-receipt-topic", "receipts"),
            ("quorate-command-id", str(at))]})
        self.assertEqual({code for code, target in zip(codes, targets) if target in away}, {0})
        self.failed_node.launch()
        self.nodes.await_ready()
        self.failed_node = None
        for target in away:
            numbers = [int(each.payload) for each in self.durable(None, target).messages(6)]
            self.assertEqual([targets[at] for at in sorted(set(numbers))], [target] * 6)
        outcomes = collections.defaultdict(list)
        for packet in receipts.messages(codes.count(0)):
            receipt = json.loads(packet.payload)
            outcomes[int(receipt["command_id"])].append(receipt["outcome"])
        self.assertEqual(outcomes, {at: ["delivered" if targets[at] in away else "dropped"]
                                    for at, code in enumerate(codes) if code == 0})
        self.assertEqual(self.read("command", "list")["messages"], [])
        receipts.publish("receipts", "end", qos=2)
        self.assertEqual(receipts.until("end"), [])

    def test_delayed_messages_leave_once_and_in_order_through_a_kill_and_a_drain(self):
        reader = self.durable(None, "reader", node=2)
        reader.subscribe("late/#", qos=1)
        others = [self.client(None, f"writer-{at}") for at in range(8)]
        for writer in others:
            for number in range(10):
                writer.publish(f"$delayed/{1 + number // 2}/late/{writer.client_id}", str(number),
                               qos=1)
        self.assertEqual(self.send_all(["$delayed/1/late/main"] * 60, lambda at: {}), [0] * 60)
        self.failed_node.launch()
        self.nodes.await_ready()
        self.told("node", "drain", "n1")
        got = collections.defaultdict(list)
        for packet in reader.messages(140):
            got[packet.topic.removeprefix("late/")].append(int(packet.payload))
        self.assertEqual(got, {"main": list(range(60)),
                               **{each.client_id: list(range(10)) for each in others}})
        reader.publish("$delayed/0/late/end", "end", qos=1)
        self.assertEqual(reader.until("end"), [])


if __name__ == "__main__":
    unittest.main()
