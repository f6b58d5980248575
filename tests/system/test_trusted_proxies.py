#!/usr/bin/python3
"""The client's address behind a real nginx, with forged values in both headers."""

import contextlib
import http.client
import json
import socket
import unittest

from lib import transport
from lib.broker import Broker
from lib.case import quorate_only
from lib.client import Client
from lib.nginx import Nginx
from lib.ports import free_port
from lib.publish_cases import GrpcClient, needs_grpc
from lib.users import ctl
from lib.wait import DEADLINE

FORGED = {"X-Forwarded-For": "127.0.0.66, 127.0.0.7", "Forwarded": 'for=127.0.0.7;by="'}
ACL = "rules: [{allow: all, address: [127.0.0.1, 127.0.0.7]}]\n"
# nginx comes from 127.0.0.2, and appends to one header while it passes the other on.
APPENDS = {"X-Forwarded-For": "$proxy_add_x_forwarded_for",
           "Forwarded": '"$http_forwarded, for=$remote_addr"'}


@quorate_only
class XForwardedFor(unittest.TestCase):
    header = "X-Forwarded-For"

    @classmethod
    def setUpClass(cls):
        cls.direct = {name: free_port() for name in ("ws", "http", "grpc", "console")}
        cls.proxied = {name: free_port() for name in cls.direct}
        trust = {"trusted_proxies": ["127.0.0.2"], "forwarded_header": cls.header}
        allowed = ["127.0.0.1", "127.0.0.7", "127.0.0.8"]
        cls.broker = Broker({
            "listeners": [{"url": f"{name}://127.0.0.1:{cls.direct[name]}", "allow_from": allowed,
                           **trust} for name in ("ws", "http", "grpc")],
            "auth.acl": "acl.yaml", "console.listen": f"127.0.0.1:{cls.direct['console']}",
            **{f"console.{key}": value for key, value in trust.items()}})
        cls.addClassCleanup(cls.broker.stop)
        cls.broker.write_file("acl.yaml", ACL)
        cls.broker.start()
        servers = "".join(f"""
            upstream {name} {{ server 127.0.0.1:{cls.direct[name]}; keepalive 1; }}
            server {{ listen 127.0.0.1:{cls.proxied[name]}; location / {{
                proxy_pass http://{name}; proxy_bind 127.0.0.2; proxy_http_version 1.1;
                proxy_set_header Host $http_host; proxy_set_header Upgrade $http_upgrade;
                proxy_set_header Connection {'upgrade' if name == 'ws' else '""'};
                proxy_set_header {cls.header} {APPENDS[cls.header]}; }} }}"""
                          for name in ("ws", "http", "console"))
        cls.enterClassContext(Nginx(f"""{servers}
            server {{ listen 127.0.0.1:{cls.proxied['grpc']} http2; location / {{
                grpc_pass 127.0.0.1:{cls.direct['grpc']}; grpc_bind 127.0.0.2;
                grpc_set_header {cls.header} {APPENDS[cls.header]}; }} }}"""))

    def websocket(self, source, ports):
        sock = socket.create_connection(("127.0.0.1", ports["ws"]), DEADLINE, (source, 0))
        self.addCleanup(sock.close)
        client = Client(transport.WebSocket(transport.Stream(sock), extra=[
            f"{name}: {value}" for name, value in FORGED.items()]), 5)
        client.connect(source)
        return client

    def post(self, source, port, path, body):
        with contextlib.closing(http.client.HTTPConnection(
                "127.0.0.1", port, DEADLINE, (source, 0))) as connection:
            origin = {"Origin": f"http://127.0.0.1:{port}"} if path == "/session" else {}
            connection.request("POST", path, json.dumps(body),
                               {"Content-Type": "application/json", **origin, **FORGED})
            return connection.getresponse().status

    def test_rules_by_address_apply_to_the_client_of_a_websocket(self):
        for ports in (self.proxied, self.direct):
            for source, allowed in (("127.0.0.7", True), ("127.0.0.8", False)):
                client = self.websocket(source, ports)
                self.assertEqual(client.publish("a", qos=1).code < 0x80, allowed)
                shown = json.loads(ctl(self.broker, "-o", "json", "client", "show", source)[1])
                self.assertIn(f'"{source}:', json.dumps(shown))
        with self.assertRaises(transport.UpgradeRefused) as refused:
            self.websocket("127.0.0.9", self.proxied)
        self.assertEqual(refused.exception.status, 403)

    def test_each_request_on_the_proxys_connection_has_its_own_address(self):
        statuses = [self.post(f"127.0.0.{host}", self.proxied["http"], "/v1/publish",
                              {"topic": "a", "payload": "x"}) for host in (7, 8, 7, 9, 7)]
        self.assertEqual(statuses, [200, 403, 200, 403, 200])
        self.broker.lines_since(0, "address_not_allowed")

    @needs_grpc
    def test_a_grpc_call_has_the_address_that_the_proxy_gave(self):
        client = GrpcClient(self.proxied["grpc"])
        self.addCleanup(client.channel.close)
        call = client.channel.unary_unary("/quorate.v1.Publisher/Publish").future(
            client.types.PublishMessage(topic="a").SerializeToString(), DEADLINE,
            [(name.lower(), value) for name, value in FORGED.items()])
        self.assertEqual(call.code().name, "OK", call.details())

    def test_the_console_audits_the_browsers_address(self):
        self.assertEqual(self.post("127.0.0.8", self.proxied["console"], "/session",
                                   {"token": "wrong"}), 401)
        self.broker.lines_since(0, "console:127.0.0.8:")


class Forwarded(XForwardedFor):
    header = "Forwarded"


if __name__ == "__main__":
    unittest.main()
