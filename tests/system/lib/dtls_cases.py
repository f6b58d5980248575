"""DTLS with mbedTLS and GnuTLS: the cases that are the same for one node and three."""

import os
import shutil
import unittest

from lib import certs
from lib.client import Closed
from lib.datagrams import UdpLink
from lib.dtls import libssl
from lib.dtls_libraries import GnuTlsLink, MbedTlsLink, library
from lib.mqttsn import ACCEPTED, Short
from lib.mqttsn_cases import PSK, SnCase, prepare
from lib.wait import wait_until

HANDSHAKE, HELLO_VERIFY_REQUEST, SERVER_HELLO_DONE = 22, 3, 14
WITH_KEY, CCM_8, CBC = ("PSK_WITH_AES_128_CCM_8", "ECDHE_ECDSA_WITH_AES_128_CCM_8",
                        "ECDHE_ECDSA_WITH_AES_128_CBC_SHA256")


class WatchedLink(UdpLink):
    """Notes the types of the handshake messages that arrive in the clear. A NAT gives it a new port
    after each of its first `moves` datagrams from the server."""

    def __init__(self, port, moves=0):
        super().__init__(port)
        self.port, self.moves, self.messages, self.left = port, moves, [], []

    def receive(self, deadline):
        rest = data = super().receive(deadline)
        while rest:
            if rest[0] == HANDSHAKE and rest[3:5] == b"\0\0":
                self.messages.append(rest[13])
            rest = rest[13 + int.from_bytes(rest[11:13], "big"):]
        if len(self.left) < self.moves:
            self.left.append(self.socket)  # open, so that the port is another
            self.socket = UdpLink(self.port).socket
        return data

    def close(self):
        for each in (self.socket, *self.left):
            each.close()


class LibraryCase(SnCase):
    @classmethod
    def prepare_nodes(cls, nodes):
        cls.files = files = certs.Certificates(os.path.join(nodes[0].home, "tls"))
        listed = os.path.join(files.folder, "devices")
        os.mkdir(listed)
        cls.meter = certs.make_leaf(files.folder, "meter", files.authority)
        shutil.copy(cls.meter[0], listed)
        for node in nodes:
            prepare(node, {
                "psk": {"tls": {"psk_file": "devices.psk"}},
                "cert": {"tls": {"cert": files.server[0], "key": files.server[1], "ca_dir": listed,
                                 "ca": files.authority[0], "verify_client": "require"},
                         "auth": {"certificate_name": "common_name"}}})

    def secured(self, kind, suite, node=0, moves=0, **options):
        udp = WatchedLink(self.node(node).ports["psk" if suite == WITH_KEY else "cert"], moves)
        self.addCleanup(udp.close)
        credentials = {"psk": PSK} if suite == WITH_KEY else {
            "certificate": self.meter, "authority": self.files.authority[0]}
        return kind(udp, suite, **{**credentials, **options}).handshake()

    def assert_works(self, link, user):
        device, other = self.device(link=link), self.mqtt("up")
        device.subscribe("dn", qos=1)
        self.assertEqual(device.publish(Short("up"), b"21", qos=1), ACCEPTED)
        other.publish("dn", other.message().payload, qos=1)
        self.assertEqual(device.message().payload, b"21")
        self.assertIn(f"'{user}'", str(self.ctl("client", "show", device.client_id)))
        device.disconnect()
        other.disconnect()


class LibraryCases:
    def kinds(self):
        if not library("mbedtls"):
            self.skipTest("mbedTLS is missing; deploy/install-deps.sh --tests installs it")
        return MbedTlsLink, GnuTlsLink

    def test_each_library_connects_with_the_suites_of_devices(self):
        for kind in self.kinds():
            for suite, user in ((WITH_KEY, "pump"), (CCM_8, "meter"), (CBC, "meter")):
                with self.subTest(kind=kind.__name__, suite=suite):
                    self.assert_works(self.secured(kind, suite), user)

    def test_a_client_whose_port_changes_in_the_handshake_gets_another_cookie(self):
        for kind in self.kinds():
            for moves in (1, 2):
                with self.subTest(kind=kind.__name__, moves=moves):
                    link = self.secured(kind, WITH_KEY, moves=moves)
                    self.assertGreater(link.udp.messages.count(HELLO_VERIFY_REQUEST), moves)
                    self.assert_works(link, "pump")

    def test_a_sleeper_resumes_at_its_node_and_gets_a_full_handshake_at_another(self):
        for kind in self.kinds():
            for suite in (WITH_KEY, CCM_8):
                with self.subTest(kind=kind.__name__, suite=suite):
                    device = self.device(link=self.secured(kind, suite))
                    session = device.link.saved_session()
                    device.subscribe(self.topic(device.client_id), qos=1)
                    device.go_to_sleep(600)
                    for node in (0, 1):
                        self.mqtt().publish(self.topic(device.client_id), b"x", qos=1)
                        device.move(self.secured(kind, suite, node, resume=session))
                        self.assertEqual(SERVER_HELLO_DONE in device.link.udp.messages,
                                         self.node(node) is not self.node(0))
                        self.assertEqual([each.payload for each in device.wake()], [b"x"])

    def test_an_unknown_identity_is_refused_and_logged(self):
        for kind in self.kinds():
            with self.subTest(kind=kind.__name__):
                mark = len(self.node().lines)
                with self.assertRaises(Closed):
                    self.secured(kind, WITH_KEY, psk=("nobody", PSK[1]))
                wait_until(lambda: any("psk identity not found" in line
                                       for line in self.node().lines[mark:]), "it is logged")

    @unittest.skipIf(libssl.OPENSSL_version_minor() < 2, "raw public keys need OpenSSL 3.2")
    def test_a_raw_public_key_is_the_user_of_its_certificate_in_ca_dir(self):
        def with_raw_key(certificate):
            public = certificate[1] + ".pub"
            certs.run("pkey", "-in", certificate[1], "-pubout", "-out", public)
            return self.secured(GnuTlsLink, CCM_8, certificate=(public, certificate[1]),
                                raw_keys=True)
        self.assert_works(with_raw_key(self.meter), "meter")
        with self.assertRaises(Closed):
            with_raw_key(self.files.client)
