"""An identity provider and users per listener on one node, and what can go wrong with a fetch."""

import os
import subprocess
import time
import unittest
from concurrent.futures import ThreadPoolExecutor
from unittest import mock

from lib import mqtt_wire as wire
from lib.broker import BINARY, Broker
from lib.case import quorate_only
from lib.certs import Certificates, make_authority
from lib.file_broker import FileBroker
from lib.identity_cases import IdentityCases, ListenerCases, ProviderCases
from lib.identity_provider import IdentityProvider
from lib.tokens import EdwardsKey
from lib.wait import wait_until


class OneNode(unittest.TestCase):
    @classmethod
    def start(cls, options, transports, listener):
        broker = Broker({"cluster.shards": 4, **options}, transports, listener)
        cls.addClassCleanup(broker.stop)
        return [broker.start()]


@quorate_only
class Provider(ProviderCases, OneNode):
    pass


@quorate_only
class Listeners(ListenerCases, OneNode):
    pass


@quorate_only
class Fetches(IdentityCases, unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.folder = cls.make_folder()
        cls.certificates = Certificates(str(cls.folder))
        cls.ca = cls.certificates.authority[0]
        cls.key, cls.new, cls.stray = (EdwardsKey(cls.folder, kid) for kid in "abc")

    def provider(self, secure=True):
        provider = IdentityProvider(self.certificates.server if secure else None)
        self.addCleanup(provider.stop)
        provider.publish(self.key.jwk)
        return provider

    def start(self, url, options=None, **environment):
        broker = FileBroker({"auth.jwt.keys": url, "limits.auth_failure_rate": "off",
                             **(options or {})})
        self.addCleanup(broker.stop)
        with mock.patch.dict(os.environ, environment):
            broker.launch()
        return broker.await_ready()

    def assert_logged(self, broker, text):
        wait_until(lambda: text in broker.output(), lambda: f"{text} in:\n{broker.output()}")

    def test_strangers_share_few_fetches_and_do_not_lock_out_a_new_key(self):
        provider = self.provider(secure=False)
        broker = self.start(provider.url + "/keys")
        good, new, stray = (key.token() for key in (self.key, self.new, self.stray))
        began = time.monotonic()
        self.assertEqual(self.code(broker, "x", stray), 0x86)
        self.assertEqual(len(provider.requests), 2)
        provider.publish(self.key.jwk, self.new.jwk)
        provider.awake.clear()
        with ThreadPoolExecutor(9) as pool:
            codes = pool.map(lambda token: self.code(broker, "x", token), [stray] * 8 + [new])
            wait_until(lambda: len(provider.requests) == 3, "the next fetch")
            self.assertEqual(self.code(broker, "x", good), 0, "others do not wait")
            provider.awake.set()
            self.assertEqual(list(codes), [0x86] * 8 + [0])
        self.assertLessEqual(len(provider.requests), 4)
        # The pause counts from the start of a fetch, which the provider may see much later.
        self.assertGreaterEqual(provider.requests[2][1] - began, 3)

    def test_an_unknown_key_is_no_wrong_password_while_the_provider_fails(self):
        provider = self.provider(secure=False)
        broker = self.start(provider.url + "/keys")
        provider.pages["/keys"] = (503, "")
        self.assertEqual(self.code(broker, "x", self.new.token()), 0x88)
        self.assertEqual(self.code(broker, "x", self.key.token()), 0)

    def test_waiting_clients_may_leave_and_outlast_a_reload_but_not_a_stop(self):
        provider = self.provider(secure=False)
        broker = self.start(provider.url + "/keys")

        def begin(name, token):
            client = broker.client(5)
            client.deadline = 30
            self.addCleanup(client.close)
            client.send(wire.connect(name, username="x", password=token.encode()))
            return client
        new, stray = self.new.token(), self.stray.token()
        provider.publish(self.key.jwk, self.new.jwk)
        provider.awake.clear()
        gone = begin("gone", new)
        wait_until(lambda: len(provider.requests) == 2, "the fetch for the new key")
        gone.close()
        stays, stranger = begin("stays", new), begin("stranger", stray)
        broker.hang_up()
        self.assert_logged(broker, "config_reloaded")
        provider.awake.set()
        self.assertEqual([each.expect(wire.CONNACK).code for each in (stays, stranger)], [0, 0x86])
        provider.awake.clear()
        self.addCleanup(provider.awake.set)
        before = len(provider.requests)
        begin("late", stray)
        wait_until(lambda: len(provider.requests) > before, "a fetch that is not answered")
        broker.process.terminate()
        self.assertEqual(broker.process.wait(30), 0)

    def test_a_failed_fetch_is_logged_with_its_cause(self):
        provider, plain = self.provider(), self.provider(secure=False)
        broker = self.start(provider.url + "/keys?secret=CANARY", {"auth.jwt.ca": self.ca})
        deep = '{"keys":[' + "[" * 100_000 + "]" * 100_000 + "]}"
        for page, cause in (((404, "{}"), "HTTP status 404"),
                            ((302, plain.url + "/keys"), "from https to plain http"),
                            ((307, "/keys"), "more redirects than the limit of 5"),
                            ((200, deep), "deeper than the limit of 64 levels"),
                            ((200, " " * 2**20 + "{}"), "larger than the limit of 1 MiB"),
                            ((200, '{"keys":[{},]}'), "invalid JSON at column 13")):
            provider.pages["/keys"] = page
            broker.hang_up()
            self.assert_logged(broker, cause)
        self.assertEqual(plain.requests, [])
        self.assertNotIn("CANARY", broker.output())
        self.assertEqual(self.code(broker, "x", self.key.token()), 0)

    def test_a_private_ca_is_trusted_only_when_it_is_named(self):
        provider = self.provider()
        broker = self.start(provider.url + "/keys")
        self.assert_logged(broker, "see auth.jwt.ca")
        self.assertEqual(provider.requests, [])
        broker.reload(auth__jwt__ca=self.ca)
        self.assertEqual(self.code(broker, "x", self.key.token()), 0)

    def test_ssl_cert_file_counts_unless_the_option_is_set(self):
        broker = self.start(self.provider().url + "/keys", SSL_CERT_FILE=self.ca)
        self.assertEqual(self.code(broker, "x", self.key.token()), 0)
        broker.reload(auth__jwt__ca=make_authority(str(self.folder), "other")[0])
        self.assert_logged(broker, "see auth.jwt.ca")

    def test_a_loopback_url_is_not_fetched_through_a_proxy(self):
        provider, proxy = self.provider(secure=False), self.provider(secure=False)
        broker = self.start(provider.url + "/keys", http_proxy=proxy.url, no_proxy="", NO_PROXY="")
        self.assertEqual(self.code(broker, "x", self.key.token()), 0)
        self.assertEqual(proxy.requests, [])

    def test_check_config_reads_the_ca_and_warns_of_a_skipped_key(self):
        def check(*options):
            sets = [word for each in options for word in ("--set", each)]
            done = subprocess.run([BINARY, "--check-config", *sets], capture_output=True, text=True,
                                  timeout=60, check=False, cwd=self.folder)
            return done.returncode, done.stderr
        url = f"auth.jwt.keys={self.provider().url}/keys"
        self.assertEqual(check(url, f"auth.jwt.ca={self.ca}"), (0, ""))
        code, told = check(url, f"auth.jwt.ca={self.key.path}")
        self.assertEqual(code, 2)
        self.assertRegex(told, "auth.jwt.ca: .*expected PEM certificates")
        (self.folder / "set").write_text(
            '{"keys":[{"kty":"oct","kid":"short","k":"AA"},{"kty":"oct","k":"' + "A" * 43 + '"}]}')
        code, told = check("auth.jwt.keys=set")
        self.assertEqual(code, 0)
        self.assertIn('skipped key 1 (kid "short")', told)


if __name__ == "__main__":
    unittest.main()
