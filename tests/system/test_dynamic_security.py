"""A file of mosquitto's dynamic security gives the rights that it gives in mosquitto."""

import base64
import contextlib
import glob
import hashlib
import json
import tempfile
import unittest
from pathlib import Path

from lib.case import quorate_only
from lib.mosquitto import Mosquitto
from lib.mosquitto_conf import ConfBroker
from lib.ports import free_port
from lib.rights_cases import USERS, SiteCase, publishes, subscribes
from lib.webhook import Webhook

PLUGINS = glob.glob("/usr/lib/*/mosquitto_dynamic_security.so")
SEND, RECEIVE = "publishClientSend", "publishClientReceive"
PATTERN, LITERAL = "subscribePattern", "subscribeLiteral"
TOPICS = ("a/1", "a/secret", "b/1", "c")
FILTERS = ("#", "a/#", "a/+", "a/secret", "b/#", "b/1", "c", "$share/g/c", "$share/h/c")


def client(name, *roles, **more):
    salt = b"twelve bytes"
    key = hashlib.pbkdf2_hmac("sha512", b"right", salt, 101)
    return {"username": name, "password": base64.b64encode(key).decode(), "iterations": 101,
            "salt": base64.b64encode(salt).decode(), **more,
            "roles": [{"rolename": each, "priority": 9 - at} for at, each in enumerate(roles)]}


def role(name, *acls):
    return {"rolename": name, "acls": [dict(zip(("acltype", "topic", "allow", "priority"), each))
                                       for each in acls]}


def group(name, role_name, **members):
    return {"groupname": name, "roles": [{"rolename": role_name}],
            "clients": [{"username": user, "priority": rank} for user, rank in members.items()]}


SECURITY = {
    "defaultACLAccess": {SEND: False, RECEIVE: True, "subscribe": False, "unsubscribe": True},
    "clients": [client("root", "all"), client("plain"), client("off", "all", disabled=True),
                client("bound", "a", clientid="00:1b 44"), client("careful", "shy", "all"),
                client("bold", "all", "shy"), client("first"), client("second"),
                client("own", "shy")],
    "groups": [group("hall 1", "a", first=1, second=1, own=1),
               group("office", "shy", first=1, second=5), group("public", "c")],
    "anonymousGroup": "public",
    "roles": [role("all", (SEND, "#", True), (PATTERN, "#", True), (RECEIVE, "#", True)),
              role("a", (SEND, "a/#", True), (SEND, "a/secret", False, 5), (PATTERN, "a/#", True),
                   (LITERAL, "a/+", False), (LITERAL, "b/#", True)),
              role("shy", (SEND, "a/1", False), (RECEIVE, "a/secret", False),
                   (PATTERN, "b/#", False)),
              role("c", (PATTERN, "c", True), (PATTERN, "$share/g/#", True))]}


def observe(broker):
    """By user and client ID: what it may publish, subscribe to and receive."""
    seen = {}
    with contextlib.ExitStack() as stack:
        def connect(user, name):
            made = stack.enter_context(contextlib.closing(broker.client()))
            accepted = made.connect(name, username=user, password=user and b"right").code == 0
            return made if accepted else None
        root = connect("root", "writer")
        for user, name in [(each["username"], "x") for each in SECURITY["clients"]] + [
                ("bound", "00:1b 44"), ("unknown", "x"), (None, "x")]:
            seen[user, name] = None
            if not (device := connect(user, name)):
                continue
            sent = [topic for topic in TOPICS if publishes(device, topic)]
            filters = [each for each in FILTERS if subscribes(device, each)]
            for topic in TOPICS:
                publishes(root, topic)
            # The last topic that it may read.
            for topic in ("a/1", "c"):
                root.publish(topic, b"end", qos=1)
            received = set()
            while filters and (message := device.message()).payload != b"end":
                received.add(message.topic)
            seen[user, name] = (sent, filters, received)
            device.disconnect()
    return seen


@quorate_only
@unittest.skipUnless(PLUGINS, "mosquitto's dynamic security plugin is not installed")
class DynamicSecurity(SiteCase, unittest.TestCase):
    count, maxDiff = 3, None

    @classmethod
    def setUpClass(cls):
        folder = cls.enterClassContext(tempfile.TemporaryDirectory())
        cls.file = Path(folder, "dynamic-security.json")
        cls.file.write_text(json.dumps(SECURITY, indent="\t"), "utf-8")
        cls.plugin = f"plugin {PLUGINS[0]}\nplugin_opt_config_file {cls.file}\n"
        original = Mosquitto(folder, cls.plugin)
        cls.addClassCleanup(original.stop)
        cls.expected = observe(original)

    def start_with(self, lines):
        broker, port = ConfBroker(), free_port()
        self.addCleanup(broker.stop)
        Path(broker.home, "mosquitto.conf").write_text(
            f"user root\nlistener {port} 127.0.0.1\nallow_anonymous true\n{lines}", "utf-8")
        broker.start().ports["tcp"] = port
        return broker

    def test_a_mosquitto_conf_starts_with_it(self):
        self.assertEqual(self.expected["careful", "x"][2], {"a/1", "b/1", "c"})
        self.assertEqual(observe(self.start_with(self.plugin)), self.expected)

    def test_it_is_imported_into_a_cluster(self):
        self.prepare(USERS | {"auth.allow_anonymous": True}).start()
        self.assertIn("quoratectl apply", self.ctl("user", "put", "-f", self.file, code=2))
        self.ctl("apply", "-f", self.file)
        self.assertEqual(observe(self.site[0]), self.expected)
        self.ctl("user", "set-groups", "plain", "hall%201")
        self.assertTrue(publishes(self.site.connect("plain"), "a/1"))

    def test_auth_plugin_deny_special_chars_is_honoured(self):
        options = {"backends": "http", "http_host": "127.0.0.1", "http_getuser_uri": "/user",
                   "http_aclcheck_uri": "/acl", "http_port": self.serve(Webhook()).port}
        plugin = "".join(f"auth_opt_{name} {value}\n" for name, value in options.items())
        for denies in ("true", "false"):
            self.site = [self.start_with(
                f"auth_plugin go-auth.so\n{plugin}auth_plugin_deny_special_chars {denies}\n")]
            self.assertEqual(publishes(self.attempt("ann", name="Lamp #2"), "a"), denies == "false")


if __name__ == "__main__":
    unittest.main()
