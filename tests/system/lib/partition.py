"""Relays in front of all link ports of a cluster, so that a test can cut one node off."""

import os
import socket

from lib.link_relay import LinkRelay


def dialled_by(pid: int, port: int) -> bool:
    """Whether the process owns a TCP socket with this local port."""
    inodes = set()
    for table in "tcp", "tcp6":
        with open(f"/proc/{pid}/net/{table}", encoding="ascii") as lines:
            rows = [line.split() for line in lines][1:]
        inodes |= {f"socket:[{row[9]}]" for row in rows if row[1].endswith(f":{port:04X}")}
    for descriptor in os.listdir(f"/proc/{pid}/fd"):
        try:
            if os.readlink(f"/proc/{pid}/fd/{descriptor}") in inodes:
                return True
        except OSError:
            continue
    return False


class SelectiveRelay(LinkRelay):
    """Discards the traffic of the connections that the process `excluded` has dialled."""

    def __init__(self, target_port: int) -> None:
        self.excluded = None
        self._verdicts = {}
        super().__init__(target_port)

    def _forward(self, source: socket.socket, sink: socket.socket) -> None:
        if self.excluded is not None and source.fileno() >= 0 and self._is_excluded(source, sink):
            self._selector.unregister(source)
            self._selector.unregister(sink)
            return
        if source.fileno() >= 0 and source in self._selector.get_map():
            super()._forward(source, sink)

    def _is_excluded(self, *ends: socket.socket) -> bool:
        key = frozenset(ends)
        if key not in self._verdicts:
            try:
                ports = [end.getpeername()[1] for end in ends]
                self._verdicts[key] = any(dialled_by(self.excluded, port) for port in ports)
            except OSError:
                return False
        return self._verdicts[key] and ends[0] in self._selector.get_map()


class Partition:
    """Make it before the nodes start."""

    def __init__(self, nodes) -> None:
        self.relays = [SelectiveRelay(node.link_port) for node in nodes]
        for node, relay in zip(nodes, self.relays):
            node.options = {**node.options, "cluster.advertise": relay.address}
            node.seeds = [each.address for each in self.relays]

    def isolate(self, node) -> None:
        """Its own link port is among its sockets, so both directions fall silent."""
        for relay in self.relays:
            relay.excluded = node.process.pid

    def stop(self) -> None:
        for relay in self.relays:
            relay.stop()
