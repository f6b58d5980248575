"""Connectors at the limits of their queues and dead letters, for one node and for three."""

import json
import time

from lib.bridge_connector import Case, bridge, distinct_payloads
from lib.connectors import Standalone
from lib.dead_letter_cases import LetterCase
from lib.nodes import MOVE_DEADLINE
from lib.ports import free_port
from lib.wait import wait_until

QUOTA_EXCEEDED = 0x97
FULL = "redrive or purge"


def numbered(number, size):
    return json.dumps({"n": number, "fill": "x" * size}).encode()


def fill(client, topic, size, most):
    """Publishes until the first refusal, and returns the payloads that were acknowledged."""
    sent = []
    while len(sent) < most:
        payload = numbered(len(sent), size)
        code = client.publish(topic, payload, qos=1).code
        if code == QUOTA_EXCEEDED:
            return sent
        if code >= 0x80:
            raise AssertionError(f"reason code {code}")
        sent.append(payload)
    raise AssertionError(f"{most} messages were accepted")


class LimitCase(LetterCase):
    def numbers(self):
        """In the order of their first arrival."""
        return list(dict.fromkeys(json.loads(each["payload"])["n"] for each in self.hook.records()))

    def await_numbers(self, expected):
        self.await_status(lag=0)
        self.assertEqual(self.numbers(), list(expected))

    def rule(self, pointer, **keys):
        self.put({self.name: {"from": ["in/#"], "queue": {"bytes": "1GiB"},
                              "republish": {"topic": f"out/${{json:{pointer}}}", "payload": "x"},
                              **keys}})


class Limits:
    """Mix it into a LimitCase."""

    def test_server_down_the_queue_refuses_and_a_lower_limit_deletes_nothing(self):
        self.hook.answer = lambda request: 503
        self.define(self.lenient(), queue={"bytes": "2MiB"})
        sent = fill(self.publisher, "in/a", 10_000, 300)
        self.assertGreater(len(sent), 190)
        self.assertEqual(self.ask("show", self.name)["partitions"][0]["queue_messages_max"],
                         12_000_000)
        self.define(self.lenient(), queue={"bytes": "256KiB"})
        self.assertEqual(fill(self.publisher, "in/a", 10_000, 1), [])
        self.hook.answer = lambda request: 200
        self.await_numbers(range(len(sent)))
        self.publish("in/a", b"{}")

    def test_kept_dead_letters_are_no_losses_and_a_higher_limit_ends_the_refusal(self):
        def lost():
            return sum(node.metric("quorate_publish_dropped_total", reason="rejected")
                       for node in self.nodes)
        before = lost()
        self.define(self.strict(), dead_letter_queue={"messages": 3})
        wait_until(lambda: self.publisher.publish("in/a", b"bad", qos=1).code == QUOTA_EXCEEDED,
                   "the account is refused")
        self.await_status(lag=0)
        self.assertEqual(lost(), before)
        self.define(self.strict(), dead_letter_queue={"messages": 100_000})
        wait_until(lambda: self.publisher.publish("in/a", b'{"key": "k"}', qos=1).code == 0,
                   "the account may publish")

    def test_drop_oldest_keeps_the_newest_while_the_server_is_down(self):
        self.hook.answer = lambda request: 503
        self.define(self.lenient(), queue={"bytes": "2MiB", "full": "drop_oldest"})
        self.await_state(self.name)
        self.publish("in/a", *(numbered(n, 10_000) for n in range(400)))
        self.hook.answer = lambda request: 200
        self.await_status(lag=0)
        self.assertEqual(self.numbers()[-160:], list(range(240, 400)))

    def test_many_dead_letters_of_a_rule_beside_an_empty_queue_are_all_redriven(self):
        reader, count = self.subscriber("out/#"), 140
        self.rule("/misspelt")
        for end in range(20, count + 1, 20):
            self.publish("in/a", *(numbered(n, 500_000) for n in range(end - 20, end)))
            self.await_status(dead_letters_kept=end, dead_letters_dropped=0, lag=0)
        self.assertGreater(self.status()["dead_letters_kept_bytes"], 64 << 20)
        self.rule("/n")
        wait_until(lambda: self.ctl("dead-letters", "redrive", self.name)[0] == 0, "all move")
        self.assertEqual(sorted(int(each.topic[4:]) for each in reader.messages(count)),
                         list(range(count)))

    def check_waits_for_room(self, dead, topic="in/a", state="running"):
        """The connector rejects everything, and has room for three dead letters."""
        def publish(*payloads):
            """No account causes most of them."""
            for payload in payloads:
                self.assertEqual(self.client(payload).publish(topic, payload.encode(), 1).code, 0)
        publish("1", "2", "3")
        self.await_status(dead_letters_kept=3, lag=0)
        publish("4", "5")
        self.await_error(FULL)
        self.await_status(dead_letters_kept=3, dead_letters_dropped=0, lag=2)
        self.ask("dead-letters", "purge", self.name, "0-1", "0-2", "--yes")
        self.await_status(state=state, dead_letters_kept=3, dead_letters_dropped=0, lag=0)
        self.assertCountEqual(self.payloads_of_letters(), [b"3", b"4", b"5"])
        self.publish("dead", b"end")
        self.assertCountEqual([each.payload for each in dead.messages(6)],
                              [b"1", b"2", b"3", b"4", b"5", b"end"])

    def test_a_sink_waits_while_its_dead_letters_are_full(self):
        dead = self.subscriber("dead")
        self.define(self.strict(), dead_letter_queue={"messages": 3})
        self.check_waits_for_room(dead)

    def test_only_the_account_that_has_filled_the_dead_letters_is_refused(self):
        self.define(self.strict(), dead_letter_queue={"messages": 3})
        codes = []

        def refused():
            codes.append(self.publisher.publish("in/a", b"bad", qos=1).code)
            return codes[-1] == QUOTA_EXCEEDED
        wait_until(refused, lambda: self.show(self.name))
        self.assertEqual(self.client("other").publish("in/a", b'{"key": "k"}', qos=1).code, 0)
        self.assertEqual(self.arrived(1), ['{"key": "k"}'])
        self.await_status(dead_letters_kept=codes.count(0), dead_letters_dropped=0, lag=0)
        self.ask("dead-letters", "purge", self.name, "--yes")
        wait_until(lambda: self.publisher.publish("in/a", b'{"key": "k"}', qos=1).code == 0,
                   "the account is accepted again")

    def test_a_rule_waits_while_its_dead_letters_are_full(self):
        dead = self.subscriber("dead")
        self.rule("/misspelt", dead_letter="dead", dead_letter_queue={"messages": 3})
        self.check_waits_for_room(dead)

    def test_a_gateway_waits_while_its_dead_letters_are_full(self):
        dead = self.subscriber("dead")
        self.put({self.name: {
            "to": "in", "dead_letter": "dead", "dead_letter_queue": {"messages": 3},
            "modbus": {"address": f"127.0.0.1:{free_port()}",
                       "points": [{"name": "p", "holding": 0, "write": {"max_age": "5s"}}]}}})
        self.check_waits_for_room(dead, "in/unknown/set", "retrying")

    def test_a_bridge_waits_while_its_dead_letters_are_full(self):
        dead, remote = self.subscriber("dead"), Standalone(9, {})
        self.addCleanup(remote.stop)
        self.put({self.name: bridge(
            f"tcp://127.0.0.1:{remote.start().ports['tcp']}", "in/#", limits={"topic_levels": 1},
            common={"dead_letter": "dead", "dead_letter_queue": {"messages": 3}})})
        self.await_state(self.name)
        self.check_waits_for_room(dead)


class TwoWay(Case):
    """The remote broker is a Quorate of its own."""

    def remote(self, options=None):
        other = Standalone(9, options or {})
        self.addCleanup(other.stop)
        return other.start()

    def on(self, node, *arguments):
        code, out, err = node.ctl("connector", *arguments)
        self.assertEqual(code, 0, out + err)

    def add_rule(self, node, source, topic):
        """Its queue holds 64 KiB, and it is paused."""
        self.on(node, "put", self.file("rule.yaml", json.dumps({"connectors": {"rule": {
            "from": source, "queue": {"bytes": "64KiB"}, "republish": {"topic": topic}}}})))
        self.on(node, "pause", "rule")


class TwoWays:
    """Mix it into a TwoWay."""

    def test_both_sides_are_full_and_nothing_is_lost(self):
        other, here = self.remote(), self.nodes[0]
        self.start("link", bridge(f"tcp://127.0.0.1:{other.ports['tcp']}", "up/#", "down/#",
                                  common={"queue": {"bytes": "64KiB"}}))
        self.add_rule(other, "up/#", "got")
        self.add_rule(here, "down/#", "got")
        got_here, got_there = self.client_of(here, "got"), self.client_of(other, "got")
        # More than the bridge holds in memory, so that the answers to `out` are behind them.
        down, writer = [numbered(n, 20_000) for n in range(1000)], self.client_of(other)
        for payload in down:
            self.assertLess(writer.publish("down/a", payload, qos=1).code, 0x80)
        self.await_error("link", "refused a message from the remote broker")
        up, writer, began = [], self.reader(), time.monotonic()
        while len(up) < 6:
            payload = numbered(len(up), 20_000)
            if writer.publish("up/a", payload, qos=1).code < 0x80:
                up.append(payload)
            self.assertLess(time.monotonic() - began, MOVE_DEADLINE, self.show("link"))
        self.assertEqual(fill(writer, "up/a", 20_000, 1), [])
        self.on(other, "resume", "rule")
        self.assertCountEqual(distinct_payloads(got_there, len(up)), up)
        self.on(here, "put", self.file("rule.yaml", json.dumps({"connectors": {"rule": {
            "from": "down/#", "queue": {"bytes": "64MiB"}, "republish": {"topic": "got"}}}})))
        self.on(here, "resume", "rule")
        self.assertTrue(set(distinct_payloads(got_here, len(down))) == set(down))
        self.assertEqual([self.metric(f"{each}_total", "link")
                          for each in ("dead_letters", "dropped")], [0, 0])

    def test_both_sides_end_on_one_retained_value(self):
        def value(node):
            with self.client_of(node, "both/a") as reader:
                return reader.message().payload
        other, here = self.remote(), self.nodes[0]
        self.start("link", bridge(f"tcp://127.0.0.1:{other.ports['tcp']}", "both/#", "both/#"))
        self.on(here, "pause", "link")
        self.await_state("link", "paused")
        readers = [self.client_of(each, "both/a") for each in (here, other)]
        self.client_of(here).publish("both/a", b"250", qos=1, retain=True)
        self.client_of(other).publish("both/a", b"0", qos=1, retain=True)
        self.on(here, "resume", "link")
        for reader in readers:
            self.assertCountEqual([each.payload for each in reader.messages(2)], [b"250", b"0"])
        wait_until(lambda: value(here) == value(other), "the sides agree", MOVE_DEADLINE)

    def test_an_oversized_inbound_message_leaves_a_dead_letter(self):
        other = self.remote({"mqtt.max_packet_size": "32MiB"})
        letters, here = self.reader("$dead-letter/link"), self.reader("down/#")
        self.start("link", bridge(f"tcp://127.0.0.1:{other.ports['tcp']}", inward="down/#"))
        writer = self.client_of(other)
        writer.publish("down/large", b"start" + bytes(2 << 20), qos=1)
        writer.publish("down/small", b"next", qos=1)
        self.assertEqual(here.message().payload, b"next")
        self.assertEqual(letters.message().payload, b"start" + bytes(1019))
        self.await_count("dead_letters", "link")
        letter, = json.loads(self.ctl("dead-letters", "list", "link", "-o", "json")[1])[
            "dead_letters"]
        self.assertEqual((letter["topic"], letter["kind"]), ("down/large", "partial"))
        self.assertIn("mqtt.max_packet_size", letter["cause"])
