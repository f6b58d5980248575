"""Several certificates, authorities that change, and keys in the place of certificates."""

import os
import shutil
import ssl
import subprocess
import time
import unittest

from lib import transport
from lib.case import quorate_only
from lib.certs import make_authority, make_leaf, revoke, save_as_utf16
from lib.client import Client
from lib.file_broker import FileBroker
from lib.nodes import CTL
from lib.transport_cases import VERSIONS, Device
from lib.wait import let_pass, wait_until

MOSQUITTO_PUB, MOSQUITTO_SUB = shutil.which("mosquitto_pub"), shutil.which("mosquitto_sub")
KEY = "0000" + "7f" * 14  # leading zero bytes count, as in mosquitto


def write(path, text):
    with open(path, "w", encoding="utf-8") as out:
        out.write(text)


@quorate_only
class TlsFiles(unittest.TestCase):
    def broker(self, options=None, transports=("tls",), **tls_options):
        broker = FileBroker(options, transports, {"tls_options": tls_options})
        self.addCleanup(broker.stop)
        return broker

    def connect(self, broker, client_id, context, server_name="localhost"):
        stream = transport.open_tls("127.0.0.1", broker.ports["tls"], context,
                                    server_name=server_name)
        client = Client(stream, 5)
        self.addCleanup(client.close)
        client.connect(client_id)
        return client

    def test_the_name_that_is_asked_for_chooses_the_certificate(self):
        broker = self.broker()
        made = broker.certificates
        cert, key = make_leaf(made.folder, "other", made.authority, "DNS:other.example")
        broker.listener_extra["tls_options"]["sni"] = [{"cert": cert, "key": key}]
        broker.start()
        for name in ("localhost", "other.example"):
            client = self.connect(broker, name, made.client_context(), name)
            self.assertEqual(client.connack.code, 0)
        with self.assertRaises(ssl.SSLCertVerificationError):
            self.connect(broker, "c", made.client_context(), "third.example")

    def test_another_authority_counts_for_new_clients_and_ends_no_connection(self):
        broker = self.broker(verify_client="require")
        broker.start()
        made = broker.certificates
        before = self.connect(broker, "a", made.client_context(True))
        authority = make_authority(made.folder, "ca2")
        fresh = made.client_context()
        fresh.load_cert_chain(*make_leaf(made.folder, "newcomer", authority))
        broker.listener_extra["tls_options"]["ca"] = authority[0]
        broker.reload()
        before.ping()
        self.assertEqual(self.connect(broker, "b", fresh).connack.code, 0)
        with self.assertRaises((OSError, AssertionError, EOFError)):
            self.connect(broker, "c", made.client_context(True))
        before.ping()

    def test_versions_and_a_ca_directory_are_reloaded(self):
        broker = self.broker(verify_client="require", ca="", ca_dir="cas")
        made, folder = broker.certificates, os.path.join(broker.home, "cas")
        os.mkdir(folder)
        shutil.copy(make_authority(made.folder, "ca2")[0], folder)
        broker.start()

        def visits():
            return [Device(broker, made.client, version).visit() for version in VERSIONS]
        self.assertEqual(visits(), ["refused", "refused"])
        shutil.copy(made.authority[0], folder)
        broker.listener_extra["tls_options"]["min_version"] = "1.3"
        broker.reload()
        self.assertEqual(visits(), ["refused", "new"])

    def test_a_session_is_not_resumed_once_revoked_or_once_the_crl_has_expired(self):
        broker = self.broker(verify_client="require")
        made = broker.certificates
        broker.listener_extra["tls_options"]["crl"] = revoke(made.folder, made.authority)
        broker.start()
        revoked = [Device(broker, made.client, version) for version in VERSIONS]
        self.assertEqual([each.visit() for each in revoked * 2], ["new"] * 2 + ["resumed"] * 2)
        other = make_leaf(made.folder, "other", made.authority)
        for life in (2, 8, 32):  # longer only on a machine that is too busy
            soonest = int(time.time()) + life
            revoke(made.folder, made.authority, made.client, seconds=life)
            latest = time.time() + life
            broker.hang_up()
            sound = [Device(broker, other, version) for version in VERSIONS]
            visits = [each.visit() for each in revoked + sound * 2]
            if time.time() < soonest:
                break
        self.assertEqual(visits, ["refused"] * 2 + ["new"] * 2 + ["resumed"] * 2)
        let_pass(max(0.0, latest + 0.1 - time.time()))
        self.assertEqual([each.visit() for each in sound], ["refused"] * 2)

    def test_the_admin_api_reads_and_renews_files_in_utf16(self):
        broker = self.broker()
        made = broker.certificates
        names = [os.path.join(broker.home, name) for name in ("admin.crt", "admin.key")]
        broker.options.update({"admin.tls.cert": names[0], "admin.tls.key": names[1]})
        for number, name in enumerate(("ca2", "ca3")):
            authority = make_authority(made.folder, name)
            for source, target in zip(make_leaf(made.folder, "admin", authority), names):
                save_as_utf16(source, target)
            if number == 0:
                broker.start()
            command = [CTL, "--server", f"127.0.0.1:{broker.admin_port}", "--cacert", authority[0],
                       "role", "show"]
            wait_until(lambda: subprocess.run(command, capture_output=True, timeout=60,
                                              check=False).returncode == 0, f"signed by {name}")

    def test_quoratectl_reads_files_in_utf16(self):
        broker = self.broker(verify_client="require")
        made = broker.certificates
        broker.options.update({"admin.tls.cert": made.server[0], "admin.tls.key": made.server[1],
                               "admin.tls.ca": made.authority[0]})
        broker.start()
        folder = os.path.join(broker.home, "wide")
        os.mkdir(folder)
        ca, _, cert, key = (
            save_as_utf16(source, os.path.join(folder, name)) for source, name in
            zip((*made.authority, *made.client), ("ca.crt", "ca.key", "c.crt", "c.key")))

        def ctl(*words):
            done = subprocess.run([CTL, *words], capture_output=True, text=True, timeout=60,
                                  check=False)
            return done.returncode, done.stderr
        publish = ("publish", "a", "m", "--broker", f"tls://localhost:{broker.ports['tls']}",
                   "--broker-ca", ca, "--client-cert", cert, "--client-key")
        self.assertEqual(ctl(*publish, key), (0, ""))
        self.assertIn("expected the private key of --client-cert", ctl(*publish, made.server[1])[1])
        self.assertEqual(ctl("--server", f"127.0.0.1:{broker.admin_port}", "--cacert", ca,
                             "--cert", cert, "--key", key, "role", "show"), (0, ""))
        self.assertEqual(ctl("cert", "admin", "ada", "--dir", folder)[0], 0)

    @unittest.skipUnless(MOSQUITTO_PUB, "mosquitto_pub is not installed")
    def test_a_device_with_a_shared_key_is_the_user_of_its_identity(self):
        broker = self.broker({"auth.allow_anonymous": True, "auth.acl": "acl"}, ("tcp", "tls"),
                             psk_file="keys")
        for name, text in (("keys", f"pump-7:{KEY}\n"),
                           ("acl", "rules: [{allow: publish, topic: 'of/${username}'}, "
                                   "{allow: subscribe, anonymous: true}]\n")):
            broker.write_file(name, text)
        broker.start()
        reader = broker.client()
        self.addCleanup(reader.close)
        reader.connect("r")
        reader.subscribe("of/#", qos=1)

        # mosquitto_pub 2.0.11 chooses TLS 1.3; 2.0.21 cannot use a PSK with it.
        versions = {"1.2": ["--tls-version", "tlsv1.2"], "highest": []}

        def publish(topic, version, key=KEY):
            return subprocess.run(
                [MOSQUITTO_PUB, "-p", str(broker.ports["tls"]), "--psk-identity", "pump-7", "--psk",
                 key, *versions[version], "-q", "1", "-t", topic, "-m", version],
                capture_output=True, timeout=60, check=False).returncode
        for version in versions:
            publish("of/pump-8", version)
            self.assertEqual(publish("of/pump-7", version), 0)
            message = reader.message()
            self.assertEqual((message.topic, message.payload), ("of/pump-7", version.encode()))
            self.assertNotEqual(publish("of/pump-7", version, "00" * 16), 0)
            self.assertNotEqual(publish("of/pump-7", version, KEY.lstrip("0")), 0)

    @unittest.skipUnless(MOSQUITTO_SUB, "mosquitto_sub is not installed")
    def test_a_key_that_was_withdrawn_ends_its_connections(self):
        broker = self.broker({"auth.allow_anonymous": True}, psk_file="keys")
        path = os.path.join(broker.home, "keys")
        write(path, f"pump-7:{KEY}\npump-8:{KEY}\n")
        broker.start()
        for name in ("pump-7", "pump-8"):
            process = subprocess.Popen(
                [MOSQUITTO_SUB, "-p", str(broker.ports["tls"]), "--psk-identity", name, "--psk",
                 KEY, "-t", "t"], stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
            self.addCleanup(process.wait)
            self.addCleanup(process.kill)
        wait_until(lambda: broker.metric("quorate_connections") == 2, "both are connected")
        write(path, "pump-8:half a li")
        os.utime(broker.certificates.server[0])
        wait_until(lambda: "event=certificate_reloaded" in broker.output(), broker.output)
        self.assertEqual(broker.metric("quorate_connections"), 2)
        write(path, f"pump-8:{KEY}\n")
        broker.hang_up()
        wait_until(lambda: broker.metric("quorate_connections") == 1,
                   lambda: f"the end of one in {broker.http('/metrics')[1]}")


if __name__ == "__main__":
    unittest.main()
