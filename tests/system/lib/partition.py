"""A relay in front of all link ports of a cluster, so that a test can cut one node off."""

import os
import socket
import struct

from lib.relay import LoopbackRelay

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


class Partition(LoopbackRelay):
    """Make it before the nodes start."""

    def __init__(self, nodes) -> None:
        super().__init__(*(node.link_port for node in nodes))
        for node, address in zip(nodes, self.addresses):
            node.options = {**node.options, "cluster.advertise": address}
            node.seeds = list(self.addresses)

    def isolate(self, node) -> None:
        """Both directions fall silent."""
        def its_own(each) -> bool:
            try:
                return each.link == node.link_port or leads_to(node.process.pid, each.near)
            except OSError:
                return False
        self.cut(its_own)
