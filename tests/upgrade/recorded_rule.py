"""A rule that copies the load of a rolling upgrade, and a history that records its outputs."""

import base64
import contextlib
import json
import time

from lib.broker import Broker
from lib.fixture_connector import put_definitions
from lib.fixture_state import ask
from lib.wait import NotInTime, wait_until
from lib.workload.driver import Workload
from lib.workload.history import Delivery, Stay
from lib.workload.specs import Reader, Subscription

DEFINITIONS = {
    "copy": {"from": ["load/#"], "queue": {"bytes": "64MiB"},
             "sql": "SELECT payload AS text, qos, topic FROM message",
             "republish": {"topic": "copied/${topic[2..]}", "qos": 2}},
    "copies": {"from": ["copied/#"], "history": {"age": "1h", "bytes": "64MiB"}},
}


class RecordedRule:
    def __init__(self, ctl: str, load: Workload) -> None:
        self.ctl, self.load, self.stay = ctl, load, Stay(0, time.monotonic())

    def define(self, node: Broker) -> None:
        put_definitions(self.ctl, node, DEFINITIONS)
        self.stay.subscribed = time.monotonic()

    def collect(self, node: Broker) -> None:
        """Enters the recorded outputs in the history of the load, for its checker."""
        history = self.load.history
        history.stays["copies"].append(self.stay)
        history.subscriptions.append(
            Subscription("copies", "load", "history", (Reader("copies", durable=True),)))

        def complete() -> bool:
            read = ask(self.ctl, node, "history", "read", "copies", "--limit", "0")["messages"]
            rows = (json.loads(base64.b64decode(each["payload"])) for each in read)
            messages = (history.identify(row["topic"], row["text"].encode()) for row in rows)
            now = time.monotonic()
            self.stay.deliveries = [Delivery(each, now, each.qos, answered=True)
                                    for each in messages]
            return self.load.checker.all_is_accounted_for(now)
        with contextlib.suppress(NotInTime):
            wait_until(complete, "every output is recorded")
