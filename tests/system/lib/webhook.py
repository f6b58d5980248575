"""An HTTP server on loopback that records requests and answers as a test tells it to."""

import collections
import contextlib
import http.server
import json
import select
import socket
import threading

from lib.ports import free_port
from lib.wait import wait_until

Request = collections.namedtuple("Request", "method path headers body")


def reply(status, body=b"", **headers):
    """The bytes of a response. An underscore in a header's name stands for a hyphen."""
    lines = [f"HTTP/1.1 {status} Status", f"Content-Length: {len(body)}",
             *(f"{name.replace('_', '-')}: {value}" for name, value in headers.items())]
    return "\r\n".join([*lines, "", ""]).encode() + body


class Handler(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def do_POST(self):
        length = int(self.headers.get("Content-Length", 0))
        body = self.rfile.read(length)
        if len(body) < length:
            return
        answer = self.server.take(Request(self.command, self.path, self.headers, body))
        for part in [answer] if isinstance(answer, bytes) else answer or []:
            self.wfile.write(part)

    do_GET = do_PUT = do_POST

    def do_CONNECT(self):
        """As a proxy, but only to loopback."""
        answer = self.server.take(Request(self.command, self.path, self.headers, b""))
        self.wfile.write(answer)
        self.close_connection = True
        if not answer.startswith(b"HTTP/1.1 2"):
            return
        with socket.create_connection(("127.0.0.1", int(self.path.rpartition(":")[2]))) as far:
            other = {far: self.connection, self.connection: far}
            while True:
                ready = select.select(list(other), [], [])[0][0]
                if not (data := ready.recv(1 << 16)):
                    return
                other[ready].sendall(data)

    def log_message(self, *_):
        pass


class Webhook:
    """`answer` takes a Request and returns a status, bytes such as those of reply(), an iterator
    of bytes, or None for silence. `requests` has all requests, `accepted` those answered 2xx.
    stop() and start() keep the port and both lists."""

    def __init__(self, answer=lambda request: 200, tls=None):
        self.answer, self.tls = answer, tls
        self.requests, self.accepted = [], []
        self.port = free_port()
        self.url = f"{'https' if tls else 'http'}://127.0.0.1:{self.port}"
        self.listener = self.acceptor = None
        self.connections = []

    def start(self):
        self.listener = socket.create_server(("127.0.0.1", self.port))
        self.acceptor = threading.Thread(target=self.accept, args=(self.listener,), daemon=True)
        self.acceptor.start()
        return self

    def stop(self):
        if not self.listener:
            return
        self.listener.shutdown(socket.SHUT_RDWR)
        self.acceptor.join()
        for connection in self.connections:
            with contextlib.suppress(OSError):
                connection.shutdown(socket.SHUT_RDWR)
        self.listener.close()
        self.listener, self.connections = None, []

    def accept(self, listener):
        with contextlib.suppress(OSError):
            while True:
                connection, address = listener.accept()
                if self.tls:
                    connection = self.tls.wrap_socket(connection, server_side=True,
                                                      do_handshake_on_connect=False)
                self.connections.append(connection)
                threading.Thread(target=self.serve, args=(connection, address), daemon=True).start()

    def serve(self, connection, address):
        with connection, contextlib.suppress(OSError, ValueError):
            Handler(connection, address, self)

    def take(self, request):
        answer = self.answer(request)
        if isinstance(answer, int):
            answer = reply(answer)
        if isinstance(answer, bytes) and answer.startswith(b"HTTP/1.1 2"):
            self.accepted.append(request)
        self.requests.append(request)
        return answer

    def records(self):
        """The objects of all accepted JSON batches."""
        return [record for request in list(self.accepted) for record in json.loads(request.body)]

    def payloads(self):
        return [json.dumps(record["payload"]) for record in self.records()]

    def await_records(self, count):
        wait_until(lambda: len(self.records()) >= count, lambda: f"{count}: {self.records()}")
        return self.records()

    def await_accepted(self, count):
        wait_until(lambda: len(self.accepted) >= count, lambda: f"{count}: {self.requests}")
        return list(self.accepted)


def webhook_for(case, *arguments, **options):
    """A Webhook that runs until the test `case` ends."""
    server = Webhook(*arguments, **options).start()
    case.addCleanup(server.stop)
    return server
