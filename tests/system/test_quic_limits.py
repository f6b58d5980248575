"""Retry, the limits on QUIC clients, and datagrams that belong to no honest client."""

import contextlib
import pathlib
import random
import unittest

from lib.quic_case import DROPPED, EVENTS, OwnBrokerCase, QuicCase, try_connect
from lib.transport import Timeout
from lib.wait import wait_until


def is_retry(datagram):
    return datagram[0] & 0xB0 == 0xB0


def waiting_bytes(sock):
    """The size of all answers that have arrived."""
    size = 0
    sock.setblocking(False)
    with contextlib.suppress(BlockingIOError):
        while True:
            size += len(sock.recv(65536))
    return size


class Retry(OwnBrokerCase):
    def test_under_load_new_clients_prove_their_address_and_still_get_in(self):
        broker = self.own_broker({"limits.max_tls_handshakes": 16,
                                  "limits.connect_timeout": "10m"}).start()
        before = self.device()
        self.assertFalse(before.stream.quic.retried)
        retries = []
        for number in range(40):  # handshakes that nobody continues
            sock = self.udp(f"127.0.1.{number + 1}")
            sock.send(self.initial())
            retries.append(is_retry(sock.recv(65536)))
        self.assertEqual(retries, sorted(retries))
        self.assertIn(retries.count(False), range(1, 16))
        self.assertTrue(self.device().stream.quic.retried)
        self.assertGreater(broker.metric(EVENTS, event="retry"), retries.count(True))
        before.ping()

    def test_always_works_on_every_loop_and_a_token_is_bound_to_its_address(self):
        broker = self.own_broker({"node.loops": 4}, {"quic": {"retry": "always"}}).start()
        self.assertEqual({self.device().stream.quic.retried for _ in range(8)}, {True})
        sock, first = self.udp(), self.initial()
        sock.send(first)
        retry = sock.recv(65536)
        self.assertTrue(is_retry(retry))
        self.assertLess(len(retry), len(first))
        id_at = 6 + retry[5]
        token = retry[id_at + 1 + retry[id_at]:-16]
        refused = try_connect(self, broker, source="127.0.0.2", token=token)
        self.assertIsNone(refused)
        self.assertGreater(broker.metric(DROPPED, reason="forged"), 0)

    def test_never_sends_none_and_open_handshakes_stay_within_their_limit(self):
        broker = self.own_broker({"limits.max_tls_handshakes": 8, "limits.connect_timeout": "10m"},
                                 {"quic": {"retry": "never"}}).start()
        before = self.device()
        for number in range(20):
            self.udp(f"127.0.1.{number + 1}").send(self.initial())
            before.ping()
        wait_until(lambda: broker.metric(DROPPED) >= 12, "all above the limit are dropped")
        self.assertEqual(broker.metric(EVENTS, event="retry"), 0)

    def test_abandoned_handshakes_time_out_and_free_their_places(self):
        broker = self.own_broker({"limits.max_tls_handshakes": 4, "limits.connect_timeout": "1s"},
                                 {"quic": {"retry": "never"}}).start()
        for _ in range(4):
            sock = self.udp()
            sock.send(self.initial())
            sock.recv(65536)
        wait_until(lambda: broker.metric("quorate_tls_handshake_failures_total",
                                         reason="timeout") == 4, "the handshakes time out")
        broker.reload(limits__connect_timeout="10s")  # An honest handshake may need over a second.
        self.device()


class Limits(OwnBrokerCase):
    def is_kept_out(self, **settings):
        try:
            client = try_connect(self, self.broker, timeout=0.3, **settings)
        except Timeout:
            return True
        return client is None or client.connack.code != 0

    def test_max_connections_of_the_listener(self):
        self.own_broker({"node.loops": 2}, {"max_connections": 2}).start()
        devices = [self.device(), self.device()]
        self.assertTrue(self.is_kept_out())
        devices[0].disconnect()
        wait_until(lambda: try_connect(self, self.broker), "its place is free")
        devices[1].ping()

    def test_connections_per_address_and_bans(self):
        broker = self.own_broker({"limits.max_connections_per_address": 1, "auth.ban_file": "bans"})
        pathlib.Path(broker.home, "bans").write_text("address 127.0.9.0/24\n", encoding="ascii")
        broker.start()
        self.assertEqual([self.raw(source=source).connect("").code
                          for source in ("127.0.0.2", "127.0.0.2", "127.0.0.3", "127.0.9.1")],
                         [0, 0x97, 0, 0x8A])

    def test_allow_from(self):
        broker = self.own_broker(listener={"allow_from": ["127.0.0.0/24"]}).start()
        outside = self.udp("127.0.1.1")
        outside.send(self.initial())
        wait_until(lambda: broker.metric(DROPPED, reason="not_allowed") == 1, "it is dropped")
        self.device(source="127.0.0.2")
        self.assertEqual(waiting_bytes(outside), 0)


class BadDatagrams(QuicCase):
    options = {"cluster.shards": 4, "node.loops": 2}

    def assert_dropped(self, datagrams, *reasons):
        """They are counted, get fewer bytes in answer than they have, and disturb nobody."""
        def counted():
            return sum(value for name, value in self.broker.metrics().items()
                       if name.startswith(DROPPED) and any(each in name for each in reasons))
        sock, before = self.udp("127.0.2.1"), counted()
        for number, datagram in enumerate(datagrams):
            sock.send(datagram)
            if number % 20 == 0:  # so that the kernel's buffer drops none
                self.bystander.ping()
                wait_until(lambda: counted() - before > number - 20, "the broker keeps up")
        wait_until(lambda: counted() - before == len(datagrams),
                   lambda: f"{len(datagrams)} are counted as {reasons}, not {counted() - before}")
        self.bystander.ping()
        self.assertLess(waiting_bytes(sock), sum(map(len, datagrams)))

    def setUp(self):
        super().setUp()
        self.bystander = self.device()
        self.bystander.ping()

    def test_truncated_initial_packets(self):
        first = self.initial()
        self.assert_dropped([first[:size] for size in (1, 2, 5, 6, 14, 23, 26, 600, 1199)],
                            "malformed")

    def test_an_oversized_datagram(self):
        self.assert_dropped([self.initial().ljust(65_000, b"\0")], "oversized")

    def test_initial_packets_that_do_not_decrypt(self):
        firsts = [self.initial() for _ in range(10)]
        self.assert_dropped([each[:100] + bytes([each[100] ^ 1]) + each[101:] for each in firsts],
                            "forged", "malformed")

    def test_packets_of_unknown_connections(self):
        dice = random.Random(1)
        self.assert_dropped([b"\x40" + dice.randbytes(size) for size in (40, 41, 100, 1199)],
                            "unknown_peer", "forged")

    def test_forged_packets_with_the_id_of_a_live_connection(self):
        real = self.bystander.stream.last_sent
        self.assert_dropped([real[:21] + random.Random(seed).randbytes(60) for seed in range(10)],
                            "forged")

    def test_random_bytes_take_no_memory(self):
        dice = random.Random(2)
        noise = [dice.randbytes(dice.choice((1, 20, 300, 1199))) for _ in range(500)]
        self.assert_dropped(noise[:100], "")
        before = self.broker.resident_bytes()
        self.assert_dropped(noise[100:], "")
        self.assertLess(self.broker.resident_bytes() - before, 8 << 20)

    def test_an_unproven_address_gets_at_most_three_times_its_bytes(self):
        sock, first = self.udp("127.0.2.2"), self.initial()
        sock.send(first)
        answered = len(sock.recv(65536))
        self.let_pass(1.2)  # past the first retransmission
        self.assertLessEqual(answered + waiting_bytes(sock), 3 * len(first))


if __name__ == "__main__":
    unittest.main()
