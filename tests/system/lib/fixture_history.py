"""The state of the stored fixtures from feature level 14 on: for each part a history whose first
message is purged, and a paused rule that has given it some outputs and has more inputs queued.

The fixtures of earlier releases hold these values, so add to them and do not change them.
"""

import base64
from typing import Any

from lib.broker import Broker
from lib.fixture_connector import await_paused, put_definitions
from lib.fixture_state import PARTS, ask, login
from lib.nodes import CTL
from lib.wait import wait_until

FORWARDED, QUEUED = 3, 2  # inputs, of two outputs each


def recorded(ctl: str, node: Broker, part: str, count: int, *options: str) -> list[dict[str, Any]]:
    def read() -> Any:
        messages = ask(ctl, node, "history", "read", f"{part}-history", *options)["messages"]
        return messages if len(messages) >= count else None
    found: list[dict[str, Any]] = wait_until(read, f"the history has {count} messages", 60)
    return found


def write(ctl: str, node: Broker, part: str) -> None:
    """Requires the user `part`."""
    rule = f"{part}-rule"
    put_definitions(ctl, node, {
        f"{part}-history": {"from": [f"{part}/recorded/#"],
                            "history": {"age": "3650d", "bytes": "1MiB"}},
        rule: {"from": [f"{part}/input"], "queue": {"bytes": "1MiB"},
               "sql": "SELECT value AS n FROM message, json_each(data)",
               "republish": {"topic": f"{part}/recorded/output", "qos": 2}}})
    with login(node, part, "meter", durable=False) as meter:
        meter.publish(f"{part}/recorded/direct", "purged", 1)
        recorded(ctl, node, part, 1)
        meter.publish(f"{part}/recorded/direct", "kept", 1)
        for n in range(FORWARDED):
            meter.publish(f"{part}/input", f"[{2 * n},{2 * n + 1}]", 1)
        kept = recorded(ctl, node, part, 2 + 2 * FORWARDED)[1]
        ask(ctl, node, "history", "purge", f"{part}-history", "--before", kept["time"], "--yes")
        ask(ctl, node, "connector", "pause", rule)
        for n in range(FORWARDED, FORWARDED + QUEUED):
            meter.publish(f"{part}/input", f"[{2 * n},{2 * n + 1}]", 1)
    await_paused(ctl, node, rule, QUEUED)


class HistoryChecks:
    """Mix it into a FixtureCase of level 14 or later."""

    def test_a_history_has_its_messages_and_gets_the_rest_from_a_paused_rule(self: Any) -> None:
        node, outputs = self.nodes[0], 2 * (FORWARDED + QUEUED)
        for part in PARTS:
            await_paused(CTL, node, f"{part}-rule", QUEUED)
            stored = recorded(CTL, node, part, 1 + 2 * FORWARDED)
            ask(CTL, node, "connector", "resume", f"{part}-rule")
            messages = recorded(CTL, node, part, 1 + outputs)
            self.assertEqual(messages[:len(stored)], stored)
            self.assertEqual([base64.b64decode(each["payload"]).decode() for each in messages],
                             ["kept"] + [f'{{"n":{n}}}' for n in range(outputs)])
            self.assertEqual([int(each["position"].rpartition("-")[2]) for each in messages],
                             list(range(2, 3 + outputs)))
            self.assertEqual({each["client_id"] for each in messages}, {f"{part}-meter"})
            self.assertLess(stored[-1]["time"], messages[-1]["time"])
            self.assertEqual(recorded(CTL, node, part, 1, "--topic", f"{part}/recorded/direct"),
                             stored[:1])
            for name in ("rule", "history"):
                ask(CTL, node, "connector", "remove", f"{part}-{name}", "--yes")
