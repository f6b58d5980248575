"""Connectors with many partitions, shown with the HTTP sink: for one node and for three."""

import collections
import json
import os
import unittest
from typing import Any, Callable

from lib.connector_cases import USAGE
from lib.connectors import ConnectorCase
from lib.nodes import MOVE_DEADLINE
from lib.wait import let_pass, wait_until
from lib.webhook import Request, Webhook

TOPICS = 48
# The problem appears after a minute.
AWAIT_PROBLEM = bool(os.environ.get("QUORATE_AWAIT_SATURATION"))


class Cases:
    """A namespace, so that the base classes are not collected as tests."""

    class Partitions(ConnectorCase):
        def setUp(self) -> None:
            super().setUp()
            self.hook = Webhook().start()
            self.addCleanup(self.hook.stop)

        def sink(self, filters: str = "p/#", form: str = "json", **keys: Any) -> dict[str, Any]:
            return {"from": filters, "queue": {"bytes": "64MiB"},
                    "http": {"url": self.hook.url, "format": form}, **keys}

        def asked(self, *arguments: str) -> Any:
            """What some node could not answer is missing."""
            return json.loads(self.nodes[0].ctl("-o", "json", *arguments)[1] or "{}")

        def partitions(self, name: str) -> Any:
            return self.asked("connector", "show", name).get("partitions", [])

        def routes(self, topic: str) -> int:
            """How many shards the owner of the topic sends its messages to."""
            return len(self.asked("topic", "explain", topic).get("routes", []))

        def publish(self, numbers: range, qos: int = 1) -> None:
            client = self.client(node=self.nodes[-1], client_id="writer", clean=False,
                                 props={"session_expiry": 60})
            for number in numbers:
                client.publish(f"p/{number % TOPICS}", str(number).encode(), qos)
            client.disconnect()

        def await_arrived(self, count: int) -> None:
            """All numbers below `count` arrive, those of each topic in order."""
            def numbers() -> list[int]:
                return list(dict.fromkeys(int(each) for each in self.hook.payloads()))
            wait_until(lambda: len(numbers()) >= count, lambda: f"{count}: {numbers()}",
                       MOVE_DEADLINE)
            self.assertEqual(sorted(numbers(), key=lambda number: number % TOPICS),
                             sorted(range(count), key=lambda number: number % TOPICS))

    class Running(Partitions):
        def test_each_message_goes_only_to_the_shard_of_its_partition(self) -> None:
            self.put({"wide": self.sink(partitions=64, qos0="persist")})
            wait_until(lambda: [self.routes(f"p/{number}") for number in range(4)] == [1] * 4,
                       "each topic leads to one shard", MOVE_DEADLINE)
            # QoS 2 of a durable session comes through the outbox.
            for turn, qos in enumerate((1, 2, 0)):
                self.publish(range(turn * TOPICS, (turn + 1) * TOPICS), qos)
                self.await_arrived((turn + 1) * TOPICS)

            def spread() -> bool:
                held = collections.Counter(each["node"] for each in self.partitions("wide"))
                return len(held) == self.count and max(held.values()) <= -(-64 // self.count)
            wait_until(spread, lambda: self.show("wide"), MOVE_DEADLINE)

        def test_other_subscribers_of_the_filter_get_every_topic(self) -> None:
            self.put({"eight": self.sink(partitions=8)})
            readers = [self.client(f"reader-{number}", clean=False, props={"session_expiry": 5})
                       for number in range(4)]
            for reader in readers:
                reader.subscribe("p/#", qos=1)
            self.publish(range(TOPICS))
            for reader in readers:
                self.assertCountEqual([int(each.payload) for each in reader.messages(TOPICS)],
                                      range(TOPICS))
                reader.unsubscribe("p/#")
            self.await_arrived(TOPICS)
            wait_until(lambda: self.routes("p/0") == 1, "the routes narrow again", MOVE_DEADLINE)

        def test_a_definition_without_partitions_keeps_the_stored_number(self) -> None:
            self.put({"kept": self.sink(partitions=3)})
            revision = self.asked("connector", "show", "kept")["connector"]["revision"]
            self.put({"kept": self.sink()})
            self.assertEqual(self.asked("connector", "show", "kept")["connector"]["revision"],
                             revision)
            self.put({"kept": self.sink(qos0="persist")})
            self.assertIn("partitions: 3", self.ctl("show", "kept", "--definition")[1])
            self.publish(range(TOPICS))
            self.await_arrived(TOPICS)
            for partitions, cause in (1, "partitions cannot change"), (65, "from 1 to 64"):
                code, _, err = self.try_put({"kept": self.sink(partitions=partitions)})
                self.assertEqual((code, cause in err), (USAGE, True), err)

        def saturate(self, is_reported: Callable[[], Any], timeout: float) -> int:
            """Publishes ten times as many messages as the far side takes, and returns how many."""
            permits: collections.deque[None] = collections.deque()

            def answer(_: Request) -> int:
                wait_until(lambda: permits or self.hook.answer is not answer, "a permit", timeout)
                if permits:
                    permits.pop()
                return 200
            self.hook.answer = answer
            self.addCleanup(setattr, self.hook, "answer", lambda _: 200)
            self.put({"slow": self.sink(form="raw")})
            published = 300
            self.publish(range(published))

            def falls_behind() -> Any:
                nonlocal published
                self.publish(range(published, published + 10))
                published += 10
                permits.append(None)
                let_pass(0.2)
                return is_reported()
            wait_until(falls_behind, lambda: f"it is saturated: {self.show('slow')}", timeout)
            return published

        def test_a_saturated_sink_is_reported_and_replaced_as_the_runbook_says(self) -> None:
            count = self.saturate(lambda: self.metric("saturated_seconds", "slow") > 0 and any(
                each["saturated_seconds"] for each in self.partitions("slow")), 120)
            self.put({"fast": self.sink(form="raw", partitions=4)})
            self.put({"slow": self.sink("unused", "raw")})
            self.hook.answer = lambda _: 200
            self.publish(range(count, count + 10))
            wait_until(lambda: {int(each.body) for each in list(self.hook.accepted)} ==
                       set(range(count + 10)), lambda: self.show("slow"), MOVE_DEADLINE)
            wait_until(lambda: [(each["lag"], each["saturated_seconds"])
                                for each in self.partitions("slow")] == [(0, 0)],
                       lambda: self.show("slow"), MOVE_DEADLINE)

        @unittest.skipUnless(AWAIT_PROBLEM, "takes a minute; set QUORATE_AWAIT_SATURATION=1")
        def test_the_overview_advises_more_partitions(self) -> None:
            def advice() -> list[str]:
                return [each["advice"] for each in self.asked("cluster", "overview")["problems"]
                        if each["code"] == "connector_saturated"]
            self.saturate(advice, 180)
            self.assertIn("higher `partitions`", advice()[0])
