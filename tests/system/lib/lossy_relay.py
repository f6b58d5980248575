"""A UDP relay for one client that drops, repeats and reorders datagrams as a seed decides."""

import collections
import random
import select
import socket
import threading

HOLD_SECONDS = 0.02  # the longest that a datagram waits for another to overtake it


class LossyRelay:
    """The client sends to `port`. `done` counts what happened to the datagrams."""

    def __init__(self, target_port, seed, loss=0.1, duplication=0.05, reordering=0.1):
        self.front, self.back = (socket.socket(type=socket.SOCK_DGRAM) for _ in range(2))
        for sock in (self.front, self.back):
            sock.bind(("127.0.0.1", 0))
        self.port = self.front.getsockname()[1]
        self.destinations = {self.back: ("127.0.0.1", target_port)}
        self.weights = {"dropped": loss, "repeated": duplication, "reordered": reordering,
                        "passed": 1 - loss - duplication - reordering}
        self.dice = {self.front: random.Random(2 * seed), self.back: random.Random(2 * seed + 1)}
        self.held = {self.front: [], self.back: []}
        self.done, self.running = collections.Counter(), True
        self.thread = threading.Thread(target=self.run, daemon=True)
        self.thread.start()

    def run(self):
        while self.running:
            ready = select.select([self.front, self.back], [], [], HOLD_SECONDS)[0]
            for sock in ready:
                datagram, sender = sock.recvfrom(65536)
                self.destinations.setdefault(sock, sender)
                self.relay(self.back if sock is self.front else self.front, datagram)
            if not ready:
                self.release(self.front)
                self.release(self.back)

    def relay(self, out, datagram):
        fate = self.dice[out].choices(list(self.weights), list(self.weights.values()))[0]
        self.done[fate] += 1
        if fate == "reordered":
            self.held[out].append(datagram)
        elif fate != "dropped":
            self.held[out][:0] = [datagram] * (2 if fate == "repeated" else 1)
            self.release(out)

    def release(self, out):
        while self.held[out]:
            out.sendto(self.held[out].pop(0), self.destinations[out])

    def close(self):
        self.running = False
        self.thread.join()
        self.front.close()
        self.back.close()
