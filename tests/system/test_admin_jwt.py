#!/usr/bin/python3
"""Administrators with a JWT: on one node with a file of keys, and on three with a JWKS URL."""

import json
import os
import subprocess
import tempfile
import time
import unittest
from pathlib import Path

from lib.broker import command_line
from lib.case import quorate_only
from lib.certs import Certificates
from lib.ctl_case import DENIED, NOT_FOUND, OK, UNAVAILABLE
from lib.file_broker import FileBroker
from lib.identity_provider import IdentityProvider
from lib.nodes import CTL, Nodes
from lib.tokens import AdminIssuer, EdwardsKey, jwt, key_set
from lib.users import ctl
from lib.wait import in_time, wait_until


class Cases:
    @classmethod
    def prepare(cls):
        cls.folder = cls.enterClassContext(tempfile.TemporaryDirectory())
        cls.issuer = AdminIssuer(cls.folder)
        return {**cls.issuer.options, "auth.jwt.audience": "mqtt"}

    def answer(self, token, *command):
        command = command or ("role", "show")
        code, out, err = ctl(self.nodes[-1], "-o", "json", *command, token=token)
        return code, err if code else json.loads(out)

    def assert_refused(self, token, words, *command, code=DENIED):
        answer = self.answer(token, *command)
        self.assertEqual((answer[0], words in answer[1]), (code, True), answer)

    def await_stale(self, value):
        wait_until(lambda: self.nodes[-1].metric("quorate_security_file_stale",
                                                 file="admin_jwt_keys") == value, "the alarm")

    def test_groups_give_their_roles_and_no_more(self):
        both = self.issuer.token("read", "inspect", "operate")
        self.assertEqual(self.answer(both)[1]["role"], "inspect+operate")
        for command in (("retained", "get", "none"), ("client", "disconnect", "none")):
            self.assertEqual(self.answer(both, *command)[0], NOT_FOUND)
            self.assert_refused(self.issuer.token("read"), "jwt ann has the role read", *command)
        self.assert_refused(both, "requires the role admin", "token", "issue", "mine")

    def test_what_is_no_administrators_token_is_refused_with_its_cause(self):
        token = self.issuer.token
        for given, words in (
                ("", "authentication required"),
                (token(), 'the claim "groups" of the JWT is missing or empty'),
                (token(groups=["admin"]), "none of the groups in admin.jwt.roles"),
                (token("admin", aud="other"), "wrong audience"),
                (token("admin", aud=[AdminIssuer.AUDIENCE, "mqtt"]), "a device's"),
                (token("admin", pad="x" * 12_300), "limit of 16 KiB"),
                (jwt(b"another key" * 3, groups=["admin-team"]), "not signed by a known key")):
            self.assert_refused(given, words)

    def test_the_audit_log_names_the_holder_of_a_large_token_in_a_file(self):
        file = Path(self.folder, "large")
        file.write_text(self.issuer.token("admin", sub='token "öps"', pad="x" * 12_000), "ascii")
        self.assertEqual(self.answer("", "--token-file", file, "token", "issue", "ops")[0], OK)
        log = Path(self.nodes[-1].data_dir, "audit.log")
        wait_until(lambda: json.dumps('jwt token "öps"') in log.read_text("ascii"), "its line")

    def test_a_trace_ends_when_its_token_expires(self):
        def trace():
            tail = self.enterContext(subprocess.Popen(
                [CTL, "--server", f"127.0.0.1:{self.nodes[-1].admin_port}", "--timeout", "60",
                 "trace", "tail"], stderr=subprocess.PIPE, text=True,
                env={**os.environ,
                     "QUORATECTL_TOKEN": self.issuer.token("read", exp=time.time() + 2)}))
            self.addCleanup(tail.kill)
            return tail, tail.stderr.readline()
        tail, first = in_time(2, trace)
        self.assertEqual(("tracing" in first, tail.wait(30)), (True, DENIED), first)
        self.assertIn("has expired", tail.stderr.read())


@quorate_only
class OneNode(Cases, unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.nodes = [FileBroker(cls.prepare())]
        cls.addClassCleanup(cls.nodes[0].stop)
        cls.nodes[0].start()

    def test_a_reload_replaces_the_keys_unless_their_file_is_broken(self):
        file, token = Path(self.issuer.keys_file), self.issuer.token("read")
        for text, result, code in (("{", "failed", OK), (key_set(b"k" * 32), "ok", DENIED),
                                   (file.read_text("ascii"), "ok", OK)):
            file.write_text(text, "ascii")
            self.nodes[0].hang_up(result)
            self.assertEqual(self.answer(token)[0], code)
            self.await_stale(int(result == "failed"))

    def test_a_reload_never_gives_devices_the_audience_of_administrators(self):
        node, own = self.nodes[0], AdminIssuer.AUDIENCE
        self.addCleanup(node.reload, auth__jwt__audience="mqtt", admin__jwt__audience=own)
        node.reload(auth__jwt__audience="fleet")
        node.reload("failed", auth__jwt__audience=own)
        node.reload("failed", admin__jwt__audience="only after a restart")
        self.assert_refused(self.issuer.token("admin", aud=[own, "fleet"]), "a device's")
        self.assertEqual(self.answer(self.issuer.token("admin"))[0], OK)

    def test_the_check_names_options_that_do_not_fit(self):
        for option, value, code, words in (
                ("admin.jwt.audience", "''", 2, "expected the audience"),
                ("auth.jwt.audience", AdminIssuer.AUDIENCE, 2, "other than auth.jwt.audience"),
                ("admin.jwt.roles", "[]", 2, "expected at least one"),
                ("admin.jwt.keys", "''", 2, "expected a file or URL"),
                ("admin.jwt.keys", "http://sso.invalid/keys", 2, "an https JWKS URL"),
                ("admin.jwt.issuer", "https://gitlab.com", 2, "anybody can get a token"),
                ("console.rest", "true", 2, "expected console.listen"),
                ("console.jwt_header", "X Token", 2, "expected the name of a header")):
            options = {**self.issuer.options, option: value}
            done = command_line("--check-config", *(f"--set={k}={v}" for k, v in options.items()))
            self.assertEqual((done.returncode, words in done.stdout), (code, True), done.stdout)


@quorate_only
class ThreeNodes(Cases, unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        options, certificates = cls.prepare(), Certificates(cls.folder)
        cls.provider = IdentityProvider(certificates.server)
        cls.addClassCleanup(cls.provider.stop)
        cls.key = json.loads(key_set(AdminIssuer.SECRET))["keys"][0]
        cls.provider.publish(cls.key)
        cls.nodes = Nodes(3, {**options, "admin.jwt.keys": cls.provider.url + "/keys",
                              "admin.jwt.ca": certificates.authority[0]})
        cls.addClassCleanup(cls.nodes.stop)
        cls.nodes.start()

    def test_a_new_key_counts_at_once_and_known_ones_outlast_an_outage(self):
        keys = [EdwardsKey(self.folder, kid) for kid in ("new", "later")]
        new, later = (key.token(aud=AdminIssuer.AUDIENCE, groups="admin-team") for key in keys)
        self.provider.publish(self.key, keys[0].jwk)
        for node in self.nodes:
            self.assertEqual(ctl(node, "role", "show", token=new)[0], OK)
        issued = self.answer(new, "token", "issue", "spare")[1]["token"]
        self.provider.pages.clear()
        self.assert_refused(later, "has not been fetched", code=UNAVAILABLE)
        self.await_stale(1)
        self.assertEqual([self.answer(each)[0] for each in (new, issued)], [OK, OK])
        self.provider.publish(self.key, keys[1].jwk)
        self.await_stale(0)
        self.assertEqual(self.answer(later)[0], OK)
        self.assert_refused(new, "not signed by a known key")


if __name__ == "__main__":
    unittest.main()
