"""`allow_from` on TCP and UDP, and what UDP listeners share with the others."""

import json
import os
import signal
import socket
import subprocess
import unittest

from lib import mqtt_wire as wire
from lib.broker import BINARY, Broker, StartFailed, command_line
from lib.case import quorate_only
from lib.wait import DEADLINE, wait_until

SN_CONNECT = b"\x07\x04\x04\x01\x00\x3ca"
SN_CONNACK = b"\x03\x05\x00"
SN_DISCONNECT = b"\x02\x18"


class FileBroker(Broker):
    """Its listeners are in a file, so that a reload can change them."""

    def __init__(self, *entries):
        super().__init__({"node.loops": 2})
        self.port = self.ports["tcp"]
        self.file = os.path.join(self.home, "quorate.yaml")
        self.arguments = ["--config", self.file]
        self.write(*entries)

    def write(self, *entries):
        listeners = [{"url": f"{scheme}://127.0.0.1:{self.port}", **keys}
                     for scheme, keys in entries]
        with open(self.file, "w", encoding="utf-8") as out:
            json.dump({"listeners": listeners}, out)

    def all_options(self):
        return {key: value for key, value in super().all_options().items() if key != "listeners"}

    def reload(self, *entries):
        self.write(*entries)
        done = subprocess.run([BINARY + "ctl", "--server", f"127.0.0.1:{self.admin_port}",
                               "config", "reload"], capture_output=True, text=True, check=False)
        assert done.returncode == 0, done.stdout + done.stderr


@quorate_only
class Addresses(unittest.TestCase):
    def start(self, *entries):
        broker = FileBroker(*entries)
        self.addCleanup(broker.stop)
        return broker.start()

    def open(self, broker, source, kind=socket.SOCK_STREAM):
        made = socket.socket(socket.AF_INET, kind)
        self.addCleanup(made.close)
        made.settimeout(DEADLINE)
        made.bind((source, 0))
        made.connect(("127.0.0.1", broker.port))
        return made

    def connects(self, broker, source, header=b""):
        try:
            made = self.open(broker, source)
            made.sendall(header + wire.connect())
            return made.recv(1) == b"\x20"
        except ConnectionError:
            return False

    def await_metric(self, broker, value, name, **labels):
        wait_until(lambda: broker.metric(name, **labels) == value, f"{name} is {value}")

    def test_allow_from_filters_tcp_and_udp_on_one_port_and_follows_a_reload(self):
        keys = {"allow_from": ["127.0.0.2/31"]}
        broker = self.start(("tcp", keys), ("mqttsn", keys))
        self.assertTrue(self.connects(broker, "127.0.0.3"))
        self.assertFalse(self.connects(broker, "127.0.0.4"))
        device = self.open(broker, "127.0.0.4", socket.SOCK_DGRAM)
        device.send(SN_CONNECT)
        self.await_metric(broker, 1, "quorate_datagrams_dropped_total", reason="not_allowed")
        self.await_metric(broker, 1, "quorate_throttled_total", limit="allow_from")
        wait_until(lambda: "listeners[1].allow_from" in broker.output(), "the log names the option")

        keys = {"allow_from": "127.0.0.4"}
        broker.reload(("tcp", keys), ("mqttsn", keys))
        self.assertTrue(self.connects(broker, "127.0.0.4"))
        self.assertFalse(self.connects(broker, "127.0.0.3"))

        def answered():
            device.send(SN_CONNECT)
            return broker.metric("quorate_bytes_sent_total", transport="mqttsn") > 0
        wait_until(answered, "the device is answered")
        self.assertEqual(device.recv(100), SN_CONNACK)

    def test_behind_a_proxy_the_source_in_the_header_decides(self):
        broker = self.start(("tcp", {"proxy_protocol": True,
                                     "allow_from": ["192.0.2.0/24", "127.0.0.2"]}))
        header = b"PROXY TCP4 %s 192.0.2.2 5000 1883\r\n"
        self.assertTrue(self.connects(broker, "127.0.0.1", header % b"192.0.2.1"))
        self.assertFalse(self.connects(broker, "127.0.0.2", header % b"198.51.100.1"))
        self.assertTrue(self.connects(broker, "127.0.0.2", b"PROXY UNKNOWN\r\n"))
        self.assertFalse(self.connects(broker, "127.0.0.1", b"PROXY UNKNOWN\r\n"))
        self.await_metric(broker, 2, "quorate_throttled_total", limit="allow_from")

    def test_a_udp_port_has_one_broker_which_tells_its_clients_when_it_stops(self):
        broker = self.start(("mqttsn", {}))
        second = Broker({"listeners": [f"mqttsn://127.0.0.1:{broker.port}"]})
        self.addCleanup(second.stop)
        with self.assertRaisesRegex(StartFailed, f"{broker.port}: address in use"):
            second.start()
        device = self.open(broker, "127.0.0.1", socket.SOCK_DGRAM)
        device.send(SN_CONNECT)
        self.assertEqual(device.recv(100), SN_CONNACK)
        self.assertEqual(broker.metric("quorate_listener_sockets"), 1)
        broker.process.send_signal(signal.SIGTERM)
        self.assertEqual(device.recv(100), SN_DISCONNECT)
        broker.join()
        self.assertEqual(broker.exit_status(), 0)

    def test_a_predefined_topic_with_a_wildcard_is_refused(self):
        listener = "{url: 'mqttsn://127.0.0.1:0', mqttsn: {predefined: {3: a/+}}}"
        done = command_line("--check-config", "--set", "listeners=" + listener)
        self.assertEqual(done.returncode, 2)
        self.assertIn("mqttsn.predefined.3: expected a topic name without + or #", done.stdout)


if __name__ == "__main__":
    unittest.main()
