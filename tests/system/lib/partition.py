"""Relays in front of all link ports of a cluster, so that a test can cut one node off."""

import os
import socket
import struct
import threading

from lib.link_relay import LinkRelay

NETLINK_SOCK_DIAG, SOCK_DIAG_BY_FAMILY, NLM_F_REQUEST = 4, 20, 1


def peer_inode(end: socket.socket) -> int | None:
    """Of the socket at the other end of a loopback connection; see sock_diag(7). Reading
    /proc/net/tcp instead would stall the relay for seconds beside other tests."""
    (host, port), (own_host, own_port) = end.getpeername(), end.getsockname()
    request = (struct.pack("=BBxxi", socket.AF_INET, socket.IPPROTO_TCP, -1) +
               struct.pack("!HH16s16s4xq", port, own_port, socket.inet_aton(host),
                           socket.inet_aton(own_host), -1))
    with socket.socket(socket.AF_NETLINK, socket.SOCK_RAW, NETLINK_SOCK_DIAG) as kernel:
        kernel.send(struct.pack("=IHH8x", 16 + len(request), SOCK_DIAG_BY_FAMILY, NLM_F_REQUEST) +
                    request)
        reply = kernel.recv(4096)
    found = struct.unpack_from("=H", reply, 4)[0] == SOCK_DIAG_BY_FAMILY
    return struct.unpack_from("=I", reply, 84)[0] if found else None


def leads_to(pid: int, end: socket.socket) -> bool:
    """Whether the process owns the other end of this connection."""
    wanted = f"socket:[{peer_inode(end)}]"
    for descriptor in os.listdir(f"/proc/{pid}/fd"):
        try:
            if os.readlink(f"/proc/{pid}/fd/{descriptor}") == wanted:
                return True
        except OSError:
            continue
    return False


class SelectiveRelay(LinkRelay):
    """Discards the traffic to and from the node `excluded`."""

    def __init__(self, target_port: int) -> None:
        self.excluded = None
        self._verdicts = {}
        self._silenced, self._lock = [], threading.Lock()
        super().__init__(target_port)

    def heal(self) -> None:
        with self._lock:
            for end in self._silenced:
                end.close()
            self.excluded, self._verdicts, self._silenced = None, {}, []

    def _forward(self, source: socket.socket, sink: socket.socket) -> None:
        with self._lock:
            if source.fileno() < 0 or source not in self._selector.get_map():
                return
            if self.excluded is not None and self._is_excluded(source, sink):
                self._selector.unregister(source)
                self._selector.unregister(sink)
                self._silenced += source, sink
                return
        super()._forward(source, sink)

    def _is_excluded(self, *ends: socket.socket) -> bool:
        key = frozenset(ends)
        if key not in self._verdicts:
            try:
                self._verdicts[key] = (self._target[1] == self.excluded.link_port or any(
                    leads_to(self.excluded.process.pid, end) for end in ends))
            except OSError:
                return False
        return self._verdicts[key]


class Partition:
    """Make it before the nodes start."""

    def __init__(self, nodes) -> None:
        self.relays = [SelectiveRelay(node.link_port) for node in nodes]
        for node, relay in zip(nodes, self.relays):
            node.options = {**node.options, "cluster.advertise": relay.address}
            node.seeds = [each.address for each in self.relays]

    def isolate(self, node) -> None:
        """Both directions fall silent."""
        for relay in self.relays:
            relay.excluded = node

    def heal(self) -> None:
        """Closes the silenced connections, and lets new ones pass."""
        for relay in self.relays:
            relay.heal()

    def stop(self) -> None:
        for relay in self.relays:
            relay.stop()
