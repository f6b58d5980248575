"""Input that is well formed but cannot be meant is refused, and changes nothing."""

import pathlib
import tempfile
import unittest

from lib.broker import Broker, command_line
from lib.case import quorate_only
from lib.console_http import ConsoleClient
from lib.tenants import USERS, add_users, told
from lib.users import ctl


@quorate_only
class Requests(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.node = Broker({**USERS, "console.listen": "127.0.0.1:0", "console.rest": True})
        cls.addClassCleanup(cls.node.stop)
        add_users([cls.node.start()], None, "pump", groups="restricted")
        issued = told(cls.node, "token", "issue", "ci", "--role", "admin")
        cls.headers = {"Authorization": f"Bearer {issued.split()[0]}", "Origin": None}

    def assert_refused(self, verb, path, body, cause):
        answer = ConsoleClient(self.node.console_port).request(verb, f"/v1/{path}", body,
                                                               self.headers)
        self.assertEqual(answer.status, 400, answer.body)
        self.assertIn(cause, answer.body["message"])
        self.assertIn("restricted", told(self.node, "user", "list"))

    def test_null_does_not_erase_the_groups_by_any_way(self):
        body = '{"name": "pump", "password": "another", "groups": null}'
        self.assert_refused("PUT", "users/pump", body, "groups is null")
        self.assert_refused("POST", "rpc/Admin/UserPut", body, "groups is null")
        code, _, errors = ctl(self.node, "api", "call", "Admin.UserPut", "--data", body)
        self.assertEqual(code, 2, errors)
        self.assertIn("groups is null", errors)

    def test_a_field_that_is_given_twice_is_refused_at_any_depth_and_in_both_spellings(self):
        for verb, path, body, field in (
                ("PUT", "users/pump", '{"groups": "restricted", "groups": ""}', "groups"),
                ("PUT", "users/pump", '{"groups": "", "dry_run": true, "dryRun": false}', "dryRun"),
                ("POST", "tenants", '{"name": "a", "quotas": {"sessions": 1, "sessions": 0}}',
                 "sessions")):
            self.assert_refused(verb, path, body, f'"{field}" is given twice')

    def test_a_forgotten_dash_removes_nothing(self):
        folder = self.enterContext(tempfile.TemporaryDirectory())
        for kind, entry in (("queues", "name: {0}\n    filter: {0}/x"), ("tenants", "name: {0}")):
            path = pathlib.Path(folder, f"{kind}.yaml")
            whole = f"{kind}:\n  - {entry.format('one')}\n  - {entry.format('two')}\n"
            path.write_text(whole, "utf-8")
            told(self.node, "apply", "-f", folder)
            path.write_text(whole.replace("- name: two", "  name: two"), "utf-8")
            code, _, errors = ctl(self.node, "apply", "-f", folder, "--prune")
            self.assertNotEqual(code, 0)
            self.assertRegex(errors, rf"{kind}.yaml:\d: {kind}.name: set twice; .* needs a dash")
            path.write_text(whole, "utf-8")
        self.assertIn("one", told(self.node, "queue", "declared"))
        self.assertIn("one", told(self.node, "tenant", "list"))


@quorate_only
class Configuration(unittest.TestCase):
    def check(self, text):
        path = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()), "quorate.yaml")
        path.write_text(text, "utf-8")
        done = command_line("--config", str(path), "--check-config", cwd=path.parent)
        return done.returncode, done.stdout

    def test_a_placeholder_in_a_mount_point_is_refused(self):
        listener = 'listeners: [{url: "tcp://127.0.0.1:1883", mount_point: "%s"}]'
        for mount in ("users/${username}/", "%u/", "site/%c/"):
            code, errors = self.check(listener % mount)
            self.assertEqual(code, 2, errors)
            self.assertRegex(errors, "mount_point: .*placeholder")
        self.assertEqual(self.check(listener % "100%/")[0], 0)

    def test_a_restriction_without_a_value_is_refused(self):
        for text in ("auth:\n  acl:\n", "auth.password_file:\n",
                     "listeners:\n  - url: tcp://127.0.0.1:1883\n    tenant:\n"):
            code, errors = self.check(text)
            self.assertEqual(code, 2, errors)
            self.assertIn("the value is missing", errors)
