"""A browser tab's use of the console's HTTP API, for console.py.

Errors are OSError, or RuntimeError for a refusal or an incomplete answer.
"""

import contextlib
import http.client
import json
import socket
import threading
from collections.abc import Iterator, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, field
from typing import Any

ANSWER_SECONDS = 60.0
Json = dict[str, Any]


@dataclass(frozen=True)
class Call:
    method: str  # such as "Admin/ClientShow"
    request: Mapping[str, object] = field(default_factory=dict)
    every: float = 0  # seconds from its answer to its repetition; 0: not repeated


class Session:
    """A login, with connections that are kept and reused as in a browser. Thread: any."""

    def __init__(self, port: int, token: str) -> None:
        self.port = port
        self.idle: list[http.client.HTTPConnection] = []
        self.headers = {"Content-Type": "application/json", "Origin": f"http://127.0.0.1:{port}"}
        with contextlib.closing(self.connect()) as connection:
            response = self.post(connection, "/session", {"token": token})
            self.headers["Cookie"] = response.getheader("Set-Cookie", "").partition(";")[0]
            self.headers["X-CSRF-Token"] = json.load(response)["csrf"]

    def connect(self) -> http.client.HTTPConnection:
        return http.client.HTTPConnection("127.0.0.1", self.port, ANSWER_SECONDS)

    def post(self, connection: http.client.HTTPConnection, path: str,
             body: Mapping[str, object]) -> http.client.HTTPResponse:
        connection.request("POST", path, json.dumps(body).encode(), self.headers)
        response = connection.getresponse()
        if response.status != 200:
            raise RuntimeError(f"{path}: {response.status} {response.read().decode()}")
        return response

    def call(self, call: Call) -> list[Json]:
        """The reply, or all replies of a stream that ends by itself."""
        try:
            connection = self.idle.pop()
        except IndexError:
            connection = self.connect()
        try:
            body = self.post(connection, f"/api/{call.method}", call.request).read()
        except ConnectionError:  # the server has closed an idle connection
            connection.close()
            body = self.post(connection, f"/api/{call.method}", call.request).read()
        self.idle.append(connection)
        return [reply_of(call, line) for line in body.splitlines() if line.strip()]

    def load(self, calls: Sequence[Call]) -> list[list[Json]]:
        """All at once, as a page that is opened."""
        with ThreadPoolExecutor(len(calls)) as pool:
            return list(pool.map(self.call, calls))

    @contextlib.contextmanager
    def polling(self, calls: Sequence[Call]) -> Iterator[None]:
        """Repeats each call at its interval."""
        stop = threading.Event()

        def poll(call: Call) -> None:
            request = dict(call.request)
            while not stop.is_set():
                replies = self.call(Call(call.method, request))
                if samples := replies[0].get("samples"):  # the charts ask only for what is new
                    request["after_ms"] = samples[-1]["at_ms"]
                stop.wait(call.every)

        with ThreadPoolExecutor(len(calls)) as pool:
            pollers = [pool.submit(poll, call) for call in calls]
            try:
                yield
            finally:
                stop.set()
            for poller in pollers:
                poller.result()

    @contextlib.contextmanager
    def streaming(self, call: Call) -> Iterator[list[Json]]:
        """Reads an endless stream. Yields a list that holds its latest reply."""
        latest: list[Json] = []
        ended = threading.Event()

        def read(response: http.client.HTTPResponse) -> None:
            with contextlib.suppress(http.client.IncompleteRead, ConnectionError):
                for line in response:
                    if line.endswith(b"\n") and line.strip():
                        latest[:] = [reply_of(call, line)]
            if not ended.is_set():
                raise RuntimeError(f"{call.method} ended early")

        with contextlib.closing(self.connect()) as connection, ThreadPoolExecutor(1) as pool:
            connection.connect()
            with connection.sock.dup() as line:
                reader = pool.submit(read, self.post(connection, f"/api/{call.method}",
                                                     call.request))
                try:
                    yield latest
                finally:
                    ended.set()
                    line.shutdown(socket.SHUT_RDWR)
            reader.result()


def reply_of(call: Call, line: bytes) -> Json:
    """An answer that lacks a node or a shard may be fast for that reason, so it does not count."""
    parsed = json.loads(line)
    reply: Json = parsed["result"] if list(parsed) == ["result"] else parsed
    if problem := reply.get("error") or reply.get("missing"):
        raise RuntimeError(f"{call.method}: {problem}")
    return reply
