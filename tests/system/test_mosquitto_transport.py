#!/usr/bin/python3
"""What a mosquitto.conf brings besides its directives: the chain, the ciphers, a denied will."""

import os
import shutil
import ssl
import time
import unittest

from lib import certs, transport
from lib.broker import Broker, command_line
from lib.case import quorate_only
from lib.client import Client
from lib.ports import free_port
from lib.users import ctl

WEAK = "ECDHE-ECDSA-AES128-SHA"


class ConfBroker(Broker):
    """Its certificate comes from an intermediate CA, as those of Let's Encrypt do."""

    def __init__(self):
        super().__init__()
        self.root = certs.make_authority(self.home)
        self.middle = certs.make_expiring(self.home, "middle", self.root, time.time() + 86400, True)
        self.issue_leaf(self.middle)
        os.mkdir(os.path.join(self.home, "cas"))
        shutil.copy(self.middle[0], os.path.join(self.home, "cas"))
        self.conf = os.path.join(self.home, "mosquitto.conf")

    def issue_leaf(self, issuer):
        self.leaf = certs.make_leaf(
            self.home, "leaf", issuer,
            "DNS:localhost\nauthorityInfoAccess=caIssuers;URI:http://ca.invalid/middle", days="90")

    def write(self, *listeners):
        """Returns a port for each text of directives."""
        ports = [free_port() for _ in listeners]
        with open(self.conf, "w", encoding="ascii") as out:
            out.write("user root\nallow_anonymous true\n")
            for port, more in zip(ports, listeners):
                out.write(f"listener {port} 127.0.0.1\ncertfile {self.leaf[0]}\n"
                          f"keyfile {self.leaf[1]}\n{more}\n")
        return ports

    def command(self):
        return [self.binary, "-c", self.conf, "--set", f"admin.listen=127.0.0.1:{self.admin_port}"]

    def checked(self):
        done = command_line("-c", self.conf, "--check-config", cwd=self.home)
        assert done.returncode == 0, done.stdout
        return done.stdout


@quorate_only
class Transport(unittest.TestCase):
    def setUp(self):
        self.broker = ConfBroker()
        self.addCleanup(self.broker.stop)

    def connect(self, port, ciphers=None, **options):
        """As a client that trusts only the root."""
        context = ssl.create_default_context(cafile=self.broker.root[0])
        context.verify_flags &= ~ssl.VERIFY_X509_STRICT
        if ciphers:
            context.maximum_version = ssl.TLSVersion.TLSv1_2
            context.set_ciphers(ciphers)
        with Client(transport.open_tls("127.0.0.1", port, context), 4) as client:
            return client.connect("device", **options).code

    def test_cafile_and_capath_complete_the_chain(self):
        ports = self.broker.write(f"cafile {self.broker.middle[0]}", "capath cas")
        self.assertNotIn("intermediate", self.broker.checked())
        self.broker.start()
        self.assertEqual([self.connect(port) for port in ports], [0, 0])
        self.assertEqual(ctl(self.broker, "check", "cert")[0], 0)
        self.assertEqual(self.connect(ports[0], will={"topic": "$SYS/not-allowed"}), 0)

    def test_a_missing_intermediate_is_a_warning_everywhere(self):
        port, = self.broker.write("capath absent")
        self.assertIn("without an intermediate certificate", self.broker.checked())
        self.broker.start()
        self.assertRaises(ssl.SSLCertVerificationError, self.connect, port)
        code, out, _ = ctl(self.broker, "check", "cert")
        self.assertEqual(code, 1)
        self.assertIn("without an intermediate certificate", out)

    def test_an_intermediate_that_openssl_refuses_does_not_stop_the_start(self):
        # OpenSSL 3.0 and 3.5 both refuse a short key. They differ on a SHA-1 signature.
        weak = certs.make_leaf(self.broker.home, "weak", self.broker.root,
                               "DNS:weak\nbasicConstraints=CA:true", curve="P-192")
        self.broker.issue_leaf(weak)
        self.broker.write(f"cafile {weak[0]}")
        self.assertIn("without an intermediate certificate", self.broker.checked())
        self.broker.start()

    def test_the_ciphers_are_those_of_mosquitto_and_the_weak_ones_are_logged(self):
        chain = f"cafile {self.broker.middle[0]}\n"
        strong = "ECDHE-ECDSA-AES128-GCM-SHA256"
        usual, listed = self.broker.write(chain, f"{chain}ciphers DES-CBC3-SHA:{strong}")
        self.assertRegex(self.broker.checked(), "a name is ignored.*DES-CBC3-SHA")
        self.broker.start()
        self.assertEqual([self.connect(usual, WEAK), self.connect(listed, strong)], [0, 0])
        self.assertRaises(ssl.SSLError, self.connect, listed, WEAK)
        logged, = [line for line in self.broker.lines if "tls_weak_ciphers" in line]
        self.assertIn(WEAK, logged)
        self.assertNotIn("GCM", logged)


if __name__ == "__main__":
    unittest.main()
