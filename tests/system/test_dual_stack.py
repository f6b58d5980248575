"""The host `*` listens on IPv4 and IPv6; `[::]` listens on IPv6 only."""

import socket
import unittest
import urllib.request

from lib import transport
from lib.broker import Broker, command_line
from lib.case import quorate_only
from lib.client import Client
from lib.ports import free_port

FAMILIES = ("127.0.0.1", "::1")


@quorate_only
class DualStack(unittest.TestCase):
    """These bind every address, so nobody may connect without a password."""

    def start(self, hosts, metrics_host):
        port, metrics = free_port(), free_port()
        broker = Broker({"cluster.shards": 4, "auth.allow_anonymous": False,
                         "listeners": [{"url": f"tcp://{host}:{port}"} for host in hosts],
                         "metrics.listen": f"'{metrics_host}:{metrics}'"})
        self.addCleanup(broker.stop)
        broker.start()
        return port, metrics

    def assert_speaks_mqtt(self, host, port):
        with Client(transport.open_tcp(host, port)) as client:
            self.assertEqual(client.connect("nobody").code, 0x87)

    def test_a_star_serves_mqtt_and_metrics_on_both_families(self):
        port, metrics = self.start(["*"], "*")
        for host in FAMILIES:
            self.assert_speaks_mqtt(host, port)
        for host in ("127.0.0.1", "[::1]"):
            direct = urllib.request.build_opener(urllib.request.ProxyHandler({}))
            with direct.open(f"http://{host}:{metrics}/readyz", timeout=30) as answer:
                self.assertEqual(answer.status, 200)

    def test_the_ipv6_wildcard_alone_takes_no_ipv4(self):
        ports = self.start(["[::]"], "[::]")
        self.assert_speaks_mqtt("::1", ports[0])
        for port in ports:
            with self.assertRaises(ConnectionRefusedError):
                socket.create_connection(("127.0.0.1", port), 30).close()

    def test_the_two_wildcards_share_a_port(self):
        port, _ = self.start(["0.0.0.0", "[::]"], "127.0.0.1")
        for host in FAMILIES:
            self.assert_speaks_mqtt(host, port)

    def test_a_star_is_refused_where_it_has_no_meaning(self):
        for option, words in (
                ("listeners=[{url: 'tcp://*:1883'}, {url: 'tcp://0.0.0.0:1883'}]",
                 "* overlaps with tcp://0.0.0.0:1883"),
                ("listeners=[{url: 'tcp://*:1883'}]", "allow_anonymous"),
                ("listeners=[{url: 'tcp://[*]:1883'}]", "expected host:port"),
                ("cluster.advertise='*:7400'", "cluster.advertise"),
                ("cluster.listen='*:7400'", "cluster.listen"),
                ("cluster.seeds=['*:7400']", "cluster.seeds"),
                ("admin.listen='*:7401'", "admin.listen"),
                ("metrics.grpc_health='*:9642'", "metrics.grpc_health")):
            with self.subTest(option=option):
                done = command_line("--check-config", "--set", "cluster.bootstrap_expect=3",
                                    "--set", "cluster.seeds=['127.0.0.1:7400']", "--set", option)
                self.assertEqual(done.returncode, 2, done.stdout)
                self.assertIn(words, done.stdout)


if __name__ == "__main__":
    unittest.main()
