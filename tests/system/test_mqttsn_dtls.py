"""MQTT-SN over DTLS: keys and certificates as users, reloads, and forged datagrams."""

import os
import subprocess
import unittest

from lib import certs
from lib.case import quorate_only
from lib.client import Closed
from lib.datagrams import UdpLink, decode_with_tshark
from lib.dtls import DtlsLink
from lib.file_broker import FileBroker
from lib.mqttsn import ACCEPTED, NOT_SUPPORTED, Predefined, Short, encode, publish_packet, sn
from lib.mqttsn_cases import OPTIONS, PSK, SnCase, prepare
from lib.wait import DEADLINE, let_pass

OTHER_PSK = ("valve", b"fedcba9876543210")
KEYS = "".join(f"{name}:{key.hex()}\n" for name, key in (PSK, OTHER_PSK))
ACL = 'rules: [{allow: all, topic: ["test/+/${username}/#", "test/+/will", "ok"]}]\n'


class RecordingLink(UdpLink):
    def __init__(self, port):
        super().__init__(port)
        self.sent, self.received = [], []

    def send(self, data):
        self.sent.append(data)
        super().send(data)

    def receive(self, deadline):
        self.received.append(super().receive(deadline))
        return self.received[-1]


@quorate_only
class Dtls(SnCase):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        broker = FileBroker(OPTIONS)
        cls.addClassCleanup(broker.stop)
        cls.files = files = certs.Certificates(os.path.join(broker.home, "tls"))
        prepare(broker, {
            "psk": {"tls": {"psk_file": "devices.psk"}, "auth": {"acl": "sn.acl"},
                    "mqttsn": {"qos_minus_one": {"user": "sensors"},
                               "predefined": {"1": "test/0/pump/a", "2": "test/0/sensors/a"}}},
            "lossy": {"tls": {"psk_file": "devices.psk"},
                      "mqttsn": {"retry": "100ms", "retries": 100}},
            "cert": {"tls": {"cert": files.server[0], "key": files.server[1],
                             "ca": files.authority[0], "verify_client": "require",
                             "crl": certs.revoke(files.folder, files.authority)},
                     "auth": {"acl": "sn.acl", "certificate_name": "common_name"}}})
        broker.write_file("devices.psk", KEYS)
        broker.write_file("sn.acl", ACL)
        cls.nodes = [broker.start()]

    def secured(self, psk=PSK):
        return DtlsLink(self.link("psk"), psk).handshake()

    def certified(self, certificate, **options):
        link = DtlsLink(self.link("cert"), certificate=certificate,
                        authority=self.files.authority[0], **options)
        self.addCleanup(link.udp.close)
        return link.handshake()

    def assert_user(self, device, name):
        for user, code in ((name, ACCEPTED), ("other", NOT_SUPPORTED)):
            tid = device.register(self.topic(f"{user}/a")).tid
            self.assertEqual(device.publish(tid, b"x", qos=1), code)

    def assert_ends(self, device):
        with self.assertRaises(Closed):
            device.expect(sn.DISCONNECT)
            device.receive()

    def test_a_key_names_the_user_and_the_cookie_is_smaller_than_the_hello(self):
        counted = self.grows("quorate_tls_handshake_seconds_count")
        udp = RecordingLink(self.node().ports["psk"])
        self.assert_user(self.device(link=DtlsLink(udp, PSK).handshake()), "pump")
        self.assertLess(len(udp.received[0]), len(udp.sent[0]))
        decoded = decode_with_tshark(udp.received, "dtls", [
            "dtls.handshake.type", "dtls.handshake.ciphersuite", "_ws.malformed"])
        self.assertEqual(decoded[0], {"dtls.handshake.type": "3"})
        suites = {int(each.get("dtls.handshake.ciphersuite", "0"), 0) for each in decoded}
        self.assertEqual(suites, {0, 0xC0A8})  # TLS_PSK_WITH_AES_128_CCM_8
        counted()

    def test_qos_minus_one_has_the_rights_of_the_configured_user_not_of_the_key(self):
        reader, sensor = self.mqtt("test/0/#"), self.stranger(link=self.secured())
        sensor.publish(Predefined(1), b"denied", qos=-1)
        sensor.publish(Predefined(2), b"end", qos=-1)
        self.assertEqual(reader.until("end"), [])

    def test_the_openssl_command_connects_and_publishes(self):
        reader = self.mqtt("ok")
        with subprocess.Popen(
                ["timeout", str(DEADLINE), "openssl", "s_client", "-dtls1_2", "-quiet", "-connect",
                 f"127.0.0.1:{self.node().ports['psk']}", "-psk_identity", PSK[0], "-psk",
                 PSK[1].hex()], stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                stderr=subprocess.DEVNULL, bufsize=0) as client:
            try:
                client.stdin.write(encode(sn.MQTTSNConnect(client_id="cli", cleansess=1)))
                self.assertEqual(client.stdout.read(3), b"\x03\x05\x00")
                client.stdin.write(encode(publish_packet(Short("ok"), b"21")))
                self.assertEqual(reader.message().payload, b"21")
            finally:
                client.terminate()

    def test_a_certificate_names_the_user_until_it_is_revoked(self):
        files = self.files
        leaf = certs.make_leaf(files.folder, "meter", files.authority)
        device = self.device(link=self.certified(leaf, ciphers="ECDHE-ECDSA-AES128-CCM8"))
        other = self.device(link=self.certified(files.client, mtu=256))
        self.assert_user(device, "meter")
        certs.revoke(files.folder, files.authority, leaf)
        self.node().hang_up()
        self.assert_ends(device)
        other.ping()
        failed = self.grows("quorate_tls_handshake_failures_total", 2, reason="certificate")
        for certificate in (leaf, None):
            with self.assertRaises(Closed):
                self.certified(certificate)
        failed()

    def test_a_reload_renews_the_servers_certificate(self):
        files = self.files
        device = self.device(link=self.certified(files.client))
        certs.make_leaf(files.folder, "server", files.authority, "DNS:localhost,DNS:new.example")
        with self.assertRaises(Closed):
            self.certified(files.client, host="new.example")
        self.node().hang_up()
        self.device(link=self.certified(files.client, host="new.example")).ping()
        device.ping()

    def test_a_removed_key_ends_its_clients_sleepers_and_wills(self):
        reader = self.mqtt(self.topic("will"))
        active = self.device(link=self.secured(OTHER_PSK), will=self.will())
        sleeper, bystander = (self.device(link=self.secured(each)) for each in (OTHER_PSK, PSK))
        sleeper.go_to_sleep(600)
        self.addCleanup(self.node().hang_up)
        self.addCleanup(self.node().write_file, "devices.psk", KEYS)
        self.node().write_file("devices.psk", KEYS.splitlines()[0])
        denied = self.grows("quorate_acl_total", action="will", result="denied")
        self.node().hang_up()
        self.assert_ends(active)
        self.assert_ends(sleeper)
        bystander.ping()
        with self.assertRaises(Closed):
            self.stranger(link=DtlsLink(self.link("psk"), OTHER_PSK)).link.handshake()
        denied()
        self.assert_no_will(reader)

    def test_a_sleeper_keeps_its_association_and_a_wrong_key_times_out(self):
        device = self.device(link=DtlsLink(self.link("lossy"), PSK).handshake(), retry=30)
        writer = self.mqtt()  # It connects before the time for that is cut.
        self.addCleanup(self.node().reload, limits__connect_timeout="10s")
        self.node().reload(limits__connect_timeout="1s")
        device.subscribe("ok", qos=1)
        device.go_to_sleep(600)
        failed = self.grows("quorate_tls_handshake_failures_total", reason="timeout")
        with self.assertRaises(Closed):
            self.stranger(link=DtlsLink(self.link("psk"), (PSK[0], b"wrong"))).link.handshake()
        failed()
        let_pass(0.2)  # beyond connect_timeout and retry, after which an unused one is closed
        writer.publish("ok", b"x", qos=1)
        self.assertEqual({each.payload for each in device.wake()}, {b"x"})

    def test_only_its_own_user_wakes_a_sleeper_after_a_new_handshake(self):
        device = self.device(link=self.secured())
        device.subscribe("ok", qos=1)
        device.go_to_sleep(600)
        device.link.shut_down()
        self.assert_ends(device)
        self.mqtt().publish("ok", b"private", qos=1)
        self.assertIsNone(device.move(self.secured(OTHER_PSK)).wake())
        self.assertEqual([each.payload for each in device.move(self.secured()).wake()],
                         [b"private"])

    def test_a_device_that_reboots_gets_a_new_association_at_its_old_address(self):
        old = self.device(link=self.secured())
        new = self.device(link=DtlsLink(old.link.udp, PSK).handshake(), client_id=old.client_id)
        self.assert_user(new, "pump")

    def test_forged_replayed_and_plain_datagrams_are_counted_and_end_nothing(self):
        device, reader = self.device(link=self.secured()), self.mqtt("ok")
        device.publish(Short("ok"), b"once")
        record = device.link.last_record
        fresh = record[:10] + b"\x63" + record[11:]
        counted = [self.drops("forged", 3), self.drops("malformed"), self.drops("unknown_peer")]
        for data in (record, fresh, fresh[:11] + b"\x00\x01x", encode(sn.MQTTSNDisconnect())):
            device.link.udp.send(data)
        self.stranger("psk").send(record)
        for each in counted:
            each()
        for event in ("dtls_record_forged", "dtls_malformed", "dtls_association_unknown"):
            self.node().lines_since(0, f"event={event}")
        device.publish(Short("ok"), b"end")
        self.assert_got(reader.until("end"), [("ok", b"once")])

    def test_a_message_of_max_datagram_fits(self):
        device, reader = self.device(link=self.secured()), self.mqtt("ok")
        device.subscribe("ok")
        dropped = self.drops("oversized")
        for size in (1192, 1191):
            device.publish(Short("ok"), bytes(size))
        self.assertEqual([len(each.message().payload) for each in (reader, device)], [1191] * 2)
        dropped()

    def test_handshake_and_messages_outlast_loss_duplication_and_reordering(self):
        reader, relay = self.mqtt("ok"), self.relay("lossy", seed=4)
        device = self.device(link=DtlsLink(UdpLink(relay.port), PSK).handshake(), retry=0.04)
        payloads = [b"%d" % n for n in range(6)]
        for payload in (*payloads, b"end"):
            self.assertEqual(device.publish(Short("ok"), payload, qos=2), ACCEPTED)
        self.assertEqual([each.payload for each in reader.until("end")], payloads)
        self.assertTrue(all(relay.done.values()), relay.done)


if __name__ == "__main__":
    unittest.main()
