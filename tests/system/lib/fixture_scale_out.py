"""The state of the stored fixtures from feature level 12 on: a shared group that a cluster has
spread, with a backlog in its parts, and a connector with more partitions than earlier levels allow.

The fixtures of earlier releases hold these values, so add to them and do not change them.
"""

from typing import Any

from lib import fixture_connector
from lib.client import Client
from lib.fixture_state import OPTIONS, PARTS, PartWriter, ask
from lib.nodes import CTL
from lib.shards import named_for
from lib.shared_group import group_status, queued_in_parts
from lib.wait import wait_until
from lib.webhook import Webhook

SHARDS = OPTIONS["cluster.shards"]
JOBS = 60
PARTITIONS, READINGS = 20, 40


def share_filter(part: str) -> str:
    return f"$share/spread/{part}/spread"


def members(part: str) -> list[str]:
    """One in each shard."""
    return [named_for(shard, SHARDS, f"{part}-spread{{}}").removeprefix(f"{part}-")
            for shard in range(SHARDS)]


def publish_jobs(publisher: Client, part: str, numbers: range) -> None:
    """Every tenth has QoS 2, which stays in the home."""
    for number in numbers:
        publisher.publish(f"{part}/spread", f"job {number}", 2 if number % 10 == 9 else 1)


def publish_readings(publisher: Client, part: str, payload: str) -> None:
    for number in range(READINGS):
        publisher.publish(f"{part}/wide/{number}", payload, 1)


def write(writer: PartWriter) -> None:
    """A cluster needs a `shared.spread_rate` of 1."""
    publisher = writer.connect("dispatcher", durable=False)
    write_group(writer, publisher)
    write_connector(writer, publisher)
    publisher.disconnect()


def write_group(writer: PartWriter, publisher: Client) -> None:
    part, cluster = writer.part, len(writer.nodes) > 1
    group = writer.ctl, writer.nodes[0], share_filter(part)

    def spread() -> bool:
        publisher.publish(f"{part}/spread", "not kept for members that are away", 0)
        return bool(group_status(*group)["parts"] == SHARDS - 1)
    for name in members(part):
        writer.subscribe_and_leave(name, share_filter(part))
    if cluster:
        wait_until(spread, "the group is spread")
    publish_jobs(publisher, part, range(JOBS))
    if cluster and 0 in queued_in_parts(*group):
        raise RuntimeError(f"a part has no backlog: {queued_in_parts(*group)}")


def write_connector(writer: PartWriter, publisher: Client) -> None:
    ctl, node, name = writer.ctl, writer.nodes[0], f"{writer.part}-wide"
    webhook = Webhook().start()
    try:
        fixture_connector.put(ctl, node, name, webhook.url, f"{writer.part}/wide/#", PARTITIONS)
        ask(ctl, node, "connector", "pause", name)
        fixture_connector.await_paused(ctl, node, name, 0)
    finally:
        webhook.stop()
    publish_readings(publisher, writer.part, "stored")
    fixture_connector.await_paused(ctl, node, name, READINGS)


class ScaleOutChecks:
    """Mix it into a FixtureCase of level 12 or later."""

    def test_one_member_gets_the_backlog_of_all_parts_of_a_spread_group(self: Any) -> None:
        for part in PARTS:
            group = CTL, self.nodes[0], share_filter(part)
            status = group_status(*group)
            self.assertEqual((status["members"], status["queued"]), (SHARDS, JOBS))
            self.assertEqual([queued > 0 for queued in queued_in_parts(*group)],
                             [True] * (SHARDS - 1) * self.spread)
            publish_jobs(self.connect(part, "dispatcher", durable=False), part,
                         range(JOBS, 2 * JOBS))
            packets: list[Any] = []
            member = self.resume(part, members(part)[0])
            owed = {f"job {number}".encode() for number in range(2 * JOBS)}
            while missing := owed.difference(each.payload for each in packets):
                self.drain([member], [packets], len(packets) + len(missing))
            self.assertEqual({each.payload for each in packets}, owed)
            # QoS 1 may come again when a leader moves.
            self.assertEqual(sum(each.qos == 2 for each in packets), 2 * JOBS // 10)

    def test_the_stored_routes_of_partitions_select_each_topic_once(self: Any) -> None:
        node = self.nodes[0]
        for part in PARTS:
            name = f"{part}-wide"
            fixture_connector.await_paused(CTL, node, name, READINGS)
            publish_readings(self.connect(part, "dispatcher", durable=False), part, "new")
            fixture_connector.await_paused(CTL, node, name, 2 * READINGS)
            webhook = Webhook().start()
            self.addCleanup(webhook.stop)
            fixture_connector.put(CTL, node, name, webhook.url, f"{part}/wide/#", PARTITIONS)
            ask(CTL, node, "connector", "resume", name)
            found: dict[str, list[str]] = {}
            for record in webhook.await_records(2 * READINGS):
                found.setdefault(record["topic"], []).append(record["payload"])
            self.assertEqual(found, {f"{part}/wide/{number}": ["stored", "new"]
                                     for number in range(READINGS)})
            ask(CTL, node, "connector", "remove", name, "--yes")
