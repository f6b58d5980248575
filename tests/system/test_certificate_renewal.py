"""One node follows its TLS files without a signal, and refuses those that it cannot use."""

import importlib.util
import json
import os
import shutil
import tempfile
import time
import unittest

from lib.broker import Broker, command_line, free_port
from lib.case import quorate_only
from lib.certs import Certificates, make_expiring, make_leaf, revoke
from lib.renewal import (CRITICAL, OK, WARNING, Secret, fingerprint_of, logged, quoratectl, served)
from lib.wait import in_time, wait_until

STALE = "quorate_security_file_stale"


class EveryListener(Broker):
    """All its certificates come from one Secret."""

    STREAMS = ("tls", "wss", "https", "grpcs")

    def __init__(self):
        super().__init__({"cluster.shards": 4}, ("tls",))
        self.ports.update({name: free_port() for name in ("https", "grpcs", "mqttsns")})
        made = self.certificates
        self.secret = Secret(f"{self.home}/secret", self.issue("first"), made.authority)
        self.files = {"cert": self.secret.cert, "key": self.secret.key}
        self.options.update({"console.tls": self.files,
                             "console.listen": "127.0.0.1:0", "admin.tokens_file": "tokens"})
        self.options["admin.tls"] = {**self.files, "ca": self.secret.ca,
                                     "verify_client": "require"}
        self.administrator = made.client
        with open(f"{self.home}/tokens", "w", encoding="ascii"):
            pass

    def issue(self, name):
        return make_leaf(self.certificates.folder, name, self.certificates.authority, days="30")

    def listeners(self):
        entries = [{"url": f"{name}://127.0.0.1:{self.ports[name]}", "tls": self.files}
                   for name in (*self.STREAMS, "quic", "mqttsns")]
        entries[-1]["tls"] = {**self.files, "ca": self.secret.ca, "verify_client": "require"}
        return entries

    def ctl(self, *arguments):
        return quoratectl("--server", f"127.0.0.1:{self.admin_port}", "--cacert",
                          self.certificates.authority[0], "--cert", self.administrator[0],
                          "--key", self.administrator[1], *arguments)

    def all_served(self):
        ports = [self.admin_port, self.console_port, *(self.ports[each] for each in self.STREAMS)]
        return {served(self.ports["mqttsns"], "-dtls1_2"), *map(served, ports)}

    def await_served(self, certificate):
        wait_until(lambda: self.all_served() == {fingerprint_of(certificate)},
                   lambda: f"{certificate} is served:\n{self.output()[-2000:]}")

    def problems(self):
        return json.loads(self.ctl("-o", "json", "cluster", "overview")[1])["problems"]


@quorate_only
class Renewal(unittest.TestCase):
    def start(self):
        broker = EveryListener()
        self.addCleanup(broker.stop)
        return broker.start()

    def test_every_listener_serves_a_swapped_secret_and_keeps_its_clients(self):
        broker = self.start()
        client = broker.client()
        self.addCleanup(client.close)
        client.connect("stays")
        renewed = broker.issue("second")
        broker.secret.swap(renewed, broker.certificates.authority)
        broker.await_served(renewed[0])
        client.ping()
        if importlib.util.find_spec("aioquic"):
            stream = broker.stream("quic")
            self.addCleanup(stream.close)
            with stream.acting() as connection:
                self.assertEqual(connection.peer_certificate.subject.rfc4514_string(), "CN=second")
        self.assertFalse(logged(broker, "certificate_reload_failed"))
        for expected in (8, 0):
            node, = json.loads(broker.ctl("-o", "json", "tls", "reload")[1])["nodes"]
            self.assertEqual(len(node["changed"]), expected, node)

    def test_half_a_renewal_is_reported_and_ends_well(self):
        broker = self.start()
        first, renewed = fingerprint_of(broker.secret.cert), broker.issue("second")
        shutil.copy(renewed[0], broker.secret.cert)
        wait_until(lambda: broker.metric("quorate_config_reload_total", result="failed") == 8,
                   broker.output)
        wait_until(lambda: logged(broker, "certificate_reload_failed", "listener=admin",
                                  broker.secret.cert, broker.secret.key), broker.output)
        self.assertEqual(broker.all_served(), {first})
        self.assertEqual(broker.metric(STALE, file="certificates"), 1)
        code, text = broker.ctl("check", "cert")
        self.assertEqual(code, WARNING, text)
        self.assertIn(f'"{broker.secret.cert}" is issued for another key', text)
        self.assertEqual({each["code"] for each in broker.problems()}, {"certificate_refused"})
        shutil.copy(renewed[1], broker.secret.key)
        broker.await_served(renewed[0])
        wait_until(lambda: broker.metric(STALE, file="certificates") == 0, "nothing is stale")
        self.assertEqual(broker.ctl("check", "cert")[0], OK)
        self.assertEqual(len(logged(broker, "certificate_reload_failed")), 8)

    def test_each_kind_of_unusable_file_is_refused_by_name(self):
        broker = self.start()
        secret, made = broker.secret, broker.certificates
        good = broker.issue("good")
        expired = make_expiring(made.folder, "old", made.authority, time.time() - 60)
        for file, damage, cause in (
                (secret.cert, lambda _: secret.swap(expired, made.authority), "expired at"),
                (secret.cert, lambda file: os.truncate(file, 300), "damaged"),
                (secret.key, lambda file: os.truncate(file, 0), "empty"),
                (secret.key, lambda file: os.remove(os.path.realpath(file)), "no such file"),
                (secret.ca, lambda file: os.truncate(file, 300), "damaged"),
                (secret.ca, lambda file: shutil.copy(good[1], file), "other kinds")):
            with self.subTest(file=file, cause=cause):
                secret.swap(good, made.authority)
                self.assertEqual(broker.ctl("tls", "reload")[0], OK)
                damage(file)
                code, text = broker.ctl("tls", "reload")
                self.assertNotEqual(code, OK)
                wait_until(lambda file=file, cause=cause: logged(
                    broker, "certificate_reload_failed", "listener=admin", file, cause), text)
                self.assertEqual(broker.all_served(), {fingerprint_of(good[0])})

    def test_a_certificate_that_is_not_valid_yet_is_taken_once_it_is(self):
        broker = self.start()
        made = broker.certificates

        def offer():
            early = make_expiring(made.folder, "early", made.authority, time.time() + 86400,
                                  start=time.time() + 6)
            broker.secret.swap(early, made.authority)
            return early, broker.ctl("tls", "reload")[1]
        early, answer = in_time(5, offer)
        self.assertIn("is not valid before", answer)
        broker.await_served(early[0])

    def test_a_renewed_revocation_list_disconnects_without_a_signal(self):
        broker = Broker({"cluster.shards": 4}, ("tls",))
        self.addCleanup(broker.stop)
        made = broker.certificates
        broker.listener_extra = {"tls_options": {"verify_client": "require",
                                                 "crl": revoke(made.folder, made.authority)}}
        client = broker.start().client(context=made.client_context(with_certificate=True))
        self.addCleanup(client.close)
        client.connect("revoked")
        revoke(made.folder, made.authority, made.client)
        client.wait_closed()

    def test_an_expired_admin_certificate_is_critical_and_does_not_stop_a_start(self):
        broker = EveryListener()
        self.addCleanup(broker.stop)
        made = broker.certificates
        broker.secret.swap(make_expiring(made.folder, "old", made.authority, time.time() - 60),
                           made.authority)
        checked = command_line(*broker.command()[1:], "--check-config", cwd=broker.home)
        self.assertEqual(checked.returncode, 0, checked.stdout)
        self.assertRegex(checked.stdout, r"admin\.tls\.cert.*tls\.crt\" expired at")
        broker.start()
        code, text = broker.ctl("check", "cert")
        self.assertEqual(code, CRITICAL, text)
        self.assertIn(f"the admin certificate of 127.0.0.1:{broker.admin_port} expired at", text)
        self.assertIn("expired at", broker.ctl("node", "list")[1])
        wait_until(lambda: logged(broker, "certificate_invalid", "listener=admin",
                                  broker.secret.cert), broker.output)
        broker.secret.swap(broker.issue("second"), made.authority)
        wait_until(lambda: broker.ctl("check", "cert")[0] == OK, "the renewal is in use")

    def test_quoratectl_names_its_own_certificate_if_that_is_the_cause(self):
        broker = self.start()
        made = broker.certificates
        broker.administrator = make_expiring(made.folder, "old", made.authority, time.time() - 60)
        code, text = broker.ctl("check", "cert")
        self.assertEqual(code, CRITICAL, text)
        self.assertIn(f"{broker.administrator[0]} expired at", text)
        broker.administrator = Certificates(f"{broker.home}/other").client
        self.assertIn(f"{broker.administrator[0]} was rejected", broker.ctl("node", "list")[1])


@quorate_only
class ForcedCa(unittest.TestCase):
    def test_every_replaced_ca_is_kept(self):
        folder = tempfile.mkdtemp(prefix="quorate-test-")
        self.addCleanup(shutil.rmtree, folder)

        def pair(suffix=""):
            with open(f"{folder}/ca.key{suffix}", encoding="ascii") as key:
                return fingerprint_of(f"{folder}/ca.crt{suffix}"), key.read()

        versions = []
        for _ in range(3):
            code, text = quoratectl("cert", "ca", "--dir", folder, "--force")
            self.assertEqual(code, OK, text)
            versions.append(pair())
        self.assertIn(f"{folder}/ca.key.2", text)
        self.assertEqual([pair(".1"), pair(".2")], versions[:2])
        self.assertEqual(len(set(versions)), 3)
        self.assertEqual(len(os.listdir(folder)), 6)
        self.assertEqual(os.stat(f"{folder}/ca.key.1").st_mode & 0o777, 0o600)


if __name__ == "__main__":
    unittest.main()
