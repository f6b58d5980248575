"""Tests of rules: numbered inputs with three outputs each, and a subscriber that counts them."""

import collections
import json

from lib import mqtt_wire as wire
from lib.client import Closed
from lib.connectors import ConnectorCase
from lib.ctl_case import OK, PARTIAL
from lib.nodes import MOVE_DEADLINE
from lib.wait import wait_until

PARTS = ("a", "b", "c")
SPLIT = "SELECT data->>'n' AS n, value AS part FROM message, json_each(data, '$.parts')"


def is_poison(number):
    return number % 20 == 13


def numbered_input(number):
    """The second output of a poison input has no valid topic."""
    return json.dumps({"n": number, "parts": ["a", "b/x", "c"] if is_poison(number) else PARTS})


def expected_outputs(numbers):
    """As Tally.seen has them."""
    good = [each for each in numbers if not is_poison(each)]
    poison = [each for each in numbers if is_poison(each)]
    return {**dict.fromkeys(PARTS, good), **({"dead": poison} if poison else {})}


def publish_once(client, topic, payloads, **options):
    """At QoS 2, without waiting for each."""
    for first in range(0, len(payloads), 500):
        sent = {client.take_id(): each for each in payloads[first:first + 500]}
        client.send(b"".join(wire.publish(topic, payload.encode(), qos=2, packet_id=packet_id,
                                          **options) for packet_id, payload in sent.items()))
        for packet_id in sent:
            answer = client.expect_for(wire.PUBREC, packet_id)
            if answer.code >= 0x80:
                raise AssertionError(f"refused: {answer}")
        client.send(b"".join(wire.acknowledge(wire.PUBREL, each) for each in sent))
        for packet_id in sent:
            client.expect_for(wire.PUBCOMP, packet_id)


class Tally:
    """A durable QoS 2 subscriber of NAME/out/#, which reconnects to a healthy node. `seen` has the
    numbers of the inputs by the last level of the topic."""

    def __init__(self, case, client_id, **props):
        self.case, self.client_id, self.props = case, client_id, props
        self.seen, self.unreleased = collections.defaultdict(list), set()
        self.connect()
        self.client.subscribe(f"{case.name}/out/#", qos=2)

    def connect(self):
        self.client = self.case.connect_when_possible(
            self.client_id, clean=False, props={"session_expiry": 3600, **self.props})

    def take(self, packet):
        if packet.kind == wire.PUBREL:
            self.unreleased.discard(packet.packet_id)
            self.client.send(wire.acknowledge(wire.PUBCOMP, packet.packet_id))
            return
        if packet.kind != wire.PUBLISH:
            raise Closed
        numbers, value = self.seen[packet.topic.rpartition("/")[2]], json.loads(packet.payload)
        if packet.qos == 1:  # a dead letter, which a new connection may be sent again
            if not (packet.dup and value["n"] in numbers):
                numbers.append(value["n"])
        elif packet.packet_id not in self.unreleased:
            self.unreleased.add(packet.packet_id)
            numbers.append(value)
        answer = wire.PUBACK if packet.qos == 1 else wire.PUBREC
        self.client.send(wire.acknowledge(answer, packet.packet_id))

    def read_until(self, condition):
        while not condition():
            try:
                self.take(self.client.receive())
            except (Closed, ConnectionError):
                self.connect()

    def read_through(self, last):
        """Until the outputs of that input have come, which are the last of their topics."""
        self.read_until(lambda: all(last in self.seen[part][-1:] for part in PARTS))


class RuleCase(ConnectorCase):
    """One rule at a time, which reads NAME/in/#. `self.name` is new for each test."""

    def setUp(self):
        super().setUp()
        self.name = self.id().rpartition(".test_")[2].replace("_", "-")[:32].strip("-")

    def define(self, republish, **common):
        self.put({self.name: {"from": f"{self.name}/in/#", "queue": {"bytes": "64MiB"},
                              "dead_letter": f"{self.name}/out/dead",
                              "retry": {"min": "2ms", "max": "50ms"}, "republish": republish,
                              **common}})

    def define_split(self, batch=1, **common):
        """Small batches keep a Forward in flight for as long as there is a backlog."""
        self.define({"topic": self.name + "/out/${json:/part}", "payload": "${json:/n}", "qos": 2},
                    sql=SPLIT, batch={"messages": batch}, **common)

    def ask(self, *arguments):
        """The JSON output of quoratectl, which has to succeed, if only without the failed node."""
        code, out, err = self.healthy()[0].ctl("-o", "json", *arguments)
        self.assertIn(code, (OK, PARTIAL) if self.failed_node else (OK,), out + err)
        return json.loads(out)

    def status(self):
        return self.ask("connector", "show", self.name)["connector"]

    def await_status(self, **expected):
        wait_until(lambda: {**expected, "lag_known": True}.items() <= self.status().items(),
                   lambda: f"{expected}: {self.show(self.name)}", MOVE_DEADLINE)

    def connect_when_possible(self, client_id, **options):
        def attempt():
            client = self.healthy()[0].client()
            self.addCleanup(client.close)
            return client if client.connect(client_id, **options).code == 0 else client.close()
        return wait_until(attempt, f"{client_id} connects", MOVE_DEADLINE)

    def send_inputs(self, numbers, **options):
        with self.connect_when_possible("") as client:
            publish_once(client, f"{self.name}/in/x", [numbered_input(each) for each in numbers],
                         **options)

    def begin_backlog(self, count):
        """The subscriber of a rule that has begun to work off the inputs below `count`."""
        self.define_split()
        tally = Tally(self, self.name)
        self.ask("connector", "pause", self.name)
        self.send_inputs(range(count))
        self.ask("connector", "resume", self.name)
        tally.read_until(lambda: tally.seen["a"])
        return tally

    def assert_each_once(self, tally, count):
        """Of the inputs below `count`, and of one more, behind which no repeat can hide."""
        tally.read_through(count - 1)
        self.send_inputs([count])
        tally.read_through(count)
        expected = expected_outputs(range(count + 1))
        tally.read_until(lambda: len(tally.seen["dead"]) >= len(expected["dead"]))
        self.assertEqual({**tally.seen, "dead": sorted(tally.seen["dead"])}, expected)
        self.await_status(lag=0, dead_letters_kept=len(expected["dead"]))
