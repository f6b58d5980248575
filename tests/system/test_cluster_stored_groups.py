"""A name has its stored groups with every login method, and no limit of rights is lost silently."""

import pathlib
import tempfile
import unittest

from lib import mqtt_wire as wire
from lib.case import quorate_only
from lib.login_cases import METHODS, LoginCase
from lib.login_fleet import fast_line
from lib.rights_cases import DENIED, publishes, rule, rules
from lib.scram import Scram
from lib.users import ctl, hashed
from lib.wait import wait_until


@quorate_only
class OneNode(LoginCase):
    options = {"auth.password_users_may_use": ["certificate", "password_file"],
               "auth.hook.ignored_members": ["request_id"]}

    def assert_rights(self, client, user, own, *words):
        """Only the customer `own` has topics for it, by the broker and by its preview."""
        for each in ("acme", "globex"):
            self.assertEqual(publishes(client, each), each == own, (user, each))
            self.ctl("acl", "test", "publish", each, f"user={user}", *words, code=int(each != own))

    def test_stored_groups_deny_with_every_method_and_allow_only_with_a_named_one(self):
        for method in METHODS:
            entry = fast_line(method, "other").strip() if method == METHODS[-1] else method + ":!"
            client = self.log_in(method, method)
            for groups, own in (("acme", ""), (f"acme,$login:{method}", "acme"), ("", "globex")):
                if groups:
                    self.put(f"{entry}:{groups}")
                else:
                    self.ctl("user", "remove", method)
                    self.ctl("user", "forget", method)
                self.assertEqual(client.wait_closed().code, DENIED)
                client = self.log_in(method, method)
                self.assert_rights(client, method, own, f"login={method}")

    def test_previews_know_the_groups_of_passwords_and_of_offline_sessions(self):
        self.put(fast_line("gus", groups="acme"))
        for user in ("filed", "gus"):
            client = self.log_in("password", user, clean=False, props={"session_expiry": 60})
            self.assert_rights(client, user, "acme")
        self.assertRegex(self.ctl("topic", "explain", "globex/a", "user=gus"), "denied.*deny all")
        client.subscribe("acme/#", qos=1)
        client.disconnect()
        wait_until(lambda: "groups acme and a login by cluster_users, the topic is allowed"
                   in ctl(self.nodes[-1], "client", "explain", "gus", "acme/a")[1], "the groups")
        self.assert_rights(self.log_in("certificate", "filed"), "filed", "", "login=certificate")

    def test_a_user_without_a_password_passes_neither_a_file_nor_scram(self):
        client = self.log_in("password", "bare")
        self.put(hashed("sue", "right", "--hash-as=scram-sha-256") + "bare:!:$login:certificate")
        self.assertEqual(client.wait_closed().code, DENIED)
        self.log_in("password", "bare", 0x86)
        for user, code in (("sue", 0), ("bare", DENIED)):
            with self.node.client() as client:
                exchange = Scram(user, "right")
                method = {"authentication_method": exchange.method}
                first = {**method, "authentication_data": exchange.first()}
                client.send(wire.connect(user, props=first))
                final = exchange.final(client.expect(wire.AUTH).props["authentication_data"])
                client.send(wire.auth(0x18, {**method, "authentication_data": final}))
                self.assertEqual(client.expect(wire.CONNACK).code, code)
        self.ctl("user", "set-groups", "bare", "acme")
        client = self.log_in("certificate", "bare")
        self.assert_rights(client, "bare", "acme")
        self.ctl("user", "set-password", "bare", given="new\n")
        self.assertTrue(publishes(client, "acme/a"))
        self.assertIn("takes certificate", self.ctl("user", "put", given="x:!:$login:tls", code=2))

    def test_a_login_in_progress_and_a_stored_will_follow_a_change(self):
        self.answers["late"] = lambda: self.put("late:!:acme") or {}
        self.assertFalse(publishes(self.log_in("hook", "late"), "globex/a"))
        self.put("named:!:acme,$login:hook\nunnamed:!:acme,$login:hook")
        wills = {"joins": "globex/will", "unnamed": "acme/will", "named": "acme/will"}
        for user, topic in wills.items():
            self.log_in("hook", user, props={"session_expiry": 600}, will={
                "topic": topic, "payload": user.encode(), "qos": 1, "retain": True,
                "props": {"will_delay": 600}}).disconnect(0x04)
        self.put("joins:!:acme\nunnamed:!:acme")
        for user in wills:  # a clean start ends the session, which makes its will due
            self.log_in("hook", user)
        self.await_log("will_denied", "client", ["joins", "unnamed"])
        reader = self.log_in("hook", "named")
        reader.subscribe("acme/will", qos=1)
        self.assertEqual(reader.message().payload, b"named")

    def test_the_rules_of_a_hook_count_and_a_member_that_would_be_ignored_refuses(self):
        self.answers["ruled"] = lambda: {"rules": [rule("allow", "all", "own/#")], "request_id": 7,
                                         "groups": None}
        self.assertTrue(publishes(self.log_in("hook", "ruled"), "own/a"))
        for number, answer in enumerate(({"acess": {}}, {"access": None}, {"rules": []},
                                         {"access": {"pub": ["a"]}})):
            self.answers[f"wrong{number}"] = answer.copy
            self.log_in("hook", f"wrong{number}", 0x88)
        wait_until(lambda: "auth.hook.ignored_members" in self.node.output(), self.node.output)

    def test_dead_rules_are_found_across_the_file_and_the_lists(self):
        self.ctl("acl", "put", "globex", given=rules({"allow": "all", "topic": "g/#"}))
        closing = rules({"deny": "all", "topic": "open/a"}, {"deny": "all"})
        wanted = (r"(?s)acme:\d+: the rule never denies anything: \S+acl:\d+ allows.*"
                  r"globex:\d+: the rule never allows anything: acme:\d+ denies")
        folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        (folder / "acme.yaml").write_text(closing, "utf-8")
        for command in (("apply", "-f", str(folder)), ("acl", "put", "acme")):
            for more in (("--dry-run",), ()):
                self.assertRegex(self.ctl(*command, *more, given=closing), wanted)
        wait_until(lambda: self.node.output().count("cluster_acl_warning") == 2, "the log")
        self.ctl("acl", "remove", "acme")
        for number in range(64):
            (folder / f"{number}.yaml").write_text(rules({"allow": "all", "topic": "n"}), "utf-8")
        self.assertRegex(ctl(self.nodes[-1], "apply", "-f", str(folder))[2],
                         r"\.yaml:1: there are more than the cluster's limit of 64 ACL lists")
        # The files fit now, but not together with the stored list.
        (folder / "acme.yaml").unlink()
        self.assertRegex(ctl(self.nodes[-1], "apply", "-f", str(folder))[2],
                         "its limit of 64 ACL lists; merge or remove some")


class ThreeNodes(OneNode):
    count = 3


if __name__ == "__main__":
    unittest.main()
