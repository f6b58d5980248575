"""The publish API on one node: the shared tests, bad input, limits, and the manual's example."""

import json
import os
import re
import shutil
import signal
import ssl
import subprocess
import time
import unittest

from lib import manual
from lib.broker import ROOT, Broker, command_line
from lib.case import quorate_only
from lib.certs import make_leaf
from lib.ports import free_port
from lib.publish_cases import (ANN, SECRET, ApiCase, Shared, basic, needs_grpc, raw_request,
                               read_bytes, read_response)
from lib.tokens import jwt
from lib.wait import in_time, let_pass, wait_until

BODY = b'{"topic":"a"}'


class OneNode(Shared, ApiCase):
    options = {"mqtt.receive_maximum": 16}  # smaller than the lists

    def test_bad_bodies_are_refused_whole_and_the_connection_goes_on(self):
        reader, one = self.subscriber("whole"), self.connection()
        for body, error in (
                (b"", "invalid JSON"), (BODY + b"x", "invalid JSON"), (b"[]", "empty"),
                (BODY + b"\0", "invalid JSON"), (b'{"topic":"\xff"}', "invalid JSON"),
                (b"7", "expected a message"), (b'{"topc":"a"}', 'unknown key "topc"'),
                (b"[" * 100_000, "expected a message"), (b"{}", "topic is missing"),
                (b'[{"topic":"whole"},{"topic":1}]', "message 1: topic: expected a string"),
                (b'{"topic":"a","qos":3}', "qos: expected"),
                (b'{"topic":"a","payload":{}}', "use payload_json"),
                (b'{"topic":"a","payload":"","payload_json":1}', "conflicts"),
                (b'{"topic":"a","payload_base64":"?"}', "expected base64"),
                (b'{"topic":"a","user_properties":{"a":1}}', "user_properties: expected"),
                (b'{"topic":"a","content_type":"%s"}' % (b"x" * 65536), "at most 65535 bytes")):
            response = self.post(body, over=one)
            self.assertEqual((response.status, response.will_close), (400, False), body[:80])
            self.assertIn(error, response.json["error"])
        self.assertEqual(self.post([{"topic": "whole"}] * 1001, over=one).status, 413)
        self.assertEqual(self.status("whole", over=one, payload="last"), 200)
        self.assertEqual(reader.until("last"), [])

    def test_bad_requests_are_refused_and_counted(self):
        before = self.node.metric("quorate_publish_api_requests_total", code="413")
        chunked = "Transfer-Encoding: chunked"
        for expected, request in (
                (400, b"\x10\x00\r\n\r\n"), (404, b"GET /metrics HTTP/1.1\r\n\r\n"),
                (405, b"GET /v1/publish HTTP/1.1\r\n\r\n"),
                (431, raw_request(b"", "X: " + "x" * 9000)),
                (413, raw_request(b"", "Content-Length: 9999999")),
                (413, raw_request(b"fffffff\r\n", chunked)), (400, raw_request(b"z\r\n", chunked)),
                (400, raw_request(b"1;" + b"x" * 9000, chunked)),
                (400, raw_request(BODY, "Transfer-Encoding: gzip")),
                (400, raw_request(BODY, chunked, "Content-Length: 13")),
                (415, raw_request(BODY, "Content-Encoding: gzip", "Content-Length: 13"))):
            sock, stream = self.socket()
            sock.sendall(request)
            self.assertEqual((read_response(stream)[0], stream.read()), (expected, b""), request)
        self.assertEqual(self.node.metric("quorate_publish_api_requests_total", code="413"),
                         before + 2)
        sock, stream = self.socket("grpc")
        sock.sendall(raw_request(BODY))
        self.assertNotIn(b"200 OK", stream.read())

    def test_pipelining_chunks_and_continue(self):
        sock, stream = self.socket()
        chunks = raw_request(b'5\r\n{"top\r\n8\r\nic":"a"}\r\n0\r\n\r\n',
                             "Transfer-Encoding: chunked")
        sock.sendall((chunks + raw_request(b'{"topic":"secret/a"}')) * 100)
        self.assertEqual([read_response(stream)[0] for _ in range(200)], [200, 403] * 100)
        waiting = ("Expect: 100-continue", "Content-Length: 13")
        sock.sendall(raw_request(b"", *waiting))
        self.assertEqual(read_response(stream)[0], 100)
        sock.sendall(BODY)
        self.assertEqual(read_response(stream)[0], 200)
        sock.sendall(raw_request(b"", *waiting, login=basic("ann", "guess")))
        self.assertEqual(read_response(stream)[0], 401)

    def test_a_web_page_may_publish_only_from_a_listed_origin(self):
        def from_page(headers, listener="open", **more):
            return self.post(BODY, None, headers, self.connection(listener), **more)
        self.assertEqual(from_page({"Content-Type": "text/plain"}).status, 415)
        own = f"http://127.0.0.1:{self.node.ports['open']}"
        for origin in ("https://evil.example", "null", own):
            self.assertEqual(from_page({"Origin": origin}).status, 403)
            self.assertEqual(from_page({"Origin": origin}, method="OPTIONS").status, 403)
        listed = {"Origin": "https://app.example"}
        self.assertEqual(from_page(listed, "http").status, 403)
        for method, status in (("OPTIONS", 204), ("POST", 200)):
            response = from_page(listed, method=method)
            self.assertEqual((response.status, response.getheader("Access-Control-Allow-Origin")),
                             (status, listed["Origin"]))

    def test_a_request_commits_nothing_of_its_own(self):
        def sessions():
            return self.node.ctl("-o", "json", "session", "list", "--client", "lone")[1]
        before, one = sessions(), self.connection()
        self.assertEqual(self.post(BODY, ANN, {"Quorate-Client-Id": "lone"}, one).status, 200)
        self.assertIn("lone", self.node.ctl("client", "list")[1])
        self.assertEqual(sessions(), before)
        self.assertIn("sessions", json.loads(before))

    def test_a_renewed_certificate_is_used_after_a_reload(self):
        old = self.connection("https")
        self.assertEqual(self.status("a", over=old), 200)
        cert, _ = make_leaf(self.folder, "server", self.certificates.authority)
        self.reload()
        new = self.connection("https")
        self.assertEqual([self.status("a", over=each) for each in (old, new)], [200, 200])
        self.assertEqual(new.sock.getpeercert(True),
                         ssl.PEM_cert_to_DER_cert(read_bytes(cert).decode()))


def shorten(case, option):
    """To a second, for one test only, since a slow but honest request would run into it too."""
    case.addCleanup(case.node.ctl, "config", "unset", option)
    code, _, errors = case.node.ctl("config", "set", f"{option}=1s")
    case.assertEqual(code, 0, errors)


class Limits(ApiCase):
    options = {"limits.publish_rate": "5/h", "limits.publish_rate_exceeded": "disconnect",
               "limits.auth_failure_rate": "3/h",
               "mqtt.max_queued_messages": 1, "mqtt.queue_full": "reject",
               "auth.deny_action": "disconnect"}

    @staticmethod
    def token(user, exp=4e9):
        return "Bearer " + jwt(SECRET, sub=user, exp=exp)

    def test_new_connections_and_client_ids_do_not_renew_the_rate(self):
        responses = [self.post(BODY, self.token("fast"), {"Quorate-Client-Id": f"c{n}"})
                     for n in range(8)]
        self.assertEqual([each.status for each in responses], [200] * 5 + [429] * 3)
        self.assertEqual(responses[-1].getheader("Retry-After"), "1")
        results = self.post([{"topic": "secret/a"}] + [{"topic": "a"}] * 6, self.token("other"))
        self.assertEqual([each["status"] for each in results.json["results"]],
                         [403] + [200] * 4 + [429] * 2)
        self.assertEqual([self.status("a", None, self.connection("open")) for _ in range(6)],
                         [200] * 5 + [429])

    def test_a_full_queue_gives_429(self):
        self.durable("away", "full").disconnect()
        self.assertEqual([self.status("full", self.token("filler")) for _ in range(2)], [200, 429])

    def test_guessing_is_limited(self):
        self.assertEqual([self.status("a", basic("eve", str(n))) for n in range(4)],
                         [401, 401, 401, 429])

    def test_slow_requests_and_silent_connections_end_and_so_do_tokens(self):
        def use_a_brief_token():
            expires, kept = int(time.time()) + 2, self.connection()
            token = self.token(f"brief{expires}", expires)
            return expires, kept, token, self.status("a", token, kept)

        def begin(data):
            sock, stream = self.socket()
            sock.sendall(data)
            return sock, stream

        expires, kept, token, status = in_time(1, use_a_brief_token)
        self.assertEqual(status, 200)
        shorten(self, "limits.connect_timeout")
        whole = raw_request(BODY, login=self.token("slow"))
        silent = self.socket()
        header, body, later = map(begin, (b"POST /v1/pub", whole[:-1], whole + b"POST"))
        self.assertEqual(read_response(later[1])[0], 200)
        for _, stream in (header, body, later):
            self.assertEqual((read_response(stream)[0], stream.read()), (408, b""))
        self.assertEqual(silent[1].read(), b"")
        let_pass(max(0, expires - time.time()))
        wait_until(lambda: self.status("a", token, kept) == 401, "expiry")


class Waiting(ApiCase):
    options = {"limits.publish_rate": "20/s", "limits.publish_bytes_per_user": "1KiB/s",
               "limits.flapping_rate": "2/h",
               "limits.connect_rate_per_user": "2/h", "limits.connect_rate_per_listener": "2/h",
               "limits.connect_rate_per_address": "2/h"}

    def test_a_connection_per_request_is_slowed_by_the_rate_and_not_refused(self):
        began = time.monotonic()
        statuses = {self.post(BODY, ANN, {"Quorate-Client-Id": "loop"}).status for _ in range(30)}
        self.assertEqual(statuses, {200})
        self.assertGreater(time.monotonic() - began, 0.35)

    def test_what_waits_too_long_for_the_rate_of_its_user_gets_429(self):
        shorten(self, "mqtt.publish_timeout")
        response = self.post([{"topic": "a", "payload": "x" * 20_000}] * 3, Limits.token("big"))
        self.assertEqual([each["status"] for each in response.json["results"]], [200, 429, 429])


class Stop(ApiCase):
    @needs_grpc
    def test_open_connections_do_not_hold_up_a_stop(self):
        idle, client, (sock, stream) = self.connection(), self.grpc(), self.socket()
        self.assertEqual((self.status("a", over=idle), client.publish(topic="a")), (200, "OK"))
        sock.sendall(raw_request(b"", "Expect: 100-continue", "Content-Length: 13"))
        self.assertEqual(read_response(stream)[0], 100)
        self.node.process.send_signal(signal.SIGTERM)
        self.assertEqual(read_response(stream)[0], 503)
        self.node.join()
        self.assertEqual(self.node.exit_status(), 0)
        self.assertNotIn("drain_incomplete", self.node.output())


@quorate_only
class Configuration(unittest.TestCase):
    def test_open_listeners_and_missing_certificates_are_refused(self):
        for url, error in (("http://0.0.0.0:8080", "auth.allow_anonymous"),
                           ("grpc://0.0.0.0:8080", "auth.allow_anonymous"),
                           ("https://127.0.0.1:8443", "tls.cert"),
                           ("grpcs://127.0.0.1", "tls.cert")):
            done = command_line("--check-config", "--set", f"listeners=['{url}']")
            self.assertEqual(done.returncode, 2, done.stdout)
            self.assertIn(error, done.stdout)

    @unittest.skipUnless(shutil.which("curl"), "needs curl")
    def test_the_example_of_the_manual(self):
        broker, port = Broker({"cluster.shards": 4}), free_port()
        self.addCleanup(broker.stop)
        page = read_bytes(os.path.join(ROOT, "docs", "publish-api.md")).decode()
        listeners = re.search(r"^```yaml\nlisteners: (.*)$", page, re.M).group(1)
        broker.options["listeners"] = listeners.replace(":8080", f":{port}").replace(
            ":1883", f":{broker.ports['tcp']}")
        broker.start()
        self.assertIn(f" http://127.0.0.1:{port} ", broker.output().split("quorate ready")[1])
        reader = self.enterContext(broker.client())
        reader.connect()
        reader.subscribe("plant/#", qos=1)
        for command in manual.commands("docs/publish-api.md", "Example"):
            done = subprocess.run(["bash", "-c", command.replace(":8080", f":{port}")], check=True,
                                  capture_output=True, text=True, timeout=60,
                                  env={**os.environ, "no_proxy": "127.0.0.1"})
            self.assertEqual(done.stdout.strip(), command.split("# prints: ")[1])
        self.assertEqual(sorted(each.payload for each in reader.messages(3)),
                         [b"\0\1", b"on", b'{"t": 21.5}'])


if __name__ == "__main__":
    unittest.main()
