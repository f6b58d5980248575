#!/usr/bin/python3
"""The ports of a test's node stay its own before it starts, and while it is down."""

import errno
import os
import socket
import subprocess
import sys
import unittest
from pathlib import Path

from lib import mqttsn, network
from lib.broker import Broker
from lib.case import quorate_only
from lib.ports import free_port, release
from lib.wait import DEADLINE

INSIDE = "QUORATE_TEST_IN_NAMESPACE"
CLIENT_PORTS = Path("/proc/sys/net/ipv4/ip_local_port_range")
TCP, UDP = socket.SOCK_STREAM, socket.SOCK_DGRAM


@quorate_only
class Ports(unittest.TestCase):
    def node(self):
        node = mqttsn.add_listeners(Broker({"cluster.shards": 1}), {"sn": {}})
        self.addCleanup(node.stop)
        return node

    def ways_to_get(self, port, kind):
        """Those that succeed when the kernel has no other port for clients."""
        far = self.enterContext(socket.create_server(("127.0.0.1", free_port()))).getsockname()
        ways = {"bind": lambda made: made.bind(("127.0.0.1", 0)),
                "bind to all": lambda made: made.bind(("0.0.0.0", 0)),
                "connect": lambda made: made.connect(far)}
        usual, found = CLIENT_PORTS.read_text(), []
        CLIENT_PORTS.write_text(f"{port} {port}")
        for name, way in ways.items():
            with socket.socket(type=kind) as made:
                if kind == TCP:  # as servers do
                    made.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
                try:
                    way(made)
                    found.append(name)
                except OSError as error:
                    self.assertIn(error.errno,
                                  (errno.EADDRINUSE, errno.EADDRNOTAVAIL, errno.EAGAIN))
        CLIENT_PORTS.write_text(usual)
        return found

    def assert_reserved(self, node):
        for port in node.ports["tcp"], node.metrics_port, node.admin_port, node.link_port:
            self.assertEqual(self.ways_to_get(port, TCP), [])
        self.assertEqual(self.ways_to_get(node.ports["sn"], UDP), [])

    def test_the_kernel_gives_no_other_socket_a_port_of_a_node_that_is_down(self):
        if INSIDE not in os.environ:  # The range of ports belongs to a network namespace.
            if why := network.why_not():
                self.skipTest(why)
            done = subprocess.run([*network.apart(), sys.executable, os.path.abspath(__file__),
                                   self.id().partition(".")[2]], env={**os.environ, INSIDE: "1"},
                                  capture_output=True, text=True, timeout=200, check=False)
            self.assertEqual(done.returncode, 0, done.stderr)
            return
        network.run("ip", "link", "set", "lo", "up")
        node = self.node()
        self.assert_reserved(node)
        for end in node.kill, node.terminate:
            node.start()
            end()
            self.assert_reserved(node)
        for port, kind in (node.ports["tcp"], TCP), (node.ports["sn"], UDP):
            release(port)
            self.assertEqual(self.ways_to_get(port, kind), ["bind", "bind to all", "connect"])

    def test_a_stopped_node_refuses_connections_and_datagrams_and_then_serves_again(self):
        node = self.node().start()
        node.kill()
        self.assertRaises(ConnectionRefusedError, socket.create_connection,
                          ("127.0.0.1", node.ports["tcp"]), DEADLINE)
        with socket.socket(type=UDP) as device:
            device.settimeout(DEADLINE)
            device.connect(("127.0.0.1", node.ports["sn"]))
            device.send(b"x")
            self.assertRaises(ConnectionRefusedError, device.recv, 100)
            node.start()
            device.send(b"\x07\x04\x04\x01\x00\x3ca")  # MQTT-SN's CONNECT
            self.assertEqual(device.recv(100), b"\x03\x05\x00")
        with node.client() as client:
            self.assertEqual(client.connect("back").code, 0)


if __name__ == "__main__":
    unittest.main()
