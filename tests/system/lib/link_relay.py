"""A TCP relay on loopback in front of a node's link port, so that a test can cut the node off."""

import selectors
import socket
import threading


class LinkRelay:
    """Forwards `address` to `target_port`. After cut() connections stay open and carry nothing."""

    def __init__(self, target_port: int) -> None:
        self._target = ("127.0.0.1", target_port)
        self._listener = socket.create_server(("127.0.0.1", 0))
        self.address = f"127.0.0.1:{self._listener.getsockname()[1]}"
        self._cut, self._stopped = threading.Event(), threading.Event()
        self._selector = selectors.DefaultSelector()
        self._selector.register(self._listener, selectors.EVENT_READ)
        self._thread = threading.Thread(target=self._run, daemon=True)
        self._thread.start()

    def cut(self) -> None:
        self._cut.set()

    def stop(self) -> None:
        self._stopped.set()
        self._thread.join()

    def _accept(self) -> None:
        near, _ = self._listener.accept()
        try:
            far = socket.create_connection(self._target)
        except OSError:
            near.close()
            return
        for source, sink in (near, far), (far, near):
            source.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            self._selector.register(source, selectors.EVENT_READ, (source, sink))

    def _forward(self, source: socket.socket, sink: socket.socket) -> None:
        if source.fileno() < 0:
            return
        try:
            if data := source.recv(1 << 16):
                sink.sendall(data)
                return
        except OSError:
            pass
        for each in source, sink:
            self._selector.unregister(each)
            each.close()

    def _run(self) -> None:
        while not self._cut.is_set() and not self._stopped.is_set():
            for key, _ in self._selector.select(0.05):
                if key.data is None:
                    self._accept()
                else:
                    self._forward(*key.data)
        self._stopped.wait()
        for key in self._selector.get_map().values():
            (self._listener if key.data is None else key.data[0]).close()
        self._selector.close()
