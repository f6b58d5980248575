"""What waits in the stored fixtures from feature level 17 on: for each part a declared queue, a
command to an offline device and delayed messages, and once the wills that a shutdown has held.

A shard ignores a downtime of more than 30 days. The checks must pass both with and without it, so
each delay is either a few seconds or far above 30 days.

The fixtures of earlier releases hold these values, so add to them and do not change them.
"""

import json
import time
from typing import Any

from lib import fixture_tenants
from lib.broker import Broker
from lib.client import Client
from lib.fixture_case import END, receive_until
from lib.fixture_state import PARTS, PROPERTIES, PartWriter, ask
from lib.nodes import CTL
from lib.wait import wait_until

OPTIONS = {"mqtt.delayed_publish": True, "mqtt.planned_will_delay": "1h"}
JOBS = [f"job {n}".encode() for n in range(4)]
LONGEST_DELAY = 42_949_669
# The flushed message falls due while the logged part is written, so the log releases a record of
# the state store. The logged one is written last, and still waits when the nodes are killed.
SHORT_DELAYS = {"flushed": 3, "logged": 6}
MOVER = "mover"


def share_filter(part: str, suffix: str = "") -> str:
    return f"$share/{part}-mailer{suffix}/{part}/mail/#"


def await_queue(ctl: str, node: Broker, part: str, **figures: int) -> Any:
    def shown() -> Any:
        return next(each for each in ask(ctl, node, "queue", "declared")["queues"]
                    if each["name"] == f"{part}-mailer")
    return wait_until(
        lambda: (now := shown()) and all(now[key] == figures[key] for key in figures) and now,
        lambda: f"the queue has {figures}: {shown()}")


def accepted(client: Client, topic: str, payload: str | bytes, **props: Any) -> None:
    if (answer := client.publish(topic, payload, 1, props={**PROPERTIES, **props})).code:
        raise RuntimeError(f"{topic} was refused: {answer}")


def write_held_wills(ctl: str, nodes: list[Broker]) -> None:
    """Restarts a node. That sends all its clients away, so it has to precede both parts."""
    fixture_tenants.put_user(ctl, nodes, MOVER)
    clients = [fixture_tenants.login(nodes[-1], MOVER, name, name == "returning",
                                     will={"topic": f"held/{name}", "payload": name, "qos": 1})
               for name in ("returning", "vanished")]
    if nodes[-1].terminate():
        raise RuntimeError(f"the shutdown failed: {nodes[-1].output()}")
    for client in clients:
        client.close()
    nodes[-1].start()


def write(writer: PartWriter) -> None:
    """Requires OPTIONS, the part's tenants, and a rule that lets the user `part` send commands."""
    part, sender = writer.part, writer.connect("backend", durable=False)
    write_queue(writer, sender)
    writer.subscribe_and_leave("device", f"{part}/unused")
    writer.subscribe_and_leave("receipts", f"{part}/receipts")
    accepted(sender, f"$command/{part}/stop", "now", user_property=[
        *PROPERTIES["user_property"], ("quorate-target", f"{part}-device"),
        ("quorate-receipt-topic", f"{part}/receipts"), ("quorate-command-id", f"{part}-42")])
    writer.subscribe_and_leave("hall", f"{part}/light/+")
    accepted(sender, f"$delayed/{LONGEST_DELAY}/{part}/light/late", "late")
    sender.disconnect()
    for tenant in fixture_tenants.tenants(part):
        with fixture_tenants.login(writer.nodes[0], tenant, "timer", durable=False) as timer:
            accepted(timer, f"$delayed/{LONGEST_DELAY}/light/late", tenant)
            timer.disconnect()


def write_queue(writer: PartWriter, sender: Client) -> None:
    """Of two deliveries, `dead` has had both, `tried` one, and the jobs none."""
    part, queue = writer.part, (writer.ctl, writer.nodes[0], writer.part)
    ask(writer.ctl, writer.nodes[0], "queue", "create", f"{part}-mailer", f"{part}/mail/#",
        "--max-deliveries", "2", "--max-messages", "100", "--full", "reject")
    for payload, deliveries in (("dead", 2), ("tried", 1)):
        accepted(sender, f"{part}/mail/out", payload)
        for _ in range(deliveries):
            worker = writer.connect("worker", durable=False)
            worker.subscribe(share_filter(part), qos=1)
            worker.next_publish()
            worker.abort()
            await_queue(*queue, members=0)
        await_queue(*queue, dead_letters=1, queued=2 - deliveries)
    for job in JOBS:
        accepted(sender, f"{part}/mail/out", job)
    await_queue(*queue, queued=1 + len(JOBS))


def write_short_delay(writer: PartWriter) -> float:
    """Returns a monotonic time before which the message is not due."""
    part, began = writer.part, time.monotonic()
    sender = writer.connect("backend", durable=False)
    accepted(sender, f"$delayed/{SHORT_DELAYS[part]}/{part}/light/soon", "soon")
    sender.disconnect()
    return began + SHORT_DELAYS[part]


class WaitingChecks:
    """Mix it into a FixtureCase of level 17 or later. Its nodes lack OPTIONS."""

    def test_a_declared_queue_has_its_backlog_and_its_counts_of_deliveries(self: Any) -> None:
        for part in PARTS:
            queue = CTL, self.nodes[0], part
            shown = await_queue(*queue, members=0, queued=1 + len(JOBS), dead_letters=1)["settings"]
            self.assertEqual((shown["max_deliveries"], shown["max_messages"], shown["full"]),
                             (2, 100, "reject"))
            failing = self.connect(part, "worker", durable=False)
            failing.subscribe(share_filter(part), qos=1)
            jobs = [failing.next_publish() for _ in range(1 + len(JOBS))]
            self.assertCountEqual([each.payload for each in jobs], [b"tried", *JOBS])
            # A crash is charged only to a worker's single open job.
            for job in jobs:
                if job.payload != b"tried":
                    failing.acknowledge(job)
            failing.ping()
            failing.abort()
            await_queue(*queue, members=0, queued=0, dead_letters=2)
            reader = self.connect(part, "worker", durable=False)
            reader.subscribe(share_filter(part, ":dead"), qos=1)
            letters = reader.messages(2)
            self.assertCountEqual([each.payload for each in letters], [b"dead", b"tried"])
            for packet in jobs + letters:
                packet.props["user_property"] = [each for each in packet.props["user_property"]
                                                 if not each[0].startswith("quorate-")]
                self.assert_properties(packet)
            await_queue(*queue, queued=0, dead_letters=0)

    def test_an_open_command_reaches_its_device_and_has_one_receipt(self: Any) -> None:
        listed = self.ask("command", "list")["messages"]
        self.assertCountEqual([(each["target"], each["receipt_topic"]) for each in listed],
                              [(f"{part}-device", f"{part}/receipts") for part in PARTS])
        for part in PARTS:
            command = self.resume(part, "device").message()
            self.assertEqual((command.topic, command.payload), (f"{part}/stop", b"now"))
            self.assert_properties(command)
            receipts = self.resume(part, "receipts")
            receipt = receipts.message()
            self.assertEqual(json.loads(receipt.payload), {
                "command_id": f"{part}-42", "client_id": f"{part}-device",
                "topic": f"{part}/stop", "outcome": "delivered"})
            self.assertEqual(receipt.props["correlation_data"], PROPERTIES["correlation_data"])
            self.assertEqual(self.read_to_end(part, receipts, f"{part}/receipts"), [])
        self.assertEqual(self.ask("command", "list")["messages"], [])

    def test_a_held_will_waits_and_its_returning_client_cancels_it(self: Any) -> None:
        watcher = self.connect(PARTS[0], "held-watcher", durable=False)
        watcher.subscribe("held/+", qos=1)
        for name in ("returning", "vanished"):
            self.assertTrue(self.ask("session", "show", name)["will"], name)
        # A clean start would publish a will that is only delayed.
        fixture_tenants.login(self.nodes[0], MOVER, "returning", durable=False).disconnect()
        self.ask("session", "delete", "vanished", "--yes")
        self.assertEqual(watcher.message().topic, "held/vanished")
        watcher.publish("held/end", END, 1)
        self.assertEqual(receive_until(watcher, END), [])

    # The name sorts last, so the short delay passes while the other tests run.
    def test_when_a_delayed_message_is_due_it_comes_once_and_the_others_wait(self: Any) -> None:
        expected = []
        for part in PARTS:
            hall = self.resume(part, "hall")
            soon = hall.message(60)
            self.assertEqual((soon.topic, soon.payload), (f"{part}/light/soon", b"soon"))
            self.assert_properties(soon)
            self.assertEqual(self.read_to_end(part, hall, f"{part}/light/end"), [])
            expected += [(f"{part}/light/late", part), *(
                (f"{prefix}light/late", tenant)
                for tenant, prefix in fixture_tenants.tenants(part).items())]
        listed = self.ask("delayed", "list")["messages"]
        self.assertCountEqual([(each["message"]["topic"], each["message"]["user"])
                               for each in listed], expected)
