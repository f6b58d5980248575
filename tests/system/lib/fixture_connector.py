"""The paused connectors of the stored fixtures from feature level 7 on, one for each part.
From level 11 on, each part has a second one with dead letters.

The fixtures of earlier releases hold these values, so add to them and do not change them.
"""

import json
import tempfile
from typing import Any

from lib.broker import Broker
from lib.fixture_state import PARTS, ask, login
from lib.nodes import CTL
from lib.wait import wait_until
from lib.webhook import Webhook

FIELDS = ("topic", "payload", "client_id", "user", "received_at", "id")
MESSAGES = 12


def queued(part: str) -> list[tuple[str, str, int]]:
    """Topic, payload and QoS. A topic has one QoS, since order holds only within that."""
    return [(f"{part}/connector/{n % 6}", f"connector {n}", n % 3) for n in range(MESSAGES)]


def put_definitions(ctl: str, node: Broker, definitions: dict[str, Any]) -> None:
    with tempfile.NamedTemporaryFile("w", suffix=".yaml") as file:
        json.dump({"connectors": definitions}, file)
        file.flush()
        ask(ctl, node, "connector", "put", file.name)


def put(ctl: str, node: Broker, part: str, url: str, topics: str = "",
        partitions: int = 2) -> None:
    definition = {"from": [topics or f"{part}/connector/#"], "partitions": partitions,
                  "qos0": "persist", "queue": {"bytes": f"{partitions // 2}MiB", "full": "reject"},
                  "http": {"url": url, "fields": {name: f"${{{name}}}" for name in FIELDS}}}
    put_definitions(ctl, node, {part: definition})


def await_paused(ctl: str, node: Broker, part: str, lag: int) -> None:
    def shown() -> Any:
        return ask(ctl, node, "connector", "show", part)

    def reached() -> bool:
        now = shown()
        return int(now["connector"]["lag"]) == lag and all(
            each["state"] == "paused" and each["subscribed"] for each in now["partitions"])
    wait_until(reached, lambda: f"paused with {lag} messages: {shown()}", 60)


def write(ctl: str, node: Broker, part: str) -> None:
    """Requires the user `part`."""
    webhook = Webhook().start()
    try:
        put(ctl, node, part, webhook.url)
        ask(ctl, node, "connector", "pause", part)
        await_paused(ctl, node, part, 0)
    finally:
        webhook.stop()
    with login(node, part, "sensor", durable=False) as sensor:
        for topic, payload, qos in queued(part):
            if (answer := sensor.publish(topic, payload, qos)) and answer.code:
                raise AssertionError(f"{topic} was refused: {answer}")
        await_paused(ctl, node, part, MESSAGES)


def write_dead_letters(ctl: str, node: Broker, part: str) -> None:
    """Skips two of three messages. Requires the user `part`."""
    name = f"{part}-letters"
    webhook = Webhook().start()
    try:
        put(ctl, node, name, webhook.url, f"{part}/letters")
        ask(ctl, node, "connector", "pause", name)
    finally:
        webhook.stop()
    with login(node, part, "sensor", durable=False) as sensor:
        for n in range(3):
            sensor.publish(f"{part}/letters", f"letter {n}", 1)
    await_paused(ctl, node, name, 3)
    ask(ctl, node, "connector", "skip", name, "--count", "2")


def drain(node: Broker, part: str) -> list[dict[str, str]]:
    """Resumes the connector towards a new webhook, and returns the records that arrive."""
    await_paused(CTL, node, part, MESSAGES)
    webhook = Webhook().start()
    try:
        put(CTL, node, part, webhook.url)
        ask(CTL, node, "connector", "resume", part)
        records: list[dict[str, str]] = webhook.await_records(MESSAGES)
        ask(CTL, node, "connector", "remove", part, "--yes")
        return records
    finally:
        webhook.stop()


def check(case: Any, part: str, records: list[dict[str, str]]) -> None:
    def topic_of(message: tuple[str, ...]) -> str:
        return message[0]
    found = [(each["topic"], each["payload"], each["client_id"], each["user"]) for each in records]
    expected = [(topic, payload, f"{part}-sensor", part) for topic, payload, _ in queued(part)]
    case.assertEqual(sorted(found, key=topic_of), sorted(expected, key=topic_of))


class ConnectorChecks:
    """Mix it into a FixtureCase of level 7 or later."""

    nodes: list[Broker]

    def test_a_paused_connector_has_its_messages_and_their_origins(self) -> None:
        for part in PARTS:
            check(self, part, drain(self.nodes[0], part))


class DeadLetterChecks:
    """Mix it into a FixtureCase of level 11 or later."""

    nodes: list[Broker]

    def test_dead_letters_have_their_causes_and_are_redriven(self: Any) -> None:
        node = self.nodes[0]
        for part in PARTS:
            name = f"{part}-letters"
            await_paused(CTL, node, name, 1)
            letters = ask(CTL, node, "connector", "dead-letters", "list", name)["dead_letters"]
            self.assertEqual([(each["cause"][:22], each["user"]) for each in letters],
                             [("skipped by an operator", part)] * 2)
            webhook = Webhook().start()
            self.addCleanup(webhook.stop)
            put(CTL, node, name, webhook.url, f"{part}/letters")
            ask(CTL, node, "connector", "dead-letters", "redrive", name)
            ask(CTL, node, "connector", "resume", name)
            self.assertEqual([each["payload"] for each in webhook.await_records(3)],
                             ["letter 2", "letter 0", "letter 1"])
            ask(CTL, node, "connector", "remove", name, "--yes")
