#!/usr/bin/python3
"""faultlink does to connections and datagrams what it is told, and nothing else."""

import json
import os
import socket
import subprocess
import sys
import threading
import time
import unittest

from lib import faultlink
from lib.broker import free_port
from lib.relay import LoopbackRelay
from lib.wait import wait_until

RELAY = faultlink.__file__
QUIET = 0.3


class Echo(threading.Thread):
    """Sends back what comes, on TCP or UDP."""

    def __init__(self, kind):
        super().__init__(daemon=True)
        self.sock = socket.socket(socket.AF_INET, kind)
        self.sock.bind(("127.0.0.1", 0))
        self.port, self.kind = self.sock.getsockname()[1], kind
        if kind == socket.SOCK_STREAM:
            self.sock.listen()

    def run(self):
        while True:
            if self.kind == socket.SOCK_STREAM:
                threading.Thread(target=self.serve, args=self.sock.accept(), daemon=True).start()
            else:
                data, peer = self.sock.recvfrom(65536)
                self.sock.sendto(data, peer)

    @staticmethod
    def serve(sock, _peer):
        try:
            while data := sock.recv(65536):
                sock.sendall(data)
        except OSError:
            pass
        sock.close()


class Faultlink(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.tcp, cls.udp = Echo(socket.SOCK_STREAM), Echo(socket.SOCK_DGRAM)
        cls.tcp.start()
        cls.udp.start()
        cls.port, cls.other, cls.datagrams = free_port(), free_port(), free_port()
        links = [f"{kind}:127.0.0.1:{listen}=127.0.0.1:{target}"
                 for kind, listen, target in (("tcp", cls.port, cls.tcp.port),
                                              ("tcp", cls.other, cls.tcp.port),
                                              ("udp", cls.datagrams, cls.udp.port))]
        cls.relay = subprocess.Popen([sys.executable, RELAY, *links], text=True,
                                     stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        cls.relay.stdout.readline()

    @classmethod
    def tearDownClass(cls):
        cls.relay.stdin.close()
        cls.relay.wait(10)
        cls.relay.stdout.close()

    def tearDown(self):
        self.inject()

    def inject(self, **faults):
        self.relay.stdin.write(json.dumps(faults) + "\n")
        self.relay.stdin.flush()
        self.assertTrue(self.relay.stdout.readline().startswith("injected: "))

    def connect(self, port=None):
        sock = socket.create_connection(("127.0.0.1", port or self.port), 5)
        self.addCleanup(sock.close)
        return sock

    @staticmethod
    def exchange(sock, data=b"x", timeout=5.0):
        """(answer, seconds); the answer is None when none came."""
        started = time.monotonic()
        sock.settimeout(timeout)
        sock.sendall(data)
        got = b""
        try:
            while len(got) < len(data):
                got += sock.recv(65536)
        except socket.timeout:
            return None, timeout
        return got, time.monotonic() - started

    def test_without_faults_bytes_pass_as_they_are(self):
        data = os.urandom(3 << 20)
        self.assertEqual(self.exchange(self.connect(), data)[0], data)

    def test_an_end_passes_too(self):
        sock = self.connect()
        sock.sendall(b"last")
        sock.shutdown(socket.SHUT_WR)
        self.assertEqual(sock.makefile("rb").read(), b"last")

    def test_a_delay_holds_each_way_and_keeps_the_order(self):
        sock = self.connect()
        self.inject(delay=0.1, jitter=0.05)
        data = os.urandom(200000)
        got, seconds = self.exchange(sock, data)
        self.assertEqual(got, data)
        self.assertGreater(seconds, 0.2)

    def test_a_rate_is_kept(self):
        sock = self.connect()
        self.inject(rate=400000)
        self.assertGreater(self.exchange(sock, os.urandom(200000))[1], 0.4)

    def test_a_stall_ends_without_loss(self):
        sock = self.connect()
        self.inject(stall=True)
        self.assertIsNone(self.exchange(sock, b"held", QUIET)[0])
        self.inject()
        sock.settimeout(5)
        self.assertEqual(sock.recv(10), b"held")

    def test_half_open_takes_and_gives_nothing_back(self):
        sock = self.connect()
        self.inject(half_open=True)
        self.assertIsNone(self.exchange(sock, b"there", QUIET)[0])
        self.inject()
        sock.settimeout(5)
        self.assertEqual(sock.recv(10), b"there")

    def test_a_reset_ends_what_is_and_what_comes(self):
        sock = self.connect()
        self.exchange(sock)
        self.inject(reset=True)
        with self.assertRaises(ConnectionError):
            self.exchange(sock)
            self.exchange(sock)
        with self.assertRaises(ConnectionError):
            again = self.connect()
            if again.recv(1) == b"":
                raise ConnectionError

    def test_a_fault_of_one_link_spares_the_others(self):
        self.inject(link=f"127.0.0.1:{self.port}", stall=True)
        self.assertIsNone(self.exchange(self.connect(), b"x", QUIET)[0])
        self.assertEqual(self.exchange(self.connect(self.other))[0], b"x")
        self.inject(peer="127.0.0.9", stall=True)
        self.inject(link=f"127.0.0.1:{self.port}", delay=0)
        self.assertEqual(self.exchange(self.connect())[0], b"x")

    # datagrams

    def burst(self, count):
        """What comes back of so many datagrams, in the order it comes."""
        with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as sock:
            sock.connect(("127.0.0.1", self.datagrams))
            for n in range(count):
                sock.send(str(n).encode())
            sock.settimeout(QUIET)
            got = []
            try:
                while True:
                    got.append(int(sock.recv(100)))
            except socket.timeout:
                return got

    def test_datagrams_pass(self):
        self.assertEqual(self.burst(50), list(range(50)))

    def test_datagrams_are_dropped_doubled_and_moved(self):
        self.inject(drop=0.5, seed=1)
        dropped = self.burst(100)
        self.assertTrue(5 < len(dropped) < 60, dropped)
        self.inject(duplicate=0.5, seed=1)
        doubled = self.burst(50)
        self.assertEqual(set(doubled), set(range(50)))
        self.assertGreater(len(doubled), 70)
        self.inject(reorder=0.3, seed=1)
        moved = self.burst(50)
        self.assertEqual(sorted(moved), list(range(50)))
        self.assertNotEqual(moved, sorted(moved))


class InThread(unittest.TestCase):
    def setUp(self):
        echo = Echo(socket.SOCK_STREAM)
        echo.start()
        self.relay = LoopbackRelay(echo.port)
        self.addCleanup(self.relay.stop)

    def connect(self):
        return self.enterContext(
            socket.create_connection(faultlink.endpoint(self.relay.addresses[0])))

    def echo(self, sock, seconds=30):
        sock.settimeout(seconds)
        sock.sendall(b"x")
        self.assertEqual(sock.recv(1), b"x")

    def test_a_cut_silences_old_and_new_connections_until_it_is_healed(self):
        self.echo(old := self.connect())
        self.relay.cut()
        for each in old, self.connect():
            self.assertRaises(TimeoutError, self.echo, each, QUIET)
        self.relay.heal()
        self.assertRaises(ConnectionError, self.echo, old)
        self.echo(self.connect())

    def test_a_connection_that_both_sides_have_ended_is_closed(self):
        with self.connect() as sock:
            self.echo(sock)
        wait_until(lambda: not self.relay.connections, "the relay lets go")


if __name__ == "__main__":
    unittest.main()
