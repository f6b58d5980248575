"""Checks that a broker which opened a stored fixture holds all of lib/fixture_state.py."""

import contextlib
import itertools
import json
import shutil
import tarfile
import tempfile
import unittest
from pathlib import Path
from typing import Any

from lib import fixture_state as state
from lib import mqtt_wire as wire
from lib.broker import ROOT, Broker
from lib.client import Client
from lib.fixture_state import PARTS
from lib.nodes import CTL
from lib.transport import Timeout
from lib.users import ctl
from lib.wait import wait_until

BAD_CREDENTIALS = 0x86
END = b"end"


class FixtureCase(unittest.TestCase):
    """A subclass unpacks a fixture and sets `nodes` in setUpClass. Each test has its own clients.

    A test proves that nothing else is queued by publishing END and reading up to it."""

    nodes: list[Broker]
    packet_ids: dict[str, dict[str, list[int]]]
    maxDiff = None
    restored = False  # which frees the packet IDs of QoS 2 publishes
    spread = True  # a shared group, from level 12 on; false for what a single node wrote
    has_origins = False  # from level 13 on, messages are stored with their time and sender
    more_retained: tuple[str, ...] = ()  # topics beside those of fixture_state.py
    more_users: tuple[str, ...] = ()  # users beside PARTS

    @staticmethod
    def configure(node: Broker) -> None:
        """Adds the options that the checks of a later release need, before the node starts."""

    @classmethod
    def before_start(cls, nodes: list[Broker]) -> None:
        """Lets a test of the migration run the nodes first."""

    @classmethod
    def unpack(cls, archive: str) -> Path:
        """Unpacks a file of tests/fixtures into a temporary folder, which it returns."""
        folder = Path(tempfile.mkdtemp(prefix="quorate-fixture-"))
        cls.addClassCleanup(shutil.rmtree, folder)
        with tarfile.open(Path(ROOT, "tests", "fixtures", archive)) as packed:
            for member in packed:
                content = packed.extractfile(member)
                assert content is not None, f"{member.name} is not a file"
                path = folder / member.name
                path.parent.mkdir(mode=0o700, parents=True, exist_ok=True)
                path.write_bytes(content.read())
        cls.packet_ids = json.loads((folder / "packet_ids.json").read_text(encoding="ascii"))
        return folder

    def setUp(self) -> None:
        self.connections = 0

    def connect(self, part: str, name: str, **options: Any) -> Client:
        self.connections += 1
        client = state.login(self.nodes[self.connections % len(self.nodes)], part, name, **options)
        self.addCleanup(client.close)
        return client

    def resume(self, part: str, name: str, **options: Any) -> Client:
        client = self.connect(part, name, **options)
        self.assertTrue(client.connack.session_present, f"the session {part}-{name} is gone")
        return client

    def ask(self, *arguments: str) -> Any:
        return state.ask(CTL, self.nodes[0], *arguments)

    def read_to_end(self, part: str, client: Client, topic: str) -> list[wire.Packet]:
        publisher = self.connect(part, "publisher", durable=False)
        publisher.publish(topic, END, 2)
        publisher.disconnect()
        return receive_until(client, END)

    def drain(self, members: list[Client], received: list[list[wire.Packet]], count: int) -> None:
        """Adds to `received`, a list for each member, until it holds `count` messages and the
        queues of the members are empty."""
        def drained() -> bool:
            for member, packets in zip(members, received, strict=True):
                with contextlib.suppress(Timeout):
                    while packet := receive(member, 0):
                        if packet.kind == wire.PUBLISH:
                            packets.append(packet)
            return sum(map(len, received)) >= count and not any(
                self.ask("session", "show", member.client_id)["queued"] for member in members)
        wait_until(drained, lambda: f"{count} messages of the group arrive: {received}")

    def assert_properties(self, packet: wire.Packet) -> None:
        self.assertEqual({name: packet.props.get(name) for name in state.PROPERTIES},
                         state.PROPERTIES)

    def assert_origin(self, *arguments: str) -> None:
        """Of the one message that a command prints."""
        rows = dict(line.split("  ", 1) for line in ctl(self.nodes[0], *arguments)[1].splitlines())
        for name in ("received at", "sender", "user"):
            self.assertEqual(rows[name].strip() != "unknown", self.has_origins, rows)
        self.assertEqual(rows["correlation data"].strip(), "0x0001ff")

    def test_offline_sessions_get_their_messages_once_and_in_order(self) -> None:
        for part in PARTS:
            expected = state.queued(part)
            for name in ("away5", "away4"):
                self.assertEqual(self.ask("session", "show", f"{part}-{name}")["queued"],
                                 len(expected))
            self.assert_origin("queue", "peek", f"{part}-away5")
            new, old = self.resume(part, "away5"), self.resume(part, "away4", version=4)
            packets = self.read_to_end(part, new, f"{part}/queue/end")
            for found in (packets, receive_until(old, END)):
                self.assertEqual([(each.topic, each.payload, each.qos) for each in found], expected)
                self.assertFalse(any(each.dup or each.retain for each in found))
            for packet in packets:
                self.assert_properties(packet)
                self.assertEqual(packet.props["subscription_identifier"], [state.SUBSCRIPTION_ID])

    def test_messages_in_flight_come_again_with_their_packet_identifiers_and_dup(self) -> None:
        for part in PARTS:
            busy = self.resume(part, "busy", props={"receive_maximum": state.BUSY_WINDOW})
            packets = self.read_to_end(part, busy, f"{part}/busy")
            self.assertEqual([each.payload.decode() for each in packets],
                             [f"busy {n}" for n in range(state.BUSY_MESSAGES) if n != 1])
            ids = self.packet_ids[part]["busy"]
            self.assertEqual([(each.packet_id, each.dup) for each in packets[:len(ids)]],
                             [(packet_id, True) for packet_id in ids])
            self.assertFalse(packets[-1].dup, "it was never sent")

    def test_outbound_qos_2_goes_on_where_it_stopped(self) -> None:
        for part in PARTS:
            released, unanswered = self.packet_ids[part]["receiver"]
            receiver = self.resume(part, "receiver")
            first, second = receiver.read_packet(), receiver.read_packet()
            self.assertEqual((first.name, first.packet_id), ("PUBREL", released))
            self.assertEqual((second.name, second.packet_id, second.dup, second.qos,
                              second.payload), ("PUBLISH", unanswered, True, 2, b"unanswered"))
            receiver.send(wire.acknowledge(wire.PUBCOMP, released))
            receiver.acknowledge(second)
            self.assertEqual(self.read_to_end(part, receiver, f"{part}/outbound"), [])

    def test_inbound_qos_2_that_is_sent_again_is_repeated_only_after_a_restore(self) -> None:
        for part in PARTS:
            sender, topic = self.resume(part, "sender"), f"{part}/inbound"
            sender.send(wire.publish(topic, f"inbound {state.RESENT_ID}", qos=2, dup=True,
                                     packet_id=state.RESENT_ID))
            self.assertLess(sender.expect_for(wire.PUBREC, state.RESENT_ID).code, 0x80)
            ids = (state.RESENT_ID, state.RELEASED_ID)
            self.assertEqual([sender.release(packet_id).code for packet_id in ids],
                             [0, 0x92 if self.restored else 0])
            ids += (state.RESENT_ID,) * self.restored
            sender.publish(topic, END, 2)
            packets = receive_until(self.resume(part, "collector"), END)
            self.assertEqual([(each.payload.decode(), each.qos) for each in packets],
                             [(f"inbound {packet_id}", 2) for packet_id in ids])

    def test_a_connected_clients_will_is_published_and_a_delayed_one_waits(self) -> None:
        for part in PARTS:
            watcher = self.resume(part, "watcher")
            will = watcher.message()
            self.assertEqual((will.topic, will.payload, will.qos),
                             (f"{part}/will/connected", b"connected will", 2))
            self.assertEqual(self.read_to_end(part, watcher, f"{part}/will/end"), [])
            self.assertTrue(self.ask("session", "show", f"{part}-delayed")["will"])
            self.ask("session", "delete", f"{part}-delayed", "--yes")
            will = watcher.message()
            self.assertEqual((will.topic, will.payload, will.qos),
                             (f"{part}/will/delayed", b"delayed will", 1))
            self.assert_properties(will)

    def test_each_message_of_a_shared_group_goes_to_one_member(self) -> None:
        for part in PARTS:
            members = [self.resume(part, f"member{n}") for n in range(state.GROUP_MEMBERS)]
            received: list[list[wire.Packet]] = [[] for _ in members]
            self.drain(members, received, state.GROUP_MESSAGES)
            self.connect(part, "publisher", durable=False).publish(f"{part}/jobs", "job 9", 2)
            self.drain(members, received, state.GROUP_MESSAGES + 1)
            expected = [(f"job {n}".encode(), 1 + n // 2 % 2) for n in range(state.GROUP_MESSAGES)]
            self.assertCountEqual([(each.payload, each.qos) for one in received for each in one],
                                  [*expected, (b"job 9", 2)])
            # The messages of a member that resumes late are handed over behind the other's own.
            for one, turn in itertools.product(received, range(state.GROUP_MEMBERS)):
                payloads = [each.payload for each in one
                            if int(each.payload[4:]) % state.GROUP_MEMBERS == turn]
                self.assertEqual(payloads, sorted(payloads))

    def test_retained_messages_have_their_last_values(self) -> None:
        listed = [each["topic"] for each in self.ask("retained", "list")["retained"]]
        self.assertCountEqual(listed, [*self.more_retained, *(
            topic for part in PARTS for topic in state.retained(part))])
        for part in PARTS:
            expected = state.retained(part)
            self.assert_origin("retained", "get", next(iter(expected)))
            reader = self.connect(part, "reader", durable=False)
            reader.subscribe(f"{part}/retained/#", qos=2)
            packets = [reader.next_publish() for _ in expected]
            self.assertEqual({each.topic: (each.payload, each.qos) for each in packets}, expected)
            for packet in packets:
                self.assertTrue(packet.retain)
                self.assert_properties(packet)

    def test_users_have_their_passwords_and_removed_users_stay_removed(self) -> None:
        self.assertCountEqual([each["name"] for each in self.ask("user", "list")["users"]],
                              [*PARTS, *self.more_users])
        for node in self.nodes:
            for part in PARTS:
                right = state.password(part)
                for user, given, code in ((part, right, 0), (part, "wrong", BAD_CREDENTIALS),
                                          (f"{part}-removed", right, BAD_CREDENTIALS)):
                    with node.client() as client:
                        answer = client.connect("", username=user, password=given.encode())
                    self.assertEqual(answer.code, code, f"{user} with '{given}'")


def receive(client: Client, timeout: float | None = None) -> wire.Packet:
    """Reads and answers a PUBLISH or a PUBREL."""
    packet = client.receive(timeout)
    if packet.kind == wire.PUBREL:
        kind = wire.PUBCOMP
    elif packet.kind == wire.PUBLISH and packet.qos:
        kind = wire.PUBACK if packet.qos == 1 else wire.PUBREC
    else:
        raise AssertionError(f"unexpected {packet}")
    client.send(wire.acknowledge(kind, packet.packet_id, version=client.version))
    return packet


def receive_until(client: Client, payload: bytes) -> list[wire.Packet]:
    """The messages before the one with this payload, whose exchange is completed too."""
    packets = []
    while (last := receive(client)).payload != payload:
        packets.append(last)
    while last.qos == 2 and (packet := receive(client)).packet_id != last.packet_id:
        packets.append(packet)
    return [each for each in packets if each.kind == wire.PUBLISH]
