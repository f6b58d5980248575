"""A plain HTTP client of the web console, which sends what a browser would."""

import collections
import http.client
import json

from lib.wait import DEADLINE

Answer = collections.namedtuple("Answer", "status headers body")


class Stream:
    """The JSON lines of a streaming method."""

    def __init__(self, connection):
        self.connection, self.response = connection, connection.getresponse()
        self.status = self.response.status

    def __iter__(self):
        return (json.loads(line) for line in self.response if line.strip())

    def close(self):
        self.response.close()
        self.connection.close()


class ConsoleClient:
    def __init__(self, port, context=None):
        self.port, self.context = port, context
        self.cookie = self.csrf = None

    def send(self, method, path, body=None, headers=None):
        """A header whose value is None is left out. Returns the connection."""
        connection = (
            http.client.HTTPSConnection("127.0.0.1", self.port, timeout=DEADLINE,
                                        context=self.context) if self.context else
            http.client.HTTPConnection("127.0.0.1", self.port, timeout=DEADLINE))
        host = (headers or {}).get("Host", f"127.0.0.1:{self.port}")
        sent = {"Host": host, "Origin": f"{'https' if self.context else 'http'}://{host}",
                "Content-Type": "application/json", "Cookie": self.cookie,
                "X-CSRF-Token": self.csrf, **(headers or {})}
        connection.request(method, path, json.dumps(body) if isinstance(body, dict) else body,
                           {name: value for name, value in sent.items() if value is not None})
        return connection

    def request(self, method, path, body=None, headers=None):
        connection = self.send(method, path, body, headers)
        try:
            response = connection.getresponse()
            data = response.read()
        finally:
            connection.close()
        is_json = data and response.headers["Content-Type"] == "application/json"
        return Answer(response.status, response.headers, json.loads(data) if is_json else data)

    def log_in(self, token, headers=None):
        answer = self.request("POST", "/session", {"token": token}, headers)
        if answer.status == 200:
            self.cookie, self.csrf = answer.headers["Set-Cookie"].split(";")[0], answer.body["csrf"]
        return answer

    def call(self, method, body=None, headers=None):
        return self.request("POST", f"/api/{method}", {} if body is None else body, headers)

    def stream(self, method, body=None):
        return Stream(self.send("POST", f"/api/{method}", body or {}))
