"""QUIC has a TLS library of its own, which has to treat certificates as TLS listeners do."""

import dataclasses
import json
import os
import pathlib
import shutil
import time
import unittest

from lib.quic_case import OwnBrokerCase, needs_aioquic, quic, try_connect
import test_auth_methods
from lib import certs, mqtt_wire as wire
from lib.broker import StartFailed
from lib.client import Client
from lib.file_broker import FileBroker
from lib.users import ctl
from lib.wait import let_pass, wait_until

FAILURES = "quorate_tls_handshake_failures_total"


@needs_aioquic
class Identities(test_auth_methods.Certificates):
    """The tests of names in certificates and of revocation, over QUIC."""

    def start_with(self, options=None, **tls):
        broker = FileBroker({"auth.certificate_name": "common_name", **(options or {})}, ("quic",),
                            {"tls_options": tls})
        self.addCleanup(broker.stop)
        return broker

    def open(self, broker, leaf=None, **options):
        client_id = options.pop("client_id", None) or f"c{next(self.numbers)}"
        return try_connect(self, broker, client_id, options, certificate=leaf)


class TlsCase(OwnBrokerCase):
    def leaf(self, name, authority=None, **options):
        made = self.broker.certificates
        return certs.make_leaf(made.folder, name, authority or made.authority, **options)

    def admits(self, certificate=None, **settings):
        client = try_connect(self, self.broker, certificate=certificate, **settings)
        return client is not None and client.connack.code == 0

    def served_name(self, **settings):
        return self.device(**settings).stream.quic.peer_certificate.subject.rfc4514_string()

    def set_tls(self, **options):
        self.broker.listener_extra["tls_options"].update(options)


class ClientCertificates(TlsCase):
    def test_a_required_certificate_must_be_there_trusted_valid_and_for_clients(self):
        made = self.own_broker(verify_client="require").start().certificates
        refused = {
            "none": None,
            "self-signed": certs.make_authority(made.folder, "stranger"),
            "of another CA": self.leaf("foreign", certs.make_authority(made.folder, "ca2")),
            "expired": certs.make_expiring(made.folder, "old", made.authority, time.time() - 60),
            "for servers": self.leaf("web", subject_alt="DNS:web\nextendedKeyUsage=serverAuth"),
            "without its key": (made.client[0], made.server[1])}
        self.assertEqual([name for name, files in refused.items() if self.admits(files)], [])
        self.assertTrue(self.admits(made.client))
        self.assertTrue(self.admits(self.leaf("P-384", curve="P-384")))
        self.assertEqual(self.broker.metric(FAILURES), len(refused))
        self.assertGreaterEqual(self.broker.metric(FAILURES, reason="certificate"), 4)

    def test_an_optional_certificate_is_checked_if_it_is_there(self):
        made = self.own_broker(verify_client="optional").start().certificates
        stranger = certs.make_authority(made.folder, "stranger")
        self.assertEqual([self.admits(each) for each in (None, made.client, stranger)],
                         [True, True, False])

    def test_the_acl_applies_to_the_name_in_the_certificate_and_to_its_will(self):
        broker = self.own_broker({"auth.certificate_name": "common_name", "auth.acl": "acl",
                                  "auth.allow_anonymous": True}, verify_client="optional")
        pathlib.Path(broker.home, "acl").write_text(
            "rules: [{allow: publish, topic: 'of/${username}'}, "
            "{allow: subscribe, anonymous: true}]\n", encoding="ascii")
        broker.start()
        reader = self.client(transport_name="tcp")
        reader.subscribe("of/#", qos=1)
        device = self.device({"will": {"topic": "of/car-7", "payload": b"gone"}},
                             certificate=self.leaf("car-7"))
        self.assertEqual([device.publish(f"of/car-{n}", b"m", 1).code for n in (8, 7)], [0x87, 0])
        self.assertEqual(reader.message().topic, "of/car-7")
        device.abort()
        self.assertEqual(reader.message().payload, b"gone")

    def test_other_authorities_count_for_new_clients_and_end_no_connection(self):
        broker = self.own_broker(verify_client="require").start()
        made = broker.certificates
        before = self.device(certificate=made.client)
        authority = certs.make_authority(made.folder, "ca2")
        os.mkdir(folder := os.path.join(broker.home, "cas"))
        shutil.copy(authority[0], folder)
        self.set_tls(ca="", ca_dir="cas")
        broker.reload()
        self.assertEqual([self.admits(self.leaf("new", authority)), self.admits(made.client)],
                         [True, False])
        before.ping()

    def test_an_expired_revocation_list_refuses_everybody(self):
        made = self.own_broker(verify_client="require").certificates
        self.set_tls(crl=certs.revoke(made.folder, made.authority, seconds=1))
        expired = time.time() + 2
        self.broker.start()
        let_pass(max(0.0, expired - time.time()))
        self.assertFalse(self.admits(made.client))
        certs.revoke(made.folder, made.authority)
        self.broker.hang_up()
        self.assertTrue(self.admits(made.client))


class ServerCertificates(TlsCase):
    def test_the_name_that_is_asked_for_chooses_the_certificate(self):
        self.own_broker()
        leaves = [self.leaf("other", subject_alt="DNS:other.example"),
                  self.leaf("any", subject_alt="DNS:*.fleet.example")]
        self.set_tls(sni=[{"cert": cert, "key": key} for cert, key in leaves])
        self.broker.start()
        names = ("localhost", "127.0.0.1", "other.example", "eu.fleet.example")
        self.assertEqual([self.served_name(server_name=name) for name in names],
                         ["CN=server", "CN=server", "CN=other", "CN=any"])
        self.assertRaisesRegex(quic.Refused, "doesn't match", self.raw, server_name="third.example")

    def test_a_reload_renews_the_certificate_and_a_broken_one_changes_nothing(self):
        broker = self.own_broker({"node.loops": 2}).start()
        before = self.device()
        for source, target in zip(self.leaf("renewed"), broker.certificates.server):
            os.replace(source, target)
        broker.hang_up()
        self.assertEqual({self.served_name() for _ in range(6)}, {"CN=renewed"})
        shutil.copy(broker.certificates.client[1], broker.certificates.server[1])
        broker.hang_up("failed")
        self.assertEqual(self.served_name(), "CN=renewed")
        before.ping()

    def test_an_encrypted_rsa_key_and_a_chain_in_utf16_are_served(self):
        made = self.own_broker().certificates
        issuer = self.leaf("issuer", subject_alt="DNS:issuer\nbasicConstraints=CA:true")
        cert, key, password = (pathlib.Path(made.folder, name) for name in ("r.crt", "r.key", "pw"))
        password.write_text("secret\n", encoding="ascii")
        certs.run("req", "-x509", "-newkey", "rsa:2048", "-passout", "pass:secret",
                  "-subj", "/CN=rsa", "-CA", issuer[0], "-CAkey", issuer[1], "-keyout", key,
                  "-out", cert, "-addext", "subjectAltName=DNS:localhost")
        cert.write_bytes(cert.read_bytes() + pathlib.Path(issuer[0]).read_bytes())
        self.set_tls(cert=certs.save_as_utf16(str(cert), str(cert)), key=str(key),
                     key_password_file=str(password))
        self.broker.start()
        self.assertEqual(self.served_name(), "CN=rsa")

    def test_only_the_configured_cipher_suites_are_agreed_to(self):
        self.own_broker(ciphersuites="TLS_CHACHA20_POLY1305_SHA256").start()
        self.assertEqual([self.admits(cipher_suites=[suite]) for suite in (0x1301, 0x1303)],
                         [False, True])

    def test_client_show_has_the_suite_the_certificate_and_the_traffic(self):
        self.own_broker(ciphersuites="TLS_AES_256_GCM_SHA384", verify_client="require").start()
        device = self.device(certificate=self.leaf("car-7"))
        device.publish("of/car-7", b"m", 1)
        shown = json.loads(ctl(self.broker, "-o", "json", "client", "show", device.client_id)[1])
        self.assertEqual([shown["client"]["tls"][key] for key in ("version", "cipher", "subject")],
                         ["TLS 1.3", "TLS_AES_256_GCM_SHA384", "CN=car-7"])
        self.assertEqual(shown["client"]["traffic"]["messages_in"], 1)


@needs_aioquic
class Refusals(unittest.TestCase):
    def test_options_that_quic_cannot_apply_are_refused_by_name(self):
        for name, value in (("max_version", "1.2"), ("ciphersuites", "TLS_AES_128_CCM_8_SHA256"),
                            ("psk_file", "keys")):
            with self.subTest(name):
                broker = FileBroker({}, ("quic",), {"tls_options": {name: value}})
                self.addCleanup(broker.stop)
                pathlib.Path(broker.home, "keys").write_text("car:0badcafe\n", encoding="ascii")
                self.assertRaisesRegex(StartFailed, name, broker.start)


class EarlyData(TlsCase):
    def ticket_with_early_data(self, device):
        """The broker's ticket, altered to allow 0-RTT, or an invented one if it gives none."""
        from aioquic import tls
        if device.stream.tickets:
            return dataclasses.replace(device.stream.tickets[0], max_early_data_size=0xFFFFFFFF)
        return tls.SessionTicket(
            age_add=0, cipher_suite=tls.CipherSuite.AES_256_GCM_SHA384, server_name="localhost",
            not_valid_before=tls.utcnow(), not_valid_after=tls.utcnow().replace(year=9999),
            resumption_secret=bytes(48), ticket=bytes(100), max_early_data_size=0xFFFFFFFF)

    def test_0_rtt_is_neither_offered_nor_accepted(self):
        broker = self.own_broker().start()
        first = self.device()
        first.ping()
        self.assertEqual([each for each in first.stream.tickets if each.max_early_data_size], [])
        ticket = self.ticket_with_early_data(first)
        early = quic.new_connection(broker.certificates.authority[0], session_ticket=ticket)
        early.connect(("127.0.0.1", broker.ports["quic"]), time.monotonic())
        early.ignore_peer_limits()
        early.send_stream_data(0, wire.connect(first.client_id))
        sock = self.udp()
        flight = [datagram for datagram, _ in early.datagrams_to_send(time.monotonic())]
        self.assertEqual(early.unsent()[0], 0, "CONNECT has left as 0-RTT data")
        for datagram in flight:
            sock.send(datagram)
        sock.recv(65536)
        first.ping()  # not taken over
        again = Client(broker.stream(session_ticket=ticket))
        self.addCleanup(again.close)
        self.assertFalse(again.stream.handshake.early_data_accepted)
        self.assertEqual(again.connect("again").code, 0)
        wait_until(lambda: broker.metric("quorate_connects_total") == 2, "two have connected")


if __name__ == "__main__":
    unittest.main()
