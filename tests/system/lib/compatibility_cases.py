"""Ordinary clients that bend the standard or have small buffers, on one node and on three."""

import ssl
import time

from lib import mqtt_wire as wire
from lib import transport
from lib.client import Client
from lib.wait import DEADLINE, wait_until_still

TRANSPORTS = ("tcp", "tls", "ws", "wss")
LISTENERS = {"tcp": {"auth": {"acl": "acl"}}}
DURABLE = {"clean": False, "props": {"session_expiry": 600}}
SYNCS = "quorate_raft_fsync_seconds_count"


def prepare(node):
    node.write_file("acl", "topic readwrite #\ntopic deny denied/#\n")


class RecordStream(transport.Stream):
    """TLS that decrypts one record at a time, and notes the size of each on the wire."""

    def __init__(self, node, name):
        super().__init__(transport.open_tcp("127.0.0.1", node.ports[name]).sock)
        self.incoming, self.outgoing, self.sizes = ssl.MemoryBIO(), ssl.MemoryBIO(), []
        self.tls = node.certificates.client_context().wrap_bio(self.incoming, self.outgoing,
                                                               server_hostname="localhost")
        self.pump(self.tls.do_handshake)
        self.last = b""

    def exactly(self, size):
        data = b""
        while len(data) < size:
            more = self.sock.recv(size - len(data))
            assert more, "the connection has ended"
            data += more
        return data

    def pump(self, step):
        self.sock.settimeout(DEADLINE)
        while True:
            try:
                return step()
            except ssl.SSLWantReadError:
                self.sock.sendall(self.outgoing.read())
                header = self.exactly(5)
                self.sizes.append(5 + int.from_bytes(header[3:], "big"))
                self.incoming.write(header + self.exactly(self.sizes[-1] - 5))

    def send(self, data):
        self.tls.write(data)
        self.sock.sendall(self.outgoing.read())

    def recv(self, deadline):
        self.last = self.pump(lambda: self.tls.read(1 << 15))
        return self.last


class CompatibilityCases:
    """For a TestCase whose `nodes` run with TRANSPORTS and LISTENERS, after prepare()."""

    nodes = ()

    def client(self, client_id="", node=0, version=5, stream=None, **options):
        client = Client(stream or self.nodes[node % len(self.nodes)].stream(), version)
        self.addCleanup(client.close)
        self.assertEqual(client.connect(client_id, **options).code, 0)
        return client

    def retain(self, topics, payload=b"x"):
        writer = self.client(node=1)
        writer.send(b"".join(wire.publish(topic, payload, qos=1, retain=True, packet_id=n + 1)
                             for n, topic in enumerate(topics)))
        self.assertEqual({writer.expect(wire.PUBACK).code & 0x80 for _ in topics}, {0})

    def test_a_backlog_beyond_the_receive_maximum_drains_in_one_connection(self):
        for qos, size in ((1, 1), (2, 1), (2, 100)):
            with self.subTest(qos=qos, size=size):
                topic, count = f"backlog/{qos}/{size}", 1500 + 10 * size
                reader = self.client(f"reader-{qos}-{size}", 1, **DURABLE)
                reader.subscribe(topic, qos=1)
                writer = self.client(f"gateway-{qos}-{size}", **DURABLE)
                sent = [str(n).encode().ljust(size) for n in range(count)]
                writer.send(b"".join(wire.publish(topic, each, qos=qos, packet_id=n + 1)
                                     for n, each in enumerate(sent)))
                done = 0
                while done < count:
                    packet = writer.read_packet()
                    self.assertEqual(packet.code, 0, packet)
                    if packet.kind == wire.PUBREC:
                        writer.send(wire.acknowledge(wire.PUBREL, packet.packet_id))
                    else:
                        done += 1
                self.assertEqual([each.payload for each in reader.messages(count)], sent)

    def test_mqtt_3_may_use_one_packet_identifier_for_all_its_requests(self):
        client = self.client("same-id", version=4, clean=False)
        client.send(b"".join(wire.subscribe(1, [(f"same/{n}", n)], version=4) for n in range(3)))
        self.assertEqual([client.expect(wire.SUBACK).codes for _ in range(3)], [[0], [1], [2]])

    def test_mqtt_3_1_may_set_the_bits_that_it_calls_unused(self):
        client = Client(self.nodes[0].stream(), 3)
        self.addCleanup(client.close)
        client.send(b"\x1f" + wire.connect("flutter", version=3, flags=0x2a)[1:])
        self.assertEqual(client.expect(wire.CONNACK).code, 0)
        client.send(wire.subscribe(1, [("unused", 1)], version=3, flags=0) + b"\xc3\x80\x00")
        self.assertCountEqual([client.read_packet().kind for _ in range(2)],
                              [wire.SUBACK, wire.PINGRESP])
        client.send(wire.publish("unused", b"x", dup=True, version=3))
        self.assertEqual(client.message().payload, b"x")

    def test_a_websocket_needs_no_subprotocol_and_no_key_of_16_bytes(self):
        stream = transport.open_tcp("127.0.0.1", self.nodes[0].ports["ws"])
        self.addCleanup(stream.close)
        stream.send(transport.upgrade_request(protocols=None, key="QUJDREVGR0hJSktMTU5PUFFS"))
        status, headers, _ = transport.read_http_head(stream)
        self.assertEqual((status, headers.get("sec-websocket-protocol")), (101, None))

    def test_small_packets_share_only_small_records_and_the_last_has_its_own(self):
        self.retain([f"modem/{n}" for n in range(40)], b"x" * 400)
        for name in ("tls", "wss"):
            with self.subTest(name):
                records = RecordStream(self.nodes[0], name)
                client = self.client(stream=transport.WebSocket(records) if name == "wss"
                                     else records)
                records.sizes.clear()
                client.subscribe("modem/#")
                client.messages(40)
                self.assertLess(max(records.sizes), 2000)
                self.assertEqual(records.last.count(b"x" * 400), 1)

    def test_each_packet_has_a_websocket_frame_of_its_own(self):
        client = self.client(stream=self.nodes[0].stream("ws"))
        client.subscribe("frames")
        sizes = [1, 200, 70_000, 1, 5000, 1]
        client.send(b"".join(wire.publish("frames", b"x" * size) for size in sizes))
        frames = [client.stream.recv(time.monotonic() + DEADLINE) for _ in sizes]
        self.assertEqual([len(wire.parse(each).payload) for each in frames], sizes)

    def test_a_mosquitto_acl_file_lets_a_client_in_without_its_denied_will(self):
        watcher = self.client(stream=self.nodes[0].stream("ws"))
        watcher.subscribe("+/will", qos=1)
        for topic in ("denied/will", "allowed/will"):
            self.client(topic, will={"topic": topic, "qos": 1}).abort()
        self.assertEqual(watcher.message().topic, "allowed/will")
        watcher.silence()
        self.nodes[0].lines_since(0, "will_ignored")

    def syncs(self):
        def counts():
            return [each.metric(SYNCS) for each in self.nodes]
        wait_until_still(counts, "the nodes are idle", 0.25, DEADLINE)
        return counts()

    def assert_few_syncs(self, work):
        before = self.syncs()
        work()
        self.assertLessEqual(max(now - then for now, then in zip(self.syncs(), before)), 20)

    def test_a_batch_of_a_durable_session_costs_a_few_syncs(self):
        topics = [f"house/{n}/state" for n in range(1000)]
        self.retain(topics)
        for name, packets in (("exact", [topics[:500], topics[500:]]), ("wild", [["house/#"]])):
            with self.subTest(name):
                client = self.client(f"controller-{name}", 2, **DURABLE)

                def subscribe(client=client, packets=packets):
                    client.send(b"".join(wire.subscribe(n + 1, [(each, 0) for each in filters])
                                         for n, filters in enumerate(packets)))
                    for _ in packets:
                        client.expect(wire.SUBACK)
                    self.assertCountEqual([each.topic for each in client.messages(1000)], topics)
                self.assert_few_syncs(subscribe)
                self.assert_few_syncs(lambda client=client: client.unsubscribe(*topics))
                client.silence(0.05)

    def test_retained_messages_of_any_size_arrive_once_in_a_batch(self):
        topics = []
        for size, count in ((1, 100), (3000, 100), (40_000, 40), (400_000, 3)):
            topics += (some := [f"sizes/{size}/{n}" for n in range(count)])
            self.retain(some, b"x" * size)
        for qos, filters in ((0, topics), (1, topics), (0, ["sizes/#"]), (1, ["sizes/+/+"])):
            client = self.client(f"sizes-{qos}-{len(filters)}", **DURABLE)
            client.subscribe(*filters, qos=qos)
            self.assertCountEqual([each.topic for each in client.messages(len(topics))], topics)
            client.silence(0.05)
