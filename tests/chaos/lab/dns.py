"""The name server of a run, which says what it is told to: the nodes ask it through the C library.

Spec: RFC 1035 §4.1, as much as `getaddrinfo` needs.
"""

import os
import socket
import struct
import threading

from lib import network

HEADER_BYTES = 12
TYPE_A, CLASS_IN = 1, 1
ANSWER, NO_SUCH_NAME = 0x8580, 3
NAME_OF_QUESTION = 0xC000 | HEADER_BYTES


def host(number):
    return f"n{number}.chaos.test"


def answer(query, records):
    """The reply to a query with one question; `records` is name -> IPv4 address."""
    labels, at = [], HEADER_BYTES
    while size := query[at]:
        labels.append(query[at + 1:at + 1 + size].decode())
        at += 1 + size
    kind, = struct.unpack_from(">H", query, at + 1)
    address, record = records.get(".".join(labels)), b""
    if address and kind == TYPE_A:
        record = struct.pack(">HHHIH4s", NAME_OF_QUESTION, TYPE_A, CLASS_IN, 0, 4,
                             socket.inet_aton(address))
    header = struct.pack(">5H", ANSWER | (0 if address else NO_SUCH_NAME), 1, bool(record), 0, 0)
    return query[:2] + header + query[HEADER_BYTES:at + 5] + record


class NameServer:
    """At the hub, on a thread that ends with the run. `records` may be changed at any time; while
    it is `silent` nobody is answered. Requires the mounts of a run (`network.apart`)."""

    def __init__(self, records, where):
        self.records, self.silent, self.asked = records, False, 0
        self.sock = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
        self.sock.bind((network.HUB, 53))
        path = os.path.join(where, "resolv.conf")
        with open(path, "w", encoding="ascii") as out:
            out.write(f"nameserver {network.HUB}\n")
        network.run("mount", "--bind", path, "/etc/resolv.conf")
        threading.Thread(target=self.serve, daemon=True).start()

    def serve(self):
        while True:
            query, asker = self.sock.recvfrom(512)
            self.asked += 1
            if not self.silent:
                self.sock.sendto(answer(query, self.records), asker)
