"""Nodes with every login method, and clients that use each of them."""

import json
import pathlib
import socket
import subprocess
import tempfile
import unittest

from lib.certs import make_leaf
from lib.client import Client
from lib.json_log import log_entries
from lib.login_fleet import fast_line
from lib.nodes import Nodes
from lib.rights_cases import rules
from lib.tokens import jwt, key_set
from lib.transport import Stream
from lib.users import ctl
from lib.wait import wait_until
from lib.webhook import Webhook, reply

SECRET, KEY = b"k" * 32, "7f" * 16
METHODS = ("certificate", "psk", "jwt", "hook", "password_file")


class LoginCase(unittest.TestCase):
    """The hook is asked on ws alone. Clients use the first node, and the administrator the last."""
    count, options = 1, {}

    @classmethod
    def setUpClass(cls):
        cls.folder = folder = pathlib.Path(cls.enterClassContext(tempfile.TemporaryDirectory()))
        for name, text in {
                "keys": key_set(SECRET), "psk": f"psk:{KEY}\n",
                "users": fast_line("password_file") + fast_line("bare")
                + fast_line("filed", groups="acme"),
                "acl": rules({"deny": "all", "group": "acme", "topic": "globex/#"},
                             {"allow": "all", "group": "acme", "topic": "acme/#"},
                             {"allow": "all", "topic": ["globex/#", "open/#"]})}.items():
            (folder / name).write_text(text, "utf-8")
        cls.answers = {}
        hook = Webhook(lambda request: reply(200, json.dumps({
            "allowed": True, **cls.answers.get(json.loads(request.body)["username"], dict)()
        }).encode())).start()
        cls.addClassCleanup(hook.stop)
        cls.nodes = Nodes(cls.count, {
            "auth.cluster_users": True, "auth.certificate_name": "common_name",
            "auth.jwt.keys": str(folder / "keys"), "auth.password_file": str(folder / "users"),
            "auth.hook.url": hook.url, "auth.hook.timeout": "20s", "auth.acl": str(folder / "acl"),
            "log.format": "json", **cls.options}, ("tcp", "tls", "ws"), {
                "tcp": {"auth": {"chain": ["jwt", "password_file", "cluster_users"]}},
                "ws": {"auth": {"chain": ["hook"]}},
                "tls_options": {"verify_client": "optional", "psk_file": str(folder / "psk")}})
        cls.addClassCleanup(cls.nodes.stop)
        cls.node = cls.nodes.start()[0]

    def ctl(self, *arguments, code=0, given=""):
        got, out, err = ctl(self.nodes[-1], *arguments, given=given)
        self.assertEqual(got, code, out + err)
        return out + err

    def put(self, line):
        self.ctl("user", "put", given=line)

    def open(self, method, user):
        if method == "certificate":
            context, made = self.node.certificates.client_context(), self.node.certificates
            context.load_cert_chain(*make_leaf(made.folder, user, made.authority))
            return self.node.client(5, "tls", context=context)
        if method != "psk":
            return self.node.client(5, "ws" if method == "hook" else "tcp")
        ours, its = socket.socketpair()
        with its:
            tunnel = self.enterContext(subprocess.Popen(
                ["openssl", "s_client", "-quiet", "-psk_identity", user, "-psk", KEY, "-connect",
                 f"127.0.0.1:{self.node.ports['tls']}"], stdin=its, stdout=its,
                stderr=subprocess.DEVNULL))
        self.addCleanup(tunnel.kill)
        return Client(Stream(ours))

    def log_in(self, method, user, code=0, client_id=None, **more):
        client = self.open(method, user)
        self.addCleanup(client.close)
        client.deadline = 30
        password = jwt(SECRET, sub=user, exp=4e9) if method == "jwt" else "right"
        connack = client.connect(client_id or user, username=user, password=password.encode(),
                                 **more)
        self.assertEqual(connack.code, code, (method, user))
        return client

    def await_log(self, event, field, wanted):
        wait_until(lambda: wanted == sorted(each[field][:10] for node in self.nodes for each
                                            in log_entries(node) if each["event"] == event), event)
