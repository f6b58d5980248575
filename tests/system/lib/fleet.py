"""Many devices that connect at once from one address."""

import resource
import selectors
import socket
import ssl
import time
from collections import Counter
from contextlib import ExitStack
from typing import Optional, Sequence, Union

from lib import mqtt_wire as wire

Outcome = Union[int, str]
# One process plays all devices. It serves the oldest first, so that their connect timeout does not
# run out while it computes the handshakes of others.
SERVED_PER_ROUND = 64


class Device:
    def __init__(self, sock: socket.socket, packet: bytes, tls: Optional[ssl.SSLContext]) -> None:
        self.sock, self.unsent, self.tls, self.received = sock, packet, tls, b""

    def step(self) -> Optional[Outcome]:
        """Goes on as far as the socket allows; the CONNACK code or an error when it is done."""
        try:
            if self.tls:
                self.sock = self.tls.wrap_socket(self.sock, server_hostname="localhost",
                                                 do_handshake_on_connect=False)
                self.tls = None
            if self.unsent:
                self.sock.sendall(self.unsent)  # completes the handshake first
                self.unsent = b""
            while not (whole := wire.split(self.received)[0]):
                more = self.sock.recv(4096)
                if not more:
                    return "closed"
                self.received += more
            return int(wire.parse(whole, 5).code)
        except (BlockingIOError, ssl.SSLWantReadError):
            return None
        except OSError as error:
            return type(error).__name__

    def close(self) -> None:
        self.sock.close()


def connect_fleet(port: int, packets: Sequence[bytes], tls: Optional[ssl.SSLContext] = None,
                  source: str = "127.0.0.1", patience: float = 240) -> "Counter[Outcome]":
    """Opens a connection for each CONNECT of version 5, all at once and each only once, and keeps
    them until all are answered. Counts the CONNACK codes and the names of errors."""
    _, most = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (most, most))
    outcomes: Counter[Outcome] = Counter()
    deadline = time.monotonic() + patience
    with ExitStack() as stack:
        selector = stack.enter_context(selectors.DefaultSelector())
        for packet in packets:
            sock = socket.socket()
            sock.setblocking(False)
            sock.bind((source, 0))
            sock.connect_ex(("127.0.0.1", port))
            device = Device(sock, packet, tls)
            stack.callback(device.close)
            selector.register(sock.fileno(), selectors.EVENT_WRITE, device)
        while selector.get_map() and time.monotonic() < deadline:
            for descriptor in sorted(key.fd for key, _ in selector.select(1))[:SERVED_PER_ROUND]:
                device = selector.get_key(descriptor).data
                outcome = device.step()
                if outcome is None:
                    selector.modify(descriptor, selectors.EVENT_READ, device)
                else:
                    outcomes[outcome] += 1
                    selector.unregister(descriptor)
    return outcomes
