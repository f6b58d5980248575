"""faultlink on loopback, in a thread of the test, which can silence single connections."""

import os
import socket
import threading

from lib.faultlink import Relay
from lib.wait import DEADLINE

IP_MINTTL = 21


class LoopbackRelay(Relay):
    """Forwards each of `addresses` to its target port, which is the `link` of its connections."""

    def __init__(self, *target_ports):
        commands, self.wake = os.pipe()
        super().__init__(commands)
        self.servers = [self.listen(port, ("127.0.0.1", 0), ("127.0.0.1", port))
                        for port in target_ports]
        self.addresses = [f"127.0.0.1:{each.getsockname()[1]}" for each in self.servers]
        self.accepted, self.is_cut = 0, None
        self.order, self.obeyed = None, threading.Semaphore(0)
        self.thread = threading.Thread(target=self.run, daemon=True)
        self.thread.start()

    def cut(self, chosen=lambda connection: True):
        """These connections, also new ones, stay open and carry nothing."""
        self.is_cut = chosen
        self.for_each(lambda each: chosen(each) and each.mute())

    def heal(self):
        """Resets the silent connections, and lets new ones pass."""
        self.is_cut = None
        self.for_each(lambda each: each.muted and each.reset())

    def fall_silent(self, lose_packets):
        """Of the open connections. Unless packets are lost, TCP still acknowledges them."""
        def silence(connection):
            connection.mute()
            if lose_packets:
                connection.near.setsockopt(socket.IPPROTO_IP, IP_MINTTL, 255)
        self.for_each(silence)

    def stop(self):
        os.close(self.wake)
        self.thread.join()
        for each in list(self.connections):
            each.reset()
        for each in *self.servers, self.poll:
            each.close()
        os.close(self.commands)

    def for_each(self, order):
        """Applies it to every connection, in the relay's thread."""
        self.order = order
        os.write(self.wake, b"!")
        if not self.obeyed.acquire(timeout=DEADLINE):
            raise AssertionError("the relay does not answer")

    def on_command(self):
        if not os.read(self.commands, 1):
            raise SystemExit
        for each in list(self.connections):
            self.order(each)
        self.obeyed.release()

    def accept(self, server, link, target):
        connection, is_cut = super().accept(server, link, target), self.is_cut
        self.accepted += 1
        if is_cut and is_cut(connection):
            connection.mute()
