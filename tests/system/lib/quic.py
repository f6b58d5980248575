"""A byte stream over QUIC with aioquic, with the interface of transport.Stream.

A thread per connection acknowledges and retransmits while the test does other things, as the kernel
does for TCP. Import this only after quic_python.switch_to_aioquic() has succeeded.
"""

import contextlib
import errno
import logging
import select
import socket
import threading
import time

from aioquic.quic import events
from aioquic.quic.configuration import QuicConfiguration
from aioquic.quic.connection import QuicConnection

from lib.transport import Timeout
from lib.wait import DEADLINE

STREAM = 0
SEND_BUFFER = 1 << 20  # what send() accepts beyond the broker's flow-control limit

logging.getLogger("quic").setLevel(logging.ERROR)


class Refused(ConnectionError):
    """The handshake failed; `code` is the QUIC error."""

    def __init__(self, closed):
        super().__init__(f"QUIC error {closed.error_code:#x}: {closed.reason_phrase}")
        self.code = closed.error_code


class Connection(QuicConnection):
    """All uses of aioquic's private members."""

    reading = True

    def _write_stream_limits(self, builder, space, stream):
        if self.reading:
            super()._write_stream_limits(builder=builder, space=space, stream=stream)

    @property
    def closed(self):
        """The ConnectionTerminated, which aioquic itself reports only after the draining period."""
        return self._close_event

    @property
    def confirmed(self):
        return self._handshake_confirmed

    @property
    def retried(self):
        return self._retry_count > 0

    @property
    def peer_limits(self):
        return {"bidirectional": self._remote_max_streams_bidi,
                "unidirectional": self._remote_max_streams_uni,
                "idle_timeout": self._remote_max_idle_timeout}

    @property
    def peer_certificate(self):
        return self.tls._peer_certificate

    @property
    def reset_token(self):
        return self._peer_cid.stateless_reset_token

    def spare_ids(self):
        return len(self._peer_cid_available)

    def ignore_peer_limits(self):
        self._remote_max_streams_bidi = self._remote_max_streams_uni = 1000
        self._remote_max_stream_data_uni = 100
        self._remote_max_stream_data_bidi_remote = 100
        self._remote_max_data = max(self._remote_max_data, 1000)

    def unsent(self):
        """(bytes of the stream that have never been sent, whether flow control holds them back)"""
        stream = self._streams.get(STREAM)
        if not stream:
            return 0, False
        sent = stream.sender.highest_offset
        return (stream.sender._buffer_stop - sent,
                sent >= min(stream.max_stream_data_remote, self._remote_max_data))

    def sent(self, stream_id):
        stream = self._streams.get(stream_id)
        return stream.sender.highest_offset if stream else 0

    def all_acknowledged(self):
        return STREAM not in self._streams or self._streams[STREAM].sender.is_finished


def new_connection(authority, certificate=None, on_ticket=None, **settings):
    """`certificate` is (chain file, key file); `settings` go to QuicConfiguration."""
    configuration = QuicConfiguration(**{"alpn_protocols": ["mqtt"], "server_name": "localhost",
                                         "cafile": authority, **settings})
    if certificate:
        configuration.load_cert_chain(*map(str, certificate))
    return Connection(configuration=configuration, session_ticket_handler=on_ticket)


def udp_socket(source):
    sock = socket.socket(socket.AF_INET6 if ":" in source else socket.AF_INET, socket.SOCK_DGRAM)
    sock.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 1 << 20)
    sock.bind((source, 0))
    sock.setblocking(False)
    return sock


class DataStream:
    """A further stream of a QuicStream's connection. send() does not wait."""

    def __init__(self, first, stream_id):
        self.first, self.id = first, stream_id
        self.received = bytearray()
        self.finished = self.reset = False  # by the broker

    def on_event(self, event):
        if isinstance(event, events.StreamDataReceived):
            self.received += event.data
            self.finished |= event.end_stream
        self.reset |= isinstance(event, events.StreamReset)

    def send(self, data, end=False):
        with self.first.acting() as quic:
            quic.send_stream_data(self.id, data, end)

    def recv(self, deadline):
        with self.first.changed:
            self.first.wait(lambda: self.received or self.finished or self.reset,
                            max(0.0, deadline - time.monotonic()))
            data, self.received = bytes(self.received), bytearray()
            return data

    def finish_sending(self):
        self.send(b"", True)

    close = finish_sending

    def abort(self):
        with self.first.acting() as quic:
            quic.reset_stream(self.id, 1)

    def stop_reading(self):
        with self.first.acting() as quic:
            quic.stop_stream(self.id, 1)


class QuicStream:
    """Begins the handshake; `settings` go to new_connection()."""

    def __init__(self, address, authority, source="127.0.0.1", **settings):
        self.address, self.tickets = address, []
        self.quic = new_connection(authority, on_ticket=self.tickets.append, **settings)
        self.sock, self.old_socks = udp_socket(source), []
        self.wake_in, self.wake_out = socket.socketpair()
        self.wake_out.setblocking(False)
        self.changed = threading.Condition()
        self.received, self.other_streams = bytearray(), set()
        self.data_streams = {}  # by ID
        self.handshake = None  # the HandshakeCompleted
        self.finished = self.reset = False  # by the broker
        self.writable, self.closing, self.stopped = True, False, False
        self.last_sent = b""
        self.quic.connect(address, time.monotonic())
        self.thread = threading.Thread(target=self.run, daemon=True)
        self.thread.start()

    # the thread

    def run(self):
        while True:
            with self.changed:
                if not self.stopped:
                    self.step()
                self.stopped |= self.quic.closed is not None
                self.changed.notify_all()
                if self.stopped:
                    for sock in (self.sock, self.wake_in, self.wake_out, *self.old_socks):
                        sock.close()
                    return
                poll = select.poll()
                poll.register(self.sock, select.POLLIN)
                poll.register(self.wake_in, select.POLLIN)
                seconds = self.quic.get_timer() - time.monotonic()
            if any(fd == self.wake_in.fileno() for fd, _ in poll.poll(max(0.0, seconds) * 1000)):
                self.wake_in.recv(4096)

    def step(self):
        with contextlib.suppress(BlockingIOError):
            for _ in range(32):
                self.quic.receive_datagram(self.sock.recv(65536), self.address, time.monotonic())
        if self.quic.get_timer() <= time.monotonic():
            self.quic.handle_timer(time.monotonic())
        while event := self.quic.next_event():
            self.on_event(event)
        if self.closing and self.quic.all_acknowledged():
            self.quic.close()
        self.transmit()

    def on_event(self, event):
        if isinstance(event, events.HandshakeCompleted):
            self.handshake = event
        elif getattr(event, "stream_id", STREAM) in self.data_streams:
            self.data_streams[event.stream_id].on_event(event)
        elif getattr(event, "stream_id", STREAM) != STREAM:
            self.other_streams.add(event.stream_id)
        elif isinstance(event, events.StreamDataReceived):
            self.received += event.data
            self.finished |= event.end_stream
        elif isinstance(event, events.StreamReset):
            self.reset = True
        elif isinstance(event, events.StopSendingReceived):
            self.writable = False

    def transmit(self):
        for datagram, address in self.quic.datagrams_to_send(time.monotonic()):
            self.last_sent = datagram
            try:
                self.sock.sendto(datagram, address)
            except OSError as error:  # a full buffer or a link that is down is like any other loss
                if error.errno not in (errno.EAGAIN, errno.ENETUNREACH):
                    raise

    @contextlib.contextmanager
    def acting(self):
        """Yields aioquic's connection, and then sends what was done to it."""
        with self.changed:
            yield self.quic
            if not self.stopped:
                self.transmit()
                with contextlib.suppress(BlockingIOError):
                    self.wake_out.send(b"x")

    def wait(self, condition, seconds=DEADLINE):
        """Until the condition holds or the connection has ended."""
        with self.changed:
            if not self.changed.wait_for(lambda: condition() or self.stopped, seconds):
                raise Timeout

    # transport.Stream

    def send(self, data):
        """Returns once the data has left, so that the acts of several clients keep their order."""
        with self.acting() as quic:
            if self.stopped or not self.writable:
                raise BrokenPipeError("the QUIC stream is closed")
            quic.send_stream_data(STREAM, data)

        def accepted():
            left, blocked = self.quic.unsent()
            return left == 0 or not self.writable or (blocked and left <= SEND_BUFFER)
        try:
            self.wait(accepted)
        except Timeout:
            raise TimeoutError("the broker does not read the QUIC stream") from None

    def recv(self, deadline):
        with self.changed:
            self.wait(lambda: self.received or self.finished or self.reset,
                      max(0.0, deadline - time.monotonic()))
            data = bytes(self.received[:65536])
            del self.received[:65536]
            return data

    def finish_sending(self):
        with self.acting() as quic:
            if self.writable and not self.stopped:
                quic.send_stream_data(STREAM, b"", end_stream=True)
            self.writable = False

    def close(self):
        """Finishes the stream. The connection is closed once the broker has acknowledged it."""
        if not self.handshake:
            self.abort()
        self.finish_sending()
        with self.acting():
            self.closing = True

    def abort(self, code=1):
        """Closes the connection at once."""
        with self.acting() as quic:
            quic.close(code)

    # what only QUIC has

    def open_stream(self):
        with self.changed:
            made = DataStream(self, 4 * (len(self.data_streams) + 1))
            self.data_streams[made.id] = made
            return made

    def await_handshake(self, seconds=DEADLINE):
        try:
            self.wait(lambda: self.handshake, seconds)
        except Timeout:
            self.vanish()
            raise
        if not self.handshake:
            raise Refused(self.quic.closed)
        return self

    def await_end(self):
        """The ConnectionTerminated."""
        self.wait(lambda: False)
        return self.quic.closed

    def vanish(self):
        """Stops without sending anything, as a device does that loses power."""
        with self.changed:
            if not self.stopped:
                self.stopped = True
                self.wake_out.send(b"x")
        self.thread.join()

    def move(self, source="127.0.0.1", new_id=False):
        """Continues from another socket: with a new connection ID as a client that migrates, or
        without one as a client whose NAT has changed."""
        self.wait(lambda: self.quic.confirmed and (not new_id or self.quic.spare_ids()))
        with self.acting() as quic:
            self.old_socks.append(self.sock)
            self.sock = udp_socket(source)
            if new_id:
                quic.change_connection_id()

    def set_reading(self, reading):
        """While false, the broker gets no further flow-control credit."""
        with self.acting() as quic:
            quic.reading = reading


def open_quic(host, port, authority, timeout=DEADLINE, **settings):
    return QuicStream((host, port), authority, **settings).await_handshake(timeout)
