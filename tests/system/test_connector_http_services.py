"""The HTTP sink against imitations of InfluxDB 2 and 3, an OAuth provider and a proxy."""

import base64
import itertools
import json
import ssl
import urllib.parse

from lib import mqtt_wire as wire
from lib.certs import Certificates
from lib.connectors import manual_example
from lib.influxdb import Influx3
from lib.sink_case import SinkCase, user_properties
from lib.wait import wait_until
from lib.webhook import reply, webhook_for

PAGE = "connectors/http.md"


def basic(text):
    return "Basic " + base64.b64encode(text.encode()).decode()


class ServiceCase(SinkCase):
    kind = "http"

    def await_retries(self, count):
        wait_until(lambda: self.metric("retries_total", self.name) >= count,
                   lambda: self.show(self.name))


class InfluxVersions(ServiceCase):
    def backlog(self, topics):
        self.assertEqual(self.ctl("pause", self.name)[0], 0)
        self.await_state(self.name, "paused")
        for first in range(0, len(topics), 50):
            part = list(enumerate(topics[first:first + 50], first))
            self.publisher.send(b"".join(
                wire.publish(topic, b'{"t": %d}' % n, qos=1, packet_id=n + 1) for n, topic in part))
            for _ in part:
                self.assertLess(self.publisher.expect(wire.PUBACK).code, 0x80)
        self.assertEqual(self.ctl("resume", self.name)[0], 0)

    def define_influx(self, influx, path):
        server = webhook_for(self, influx.answer)
        self.define({"url": server.url + path, "format": "influx", "measurement": "${topic[2]}",
                     "fields": {"t": "${json:/t}"}})
        return server

    def test_one_bad_point_in_a_hundred_costs_no_flush_of_version_3(self):
        influx, dead = Influx3(flush_seconds=1), self.subscriber("$dead-letter/influx3")
        server = webhook_for(self, influx.answer)
        self.put(manual_example(PAGE, 4).replace("http://db.example.com:8181", server.url)
                 .replace("influx.token", self.file("token", "apiv3_x\n")))
        self.name = "influx3"
        self.backlog([f"plant/{'bad' if n % 100 == 37 else 'good'}/state" for n in range(3000)])
        self.await_sent(2970)
        letters = dead.messages(30)
        self.assertEqual([json.loads(each.payload)["t"] for each in letters],
                         list(range(37, 3000, 100)))
        self.assertEqual(user_properties(letters[0])["quorate-error"],
                         f"HTTP status 400: {Influx3.CONFLICT} ({server.url})")
        self.assertEqual(len(influx.stored), 2970)
        # Three full batches, and the smaller ones that leave while the backlog is being read.
        self.assertLess(influx.flushes, 10)
        self.assertEqual(server.requests[0].headers["Authorization"], "Bearer apiv3_x")

    def test_the_older_endpoints_of_version_3_get_the_rest_without_the_named_line(self):
        influx, dead = Influx3(), self.subscriber("dead")
        self.define_influx(influx, "/write?db=plant")
        self.backlog([f"in/{'bad' if n % 20 == 7 else 'good'}" for n in range(100)])
        self.await_sent(95)
        self.assertEqual([json.loads(each.payload)["t"] for each in dead.messages(5)],
                         list(range(7, 100, 20)))
        self.assertEqual(len(influx.stored), 95)
        self.assertLess(influx.flushes, 10)

    def test_a_server_that_names_every_line_makes_no_dead_letter(self):
        influx = Influx3()
        self.define_influx(influx, "/api/v3/write_lp?db=plant")
        self.backlog(["in/bad"] * 12)
        self.await_retries(5)
        self.await_error("HTTP status 400: invalid column type")
        influx.bad = b"nothing"
        self.await_sent(12)
        self.assertEqual(self.metric("dead_letters_total", self.name), 0)

    def test_version_2_of_the_manual(self):
        server = webhook_for(self, lambda request: 204)
        self.put(manual_example(PAGE, 3).replace("http://db.example.com:8086", server.url)
                 .replace("influx.header", self.file("header", "Token x\n")))
        self.publish("plant/oven/state", b'{"t": "ON"}')
        request, = server.await_accepted(1)
        self.assertEqual((request.path, request.headers["Authorization"], request.body.split()[:2]),
                         ("/api/v2/write?org=acme&bucket=plant", "Token x", [b"oven", b"t=1"]))


class RateLimits(ServiceCase):
    def test_a_limit_on_requests_does_not_make_the_batches_smaller(self):
        refusals = iter([429] * 6)
        server = webhook_for(self, lambda request: next(refusals, 200))
        self.define({"url": server.url}, batch={"messages": 8, "delay": "10s"})
        self.publish("in/a", *[b"1"] * 8)
        self.assertEqual(len(json.loads(server.await_accepted(1)[0].body)), 8)


class Access(ServiceCase):
    def setUp(self):
        super().setUp()
        self.issued, self.lifetime, self.refusal = [], 3600, None
        self.secret = self.file("secret", "s3cret +word\n")

    def issue(self, _):
        if self.refusal:
            return reply(401, json.dumps(self.refusal).encode())
        self.issued.append(f"token-{len(self.issued)}")
        return reply(200, json.dumps({"access_token": self.issued[-1], "token_type": "Bearer",
                                      "expires_in": self.lifetime}).encode())

    def oauth(self, provider, **keys):
        return {"token_url": provider.url + "/token", "client_id": "plant",
                "client_secret_file": self.secret, **keys}

    def tls_context(self):
        """The second value is the file of the CA."""
        certificates = Certificates(self.folder)
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(*certificates.server)
        return context, certificates.authority[0]

    def test_the_token_of_the_manual_is_kept_until_it_is_refused(self):
        valid = ["Bearer token-0"]
        provider = webhook_for(self, self.issue)
        server = webhook_for(
            self, lambda each: 200 if each.headers["Authorization"] in valid else 401)
        self.put(manual_example(PAGE, 7).replace("https://api.example.com", server.url)
                 .replace("https://login.example.com", provider.url)
                 .replace("ingest.secret", self.secret))
        self.name = "ingest"
        for count, token in enumerate(("token-0", "token-0", "token-1"), 1):
            valid[0] = "Bearer " + token
            self.publish("plant/a/state", b"1")
            self.await_sent(count)
        self.assertEqual((len(self.issued), self.metric("retries_total", self.name)), (2, 0))
        asked = provider.requests[0]
        self.assertEqual((asked.headers["Authorization"], asked.body),
                         (basic("plant-7:s3cret%20%2Bword"),
                          b"grant_type=client_credentials&scope=ingest.write"))

    def test_a_token_is_renewed_early_and_outlives_a_failed_renewal(self):
        self.lifetime = 4
        # Every second request fails, so a renewal that comes too late is not the last chance.
        fails = itertools.cycle([False, True])
        provider = webhook_for(self, lambda each: 503 if next(fails) else self.issue(each))
        server = webhook_for(self)
        self.define({"url": server.url, "oauth": self.oauth(
            provider, client_auth="body", scope=["a", "b"], parameters={"resource": "r&s"})})

        def send_until(condition):
            wait_until(lambda: self.publish("in/a", b"1") or condition(),
                       lambda: self.show(self.name))
        send_until(lambda: "keeping the previous token" in self.nodes[0].output())
        send_until(lambda: any(each.headers["Authorization"] != "Bearer token-0"
                               for each in server.accepted))
        self.assertEqual(dict(urllib.parse.parse_qsl(provider.requests[0].body.decode())), {
            "grant_type": "client_credentials", "client_id": "plant", "scope": "a b",
            "client_secret": "s3cret +word", "resource": "r&s"})

    def test_refusals_name_their_cause_and_host_but_no_secret(self):
        self.refusal = {"error": "invalid_client", "error_description": "not s3cret +word"}
        provider = webhook_for(self, self.issue)
        server = webhook_for(self, lambda each: reply(401, each.headers["Authorization"].encode()))
        code, text = self.try_out({"url": server.url + "/${topic[2]}",
                                   "oauth": self.oauth(provider)})
        self.assertEqual(code, 1)
        self.assertIn(f"from {provider.url}: HTTP status 401: invalid_client: not ***", text)
        self.refusal = None
        self.publish("in/a", b"1")
        self.await_error(rf"HTTP status 401: Bearer \*+ \({server.url}\)")
        self.assertNotRegex(text + self.show(self.name) + self.nodes[0].output(),
                            r"s3cret|token-\d")

    def test_a_silent_provider_does_not_hold_up_a_new_definition(self):
        silent, server = webhook_for(self, lambda request: None), webhook_for(self)
        self.define({"url": server.url, "oauth": self.oauth(silent, timeout="60s")})
        self.publish("in/a", b"1")
        wait_until(lambda: silent.requests, "the request for a token")
        self.define({"url": server.url})
        server.await_accepted(1)

    def test_the_proxy_of_the_manual_tunnels_and_its_refusal_blames_no_message(self):
        context, ca = self.tls_context()
        proxy = webhook_for(self, lambda each: 200 if each.headers["Proxy-Authorization"]
                            == basic("plant-7:right") else 407)
        server = webhook_for(self, tls=context)
        self.put(manual_example(PAGE, 8).replace("https://hooks.example.com", server.url)
                 .replace("http://proxy.example.com:3128", proxy.url)
                 .replace("proxy.password", self.file("password", "wrong\n"))
                 .replace("    http:\n", f"    http:\n      tls: {{ca: {ca}}}\n"))
        self.name = "outside"
        self.publish("plant/a/alarm", b"1")
        self.await_error(f"407.*{server.url} through the proxy {proxy.url}")
        self.file("password", "right\n")
        self.assertIsNone(server.await_accepted(1)[0].headers["Proxy-Authorization"])
        self.assertEqual({(each.method, each.path) for each in proxy.requests},
                         {("CONNECT", f"127.0.0.1:{server.port}")})
        proxy.stop()
        proxy.answer = lambda request: 502
        proxy.start()
        # Paused, so that the three make one batch however slowly they are published.
        self.assertEqual(self.ctl("pause", self.name)[0], 0)
        self.await_state(self.name, "paused")
        self.publish("plant/a/alarm", b"2", b"3", b"4")
        self.assertEqual(self.ctl("resume", self.name)[0], 0)
        self.await_retries(self.metric("retries_total", self.name) + 2)
        proxy.answer = lambda request: 200
        # A batch that had been suspected would arrive in halves.
        self.assertEqual(len(json.loads(server.await_accepted(2)[1].body)), 3)

    def test_the_token_and_plain_requests_go_through_a_proxy_with_tls(self):
        context, ca = self.tls_context()
        provider, server = webhook_for(self, self.issue, tls=context), webhook_for(self)
        proxy = webhook_for(self, tls=context)
        code, text = self.try_out({"url": server.url + "/in", "proxy": {"url": proxy.url, "ca": ca},
                                   "oauth": self.oauth(provider, tls={"ca": ca})})
        self.assertEqual(code, 0, text)
        self.assertIn(f"got an OAuth token; connected to the proxy {proxy.url}", text)
        self.publish("in/a", b"1")
        self.await_sent(1)
        self.assertEqual({(each.method, each.path) for each in proxy.requests},
                         {("CONNECT", f"127.0.0.1:{provider.port}"), ("POST", server.url + "/in")})
