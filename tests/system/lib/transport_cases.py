"""Devices, libraries and proxies as they connect in the field, for one node and for three."""

import importlib.util
import os
import shutil
import socket
import ssl
import stat
import subprocess
import tempfile
import time
import unittest
from typing import Optional

from lib import mqtt_wire as wire
from lib import transport
from lib.broker import ROOT, Broker
from lib.certs import make_expiring, make_leaf
from lib.client import Client, Closed
from lib.wait import let_pass, wait_until

HAPROXY = shutil.which("haproxy", path=os.pathsep.join(
    [os.environ.get("PATH", ""), "/usr/sbin", os.path.join(ROOT, "build-tools", "usr", "sbin")]))
VERSIONS = (ssl.TLSVersion.TLSv1_2, ssl.TLSVersion.TLSv1_3)
PSK_SUITES = ("PSK-AES128-CCM8", "PSK-AES128-CCM", "PSK-AES128-GCM-SHA256", "PSK-AES128-CBC-SHA256",
              "PSK-AES256-CCM8", "PSK-AES256-CCM", "PSK-AES256-GCM-SHA384", "PSK-AES256-CBC-SHA384",
              "ECDHE-PSK-AES128-CBC-SHA256", "ECDHE-PSK-AES256-CBC-SHA384")
TRANSPORTS = ("tcp", "tls", "ws", "unix")
LISTENERS = {"tcp": {"proxy_protocol": True}, "tls_options": {"verify_client": "require"},
             "ws": {"origins": ["https://app.example"]}}
FILES = {"keys": "pump:0badcafe\n", "bans": "address 127.0.9.0/24\n",
         "acl": "rules: [{allow: all, address: 127.0.0.0/24}]\n"}
OPTIONS = {"cluster.shards": 4, "auth.ban_file": "bans", "auth.acl": "acl",
           "auth.allow_anonymous": True, "limits.max_connections_per_address": 20}


def prepare(node: Broker) -> None:
    """Gives a node that has not started its files, and a listener for pre-shared keys."""
    for name, text in FILES.items():
        node.write_file(name, text)
    listeners = node.listeners()
    listeners[TRANSPORTS.index("unix")]["socket_mode"] = "0660"
    listeners[TRANSPORTS.index("ws")]["url"] += "/*"
    listeners.append({"url": f"tls://127.0.0.1:{node.ports['wss']}",
                      "tls": {"psk_file": "keys", "psk_hint": "plant-a"}})
    node.options["listeners"] = listeners


class Device:
    """A client with a certificate that keeps its session ticket."""

    def __init__(self, node: Broker, files: tuple[str, str], version: ssl.TLSVersion) -> None:
        self.port = node.ports["tls"]
        self.context = node.certificates.client_context(version=version)
        self.context.load_cert_chain(*files)
        self.session: Optional[ssl.SSLSession] = None

    def visit(self) -> str:
        """Returns "new", "resumed" or "refused"."""
        try:
            with socket.create_connection(("127.0.0.1", self.port), 30) as plain, \
                    self.context.wrap_socket(plain, server_hostname="localhost",
                                             session=self.session) as secure:
                client = Client(transport.Stream(secure), 5)
                if client.connect("").code != 0:
                    return "refused"
                self.session = secure.session
                return "resumed" if secure.session_reused else "new"
        except (ssl.SSLError, ConnectionError, Closed):
            return "refused"


class Transports:
    """A namespace, so that the base class is not collected as tests."""

    class Case(unittest.TestCase):
        nodes: list[Broker]

        def test_client_certificates_of_all_nist_curves_are_accepted(self) -> None:
            node = self.nodes[-1]
            made = node.certificates
            for curve in ("P-384", "P-521"):
                files = make_leaf(made.folder, curve, made.authority, curve=curve)
                for version in VERSIONS:
                    self.assertEqual(Device(node, files, version).visit(), "new", (curve, version))

        def s_client(self, *arguments: str) -> bytes:
            return subprocess.run(
                ["openssl", "s_client", "-connect", f"127.0.0.1:{self.nodes[-1].ports['wss']}",
                 "-psk_identity", "pump", "-psk", "0badcafe", *arguments],
                input=wire.connect("", version=4) + b"\xe0\0", capture_output=True, timeout=60,
                check=False).stdout

        def test_a_short_key_works_with_every_aes_suite(self) -> None:
            for suite in PSK_SUITES:
                self.assertEqual(
                    self.s_client("-quiet", "-tls1_2", "-cipher", f"{suite}:@SECLEVEL=0"),
                    b"\x20\2\0\0", suite)
            self.assertEqual(self.s_client("-quiet", "-tls1_3"), b"\x20\2\0\0")
            self.assertIn(b"PSK identity hint: plant-a", self.s_client("-tls1_2"))

        def expiring_devices(self, end: int) -> list[Device]:
            """Of half of them the certificate expires, of the others the CA above it."""
            node = self.nodes[-1]
            made = node.certificates
            own = make_expiring(made.folder, "brief", made.authority, end)
            issuer = make_expiring(made.folder, "issuer", made.authority, end, is_authority=True)
            chained = make_leaf(made.folder, "chained", issuer)
            with open(issuer[0], "rb") as above, open(chained[0], "ab") as out:
                out.write(above.read())
            return [Device(node, files, each) for files in (own, chained) for each in VERSIONS]

        def test_a_session_is_not_resumed_once_its_chain_has_expired(self) -> None:
            for life in (2, 8, 32):  # longer only on a machine that is too busy
                end = int(time.time()) + life
                devices = self.expiring_devices(end)
                visits = [[device.visit() for _ in range(3)] for device in devices]
                if time.time() < end:
                    break
            self.assertEqual(visits, [["new", "resumed", "resumed"]] * 4)
            let_pass(max(0.0, end + 1.1 - time.time()))
            self.assertEqual([device.visit() for device in devices], ["refused"] * 4)

        @unittest.skipUnless(importlib.util.find_spec("paho"), "python3-paho-mqtt is missing")
        def test_paho_connects_on_any_path_although_origins_are_set(self) -> None:
            paho = importlib.import_module("paho.mqtt.client")
            client = paho.Client(client_id="paho", transport="websockets")
            client.ws_set_options(path="/some/where")
            client.connect("127.0.0.1", self.nodes[-1].ports["ws"])
            self.addCleanup(client.disconnect)
            wait_until(lambda: client.loop(0.1) == 0 and client.is_connected(), "Paho connects")

        def test_an_upgrade_may_declare_an_empty_body(self) -> None:
            with self.nodes[-1].client(5, "ws", extra=("Content-Length: 0",)) as client:
                self.assertEqual(client.connect("").code, 0)

        def test_an_offer_of_h2c_is_answered_in_http_1_1(self) -> None:
            stream = transport.open_tcp("127.0.0.1", self.nodes[-1].metrics_port)
            self.addCleanup(stream.close)
            stream.send(b"GET /healthz HTTP/1.1\r\nHost: a\r\nUpgrade: h2c\r\n"
                        b"Connection: Upgrade, HTTP2-Settings\r\nHTTP2-Settings: AAMAAABk\r\n\r\n")
            self.assertEqual(transport.read_http_head(stream)[0], 200)

        def test_a_unix_socket_has_its_mode(self) -> None:
            self.assertEqual(stat.S_IMODE(os.stat(self.nodes[-1].socket_path).st_mode), 0o660)

        def start_haproxy(self, send: str) -> int:
            """It accepts on an IPv6 socket that only IPv4 clients on loopback reach."""
            try:
                front = socket.socket(socket.AF_INET6)
                self.addCleanup(front.close)
                front.setsockopt(socket.IPPROTO_IPV6, socket.IPV6_V6ONLY, 0)
                front.bind(("::ffff:127.0.0.1", 0))
            except OSError:
                self.skipTest("the kernel has no IPv6")
            front.listen()
            with tempfile.NamedTemporaryFile("w", dir=self.nodes[-1].home, delete=False) as out:
                out.write("global\n maxconn 100\n nbthread 1\nlisten mqtt\n mode tcp\n"
                          " timeout connect 30s\n timeout client 1m\n timeout server 1m\n"
                          f" bind fd@{front.fileno()}\n"
                          f" server node 127.0.0.1:{self.nodes[-1].ports['tcp']} {send}\n")
            process = subprocess.Popen([str(HAPROXY), "-db", "-f", out.name],
                                       pass_fds=[front.fileno()])
            self.addCleanup(process.wait)
            self.addCleanup(process.kill)
            return int(front.getsockname()[1])

        def connect_from(self, source: str, port: int) -> Client:
            plain = socket.create_connection(("127.0.0.1", port), 30, (source, 0))
            client = Client(transport.Stream(plain), 5)
            self.addCleanup(client.close)
            client.connect("")
            return client

        @unittest.skipUnless(HAPROXY, "haproxy is not installed")
        def test_ipv4_clients_of_a_dual_stack_haproxy_are_ipv4(self) -> None:
            for number, send in enumerate(("send-proxy", "send-proxy-v2")):
                with self.subTest(send=send):
                    port = self.start_haproxy(send)
                    self.assertEqual(self.connect_from("127.0.9.7", port).connack.code, 0x8A)
                    self.assertLess(self.connect_from("127.0.0.7", port).publish("a", b"", 1).code,
                                    0x80)
                    crowd = [self.connect_from(f"127.0.1.{number + 1}", port) for _ in range(21)]
                    self.assertEqual([each.connack.code for each in crowd], [0] * 20 + [0x97])
                    self.assertEqual(crowd[0].publish("a", b"", 1).code, 0x87)
                    self.assertEqual(self.connect_from("127.0.1.9", port).connack.code, 0)
            wait_until(lambda: "127.0.9.7" in self.nodes[-1].output(), "the ban is logged")
            self.assertNotIn("::ffff:", self.nodes[-1].output())
