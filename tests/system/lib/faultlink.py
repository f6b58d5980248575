#!/usr/bin/python3
"""faultlink: a relay for TCP and UDP that makes a network bad on purpose.

    faultlink.py [--precise] tcp:LISTEN=TARGET udp:LISTEN=TARGET ...       (each HOST:PORT)

Delays are rounded up to milliseconds. With --precise they are not, but only about 500 connections
are possible.

Each line on standard input is a command in JSON; the answer is the same line after "injected: ".
`link` (the LISTEN of a relay) and `peer` (an address of who connects) choose where it holds,
without them everywhere; a command replaces what held there, and {} alone ends all.

    delay, jitter   seconds each piece is late; the order of a stream stays
    rate            bytes a second of each direction of a connection
    stall           true: nothing passes, the connections stay; later ones are taken and silent too
    half_open       true: what is sent to the target passes, nothing comes back
    reset           true: all connections are reset now, and new ones as soon as they are made
    drop, duplicate, reorder    of datagrams: how likely each is, 0 to 1; `seed` decides which

Thread: one. A direction holds at most 1 MiB; beyond it the sender is not read.
"""

import heapq
import itertools
import json
import os
import random
import selectors
import socket
import struct
import sys
import time

HELD_MAX = 1 << 20
PIECE = 65536
SILENT_MAX = 4096  # addresses that datagrams came from
REORDER_SECONDS = 0.05


class Pipe:
    """One direction of a connection: what was read, when it may leave."""

    def __init__(self, relay, source, target, forward):
        self.relay, self.source, self.target, self.forward = relay, source, target, forward
        self.held, self.held_bytes, self.ended = [], 0, False
        self.shut = False  # the end was passed on
        self.free_at = 0.0  # when the last byte has left, at `rate`

    def take(self, data, faults, now):
        due = now + faults.get("delay", 0) + self.relay.rng.uniform(0, faults.get("jitter", 0))
        if faults.get("rate"):
            self.free_at = max(self.free_at, now) + len(data) / faults["rate"]
            due = max(due, self.free_at)
        if self.held:
            due = max(due, self.held[-1][0])
        self.held.append((due, data))
        self.held_bytes += len(data)

    def flush(self, now):
        """Sends what is due; returns when there is more to do, None for never."""
        while self.held:
            due, data = self.held[0]
            if due > now:
                return due
            try:
                sent = self.target.send(data)
            except BlockingIOError:
                return now + 0.002
            self.held_bytes -= sent
            if sent < len(data):
                self.held[0] = (due, data[sent:])
            else:
                self.held.pop(0)
        if self.ended:
            self.ended, self.shut = False, True
            self.target.shutdown(socket.SHUT_WR)
        return None


class Connection:
    """Two pipes. `peer` is the address of who connected."""

    def __init__(self, relay, link, near, peer, target):
        self.relay, self.link, self.peer, self.near = relay, link, peer, near
        self.far = socket.socket(socket.AF_INET, socket.SOCK_STREAM)
        for each in (self.near, self.far):
            each.setblocking(False)
            each.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.far.connect_ex(target)
        self.connected, self.closed, self.muted = False, False, False
        self.pipes = [Pipe(relay, self.near, self.far, True),
                      Pipe(relay, self.far, self.near, False)]
        relay.poll.register(self.far, selectors.EVENT_WRITE, self.on_connected)

    def on_connected(self):
        failed = self.far.getsockopt(socket.SOL_SOCKET, socket.SO_ERROR)
        if failed:
            self.reset()
            return
        self.connected = True
        self.relay.poll.unregister(self.far)
        for pipe in self.pipes:
            self.relay.poll.register(pipe.source, selectors.EVENT_READ,
                                     lambda pipe=pipe: self.on_bytes(pipe))

    def faults(self):
        return self.relay.faults_of(self.link, self.peer)

    def on_bytes(self, pipe):
        try:
            data = pipe.source.recv(PIECE)
        except BlockingIOError:
            return
        except OSError:
            self.reset()
            return
        if not data:
            self.relay.poll.unregister(pipe.source)
            pipe.ended = True
        else:
            pipe.take(data, self.faults(), time.monotonic())
            if pipe.held_bytes >= HELD_MAX:
                self.relay.poll.unregister(pipe.source)
        self.pump(pipe)

    def pump(self, pipe):
        if self.muted:
            return
        faults = self.faults()
        if faults.get("stall") or (faults.get("half_open") and not pipe.forward):
            return
        full = pipe.held_bytes >= HELD_MAX
        try:
            again = pipe.flush(time.monotonic())
        except OSError:
            self.reset()
            return
        if full and pipe.held_bytes < HELD_MAX and not pipe.ended:
            self.relay.poll.register(pipe.source, selectors.EVENT_READ,
                                     lambda: self.on_bytes(pipe))
        if again is not None:
            self.relay.at(again, lambda: self.pump(pipe))
        elif all(each.shut for each in self.pipes):
            self.close()

    def mute(self):
        """For good: neither bytes nor the end of a side pass."""
        self.muted = True
        for each in filter(self.relay.registered, (self.near, self.far)):
            self.relay.poll.unregister(each)

    def reset(self):
        if self.closed:
            return
        for each in (self.near, self.far):
            each.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
        self.close()

    def close(self):
        self.closed = True
        self.mute()
        self.near.close()
        self.far.close()
        self.relay.connections.discard(self)


class Datagrams:
    """A relay of UDP: a socket to the target for each address that sends."""

    def __init__(self, relay, link, listen, target):
        self.relay, self.link, self.target, self.back = relay, link, target, {}
        self.near = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
        self.near.bind(listen)
        self.near.setblocking(False)
        relay.poll.register(self.near, selectors.EVENT_READ, self.on_near)

    def on_near(self):
        data, peer = self.near.recvfrom(PIECE)
        far = self.back.get(peer)
        if far is None:
            if len(self.back) >= SILENT_MAX:
                return
            far = self.back[peer] = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
            far.connect(self.target)
            far.setblocking(False)
            self.relay.poll.register(far, selectors.EVENT_READ, lambda: self.on_far(far, peer))
        self.pass_on(peer, data, far.send)

    def on_far(self, far, peer):
        try:
            data = far.recv(PIECE)
        except OSError:
            return  # nobody listens at the target
        if not self.relay.faults_of(self.link, peer[0]).get("half_open"):
            self.pass_on(peer, data, lambda out: self.near.sendto(out, peer))

    def pass_on(self, peer, data, send):
        faults, rng = self.relay.faults_of(self.link, peer[0]), self.relay.rng
        if faults.get("stall") or rng.random() < faults.get("drop", 0):
            return
        late = faults.get("delay", 0) + rng.uniform(0, faults.get("jitter", 0))
        if rng.random() < faults.get("reorder", 0):
            late += REORDER_SECONDS
        copies = 2 if rng.random() < faults.get("duplicate", 0) else 1
        for _ in range(copies):
            self.relay.at(time.monotonic() + late, lambda: self.send(send, data))

    @staticmethod
    def send(send, data):
        try:
            send(data)
        except OSError:
            pass  # a datagram may be lost


class Relay:
    def __init__(self, commands, selector=selectors.DefaultSelector):
        self.poll, self.timers, self.serial = selector(), [], itertools.count()
        self.faults, self.connections, self.rng = [], set(), random.Random(0)
        self.commands, self.rest = commands, b""
        self.poll.register(commands, selectors.EVENT_READ, self.on_command)

    def at(self, when, what):
        heapq.heappush(self.timers, (when, next(self.serial), what))

    def faults_of(self, link, peer):
        for faults in reversed(self.faults):
            if faults.get("link", link) == link and faults.get("peer", peer) == peer:
                return faults
        return {}

    def listen(self, link, listen, target):
        server = socket.create_server(listen, backlog=128)
        server.setblocking(False)
        self.poll.register(server, selectors.EVENT_READ, lambda: self.accept(server, link, target))
        return server

    def accept(self, server, link, target):
        near, peer = server.accept()
        connection = Connection(self, link, near, peer[0], target)
        self.connections.add(connection)
        if connection.faults().get("reset"):
            connection.reset()
        return connection

    def on_command(self):
        data = os.read(self.commands, PIECE)
        if not data:
            raise SystemExit(0)
        *lines, self.rest = (self.rest + data).split(b"\n")
        for line in lines:
            self.obey(json.loads(line))
            print("injected: " + line.decode(), flush=True)

    def obey(self, faults):
        where = (faults.get("link"), faults.get("peer"))
        self.faults = [each for each in self.faults
                       if (each.get("link"), each.get("peer")) != where] if faults else []
        if faults:
            self.faults.append(faults)
        if "seed" in faults:
            self.rng.seed(faults["seed"])
        for connection in list(self.connections):
            if connection.faults().get("reset"):
                connection.reset()
            else:
                for pipe in connection.pipes:
                    connection.pump(pipe)

    def run(self):
        while True:
            now = time.monotonic()
            while self.timers and self.timers[0][0] <= now:
                heapq.heappop(self.timers)[2]()
            wait = max(0.0, self.timers[0][0] - time.monotonic()) if self.timers else None
            for key, _ in self.poll.select(wait):
                if self.registered(key.fileobj):
                    key.data()

    def registered(self, fileobj):
        """False for one that was closed in this turn."""
        try:
            self.poll.get_key(fileobj)
        except (KeyError, ValueError):
            return False
        return True


def endpoint(text):
    host, port = text.rsplit(":", 1)
    return host, int(port)


def main():
    precise = sys.argv[1:2] == ["--precise"]
    relay = Relay(sys.stdin.fileno(),
                  selectors.SelectSelector if precise else selectors.DefaultSelector)
    for word in sys.argv[1 + precise:]:
        kind, where = word.split(":", 1)
        listen, target = where.split("=")
        if kind == "tcp":
            relay.listen(listen, endpoint(listen), endpoint(target))
        else:
            Datagrams(relay, listen, endpoint(listen), endpoint(target))
    print("ready", flush=True)
    relay.run()


if __name__ == "__main__":
    main()
