"""JSON Web Tokens whose keys are behind a URL, and what tokens allow."""

import json
import subprocess
import tempfile
import threading
import time
import unittest
from pathlib import Path

from lib import mqtt_wire as wire
from lib.broker import BINARY
from lib.case import quorate_only
from lib.file_broker import FileBroker
from lib.tokens import jwt, key_set, url64
from lib.users import UsersCase
from lib.webhook import Webhook, reply

OLD, NEW = b"o" * 32, b"n" * 32


class Issuer:
    """Publishes `keys`; None: an error. It answers while `awake` is set."""

    def __init__(self, keys):
        self.keys = keys
        self.moved, self.bearers = {}, []  # path: location; each request's Authorization
        self.awake, self.asked = threading.Event(), threading.Event()
        self.awake.set()
        self.server = Webhook(self.answer).start()
        self.url = self.server.url + "/jwks.json"

    def answer(self, request):
        self.asked.set()
        self.awake.wait()
        body = (self.keys or "").encode()
        self.bearers.append(request.headers["Authorization"])
        if request.path in self.moved:
            return reply(302, body, Location=self.moved[request.path])
        return reply(200 if self.keys else 503, body)

    def stop(self):
        self.awake.set()
        self.server.stop()


@quorate_only
class KeysBehindAUrl(UsersCase):
    def start_with(self, options):
        broker = FileBroker(options)
        self.addCleanup(broker.stop)
        return broker.start()

    def token(self, secret, **claims):
        return jwt(secret, sub="a", exp=time.time() + 600, **claims)

    def test_keys_are_fetched_replaced_and_kept_while_nobody_answers(self):
        issuer = Issuer(key_set(OLD))
        self.addCleanup(issuer.stop)
        broker = self.start_with({"auth.jwt.keys": issuer.url})
        client = self.attempt(broker, "x", self.token(OLD), client_id="old")
        self.assertEqual(client.connack.code, 0)
        self.assertEqual(self.code(broker, "x", self.token(NEW)), 0x86)
        for answer in (None, "{}", "nonsense"):
            for issuer.keys, stale in ((key_set(OLD), 0), (answer, 1)):
                broker.hang_up()
                self.wait_for(lambda wanted=stale: broker.metric(
                    "quorate_security_file_stale", file="jwt_keys") == wanted, "the alarm follows")
            client.ping()
        issuer.keys = key_set(NEW)
        broker.hang_up()
        self.assertEqual(client.wait_closed().code, 0x87)
        self.assertEqual(self.code(broker, "x", self.token(NEW)), 0)
        self.assertEqual(broker.metric("quorate_security_file_stale", file="jwt_keys"), 0)

    def test_a_reload_waits_for_no_issuer_and_the_old_keys_count_meanwhile(self):
        first, slow = Issuer(key_set(OLD)), Issuer(key_set(NEW))
        self.addCleanup(first.stop)
        self.addCleanup(slow.stop)
        broker = self.start_with({"auth.jwt.keys": first.url})
        client = self.attempt(broker, "x", self.token(OLD), client_id="old")
        slow.awake.clear()
        broker.reload(auth__jwt__keys=slow.url)
        self.wait_for(slow.asked.is_set, "the issuer is asked")
        broker.hang_up()
        self.assertNotIn("event=jwks_fetch_failed", broker.output())
        client.ping()
        slow.awake.set()
        self.assertEqual(client.wait_closed().code, 0x87)

    def test_without_an_answer_every_token_is_refused(self):
        issuer = Issuer(None)
        self.addCleanup(issuer.stop)
        broker = self.start_with({"auth.jwt.keys": issuer.url})
        self.assertEqual(self.code(broker, "x", self.token(OLD)), 0x86)
        self.assertEqual(self.code(broker), 0x87)

    def test_a_token_can_say_what_its_bearer_may_do(self):
        issuer = Issuer(key_set(OLD))
        self.addCleanup(issuer.stop)
        broker = self.start_with({"auth.jwt.keys": issuer.url, "auth.jwt.access_claim": "acl"})
        access = {"publish": ["up/#"], "subscribe": ["down/+"]}
        client = self.attempt(broker, "x", self.token(OLD, acl=access))
        self.assertEqual(client.subscribe("down/a", "down/#", "up/a").codes, [0, 0x87, 0x87])
        self.assertLess(client.publish("up/a", b"x", qos=1).code, 0x80)
        self.assertEqual(client.publish("down/a", b"x", qos=1).code, 0x87)
        client = self.attempt(broker, "x", self.token(OLD))
        self.assertEqual(client.publish("up/a", b"x", qos=1).code, 0x87)
        bad = self.token(OLD, acl={"publish": ["up#"]})
        self.assertEqual(self.code(broker, "x", bad), 0x86)

    def folder(self):
        folder = tempfile.TemporaryDirectory(prefix="quorate-test-")
        self.addCleanup(folder.cleanup)
        return Path(folder.name)

    def test_the_bearer_token_is_read_for_each_fetch_and_stays_with_its_server(self):
        issuer, other = Issuer(key_set(OLD)), Issuer(key_set(OLD))
        self.addCleanup(issuer.stop)
        self.addCleanup(other.stop)
        issuer.moved = {"/jwks.json": "/near", "/near": other.url}
        other.moved = {"/jwks.json": issuer.url + "/back"}
        bearer = self.folder() / "bearer"
        bearer.write_text("CANARY-1\n")
        broker = self.start_with({"auth.jwt.keys": issuer.url, "auth.jwt.bearer_file": str(bearer)})
        self.assertEqual(self.code(broker, "x", self.token(OLD)), 0)
        self.assertEqual((issuer.bearers, other.bearers),
                         (["Bearer CANARY-1", "Bearer CANARY-1", None], [None]))
        bearer.write_text("CANARY-2")
        # An unknown key causes a fetch without a reload.
        stray = url64(b'{"alg":"HS256","kid":"new"}') + ".e30.AA"
        self.assertEqual(self.code(broker, "x", stray), 0x86)
        self.assertEqual(issuer.bearers[3], "Bearer CANARY-2")
        bearer.write_text("CANARY 3")
        broker.hang_up()
        self.wait_for(lambda: "event=jwks_fetch_failed" in broker.output(), "the fetch fails")
        self.assertEqual(self.code(broker, "x", self.token(OLD)), 0)
        self.assertNotIn("CANARY", broker.output())

    def test_a_key_that_gains_a_member_keeps_its_clients_and_their_wills(self):
        keys = self.folder() / "keys"
        keys.write_text(key_set(OLD))
        broker = self.start_with({"auth.jwt.keys": str(keys)})
        client = self.attempt(broker, "x", self.token(OLD), client_id="old",
                              will={"topic": "gone"})
        watcher = self.attempt(broker, "x", self.token(OLD), client_id="watcher")
        watcher.subscribe("gone")
        keys.write_text(key_set(OLD).replace('"kty"', '"use": "sig", "kty"'))
        broker.hang_up()
        client.ping()
        client.close()
        self.assertEqual(watcher.expect(wire.PUBLISH).topic, "gone")

    def test_a_public_issuer_needs_an_option_until_a_claim_is_required(self):
        keys, google = self.folder() / "keys", "https://accounts.google.com"
        keys.write_text(key_set(OLD))
        broker = self.start_with({"auth.jwt.keys": str(keys), "auth.jwt.issuer": google,
                                  "auth.jwt.allow_public_issuer": True})
        stranger = self.attempt(broker, "x", self.token(OLD, iss=google))
        self.assertNotIn("anybody", "".join(broker.reload(
            auth__jwt__allow_public_issuer=False,
            auth__jwt__required_claims=["scope=mqtt"], auth__jwt__groups_claim="scope",
            auth__jwt__split_groups=True)))
        self.assertEqual(stranger.wait_closed().code, 0x87)
        self.assertEqual(self.code(broker, "x", self.token(OLD, iss=google)), 0x86)
        self.assertEqual(self.code(broker, "x", self.token(OLD, iss=google, scope="a mqtt")), 0)

    def test_a_token_with_an_unread_acl_claim_needs_an_option(self):
        keys = self.folder() / "keys"
        keys.write_text(key_set(OLD))
        broker = self.start_with({"auth.jwt.keys": str(keys)})
        token = self.token(OLD, acl={"publish": ["up/#"]})
        self.assertEqual(self.code(broker, "x", token), 0x86)
        broker.reload(auth__jwt__ignore_acl_claim=True)
        client = self.attempt(broker, "x", token)
        self.assertEqual(client.connack.code, 0)
        broker.reload(auth__jwt__ignore_acl_claim=False)
        self.assertEqual(client.wait_closed().code, 0x87)

    def test_check_config_refuses_only_if_a_stranger_gets_every_topic(self):
        folder = self.folder()
        (folder / "keys").write_text(key_set(OLD))
        (folder / "wide.yaml").write_text("rules: [{allow: all}]")
        (folder / "staff.yaml").write_text("rules: [{allow: all, group: staff}]")
        github = {"keys": "keys", "issuer": "https://token.actions.githubusercontent.com"}
        for auth, fails in (({"jwt": github}, True), ({"jwt": github, "acl": "wide.yaml"}, True),
                            ({"jwt": {**github, "allow_public_issuer": True}}, False),
                            ({"jwt": github, "acl": "staff.yaml"}, False),
                            ({"jwt": {**github, "access_claim": "acl"}}, False),
                            ({"jwt": {**github, "issuer": github["issuer"] + "/acme"}}, False)):
            (folder / "q.yaml").write_text(json.dumps({"auth": auth}))
            done = subprocess.run([BINARY, "--config", "q.yaml", "--check-config"], cwd=folder,
                                  capture_output=True, text=True, check=False)
            self.assertEqual((done.returncode, "anybody" in done.stderr), (2 * fails, fails),
                             done.stderr)


if __name__ == "__main__":
    unittest.main()
