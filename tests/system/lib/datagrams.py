"""UDP on loopback for tests: a socket with deadlines, a lossy relay, and capture files."""

import random
import select
import socket
import struct
import subprocess
import tempfile
import threading
import time

from lib.transport import Timeout

LOOPBACK = "127.0.0.1"
HOLD_SECONDS = 0.05  # the longest that the relay holds a datagram back


def udp_socket(source=LOOPBACK):
    made = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
    made.bind((source, 0))
    return made


class UdpLink:
    """Datagrams to and from one port of loopback. `source` is another address of 127.0.0.0/8."""

    def __init__(self, port, source=LOOPBACK):
        self.socket = udp_socket(source)
        self.socket.connect((LOOPBACK, port))

    def send(self, data):
        self.socket.send(data)

    def receive(self, deadline):
        while select.select([self.socket], [], [], max(0.0, deadline - time.monotonic()))[0]:
            try:
                return self.socket.recv(65536)
            except ConnectionRefusedError:  # nobody listens, which is silence too
                continue
        raise Timeout

    def close(self):
        self.socket.close()


class LossyRelay:
    """Passes one client's datagrams to `target` and back. It loses, repeats and reorders each with
    the given probabilities, drawn from `seed`, and counts that in `done`."""

    def __init__(self, target, seed, loss=0.15, duplication=0.15, reordering=0.15):
        self.front, self.back = udp_socket(), udp_socket()
        self.port = self.front.getsockname()[1]
        self.odds = {"lost": loss, "duplicated": duplication, "reordered": reordering}
        self.done = dict.fromkeys(self.odds, 0)
        # By the socket that they leave from.
        self.peers = {self.back: (LOOPBACK, target)}
        self.dice = {self.back: random.Random(2 * seed), self.front: random.Random(2 * seed + 1)}
        self.held = {}
        self.running = True
        self.thread = threading.Thread(target=self.run, daemon=True)
        self.thread.start()

    def run(self):
        while self.running:
            ready = select.select([self.front, self.back], [], [], HOLD_SECONDS)[0]
            for side in ready:
                data, self.peers[side] = side.recvfrom(65536)
                self.forward(self.back if side is self.front else self.front, data)
            if not ready:
                for side in list(self.held):
                    side.sendto(self.held.pop(side), self.peers[side])

    def happens(self, side, what):
        happened = self.dice[side].random() < self.odds[what]
        self.done[what] += happened
        return happened

    def forward(self, side, data):
        if self.happens(side, "lost"):
            return
        leaving = [data] * (2 if self.happens(side, "duplicated") else 1)
        if side in self.held:
            leaving.append(self.held.pop(side))
        elif self.happens(side, "reordered"):
            self.held[side] = leaving.pop()
        for each in leaving:
            side.sendto(each, self.peers[side])

    def close(self):
        self.running = False
        self.thread.join()
        self.front.close()
        self.back.close()


def decode_with_tshark(datagrams, protocol, fields):
    """Writes the datagrams to a pcap file; returns for each a dict of the fields tshark found."""
    port = 1884
    with tempfile.NamedTemporaryFile(suffix=".pcap") as file:
        file.write(struct.pack("<IHHiIII", 0xA1B2C3D4, 2, 4, 0, 0, 65535, 101))  # raw IP
        for number, data in enumerate(datagrams):
            size, address = 28 + len(data), socket.inet_aton(LOOPBACK)
            file.write(struct.pack("<IIII", number, 0, size, size))
            file.write(struct.pack("!BBHIBBH4s4s", 0x45, 0, size, 0, 64, 17, 0, address, address))
            file.write(struct.pack("!HHHH", port, 50000, 8 + len(data), 0) + data)
        file.flush()
        done = subprocess.run(
            ["tshark", "-n", "-r", file.name, "-d", f"udp.port=={port},{protocol}", "-T", "fields",
             *(f"-e{field}" for field in fields)],
            capture_output=True, text=True, timeout=120, check=True)
    return [{field: value for field, value in zip(fields, line.split("\t"), strict=True) if value}
            for line in done.stdout.split("\n")[:-1]]
