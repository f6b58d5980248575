#!/usr/bin/python3
"""What has brought other brokers down or open, by the number under which it became known.

Those that need more than a few packets are replayed elsewhere: see the table in README.md.
"""

import os
import resource
import signal
import unittest

from lib import mqtt_wire as wire
from lib import transport
from lib.broker import command_line
from lib.case import BrokerCase, quorate_only
from lib.file_broker import FileBroker
from lib.properties import encode_one
from lib.users import UsersCase, hashed
from lib.wait import DEADLINE, wait_until


@quorate_only
class Packets(BrokerCase):
    transports = ("tcp", "ws")

    def assert_turned_away(self, data):
        client = self.raw()
        client.offer(data)
        self.assertNotEqual(client.wait_closed_after_connack(DEADLINE), 0)

    def test_cve_2017_7651_a_length_that_is_only_declared_costs_nothing(self):
        before = self.broker.resident_bytes()
        for _ in range(100):
            self.assert_turned_away(b"\x10\xff\xff\xff\x7f\0\4MQTT\5")
        self.assertLess(self.broker.resident_bytes() - before, 32 << 20)

    def test_cve_2023_0809_a_first_packet_that_is_no_connect_costs_nothing(self):
        before = self.broker.resident_bytes()
        for kind in range(2, 16):
            self.assert_turned_away(bytes([kind << 4]) + b"\xff\xff\xff\x7f" + b"x" * 1000)
        self.assertLess(self.broker.resident_bytes() - before, 32 << 20)

    def test_cve_2026_21888_a_length_of_five_bytes_is_malformed(self):
        self.assert_refused(b"\x30\x80\x80\x80\x80\x01", 0x81)
        self.assert_turned_away(b"\x10\x80\x80\x80\x80\x01")

    def test_cve_2021_28166_a_connack_from_a_client_ends_it_alone(self):
        self.assert_refused(b"\x20\x02\x00\x00", (0x81, 0x82))
        self.assert_refused(b"\x20\x03\x00\x00\x00", (0x81, 0x82))

    def test_cve_2021_41039_thousands_of_user_properties_are_refused(self):
        many = {"user_property": [("", "")] * 10_000}
        self.assert_connect_refused(wire.connect("c", props=many), 0x97)

    def test_cve_2023_3592_a_will_with_properties_of_others_is_refused(self):
        for props in (encode_one("topic_alias", 1), encode_one("receive_maximum", 3),
                      encode_one("will_delay", 1) * 2):
            will = {"topic": "w", "payload": b"x" * 1000, "props": props}
            self.assert_connect_refused(wire.connect("c", will=will), (0x81, 0x82))

    def test_cve_2020_13849_nobody_is_silent_for_as_long_as_he_likes(self):
        for asked in (0, 65535):
            client = self.client(keep_alive=asked)
            self.assertEqual(client.connack.props["server_keep_alive"], 3600)

    def test_cve_2026_27571_nothing_is_unpacked_before_a_login(self):
        extra = ("Sec-WebSocket-Extensions: permessage-deflate",)
        client = self.raw(transport_name="ws", extra=extra)
        self.assertNotIn("sec-websocket-extensions", client.stream.headers)
        client.stream.send_frame(transport.BINARY, b"\0" * 100, reserved=4)
        self.assertIsNone(client.wait_closed())


@quorate_only
class Files(UsersCase):
    def refused(self, option, text):
        broker = FileBroker({option: "file"})
        self.addCleanup(broker.stop)
        path = os.path.join(broker.home, "file")
        with open(path, "w", encoding="utf-8") as out:
            out.write(text)
        done = command_line("--check-config", "--set", f"{option}={path}")
        self.assertEqual(done.returncode, 2, done.stdout)

    def test_cve_2018_12550_an_empty_acl_file_allows_nobody_everything(self):
        for text in ("", "\n# nothing\n"):
            broker = FileBroker({"auth.acl": "acl"})
            self.addCleanup(broker.stop)
            with open(os.path.join(broker.home, "acl"), "w", encoding="utf-8") as out:
                out.write(text)
            client = self.attempt(broker.start())
            self.assertEqual(client.publish("a", b"x", qos=1).code, 0x87)

    def test_cve_2018_12551_a_malformed_line_is_no_user(self):
        for line in (":", ":$7$1$a$b", "alice:", "\0:x"):
            self.refused("auth.password_file", hashed("bob", "b") + line + "\n")
        broker = self.start(hashed("bob", "b") + "alice\n")
        for password in (None, "", "b"):
            self.assertEqual(self.code(broker, "alice", password), 0x86)

    def test_cve_2017_7650_a_name_that_is_a_filter_opens_nothing(self):
        broker = FileBroker({"auth.acl": "acl"})
        self.addCleanup(broker.stop)
        with open(os.path.join(broker.home, "acl"), "w", encoding="utf-8") as out:
            out.write("pattern readwrite of/%c\n")
        broker.start()
        victim = self.attempt(broker, client_id="v")
        for name in ("#", "+", "v/#"):
            client = self.attempt(broker, client_id=name)
            client.subscribe("#", qos=1)
            self.assertEqual(client.publish("of/v", b"forged", qos=1).code, 0x87)
            self.assertLess(victim.publish("of/v", b"secret", qos=1).code, 0x80)
            client.silence()

    def test_cve_2017_7652_a_reload_without_file_descriptors_opens_nothing(self):
        broker = self.start(hashed("alice", "a"))
        limit, pid, mark = resource.RLIMIT_NOFILE, broker.process.pid, len(broker.lines)
        usual = resource.prlimit(pid, limit)
        resource.prlimit(pid, limit, (3, usual[1]))
        broker.process.send_signal(signal.SIGHUP)
        try:
            wait_until(lambda: any("_reload_failed" in line for line in broker.lines[mark:]),
                       "a reload that failed")
        finally:
            resource.prlimit(pid, limit, usual)
        self.assertEqual(self.code(broker), 0x87)
        self.assertEqual(self.code(broker, "mallory", "a"), 0x86)
        self.assertEqual(self.code(broker, "alice", "a"), 0)


if __name__ == "__main__":
    unittest.main()
