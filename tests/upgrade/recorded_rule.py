"""A rule that copies the load of a rolling upgrade, and a history that records its outputs."""

import base64
import json

import upgrade_load as load
from lib.broker import Broker
from lib.fixture_connector import put_definitions
from lib.fixture_state import ask
from lib.wait import NotInTime, wait_until
from lib.workload import Publisher

DEFINITIONS = {
    "copy": {"from": ["load/#"], "queue": {"bytes": "64MiB"},
             "sql": "SELECT payload AS text, qos FROM message",
             "republish": {"topic": "copied/${topic[2..]}", "qos": 2}},
    "copies": {"from": ["copied/#"], "history": {"age": "1h", "bytes": "64MiB"}},
}


class RecordedRule:
    def __init__(self, ctl: str, publishers: list[Publisher]) -> None:
        self.ctl, self.publishers = ctl, publishers
        self.sent_before: dict[str, int] = {}  # by publisher; later messages are owed

    def expect_refusal(self, node: Broker) -> None:
        for name, definition in DEFINITIONS.items():
            try:
                put_definitions(self.ctl, node, {name: definition})
            except AssertionError as refusal:
                if "exit code 6" not in str(refusal):
                    raise
            else:
                raise AssertionError(f"the connector {name} was stored beside an old node")

    def define(self, node: Broker) -> None:
        put_definitions(self.ctl, node, DEFINITIONS)
        self.sent_before = {each.client_id: each.sequence for each in self.publishers}

    def problems(self, node: Broker) -> list[str]:
        try:
            wait_until(lambda: not self._problems(node), "every output is recorded")
        except NotInTime:
            return self._problems(node)
        return []

    def _problems(self, node: Broker) -> list[str]:
        messages = ask(self.ctl, node, "history", "read", "copies", "--limit", "0")["messages"]
        rows = [json.loads(base64.b64decode(each["payload"])) for each in messages]
        recorded = [(row["text"], row["qos"]) for row in rows]
        return [f"history: {problem}" for each in self.publishers for problem in load.find_problems(
            each, load.sequences(each, recorded), after=self.sent_before[each.client_id])]
