#!/usr/bin/python3
"""The auth hook as an HTTP endpoint: its three formats, its failures, TLS and reloads."""

import itertools
import json
import os
import ssl
import tempfile
import time
import unittest
from unittest import mock

from lib import mqtt_wire as wire
from lib.broker import command_line
from lib.case import quorate_only
from lib.certs import Certificates, make_authority
from lib.file_broker import FileBroker
from lib.go_auth import fields_of
from lib.users import UsersCase
from lib.webhook import Webhook, reply

PASSWORD = "s3cret-of-bob"


def json_reply(**members):
    return reply(200, json.dumps(members).encode(), Content_Type="application/json")


class HttpCase(UsersCase):
    def endpoint(self, answer, tls=None):
        endpoint = Webhook(answer, tls).start()
        self.addCleanup(endpoint.stop)
        return endpoint

    def broker(self, url, files=None, **options):
        """`options` are those below auth.hook, but for `acl`."""
        named = {("auth." if key == "acl" else "auth.hook.") + key: value
                 for key, value in {"url": url, "timeout": "30s", **options}.items()}
        broker = FileBroker({"log.level": "debug", **named})
        self.addCleanup(broker.stop)
        for name, text in (files or {}).items():
            broker.write_file(name, text)
        return broker.start()


@quorate_only
class OwnFormat(HttpCase):
    def test_it_decides_and_is_cached_until_a_reload(self):
        endpoint = self.endpoint(lambda request: json_reply(
            allowed=fields_of(request)["password"] == PASSWORD, access={"publish": ["own/#"]}))
        proxy = self.endpoint(lambda request: json_reply(allowed=True))
        with mock.patch.dict(os.environ, http_proxy=proxy.url, ALL_PROXY=proxy.url, no_proxy="",
                             NO_PROXY=""):
            broker = self.broker(endpoint.url + "/login", {"headers": "X-Key: one\n"},
                                 headers_file="headers", remember="1h")
        client = self.attempt(broker, "bob", PASSWORD)
        self.assertEqual(client.publish("other", b"x", qos=1).code, 0x87)
        self.assertLess(client.publish("own/a", b"x", qos=1).code, 0x80)
        self.assertEqual(self.code(broker, "bob", "wrong"), 0x86)
        self.assertEqual(self.code(broker, "bob", PASSWORD), 0)
        first, _ = endpoint.requests
        self.assertEqual((first.method, first.path, first.headers["X-Key"]),
                         ("POST", "/login", "one"))
        self.assertEqual(fields_of(first), {
            "client_id": "c-bob", "username": "bob", "password": PASSWORD, "address": "127.0.0.1",
            "listener": f"tcp://127.0.0.1:{broker.ports['tcp']}"})
        broker.write_file("headers", "X-Key: two\n")
        broker.hang_up()
        self.assertEqual(self.code(broker, "bob", PASSWORD), 0)
        self.assertEqual(endpoint.requests[2].headers["X-Key"], "two")
        endpoint.stop()
        self.assertEqual(self.code(broker, "bob", PASSWORD), 0)
        self.assertEqual(self.code(broker, "carol", PASSWORD), 0x88)
        self.assertEqual(proxy.requests, [])

    def test_nonsense_lets_nobody_in_and_the_log_names_it_without_the_password(self):
        elsewhere = self.endpoint(lambda request: json_reply(allowed=True))
        chunked = b"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n"
        endless = itertools.repeat(b"1000\r\n" + b" " * 0x1000 + b"\r\n")
        cases = {
            "redirects are not followed": reply(307, Location=elsewhere.url),
            "HTTP status 500": reply(500, PASSWORD.encode()),
            "larger than the limit": itertools.chain([chunked], endless),
            "not a JSON object": reply(200, b'{"allowed": true, "' + PASSWORD.encode()),
            "true or false": json_reply(allowed=PASSWORD),
            "publish and subscribe": json_reply(allowed=True, access={"deny": [PASSWORD]})}
        endpoint = self.endpoint(
            lambda request: cases.get(fields_of(request)["username"], json_reply(allowed=True)))
        broker = self.broker(endpoint.url + "/?key=" + PASSWORD, remember="0s")
        for cause in cases:
            mark = len(broker.lines)
            self.assertEqual(self.code(broker, cause, PASSWORD), 0x88, cause)
            logged = broker.lines_since(mark, "auth_hook_unavailable")
            self.assertIn(cause, next(line for line in logged if "auth_hook_unavailable" in line))
            self.assertEqual(broker.metric("quorate_auth_hook_failing"), 1)
            self.assertEqual(self.code(broker, "bob", PASSWORD), 0)
        self.assertEqual(elsewhere.requests, [])
        self.assertNotIn(PASSWORD, broker.output())

    def test_a_silent_endpoint_holds_up_only_who_waits_for_it(self):
        endpoint = self.endpoint(lambda request: None if b"silent" in request.body
                                 else json_reply(allowed=True))
        broker = self.broker(endpoint.url, timeout="60s")
        waiting = broker.client()
        self.addCleanup(waiting.close)
        waiting.send(wire.connect("w", username="silent", password=b"x"))
        self.wait_for(lambda: endpoint.requests, "the endpoint is asked")
        self.assertLess(self.attempt(broker, "bob", "x").publish("a", b"x", qos=1).code, 0x80)
        self.assertEqual(broker.terminate(), 0)
        hasty = self.broker(endpoint.url, timeout="100ms")
        self.assertEqual(self.code(hasty, "silent", "x"), 0x88)
        hasty.lines_since(0, "no complete response within 100 ms")

    def test_tls_checks_both_sides(self):
        folder = self.enterContext(tempfile.TemporaryDirectory())
        made = Certificates(folder)
        context = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH, cafile=made.authority[0])
        context.load_cert_chain(*made.server)
        context.verify_mode = ssl.CERT_REQUIRED
        endpoint = self.endpoint(lambda request: json_reply(allowed=True), context)
        own = {"cert": made.client[0], "key": made.client[1]}
        stranger = self.broker(endpoint.url, ca=make_authority(folder, "other")[0], **own)
        self.assertEqual(self.code(stranger, "bob", PASSWORD), 0x88)
        self.assertEqual(endpoint.requests, [])
        stranger.lines_since(0, "see auth.hook.ca")
        for trust in ({"ca": made.authority[0]}, {"verify": False}):
            broker = self.broker(endpoint.url, **trust, **own)
            self.assertEqual(self.code(broker, "bob", PASSWORD), 0)
            self.assertEqual("is not checked" in broker.output(), "verify" in trust)

    def test_options_that_are_unsafe_or_have_no_effect_are_refused(self):
        def check(*options):
            sets = [part for each in options for part in ("--set", "auth.hook." + each)]
            return command_line("--check-config", *sets, cwd=folder)
        folder = self.enterContext(tempfile.TemporaryDirectory())
        remote, own = "url=http://auth.example/", "url=http://localhost/"
        self.assertEqual(check(remote, "allow_plain_http=true").returncode, 0)
        for options, expected in (
                ([remote], "auth.hook.allow_plain_http: true"),
                (["url=http://localhost:1@auth.example/"], "without a fragment, a user name"),
                (["url=ftp://localhost/"], "expected an http:// or https:// URL"),
                ([own, "target=localhost:1"], "not both"),
                ([own, "acl_url=http://localhost/"], "needs auth.hook.format: emqx or go_auth"),
                ([own, "format=go_auth", "acl_" + remote], "auth.hook.allow_plain_http: true")):
            done = check(*options)
            self.assertEqual(done.returncode, 2, options)
            self.assertIn(expected, done.stdout)


@quorate_only
class Emqx(HttpCase):
    def test_results_rights_and_expiry(self):
        listed = [{"permission": "allow", "action": "all", "topic": "d/${clientid}/#"},
                  {"permission": "deny", "action": "all", "topic": "#"}]
        answers = {"plain": 204, "denied": json_reply(result="deny"), "unknown": 404,
                   "ignored": json_reply(result="ignore"),
                   "root": json_reply(result="allow", is_superuser=True),
                   "listed": json_reply(result="allow", acl=listed),
                   "reversed": json_reply(result="allow", acl=listed[::-1]),
                   "odd": json_reply(result="allow", acl=[{"permission": "perhaps"}])}
        endpoint = self.endpoint(lambda request: answers[fields_of(request)["user"]])
        broker = self.broker(endpoint.url + "/auth/${clientid}", format="emqx", acl="acl.yaml",
                             files={"acl.yaml": "rules: [{allow: all, topic: open}]"},
                             body='{"user": "${username}", "secret": "${password}"}')
        for user, code in (("denied", 0x86), ("unknown", 0x86), ("ignored", 0x86), ("odd", 0x88)):
            self.assertEqual(self.code(broker, user, PASSWORD), code, user)
        self.assertEqual((endpoint.requests[0].path, fields_of(endpoint.requests[0])),
                         ("/auth/c-denied", {"user": "denied", "secret": PASSWORD}))
        topics = ("open", "d/c-listed/a", "other")
        for user, allowed in (("plain", topics[:1]), ("listed", topics[1:2]), ("root", topics),
                              ("reversed", ())):
            client = self.attempt(broker, user, PASSWORD)
            self.assertEqual(tuple(topic for topic in topics
                                   if client.publish(topic, b"x", qos=1).code < 0x80), allowed)

        def brief():
            answers["brief"] = json_reply(result="allow", expire_at=int(time.time()) + 1)
            client = self.attempt(broker, "brief", str(time.time()))
            return client if client.connack.code == 0 else None
        self.assertEqual(self.wait_for(brief, "a login before it expires").wait_closed().code, 0xA0)

    def test_get_sends_the_fields_as_a_query(self):
        endpoint = self.endpoint(lambda request: reply(
            200, b"result=allow", Content_Type="application/x-www-form-urlencoded"))
        broker = self.broker(endpoint.url + "/auth?v=1", format="emqx", method="get")
        self.assertEqual(self.code(broker, "bob", "a&b c"), 0)
        self.assertEqual([(each.method, each.path, each.body) for each in endpoint.requests],
                         [("GET", "/auth?v=1&username=bob&password=a%26b%20c&clientid=c-bob", b"")])


if __name__ == "__main__":
    unittest.main()
