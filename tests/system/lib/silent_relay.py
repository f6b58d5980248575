"""A TCP relay on loopback whose connections can fall silent while its port goes on accepting."""

import contextlib
import socket
import threading

IP_MINTTL = 21


def drop_packets(sock: socket.socket) -> None:
    """The kernel discards what arrives for this socket, and so acknowledges nothing."""
    sock.setsockopt(socket.IPPROTO_IP, IP_MINTTL, 255)


class SilentRelay:
    """Forwards `address` to `target_port`. `accepted`: the connections so far."""

    def __init__(self, target_port: int) -> None:
        self._target = ("127.0.0.1", target_port)
        self._listener = socket.create_server(("127.0.0.1", 0))
        self.address = f"127.0.0.1:{self._listener.getsockname()[1]}"
        self.accepted: list[socket.socket] = []
        self._sockets = [self._listener]
        self._silent: set[socket.socket] = set()
        threading.Thread(target=self._accept, daemon=True).start()

    def fall_silent(self, lose_packets: bool) -> None:
        """Of the open connections. Unless packets are lost, TCP still acknowledges them."""
        for near in self.accepted:
            self._silent.add(near)
            if lose_packets:
                drop_packets(near)

    def stop(self) -> None:
        for each in self._sockets:
            with contextlib.suppress(OSError):
                each.shutdown(socket.SHUT_RDWR)
            each.close()

    def _accept(self) -> None:
        with contextlib.suppress(OSError):
            while True:
                near = self._listener.accept()[0]
                far = socket.create_connection(self._target)
                self._sockets += [near, far]
                self.accepted.append(near)
                for ends in (near, far), (far, near):
                    threading.Thread(target=self._forward, args=(near, *ends), daemon=True).start()

    def _forward(self, near: socket.socket, source: socket.socket, sink: socket.socket) -> None:
        with contextlib.suppress(OSError):
            while data := source.recv(1 << 16):
                if near not in self._silent:
                    sink.sendall(data)
