"""Shared groups whose members may each read only some topics, on one node and on three."""

import collections
import contextlib
import itertools

from lib import mqtt_wire as wire
from lib.connectors import ConnectorCase
from lib.go_auth import DURABLE, READ, UserStore, fields_of, log_in
from lib.shards import named_for, shard_of
from lib.transport import Timeout
from lib.wait import wait_until

SHARDS = 4
_serial = itertools.count()


class Tenants(UserStore):
    """A user's name is a letter. It may read the topics whose last level has that letter."""

    def decide(self, request):
        fields = fields_of(request)
        if request.path == "/acl" and int(fields["acc"]) == READ:
            return 200 if fields["username"] in fields["topic"].rpartition("/")[2] else 403
        return super().decide(request)


class RightsCase(ConnectorCase):
    """Each test has a group of its own, with the members a, b and c."""

    @classmethod
    def setUpClass(cls):
        cls.store = Tenants().start()
        cls.addClassCleanup(cls.store.stop)
        super().setUpClass()

    @classmethod
    def prepare(cls, node):
        node.options.update({**cls.store.options(), "cluster.shards": SHARDS})

    def setUp(self):
        super().setUp()
        self.name = f"jobs{next(_serial)}"
        self.group = f"g/{self.name}/#"
        self.members, self.got, self.unreleased = {}, collections.Counter(), set()
        self.sent = []  # (last level, QoS); the index is the payload
        self.denied_before = self.denied()

    def denied(self):
        return sum(node.metric("quorate_publish_dropped_total", reason="denied")
                   for node in self.nodes)

    def logged(self, *texts):
        return any(all(text in line for text in texts)
                   for node in self.nodes for line in node.lines)

    def connect(self, user, **options):
        """Each member has a shard of its own, which is not the group's."""
        number = "abc".index(user)
        shard = (shard_of(self.group, SHARDS) + 1 + number) % SHARDS
        self.members[user] = log_in(self, self.nodes[number % self.count],
                                    named_for(shard, SHARDS, self.name + user + "{}"), user,
                                    keep_alive=0, **options)
        self.assertEqual(self.members[user].connack.code, 0)
        return self.members[user]

    def join(self, durable):
        for user in "abc":
            member = self.connect(user, **(DURABLE if user in durable else {}))
            self.assertEqual(member.subscribe(f"$share/{self.group}", qos=2).codes, [2])

        def is_spread():
            self.publish(["abc"] * 2)
            self.await_delivery()
            return self.logged("event=shared_group_spread", self.group)
        if self.options.get("shared.spread_rate"):
            wait_until(is_spread, "the group is spread")

    def publish(self, levels, qualities=(1, 2)):
        with log_in(self, self.nodes[-1], f"{self.name}-writer", "root", **DURABLE) as writer:
            for qos, level in itertools.product(qualities, levels):
                answer = writer.publish(f"{self.name}/{level}", str(len(self.sent)), qos)
                self.assertEqual(answer.code, 0)
                self.sent.append((level, qos))

    def take(self, user, packet):
        """Answers a packet. A restart may repeat a PUBREL."""
        if packet.kind == wire.PUBLISH:
            number = int(packet.payload)
            self.assertIn(user, self.sent[number][0])
            self.got[number] += 1
        if packet.kind == wire.PUBREL:
            self.members[user].send(wire.acknowledge(wire.PUBCOMP, packet.packet_id))
            self.unreleased.discard((user, packet.packet_id))
        elif packet.qos == 2:
            self.members[user].send(wire.acknowledge(wire.PUBREC, packet.packet_id))
            self.unreleased.add((user, packet.packet_id))
        else:
            self.members[user].acknowledge(packet)

    def await_delivery(self):
        """Until all has arrived that a connected member may read, and QoS 2 only once."""
        def missing():
            for user, member in self.members.items():
                with contextlib.suppress(Timeout):
                    while True:
                        self.take(user, member.receive(0))
            return collections.Counter(
                (level, qos) for number, (level, qos) in enumerate(self.sent)
                if number not in self.got and self.members.keys() & level)
        wait_until(lambda: not missing() and not self.unreleased,
                   lambda: f"missing by topic and QoS: {missing()}; "
                   f"{self.denied() - self.denied_before} are dropped as denied")
        self.assertEqual([number for number, times in self.got.items()
                          if times > 1 and self.sent[number][1] == 2], [])

    def await_denied(self, count):
        """The count, once it has reached `count` and later messages have arrived."""
        wait_until(lambda: self.denied() - self.denied_before >= count, f"{count} are counted")
        self.publish("abc")
        self.await_delivery()
        return self.denied() - self.denied_before


class Rights:
    """Mix it into a RightsCase."""

    def check_members(self, durable):
        self.join(durable)
        self.publish(["a", "b", "c", "ab"] * 6)
        self.await_delivery()
        self.assertEqual(self.denied(), self.denied_before)
        self.publish("x" * 5, [2])
        self.assertEqual(self.await_denied(5), 5)
        # QoS 1 may repeat, but a count for each member would be a multiple.
        self.publish("x" * 5, [1])
        self.assertLess(self.await_denied(10), 15)
        wait_until(lambda: self.logged("info", "event=messages_discarded", "reason=denied"),
                   "the drops are logged")

    def test_a_message_reaches_a_clean_member_that_may_read_it_or_is_counted(self):
        self.check_members(durable="")

    def test_a_message_reaches_a_durable_member_that_may_read_it_or_is_counted(self):
        self.check_members(durable="abc")

    def test_a_message_reaches_a_member_of_either_kind_that_may_read_it_or_is_counted(self):
        self.check_members(durable="b")

    def test_messages_wait_for_their_only_reader_and_hold_up_nobody(self):
        self.join(durable="abc")
        self.members.pop("b").disconnect()
        self.publish("b" * 40 + "ac")  # more than a durable member is given at first
        self.await_delivery()
        self.assertEqual(self.denied(), self.denied_before)
        self.members.clear()
        for node in self.nodes:
            node.kill()
        (self.nodes if self.count > 1 else self.nodes[0]).start()
        self.connect("a", **DURABLE)
        self.publish("ba")
        self.await_delivery()
        self.connect("b", **DURABLE)
        self.await_delivery()
