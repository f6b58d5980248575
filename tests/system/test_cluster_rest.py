"""The REST API and logins through a proxy, with the same cases on one node and on three."""

import functools
import json
import re
import subprocess
import tempfile
import unittest
from pathlib import Path
from urllib.parse import quote

from lib import manual, npm
from lib.broker import ROOT, Broker
from lib.case import quorate_only
from lib.certs import Certificates
from lib.console_http import ConsoleClient, Stream
from lib.nodes import BARE_ENVIRONMENT, Nodes
from lib.tokens import AdminIssuer
from lib.wait import DEADLINE, wait_until


@functools.cache
def certificates():
    return Certificates(unittest.enterModuleContext(tempfile.TemporaryDirectory()))


@functools.cache
def generated_client(document):
    (path := Path(certificates().folder, "api.json")).write_text(document, "utf-8")
    client = unittest.enterModuleContext(subprocess.Popen(
        ["node", npm.installed("rest_client") / "client.mjs", path], stdin=subprocess.PIPE,
        env={**BARE_ENVIRONMENT, "NODE_EXTRA_CA_CERTS": certificates().authority[0]},
        stdout=subprocess.PIPE, text=True))
    return client, json.loads(client.stdout.readline())


@quorate_only
class OneNode(unittest.TestCase):
    count, header, scheme = 1, "X-Forwarded-Access-Token", ""

    @classmethod
    def setUpClass(cls):
        cls.files, cls.issuer = certificates(), AdminIssuer(certificates().folder)
        options = {"console.listen": "127.0.0.1:0", "console.rest": True, **cls.issuer.options,
                   "console.tls": dict(zip(("cert", "key"), cls.files.server)),
                   "console.jwt_header": cls.header, "auth.cluster_users": True,
                   "auth.allow_anonymous": True, "node.loops": 1}
        nodes = Broker(options) if cls.count == 1 else Nodes(cls.count, options)
        cls.addClassCleanup(nodes.stop)
        nodes.start()
        cls.node, cls.last = (nodes, nodes) if cls.count == 1 else (nodes[0], nodes[-1])
        cls.url = f"https://127.0.0.1:{cls.node.console_port}"
        cls.http = ConsoleClient(cls.node.console_port, cls.files.client_context())
        admin, asked = cls.bearer("admin"), {"name": "ci", "role": "admin"}
        cls.token = cls.rest("POST rpc/Upkeep/TokenIssue", asked, admin).body["token"]
        wait_until(lambda: "'ci'" in str(cls.rest("POST rpc/Upkeep/TokenList", {}, admin)), "token")

    @classmethod
    def bearer(cls, *roles, **claims):
        return {"Authorization": f"Bearer {cls.issuer.token(*roles, **claims)}",
                "X-Requested-With": "test", "Origin": None}

    @classmethod
    def rest(cls, line, body=None, headers=None):
        return cls.http.request(*line.replace(" ", " /v1/", 1).split(), body,
                                headers or {"Authorization": f"Bearer {cls.token}", "Origin": None})

    def device(self, client_id, **options):
        client = self.enterContext(self.last.client())
        client.connect(client_id, props={"session_expiry": 3600}, **options)
        return client

    def test_every_method_of_the_table_is_described_and_reaches_its_role_check(self):
        rows = re.findall(r'\{"(\w+/\w+)", (\w+)',
                          Path(ROOT, "broker/admin/method_table.cpp").read_text("utf-8"))
        self.assertCountEqual([f"/v1/rpc/{name}" for name, _ in rows], [
            path for path in self.rest("GET openapi.json").body["paths"] if "/rpc/" in path])
        for name, role in rows:
            stream = Stream(self.http.send("POST", f"/v1/rpc/{name}", None, self.bearer("read")))
            self.assertIn(stream.status, (200, 400, 403, 404) if role == "Read" else (403,), name)
            self.assertNotIn(b"no such method", stream.response.readline())
            stream.close()

    def test_the_examples_of_the_manual_work(self):
        printed = [subprocess.run(
            ["bash", "-c", command], cwd=self.node.home, check=True, timeout=DEADLINE, text=True,
            stdout=subprocess.PIPE, env={"API": f"{self.url}/v1", "TOKEN": self.token,
                                         "CURL_CA_BUNDLE": self.files.authority[0]}).stdout
            for command in manual.commands("docs/rest-api.md")]
        self.assertEqual((len(printed), json.loads(printed[2])["client_id"]), (5, "plant/pump-9"))
        self.assertIn(b"pump-7", Path(self.node.home, "quorate.backup").read_bytes())
        line, audit = r'(?=.*token ci)(?=.*"rest:127).*ban', Path(self.node.data_dir, "audit.log")
        wait_until(lambda: re.search(line, audit.read_text("ascii")), "the ban is audited")

    def test_a_generated_client_provisions_a_device_disconnects_it_and_reads_its_queue(self):
        client, verdict = generated_client(json.dumps(self.rest("GET openapi.json").body))
        self.assertEqual(verdict, {"valid": True})
        options = {"baseUrl": self.url, "headers": {"Authorization": f"Bearer {self.token}"}}

        def call(status, *words):
            print(json.dumps([options, *words]), file=client.stdin, flush=True)
            answer = json.loads(client.stdout.readline())
            self.assertEqual(answer["status"], status, answer)
            return answer.get("data")
        call(201, "putUser", "valve", {"password": "a long secret", "groups": ""})
        device = wait_until(lambda: (each := self.device(
            "a/valve", username="valve", password="a long secret")).connack.code == 0 and each,
            "the device logs in")
        device.subscribe("orders", qos=1)
        call(204, "disconnectClient", "a/valve")
        device.wait_closed()
        self.device("sender").publish("orders", "open", qos=1)
        queued = wait_until(lambda: call(200, "listQueueMessages", "a/valve")["items"], "it waits")
        message = call(200, "getQueueMessage", "a/valve", queued[0]["number"])
        self.assertEqual(message["payload"], "b3Blbg==")

    def test_all_resources_are_paged_read_and_deleted_alike(self):
        plain, odd = [f"p{n}" for n in range(3)], [f"p{n}/ä %2F?&" for n in range(3)]
        for name, other in zip(plain, odd):
            self.device(other).publish(other, "kept", qos=1, retain=True)
            sink = {name: {"from": ["none"], "queue": {"bytes": "1MiB"}, "http": {"url": self.url}}}
            self.assertEqual([self.rest(line, body).status for line, body in (
                (f"PUT users/{name}", {"no_password": True, "groups": ""}),
                (f"PUT acls/{name}", {"text": "rules: [{allow: all, topic: '#'}]"}),
                ("POST connectors", {"text": json.dumps({"connectors": sink})}),
                (f"PUT bans/clients/{name}", None), (f"PUT bans/users/{name}", None))],
                [201, 201, 201, 200, 200])

        def listed(path, key, after=""):
            page = self.rest(f"GET {path}?limit=2&after={after}").body
            self.assertLessEqual(len(page["items"]), 2)
            return sorted([each[key] for each in page["items"] if re.match(r"p\d", each[key])] +
                          (listed(path, key, page["next"]) if page["next"] else []))
        for path, key, names in (
                ("clients", "client_id", odd), ("sessions", "client_id", odd),
                ("retained", "topic", odd), ("users", "name", plain), ("connectors", "name", plain),
                ("bans/clients", "client_id", plain), ("bans/users", "user", plain),
                ("acls", "name", plain)):
            wait_until(lambda: listed(path, key) == names, f"all {path} are listed")
            item = f"{path}/{quote(names[0], safe='')}"
            for line in (f"DELETE {item}?dry_run", f"GET {item}", f"DELETE {item}"):
                self.assertIn(self.rest(line).status, (200, 204), line)
            wait_until(lambda: listed(path, key) == names[1:], f"{item} is gone")
            self.assertEqual(self.rest(f"GET {path}/absent").status, 404)
        self.assertEqual(self.rest(f"DELETE acls/{plain[1]}?open&dry_run").body["opens"], [])
        self.assertEqual(listed("removed-users", "name"), plain[:1])
        self.assertEqual([self.rest(f"DELETE removed-users/{plain[0]}{more}").status
                          for more in ("?dry_run", "", "")], [200, 200, 404])

    def test_a_refusal_names_its_cause(self):
        admin = self.bearer("admin", pad="x" * 12_000)
        for status, cause, *request in (
                (401, "WWW-Authenticate: Bearer", "GET users", None, {"Origin": None}),
                (401, "expired", "PUT acls/a", {}, self.bearer("admin", exp=1)),
                (403, "role admin", "DELETE users/a", None, self.bearer("read")),
                (403, "Origin", "GET users", None, {**admin, "Origin": "https://example.org"}),
                (403, "other sites", "GET users", None, {**admin, "Sec-Fetch-Site": "cross-site"}),
                (403, "X-Requested-With", "GET users", None, {
                    self.header: "x", **admin, "X-Requested-With": None}),
                (405, "Allow: GET, HEAD, PUT, DELETE", "POST users/a"),
                (400, "dryrun", "DELETE users/a?dryrun"), (400, "1 to 500", "GET acls?limit=0"),
                (400, "pasword", "PUT users/a", {"pasword": "x"}), (400, "UTF-8", "GET users/%FF"),
                (400, "needs the field groups", "PUT users/a", {"password": "x"}),
                (400, "URL", "PUT users/a", {"name": "b"}, admin), (404, "%2F", "GET acls/a/b"),
                (409, "is running", "POST rpc/Admin/NodeForget", {"node": "1"}),
                (413, "2097152", "PUT acls/a", None, {"Content-Length": (1 << 21) + 1})):
            answer = self.rest(*request)
            self.assertEqual(answer.status, status, answer.body)
            self.assertIn(cause, f"{answer.headers}{answer.body}")

    def test_a_session_follows_the_jwt_of_a_login_proxy(self):
        page = ConsoleClient(self.http.port, self.http.context)

        def proxy(**claims):
            return {self.header: self.scheme + self.issuer.token("read", **claims)}
        answer = page.request("POST", "/session/forwarded", {}, first := proxy(exp=3e9))
        page.cookie = answer.headers["Set-Cookie"].split(";")[0]
        self.assertEqual(page.call("Upkeep/RoleShow", {}, first).status, 403)
        page.csrf = answer.body["csrf"]
        self.assertEqual(page.request("GET", "/v1/users").status, 401)
        self.assertEqual([page.call("Upkeep/RoleShow", {}, each).status for each in (
            first, proxy(), proxy(sub="bob"), proxy())], [200, 200, 401, 401])


class ThreeNodes(OneNode):
    count, header, scheme = 3, "Authorization", "Bearer "
