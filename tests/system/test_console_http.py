"""The web console's server, through plain HTTP clients."""

import base64
import concurrent.futures
import contextlib
import hashlib
import json
import os
import re
import socket
import subprocess
import unittest

from lib.broker import StartFailed, command_line
from lib.case import quorate_only
from lib.certs import Certificates, make_leaf
from lib.console_http import ConsoleClient
from lib.file_broker import FileBroker
from lib.nodes import CTL
from lib.wait import DEADLINE, in_time, wait_until

TOKENS = {role: role.ljust(32, "x") for role in ("read", "operate", "admin")}
POLICY = ("default-src 'none'; script-src 'self'; style-src 'self'; connect-src 'self'; "
          "img-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'; "
          "require-trusted-types-for 'script'")
REQUESTS = "quorate_console_requests_total"


class ConsoleBroker(FileBroker):
    """Has a token for each role, named after it."""

    def __init__(self, options=None):
        super().__init__({"console.listen": "127.0.0.1:0", "admin.tokens_file": "tokens",
                          "node.loops": 1, "node.workers": 1, **(options or {})})
        self.write_tokens(TOKENS)

    def write_tokens(self, roles):
        with open(os.path.join(self.home, "tokens"), "w", encoding="ascii") as out:
            for role in roles:
                out.write(f"{role}:{role}:{hashlib.sha256(TOKENS[role].encode()).hexdigest()}\n")

    def ctl(self, *arguments):
        return subprocess.run(
            [CTL, "--server", f"127.0.0.1:{self.admin_port}", "--token", TOKENS["admin"], "-o",
             "json", *arguments], capture_output=True, text=True, timeout=DEADLINE,
            check=True).stdout

    def audited(self, file="audit.log", **wanted):
        def found():
            with open(os.path.join(self.data_dir, file), encoding="ascii") as log:
                lines = [json.loads(line) for line in log if line.endswith("\n")]
            return next((line for line in lines if wanted.items() <= line.items()), None)
        return wait_until(found, f"{wanted} in {file}")


@quorate_only
class ConsoleHttpCase(unittest.TestCase):
    broker: ConsoleBroker

    def own_broker(self, options=None):
        self.broker = ConsoleBroker(options)
        self.addCleanup(self.broker.stop)
        return self.broker

    def visitor(self, context=None):
        return ConsoleClient(self.broker.console_port, context)

    def user(self, role="admin", token=None):
        client = self.visitor()
        answer = client.log_in(token or TOKENS[role])
        self.assertEqual(answer.status, 200, answer.body)
        return client

    def live(self, client, method="Admin/TraceTail"):
        """A stream that has sent its first result."""
        stream = client.stream(method)
        self.addCleanup(stream.close)
        self.assertEqual(stream.status, 200)
        self.assertIn("result", next(iter(stream)))
        return stream

    def device(self, client_id):
        client = self.broker.client()
        self.addCleanup(client.close)
        client.connect(client_id)
        return client

    def connect(self):
        plain = socket.create_connection(("127.0.0.1", self.broker.console_port), DEADLINE)
        self.addCleanup(plain.close)
        return plain

    def assert_error(self, answer, status, code, text=""):
        self.assertEqual((answer.status, answer.body.get("code")), (status, code), answer.body)
        self.assertIn(text, answer.body["message"])

    def assert_logged_out(self, stream):
        self.assertEqual(list(stream)[-1]["error"]["code"], "UNAUTHENTICATED")


class Shared(ConsoleHttpCase):
    @classmethod
    def setUpClass(cls):
        cls.broker = ConsoleBroker({"auth.cluster_users": True, "auth.allow_anonymous": True})
        cls.addClassCleanup(cls.broker.stop)
        cls.broker.start()
        # Their time-out passes while the other tests run.
        cls.silent, cls.slow = (
            cls.enterClassContext(socket.create_connection(
                ("127.0.0.1", cls.broker.console_port), DEADLINE)) for _ in range(2))
        cls.slow.sendall(b"GET / HTTP/1.1\r\n")

    def test_files_need_no_login_and_are_revalidated(self):
        client = self.visitor()
        for path, kind in (("/", "text/html"), ("/app.js", "text/javascript"),
                           ("/console.css?v=1", "text/css"), ("/icon.svg", "image/svg+xml")):
            answer = client.request("GET", path)
            self.assertEqual((answer.status, answer.headers.get_content_type(),
                              answer.headers["Cache-Control"]), (200, kind, "no-cache"))
            again = client.request("GET", path, headers={"If-None-Match": answer.headers["ETag"]})
            self.assertEqual((again.status, again.body), (304, b""))
            self.assertEqual(client.request("HEAD", path).headers["Content-Length"],
                             str(len(answer.body)))
        self.assert_error(client.request("GET", "/../tokens"), 404, "NOT_FOUND")

    def test_every_response_has_the_security_headers(self):
        client = self.user()
        stream = client.stream("Shards/SessionList")
        self.addCleanup(stream.close)
        api = [client.call("Admin/NodeList"), self.visitor().call("Admin/NodeList"),
               client.log_in(TOKENS["admin"]), stream.response]
        for answer in (*api, client.request("GET", "/"), client.request("GET", "/absent")):
            self.assertEqual([answer.headers[name] for name in (
                "Content-Security-Policy", "X-Content-Type-Options", "Referrer-Policy")],
                [POLICY, "nosniff", "same-origin"])
        self.assertEqual({answer.headers["Cache-Control"] for answer in api}, {"no-store"})

    def test_login_and_logout_are_audited_with_the_browsers_address(self):
        client = self.visitor()
        self.assert_error(client.log_in("wrong" * 8), 401, "UNAUTHENTICATED", "unknown")
        answer = client.log_in(TOKENS["operate"])
        self.assertEqual((answer.body["who"], answer.body["role"]), ("token operate", "operate"))
        self.assertRegex(answer.headers["Set-Cookie"], f"^quorate_console_{client.port}="
                         "[0-9a-f]{64}; Path=/; HttpOnly; SameSite=Strict$")
        self.assertIn("Max-Age=0", client.request("DELETE", "/session").headers["Set-Cookie"])
        self.assert_error(client.call("Admin/NodeList"), 401, "UNAUTHENTICATED")
        for line in (self.broker.audited(act="console login", who="token operate"),
                     self.broker.audited(act="console logout", who="token operate"),
                     self.broker.audited("audit-clients.log", act="console login")):
            self.assertRegex(line["from"], r"^console:127\.0\.0\.1:\d+$")
        self.assertNotRegex(self.broker.output(), f"wrongwrong|{TOKENS['operate']}|{client.csrf}")

    def test_a_call_needs_host_origin_type_cookie_and_csrf_token(self):
        client = self.user()
        for header, value, status in (
                ("Host", "example.org", 403), ("Origin", None, 403), ("Origin", "null", 403),
                ("Origin", "http://127.0.0.1:1", 403), ("Content-Type", "text/plain", 415),
                ("Cookie", None, 401), ("X-CSRF-Token", None, 403), ("X-CSRF-Token", "0", 403)):
            with self.subTest(header=header, value=value):
                self.assertEqual(client.call("Admin/NodeList", headers={header: value}).status,
                                 status)
        self.assert_error(client.request("GET", "/", headers={"Host": "example.org"}), 403,
                          "PERMISSION_DENIED", "console.hosts")
        self.assertEqual(client.request("GET", "/api/Admin/NodeList").status, 405)
        self.assertEqual(client.log_in(TOKENS["read"], {"Origin": None}).status, 403)
        self.assertEqual(client.request("DELETE", "/session", headers={"Origin": None}).status, 403)
        self.assertEqual(client.call("Admin/NodeList").status, 200)

    def test_a_forwarded_port_works_and_has_a_cookie_of_its_own(self):
        client, forwarded = self.visitor(), {"Host": "localhost:1234"}
        client.log_in(TOKENS["read"], forwarded)
        self.assertTrue(client.cookie.startswith("quorate_console_1234="))
        self.assertEqual(client.call("Admin/NodeList", headers=forwarded).status, 200)

    def test_each_role_may_do_what_it_may_do_with_quoratectl(self):
        self.device("kicked")
        asked = (("Admin/ClientShow", {"client_id": "kicked"}),
                 ("Admin/ClientDisconnect", {"client_id": "kicked", "dry_run": True}),
                 ("Admin/UserPut", {"name": "ann", "password": "a secret", "dry_run": True}))
        for role, statuses in (("read", [200, 403, 403]), ("operate", [200, 200, 403]),
                               ("admin", [200, 200, 200])):
            client = self.user(role)
            self.assertEqual([client.call(*each).status for each in asked], statuses, role)
        self.assertEqual(self.user("operate").call(asked[1][0], asked[0][1]).status, 200)
        line = self.broker.audited(act="client disconnect", who="token operate", on="kicked")
        self.assertRegex(line["from"], r"^console:127\.0\.0\.1:\d+$")
        wait_until(lambda: line["from"] in self.broker.output(), "the address is in the log")
        refused = self.user("read").stream("Shards/TopicWatch")
        self.addCleanup(refused.close)
        self.assertEqual([each["error"]["code"] for each in refused], ["PERMISSION_DENIED"])

    def test_dangerous_methods_are_not_served(self):
        client = self.user()
        for method in ("Admin/BackupCreate", "Admin/DebugBundle", "Upkeep/TokenIssue",
                       "Upkeep/TokenRevoke", "Upkeep/OptionSet", "Upkeep/Snapshot",
                       "Upkeep/ListenerSwitch", "Nodes/ConfigReload", "Nodes/CertificateReload",
                       "Link/Ask", "Admin/Absent", ""):
            self.assert_error(client.call(method), 404, "NOT_FOUND", "does not serve")

    def test_replies_are_protobufs_json_with_defaults(self):
        payload, client = bytes(range(256)) * 2000, self.user()
        self.device("writer").publish("json/t", payload, qos=1, retain=True)
        reply = client.call("Shards/RetainedGet", {"name": "json/t"}).body
        self.assertEqual(base64.b64decode(reply["payload"]), payload)
        stream = client.stream("Shards/RetainedList", {"topic": "json/#"})
        self.addCleanup(stream.close)
        pages = [each["result"] for each in stream]
        self.assertEqual([each["topic"] for page in pages for each in page["retained"]], ["json/t"])
        self.assertEqual((pages[-1]["next"], pages[-1]["missing"]), ("", []))
        self.assert_error(client.call("Shards/RetainedGet", {"name": "absent"}), 404, "NOT_FOUND")

    def test_bad_json_is_named_and_never_quoted(self):
        client = self.user()
        for body, cause in (
                ('{"password": "hunter2', "malformed JSON at byte"), ("", "malformed JSON"),
                (b'{"password": "hunter2\xff"}', "malformed JSON"), ('"hunter2"', "JSON object"),
                ({"dry_run": "hunter2"}, "dry_run: expected bool"),
                ({"password": {"hunter2": 1}}, "password: expected string"),
                ({"pasword": "hunter2"}, 'no field "pasword"'), ({"hunter2" * 5: 1}, "no field"),
                ('{"name":' + "[" * 100_000 + "]" * 100_000 + "}", "nested")):
            answer = client.call("Admin/UserPut", body)
            self.assert_error(answer, 400, "INVALID_ARGUMENT", cause)
            self.assertNotIn("hunter2", answer.body["message"])
        for body in ({}, {"token": 1}, {"token": "a", "more": 1}):
            self.assert_error(client.request("POST", "/session", body), 400, "INVALID_ARGUMENT")
        for token in ("", "é\n\0"):
            self.assert_error(client.log_in(token), 401, "UNAUTHENTICATED")

    def test_bad_http_is_answered_and_closed(self):
        post = b"POST /session HTTP/1.1\r\nHost: localhost\r\n"
        for sent, status in ((b"hello\r\n\r\n", 400), (b"GET / HTTP/1.0\r\n\r\n", 505),
                             (post + b"Content-Length: 524289\r\n\r\n", 413),
                             (post + b"Transfer-Encoding: chunked\r\n\r\n", 411),
                             (post + b"Cookie: " + b"a" * 40_000, 431)):
            plain = self.connect()
            plain.sendall(sent)
            with plain.makefile("rb") as answer:
                self.assertRegex(answer.read(), b"^HTTP/1.1 %d " % status)

    def test_pipelined_requests_are_answered_in_order(self):
        client, plain = self.user(), self.connect()
        host = f"127.0.0.1:{client.port}"
        head = (f"HTTP/1.1\r\nHost: {host}\r\nOrigin: http://{host}\r\nCookie: {client.cookie}\r\n"
                f"X-CSRF-Token: {client.csrf}\r\nContent-Type: application/json\r\n")
        empty = "Content-Length: 2\r\n\r\n{}"
        plain.sendall((f"POST /api/Admin/NodeList {head}{empty}GET /absent {head}\r\n"
                       f"POST /api/Shards/SessionList {head}{empty}" +
                       f"GET /vendor/chart.js {head}\r\n" * 40 +
                       f"PUT / {head}Connection: close\r\n\r\n").encode())
        with plain.makefile("rb") as answers:
            self.assertEqual(re.findall(rb"HTTP/1.1 (\d+) ", answers.read()),
                             [b"200", b"404", *[b"200"] * 41, b"405"])

    def test_many_calls_at_once_all_succeed(self):
        client = self.user()
        before = self.broker.metric(REQUESTS, result="ok")
        with concurrent.futures.ThreadPoolExecutor(24) as pool:
            answers = list(pool.map(client.call, ["Admin/NodeFiguresList"] * 200))
        self.assertEqual([each.body for each in answers if each.status != 200], [])
        wait_until(lambda: self.broker.metric(REQUESTS, result="ok") >= before + 200,
                   "all are counted")

    def test_a_stream_ends_on_logout(self):
        client = self.user()
        stream = self.live(client, "Shards/TopicWatch")
        client.request("DELETE", "/session")
        self.assert_logged_out(stream)

    def test_revoking_a_token_ends_its_session_and_streams(self):
        token = json.loads(self.broker.ctl("token", "issue", "brief", "--role", "admin"))["token"]
        client = self.user(token=token)
        streams = [self.live(client), self.live(client, "Shards/TopicWatch")]
        self.broker.ctl("token", "revoke", "brief")
        for stream in streams:
            self.assert_logged_out(stream)
        self.assert_error(client.call("Admin/NodeList"), 401, "UNAUTHENTICATED")

    def test_unfinished_requests_time_out(self):
        self.assertRegex(self.slow.recv(100), b"^HTTP/1.1 408 ")
        self.assertEqual(self.silent.recv(1), b"")


class Limits(ConsoleHttpCase):
    def test_streams_are_limited_leave_quoratectl_its_own_and_end_with_their_connection(self):
        broker = self.own_broker().start()
        client = self.user()
        streams = [self.live(client, method)
                   for method in ("Admin/TraceTail", "Shards/TopicWatch") * 2]
        self.assert_error(client.call("Admin/TraceTail"), 429, "RESOURCE_EXHAUSTED",
                          "console.max_streams")
        self.assertEqual(wait_until(lambda: broker.metric(REQUESTS, result="limited"),
                                    "the refusal is counted"), 1)
        self.assertEqual(client.call("Admin/NodeList").status, 200)
        broker.ctl("trace", "tail", "--timeout", "1s")
        streams[0].close()
        broker.audited(act="trace tail", result="the caller cancelled the request")
        self.live(client)
        self.assertEqual(broker.terminate(), 0)

    def test_an_idle_session_ends_with_its_stream(self):
        self.own_broker({"console.idle_timeout": "2s"}).start()

        def begin():
            client = self.user()
            stream = client.stream("Admin/TraceTail")
            self.addCleanup(stream.close)
            return client, stream
        client, stream = in_time(2, begin)
        self.assert_logged_out(stream)
        self.assert_error(client.call("Admin/NodeList"), 401, "UNAUTHENTICATED")

    def test_failed_logins_and_connections_of_one_address_are_limited(self):
        self.own_broker().start()
        client = self.visitor()
        self.assertEqual([client.log_in("wrong").status for _ in range(10)], [401] * 10)
        wait_until(lambda: client.log_in("wrong").status == 429, "logins are refused")
        with contextlib.suppress(ConnectionResetError):
            self.assertEqual([self.connect() for _ in range(49)][-1].recv(1), b"")
        wait_until(lambda: self.broker.metric(REQUESTS, result="limited") >= 2, "both are counted")


class Configuration(ConsoleHttpCase):
    def test_it_is_off_by_default(self):
        broker = self.own_broker({"console.listen": ""}).start()
        self.assertNotIn("console=", broker.output())

    def test_loopback_needs_a_token_even_where_quoratectl_needs_none(self):
        self.own_broker({"admin.tokens_file": ""}).start()
        client = self.visitor()
        self.assert_error(client.call("Admin/NodeList"), 401, "UNAUTHENTICATED")
        self.assert_error(client.log_in(""), 401, "UNAUTHENTICATED")

    def test_it_works_without_the_admin_port_and_follows_the_tokens_file(self):
        broker = self.own_broker({"admin.listen": ""}).start()
        client = self.user("read")
        self.assertEqual(client.call("Upkeep/RoleShow").body["role"], "read")
        broker.write_tokens(["admin"])
        broker.hang_up()
        self.assert_error(client.call("Upkeep/RoleShow"), 401, "UNAUTHENTICATED", "revoked")

    def test_hosts_replace_the_default_names(self):
        self.own_broker({"console.hosts": ["Console.Example.org", "::1", "[fd00::1]"]}).start()
        self.assertEqual(
            [self.visitor().request("GET", "/", headers={"Host": host}).status
             for host in ("console.example.org:443", "[::1]", "[fd00::1]:1", "localhost")],
            [200, 200, 200, 403])

    def test_tls_allows_the_certificates_names_and_reloads_it(self):
        broker = self.own_broker()
        files = Certificates(os.path.join(broker.home, "tls"))
        cert, key = files.server
        broker.options["console.tls"] = {"cert": cert, "key": key}
        broker.start()
        client = self.visitor(files.client_context())
        self.assertIn("; Secure", client.log_in(TOKENS["admin"]).headers["Set-Cookie"])
        uses = [each["use"] for each in client.call("Nodes/CertificateList").body["certificates"]]
        self.assertEqual(uses, ["console"])
        plain = {"Origin": f"http://127.0.0.1:{client.port}"}
        self.assertEqual(client.call("Admin/NodeList", headers=plain).status, 403)

        def statuses():
            return [client.request("GET", "/", headers={"Host": host}).status
                    for host in ("a.example.org", "192.0.2.1", "example.com")]
        self.assertEqual(statuses(), [403, 403, 403])
        make_leaf(files.folder, "server", files.authority,
                  "DNS:*.example.org,IP:192.0.2.1,IP:127.0.0.1")
        broker.hang_up()
        self.assertEqual(statuses(), [200, 200, 403])
        os.remove(key)
        broker.hang_up("failed")
        self.assertEqual(client.call("Admin/NodeList").status, 200)

    def test_a_port_in_use_ends_the_start(self):
        with socket.create_server(("127.0.0.1", 0)) as taken:
            broker = self.own_broker({"console.listen": f"127.0.0.1:{taken.getsockname()[1]}"})
            with self.assertRaisesRegex(StartFailed, "(?s)status 1: .*console.listen: .*in use"):
                broker.start()

    def test_wrong_options_are_named(self):
        broker = self.own_broker()
        good = dict(broker.options)
        for options, expected in (
                ({"listen": "0.0.0.0:9642"}, "console.tls: console.listen can be reached from"),
                ({"listen": ":9642"}, "console.tls: console.listen can be reached from"),
                ({"listen": "example.org:9642"}, "console.listen: expected an IP address"),
                ({"listen": f"127.0.0.1:{broker.metrics_port}"}, "overlaps with"),
                ({"tls": {"cert": "tokens"}}, "console.tls.cert: expected both cert and key"),
                ({"tls": {"cert": "absent", "key": "absent"}}, "console.tls.cert: expected"),
                ({"hosts": ["https://a"]}, "console.hosts: expected a host name"),
                ({"hosts": ["a:9642"]}, "console.hosts: expected a host name"),
                ({"hosts": ["*"]}, "console.hosts: expected a host name"),
                ({"hosts": {"a": 1}}, "console.hosts: expected a list"),
                ({"idle_timeout": "0s"}, "console.idle_timeout: expected"),
                ({"history": "2d"}, "console.history: expected"),
                ({"max_streams": 0}, "console.max_streams: expected")):
            with self.subTest(options=options):
                broker.options = {**good, **{f"console.{key}": options[key] for key in options}}
                broker.write()
                done = command_line("--check-config", "--config", broker.path, cwd=broker.home)
                self.assertEqual(done.returncode, 2, done.stdout)
                self.assertIn(expected, done.stdout)


if __name__ == "__main__":
    unittest.main()
