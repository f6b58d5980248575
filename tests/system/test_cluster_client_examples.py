"""The programs of docs/client.md, run as written, lose no message when they or their node die."""

import importlib.util
import re
import select
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

from lib import npm
from lib.broker import Broker
from lib.case import quorate_only
from lib.manual import write_examples
from lib.nodes import FORM_DEADLINE, Nodes
from lib.wait import wait_until

QUEUE = 20
OPTIONS = {"mqtt.max_queued_messages": QUEUE, "mqtt.queue_full": "reject"}
ABOVE_A_PIPE = 1_500_000  # A pipe holds 16 pages of up to 64 KiB.


def has_unread_publish(node):
    """Whether the kernel holds more input for this node than a few PUBACKs or pings make up."""
    rows = (line.split() for line in Path("/proc/net/tcp").read_text("ascii").splitlines()[1:])
    return any(local.endswith(f":{node.ports['tcp']:04X}") and int(queues.split(":")[1], 16) > 20
               for _, local, _, _, queues, *_ in rows)


def kill(process):
    process.kill()
    process.wait()


class Examples:
    """The cases for a library. Its class sets `interpreter` and `suffix`."""

    def setUp(self):
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.outbox, self.processed = self.folder / "outbox", self.folder / "processed"
        self.outbox.mkdir()
        self.processed.touch()
        self.errors = self.enterContext(open(self.folder / "errors", "ab"))
        write_examples(self.folder)
        self.nodes, self.orders = [], []

    def start(self, program, output=None):
        addresses = [f"127.0.0.1:{node.ports['tcp']}" for node in self.nodes]
        process = self.enterContext(subprocess.Popen(
            [self.interpreter, program + self.suffix, *addresses], cwd=self.folder,
            stdout=output or self.enterContext(open(self.processed, "ab")), stderr=self.errors))
        self.addCleanup(kill, process)
        return process

    def order(self, count, padding=0):
        for _ in range(count):
            name = f"order-{len(self.orders):03}"
            self.orders.append(name + "." * padding)
            (self.outbox / name).write_text(self.orders[-1])
            (self.outbox / name).rename(self.outbox / f"{name}.msg")

    def wait(self, condition, what):
        wait_until(condition, lambda: f"{what}\n{(self.folder / 'errors').read_text()[-2000:]}",
                   FORM_DEADLINE)

    def total(self, metric, **labels):
        return sum(node.metric(metric, **labels) for node in self.nodes if node.is_running())

    def await_empty_outbox(self):
        self.wait(lambda: not any(self.outbox.iterdir()), "the outbox is empty")

    def assert_nothing_is_lost(self):
        """Repeats are allowed. First deliveries keep their order, so the last order ends them."""
        self.order(1)
        self.await_empty_outbox()
        self.wait(lambda: self.orders[-1] in self.processed.read_text(), "the last order")
        first_deliveries = dict.fromkeys(re.findall(r"order-\d+\.*", self.processed.read_text()))
        self.assertEqual([(each[:9], len(each)) for each in first_deliveries],
                         [(each[:9], len(each)) for each in self.orders])

    def kill_node_with_a_publish_in_flight(self):
        self.nodes[0].freeze()
        self.order(5)
        self.wait(lambda: has_unread_publish(self.nodes[0]), "a publish is in flight")
        self.nodes[0].kill()
        if len(self.nodes) == 1:
            self.nodes[0].start()

    def kill_subscriber_at_work(self):
        """Its work is to print the order, which cannot finish while nobody reads the pipe."""
        subscriber = self.start("subscriber", subprocess.PIPE)
        self.order(1, ABOVE_A_PIPE)
        printed = bytearray()

        def has_begun():
            if select.select([subscriber.stdout], [], [], 0)[0]:
                printed.extend(subscriber.stdout.read1(4096))
            return b"." in printed
        self.wait(has_begun, "the subscriber works on the large order")
        # A premature PUBACK reaches the broker during this further round trip.
        self.order(1)
        self.await_empty_outbox()
        kill(subscriber)

    def lose_nothing_on(self, nodes):
        self.nodes = nodes
        subscriber = self.start("subscriber")
        self.wait(lambda: self.total("quorate_packets_sent_total", type="suback"), "SUBACK")
        publisher = self.start("publisher")
        self.assert_nothing_is_lost()

        self.kill_node_with_a_publish_in_flight()
        self.assert_nothing_is_lost()

        kill(subscriber)
        self.kill_subscriber_at_work()

        # Nobody reads the queue, so it fills. The publisher dies while it is refused.
        self.order(QUEUE + 5)
        self.wait(lambda: self.total("quorate_publish_refused_total", reason="queue_full") >= 2,
                  "two refusals")
        kill(publisher)
        self.assertTrue(any(self.outbox.iterdir()), "refused orders have left the outbox")

        self.start("subscriber")
        self.start("publisher")
        self.assert_nothing_is_lost()

    def test_one_node(self):
        broker = Broker(OPTIONS)
        self.addCleanup(broker.stop)
        self.lose_nothing_on([broker.start()])

    def test_three_nodes(self):
        nodes = Nodes(3, {**OPTIONS, "cluster.shards": 4})
        self.addCleanup(nodes.stop)
        self.lose_nothing_on(list(nodes.start()))


@quorate_only
@unittest.skipUnless(importlib.util.find_spec("paho"), "python3-paho-mqtt is not installed")
class Paho(Examples, unittest.TestCase):
    interpreter, suffix = sys.executable, ".py"


@quorate_only
class MqttJs(Examples, unittest.TestCase):
    interpreter, suffix = "node", ".mjs"

    def setUp(self):
        super().setUp()
        (self.folder / "node_modules").symlink_to(npm.installed("mqtt_js") / "node_modules")


if __name__ == "__main__":
    unittest.main()
