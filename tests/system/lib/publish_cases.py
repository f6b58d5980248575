"""Tests of the publish API that hold on one node and on three, and the clients that they use."""

import base64
import concurrent.futures
import functools
import http.client
import importlib.util
import json
import os
import signal
import socket
import subprocess
import tempfile
import unittest

from lib import auth_service
from lib.broker import ROOT
from lib.case import quorate_only
from lib.certs import Certificates, make_leaf, revoke
from lib.connectors import Standalone
from lib.nodes import Nodes
from lib.ports import free_port
from lib.tokens import jwt, key_set
from lib.users import hashed
from lib.wait import DEADLINE, wait_until

SECRET = b"0123456789abcdef0123456789abcdef"
ACL = """rules:
  - {deny: publish, topic: "secret/#"}
  - {allow: publish, topic: "user/${username}/#"}
  - {allow: publish, topic: "device/${clientid}/#"}
  - {deny: publish, topic: ["user/#", "device/#"]}
  - {allow: all}
"""
needs_grpc = unittest.skipUnless(auth_service.installed(), auth_service.MISSING)


def basic(user, password):
    return "Basic " + base64.b64encode(f"{user}:{password}".encode()).decode()


ANN = basic("ann", "right")


def raw_request(body, *headers, login=ANN):
    lines = ["POST /v1/publish HTTP/1.1", "Host: 127.0.0.1", "Content-Type: application/json",
             f"Authorization: {login}", *(headers or [f"Content-Length: {len(body)}"])]
    return "\r\n".join(lines).encode() + b"\r\n\r\n" + body


def read_response(stream):
    """(status, headers) from a socket's file; the body is skipped."""
    status = int(stream.readline().split()[1])
    headers = http.client.parse_headers(stream)
    stream.read(int(headers.get("Content-Length", 0)))
    return status, headers


@functools.cache
def protobuf_module():
    with tempfile.TemporaryDirectory() as folder:
        subprocess.run(["protoc", f"-I{ROOT}/proto/quorate/v1", f"--python_out={folder}",
                        "publish.proto"], check=True, timeout=60)
        spec = importlib.util.spec_from_file_location("publish_pb2", f"{folder}/publish_pb2.py")
        module = importlib.util.module_from_spec(spec)
        spec.loader.exec_module(module)
    return module


def read_bytes(path):
    with open(path, "rb") as file:
        return file.read()


class GrpcClient:
    """`certificates`: for grpcs; `identity`: (cert, key) of the client."""

    def __init__(self, port, certificates=None, identity=None):
        self.grpc, self.types = importlib.import_module("grpc"), protobuf_module()
        target, self.metadata = f"127.0.0.1:{port}", []
        options = [("grpc.enable_http_proxy", 0), ("grpc.use_local_subchannel_pool", 1)]
        if certificates is None:
            self.channel = self.grpc.insecure_channel(target, options)
        else:
            own = [read_bytes(each) for each in reversed(identity or ())]
            trust = self.grpc.ssl_channel_credentials(read_bytes(certificates.authority[0]), *own)
            self.channel = self.grpc.secure_channel(target, trust, options)

    def begin(self, method, request, login=ANN):
        call = self.channel.unary_unary(f"/quorate.v1.Publisher/{method}")
        return call.future(request, DEADLINE,
                           self.metadata + ([("authorization", login)] if login else []))

    def begin_publish(self, login=ANN, **fields):
        return self.begin("Publish", self.types.PublishMessage(**fields).SerializeToString(), login)

    def publish(self, login=ANN, **fields):
        """The name of the call's status."""
        return self.begin_publish(login, **fields).code().name

    def batch(self, messages):
        request = self.types.PublishBatchRequest(messages=messages).SerializeToString()
        return self.types.PublishBatchReply.FromString(self.begin("PublishBatch", request).result())


@quorate_only
class ApiCase(unittest.TestCase):
    """`count` nodes with all four listeners, which the tests of a class share."""

    count = 1
    options = {}
    with_hook = False

    @classmethod
    def file(cls, name, text):
        path = os.path.join(cls.folder, name)
        with open(path, "w", encoding="utf-8") as out:
            out.write(text)
        return path

    @classmethod
    def setUpClass(cls):
        cls.folder = cls.enterClassContext(tempfile.TemporaryDirectory())
        cls.certificates = Certificates(cls.folder)
        cls.ann = hashed("ann", "right")
        options = {
            "auth.password_file": cls.file("users", cls.ann),
            "auth.certificate_name": "common_name",
            "auth.jwt.keys": cls.file("keys.json", key_set(SECRET)),
            "auth.client_ids": "any",
            "auth.acl": cls.file("acl.yaml", ACL), "mqtt.max_packet_size": "256KiB",
            "mqtt.content_rules": cls.file("rules.yaml", 'rules: [{topic: "json/#", json: true}]'),
            "cluster.shards": 4, "node.loops": 2, "node.workers": 1, **cls.options}
        if cls.with_hook and auth_service.installed():
            hook = auth_service.AuthService()
            cls.addClassCleanup(hook.stop)
            options.update({"auth.hook.target": hook.target, "auth.hook.timeout": "20s"})
        cls.nodes = Nodes(cls.count, options) if cls.count > 1 else [Standalone(1, options)]
        cls.node = cls.nodes[0]
        crl = revoke(cls.folder, cls.certificates.authority)
        for node in cls.nodes:
            cls.addClassCleanup(node.stop)
            node.options["listeners"] = node.listeners() + cls.api_listeners(node, crl)
        cls.start_nodes()

    @classmethod
    def api_listeners(cls, node, crl):
        cert, key = cls.certificates.server
        tls = {"cert": cert, "key": key, "ca": cls.certificates.authority[0], "crl": crl,
               "verify_client": "optional"}
        listeners = []
        for name, scheme, more in (
                ("http", "http", {}), ("https", "https", {"tls": tls}), ("grpc", "grpc", {}),
                ("grpcs", "grpcs", {"tls": tls}),
                ("open", "http", {"auth": {"allow_anonymous": True},
                                  "origins": ["https://app.example"]})):
            node.ports[name] = free_port()
            listeners.append({"url": f"{scheme}://127.0.0.1:{node.ports[name]}", **more})
        return listeners

    @classmethod
    def start_nodes(cls):
        for node in cls.nodes:
            if not node.is_running():
                node.launch()
        if cls.count > 1:
            cls.nodes.await_ready()
        else:
            cls.node.await_ready()

    def reload(self):
        name = "quorate_config_reload_total"
        before = self.node.metric(name, result="ok")
        self.node.process.send_signal(signal.SIGHUP)
        wait_until(lambda: self.node.metric(name, result="ok") > before, self.node.output)

    def connection(self, listener="http", identity=None):
        port = self.node.ports[listener]
        if listener == "https":
            context = self.certificates.client_context()
            if identity:
                context.load_cert_chain(*identity)
            made = http.client.HTTPSConnection("127.0.0.1", port, timeout=DEADLINE, context=context)
        else:
            made = http.client.HTTPConnection("127.0.0.1", port, timeout=DEADLINE)
        self.addCleanup(made.close)
        return made

    def post(self, body, login=ANN, headers=None, over=None, method="POST"):
        """The response, with its `json`. `body`: bytes, or what becomes JSON."""
        connection = over or self.connection()
        sent = {"Content-Type": "application/json", **({"Authorization": login} if login else {}),
                **(headers or {})}
        text = body if isinstance(body, bytes) else json.dumps(body)
        connection.request(method, "/v1/publish", text, sent)
        response = connection.getresponse()
        response.json = json.loads(response.read() or "null")
        if over is None:
            connection.close()
        return response

    def status(self, topic, login=ANN, over=None, **fields):
        return self.post({"topic": topic, **fields}, login, over=over).status

    def socket(self, listener="http"):
        """(socket, its file for reading)"""
        made = socket.create_connection(("127.0.0.1", self.node.ports[listener]), DEADLINE)
        return self.enterContext(made), self.enterContext(made.makefile("rb"))

    def grpc(self, secure=False, identity=None):
        client = GrpcClient(self.node.ports["grpcs" if secure else "grpc"],
                            self.certificates if secure else None, identity)
        self.addCleanup(client.channel.close)
        return client

    def subscriber(self, *filters, client_id="", qos=2, **options):
        """On the last node, so in a cluster on another one than the API's."""
        client = self.nodes[-1].client()
        self.addCleanup(client.close)
        client.connect(client_id, username="ann", password=b"right", **options)
        self.assertEqual(client.connack.code, 0)
        if filters:
            client.subscribe(*filters, qos=qos)
        return client

    def durable(self, client_id, *filters):
        return self.subscriber(*filters, client_id=client_id, qos=1, clean=False,
                               props={"session_expiry": 3600})


class Shared:
    """Mix it into an ApiCase."""

    with_hook = True

    def test_payloads_arrive_byte_for_byte(self):
        reader = self.subscriber("payload/#")
        document = b'{"z": 123456789012345678901234567890, "a":[1.50, "\\u00e9"]}'
        for field, expected in ((b'"payload":"gr\\u00fc\\u0000n"', "grü\0n".encode()),
                                (b'"payload_base64":"AP8="', b"\0\xff"), (b'"qos":1', b""),
                                (b'"payload_json" : ' + document, document),
                                (b'"payload_json":-1.50', b"-1.50"),
                                (b'"payload_json":"a" ', b'"a"'),
                                (b'"payload_json":null', b"null")):
            response = self.post(b'{"topic":"payload/a",' + field + b"}")
            self.assertEqual((response.status, response.json), (200, {"status": 200}))
            message = reader.message()
            self.assertEqual((message.payload, message.qos), (expected, 1))
        self.assertEqual(self.post({"topic": "nobody"}).json,
                         {"status": 200, "no_subscribers": True})

    def test_qos_retain_and_properties(self):
        reader = self.subscriber("qos/#")
        for qos in (0, 1, 2):
            self.assertEqual(self.status("qos/a", qos=qos), 200)
            self.assertEqual(reader.message().qos, qos)
        self.assertEqual(self.status(
            "kept/a", payload="x", retain=True, content_type="text/plain", response_topic="reply",
            correlation_data_base64="AAE=", payload_is_utf8=True, message_expiry=3600,
            user_properties={"b": "1", "a": "2"}), 200)
        message = self.subscriber("kept/a").message()
        self.assertTrue(message.retain)
        self.assertIn(message.props.pop("message_expiry"), range(3500, 3601))
        self.assertEqual(message.props, {
            "content_type": "text/plain", "response_topic": "reply", "correlation_data": b"\0\1",
            "payload_format": 1, "user_property": [("b", "1"), ("a", "2")]})

    def test_a_list_keeps_its_order_per_topic(self):
        reader = self.durable("order", "order/#")
        for qos in (1, 2):
            sent = [{"topic": f"order/{n % 3}", "payload": str(n), "qos": qos} for n in range(150)]
            response = self.post(sent)
            self.assertEqual(response.json, {"status": 200, "results": [{"status": 200}] * 150})
            arrived = sorted(reader.messages(150), key=lambda each: each.topic)
            self.assertEqual([int(each.payload) for each in arrived],
                             sorted(range(150), key=lambda n: n % 3))

    def test_each_message_of_a_list_has_its_own_result(self):
        reader = self.subscriber("mixed", "secret/#", "json/#")
        response = self.post([
            {"topic": "mixed", "payload": "first"}, {"topic": "secret/a"},
            {"topic": "secret/a", "qos": 0}, {"topic": "$SYS/x"}, {"topic": "a/#"}, {"topic": ""},
            {"topic": "json/a", "payload": "{"}, {"topic": "json/a", "payload": "{", "qos": 0},
            {"topic": "mixed", "payload": "x" * (256 << 10)}, {"topic": "a\0b"},
            {"topic": "mixed", "user_properties": {str(n): "" for n in range(2000)}},
            {"topic": "mixed", "payload": "last"}])
        self.assertEqual([each["status"] for each in response.json["results"]],
                         [200, 403, 403, 403, 400, 400, 422, 422, 413, 400, 413, 200])
        self.assertEqual(response.status, 403)
        self.assertEqual([each.payload for each in reader.until("last")], [b"first"])

    def test_passwords_tokens_certificates_and_anonymous_callers(self):
        for login in (None, basic("ann", "wrong"), "Bearer " + jwt(b"x" * 32, sub="eve", exp=4e9),
                      "Bearer " + jwt(SECRET, sub="eve", exp=1), "Basic !", "Digest x"):
            response = self.post({"topic": "a"}, login)
            self.assertEqual(response.status, 401, login)
            self.assertIn("Basic", response.getheader("WWW-Authenticate"))
        token = "Bearer " + jwt(SECRET, sub="tom", exp=4e9)
        one = self.connection()
        for login, user in ((ANN, "ann"), (token, "tom"), (ANN, "ann")):
            self.assertEqual(self.status(f"user/{user}/a", login, one), 200)
            self.assertEqual(self.status("user/other/a", login, one), 403)
        self.assertEqual(self.status("a", None, one), 401)
        with_certificate = self.connection("https", self.certificates.client)
        self.assertEqual(self.status("user/client/a", None, with_certificate), 200)
        self.assertEqual(self.status("a", None, self.connection("https")), 401)
        self.assertEqual(self.status("a", None, self.connection("open")), 200)
        self.assertEqual(self.status("user/ann/a", None, self.connection("open")), 403)

    @needs_grpc
    def test_the_hook_decides(self):
        self.assertEqual(self.status("user/hooked/a", basic("hooked", "right")), 200)
        self.assertEqual(self.status("a", basic("hooked", "wrong")), 401)

    def test_a_client_id_counts_for_rules_and_bans_but_takes_no_session_over(self):
        holder, one = self.subscriber(client_id="pump"), self.connection()

        def as_pump(topic):
            return self.post({"topic": topic}, ANN, {"Quorate-Client-Id": "pump"}, one).status
        self.assertEqual([as_pump("device/pump/a"), as_pump("device/fan/a")], [200, 403])
        holder.ping()
        self.assertEqual(self.node.ctl("client", "ban", "pump")[0], 0)
        self.assertEqual(one.sock.recv(1), b"")
        one.close()
        self.assertEqual(as_pump("device/pump/a"), 403)

    def test_a_request_never_speaks_under_the_id_of_another_users_session(self):
        tom, one = "Bearer " + jwt(SECRET, sub="tom", exp=4e9), self.connection()

        def speak(login, name, over=None):
            body = {"topic": f"device/{name}/a"}
            return self.post(body, login, {"Quorate-Client-Id": name}, over).status
        for name in map("valve{}".format, range(6)):  # in several shards, and so on several nodes
            self.assertEqual(speak(tom, name, one), 200)
            holder = self.durable(name)
            self.assertEqual([speak(tom, name, one), speak(ANN, name)], [403, 200])
            holder.disconnect()
            self.assertEqual([speak(tom, name), speak(ANN, name)], [403, 200])
            self.subscriber(client_id=name)  # a clean session replaces it
            self.assertEqual(speak(tom, name), 403)
        answer = self.post([{"topic": "a"}] * 2, None, {"Quorate-Client-Id": "valve0"},
                           self.connection("open"))
        self.assertEqual([each["status"] for each in answer.json["results"]], [403, 403])

    @needs_grpc
    def test_grpc_never_speaks_under_the_id_of_another_users_session(self):
        self.subscriber(client_id="gate")
        tom = "Bearer " + jwt(SECRET, sub="tom", exp=4e9)
        client = self.grpc()
        client.metadata.append(("quorate-client-id", "gate"))
        self.assertEqual([client.publish(login, topic="device/gate/a") for login in (tom, ANN)],
                         ["PERMISSION_DENIED", "OK"])

    def test_a_revoked_credential_stops_working_on_an_open_connection(self):
        leaf = make_leaf(self.folder, "leaving", self.certificates.authority)
        self.file("users", self.ann + hashed("bob", "right"))
        self.reload()
        callers = ((basic("bob", "right"), self.connection()),
                   (None, self.connection("https", leaf)), (ANN, self.connection("https")))
        self.assertEqual([self.status("a", *each) for each in callers], [200, 200, 200])
        self.file("users", self.ann + hashed("bob", "changed"))
        revoke(self.folder, self.certificates.authority, leaf)
        self.reload()
        # The deadline is shorter than the minute for which a password is cached.
        for login, connection in callers[:2]:
            wait_until(lambda: self.status("a", login, connection) == 401, "it is refused")
        self.assertEqual(self.status("a", *callers[2]), 200)

    def test_an_accepted_message_survives_sigkill(self):
        self.durable("survivor", "survives/#").disconnect()
        self.assertEqual(self.status("survives/kept", payload="kept", retain=True), 200)
        sent = [{"topic": "survives/list", "payload": str(n)} for n in range(20)]
        self.assertEqual(self.post(sent).status, 200)
        for node in self.nodes:
            node.kill()
        self.start_nodes()
        arrived = {each.payload.decode() for each in self.durable("survivor").messages(21)}
        self.assertEqual(arrived, {"kept", *map(str, range(20))})
        self.assertEqual(self.subscriber("survives/kept").message().payload, b"kept")

    def test_concurrent_callers_with_one_client_id_lose_nothing(self):
        reader = self.subscriber("crowd", qos=1)

        def publish(n):
            body = {"topic": "crowd", "payload": str(n), "qos": n % 2}
            return self.post(body, ANN, {"Quorate-Client-Id": "crowd"}).status
        with concurrent.futures.ThreadPoolExecutor(8) as pool:
            self.assertEqual(list(pool.map(publish, range(40))), [200] * 40)
        self.assertEqual(sorted(int(each.payload) for each in reader.messages(40)), list(range(40)))

    @needs_grpc
    def test_grpc_publishes(self):
        reader, client = self.subscriber("grpc/#"), self.grpc()
        large = bytes(range(256)) * 800
        self.assertEqual(client.publish(topic="grpc/a", payload=large, content_type="a/b",
                                        user_properties=[{"name": "k", "value": "v"}]), "OK")
        message = reader.message()
        self.assertEqual((message.payload, message.qos, message.props),
                         (large, 1, {"content_type": "a/b", "user_property": [("k", "v")]}))
        reply = client.batch([{"topic": "secret/a"}, {"topic": "grpc/a", "qos": 0}, {"topic": "b"}])
        self.assertEqual(([each.status for each in reply.results], reply.failed),
                         ([403, 200, 200], 1))
        self.assertEqual((reader.message().qos, reply.results[2].no_subscribers), (0, True))
        token = "Bearer " + jwt(SECRET, sub="tom", exp=4e9)
        calls = [client.begin_publish(token if n % 50 == 7 else ANN, topic="grpc/many",
                                      payload=b"%d" % n + bytes(70_000 if n % 40 == 0 else 0))
                 for n in range(150)]
        self.assertEqual({call.code().name for call in calls}, {"OK"})
        self.assertEqual(len({each.payload for each in reader.messages(150)}), 150)

    @needs_grpc
    def test_grpc_statuses_and_credentials(self):
        client = self.grpc()
        for expected, fields in (
                ("PERMISSION_DENIED", {"topic": "secret/a"}), ("INVALID_ARGUMENT", {"topic": "#"}),
                ("INVALID_ARGUMENT", {"topic": "a", "qos": 3}),
                ("FAILED_PRECONDITION", {"topic": "json/a", "payload": b"{"}),
                ("RESOURCE_EXHAUSTED", {"topic": "a", "payload": bytes(257 << 10)}),
                ("RESOURCE_EXHAUSTED", {"topic": "a", "payload": bytes(2 << 20)}),
                ("UNAUTHENTICATED", {"topic": "a", "login": None}),
                ("UNAUTHENTICATED", {"topic": "a", "login": basic("ann", "wrong")}),
                ("OK", {"topic": "a"})):
            self.assertEqual(client.publish(**fields), expected)
        for expected, method, request in (
                ("UNIMPLEMENTED", "Subscribe", b""), ("INVALID_ARGUMENT", "Publish", b"\x0a\x05a"),
                ("INVALID_ARGUMENT", "PublishBatch", b""),
                ("RESOURCE_EXHAUSTED", "PublishBatch", b"\x0a\x00" * 1001)):
            self.assertEqual(client.begin(method, request).code().name, expected)
        secure = self.grpc(True, self.certificates.client)
        self.assertEqual(secure.publish(None, topic="user/client/a"), "OK")
        self.assertEqual(self.grpc(True).publish(None, topic="a"), "UNAUTHENTICATED")
