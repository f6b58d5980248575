"""No login gains a right because its user was removed or moved, or has a password."""

import json
import subprocess
import unittest

from lib.broker import Broker
from lib.case import quorate_only
from lib.login_cases import METHODS, SECRET, LoginCase
from lib.login_fleet import fast_line
from lib.nodes import Nodes
from lib.rights_cases import DENIED, publishes
from lib.tokens import jwt, key_set
from lib.users import ctl
from lib.wait import wait_until

NOT_FOUND = 3
OTHERS = ("certificate", "psk", "jwt", "hook")
DURABLE = {"clean": False, "props": {"session_expiry": 600}}


@quorate_only
class OneNode(LoginCase):
    options = {"mqtt.delayed_publish": True}

    def names(self, *flags):
        return self.ctl("user", "list", "-o", "name", *flags).split()

    def code_of(self, method, user):
        with self.open(method, user) as client:
            return client.connect(user, username=user, password=b"right").code

    def write_lines(self, text):
        (self.folder / "users").write_text(text, "utf-8")

    def test_a_removed_name_is_refused_by_every_method_until_it_is_put_or_forgotten(self):
        for method in METHODS:
            line = f"{fast_line(method).strip()}:acme,$login:{method}"
            self.put(line)
            client = self.log_in(method, method)
            self.ctl("user", "remove", method)
            self.assertEqual(client.wait_closed().code, DENIED)
            self.log_in(method, method, DENIED)
            self.assertEqual((method in self.names(), method in self.names("--removed")),
                             (False, True))
            self.ctl("user", "remove", method, code=NOT_FOUND)
            self.put(line)
            self.log_in(method, method)
            self.ctl("user", "forget", method, code=NOT_FOUND)
            self.ctl("user", "remove", method)
            self.assertIn("without the groups acme",
                          self.ctl("user", "forget", method, "--dry-run"))
            self.log_in(method, method, DENIED)
            self.ctl("user", "forget", method)
            self.log_in(method, method)

    def test_apply_and_the_removal_of_a_tenant_leave_tombstones_that_a_backup_keeps(self):
        self.ctl("tenant", "create", "gone")
        self.put("swept:!:$tenant:gone")
        self.ctl("tenant", "remove", "gone", "--delete-data", "--yes")
        file = self.folder / "fleet.users"
        for text in ("pruned:!\nkept:!\n", "kept:!\n"):
            file.write_text(text, "utf-8")
            self.ctl("apply", "-f", str(file), "--owner", "fleet", "--prune")
        self.assertLessEqual({"pruned", "swept"}, set(removed := self.names("--removed")))
        for user, code in (("swept", DENIED), ("pruned", DENIED), ("kept", 0)):
            self.log_in("certificate", user, code)
        backup = str(self.folder / "backup")
        self.ctl("backup", "create", backup)
        restored = Broker({"auth.cluster_users": True, "cluster.shards": 8})
        self.addCleanup(restored.stop)
        done = subprocess.run([*restored.command(), "--restore", backup], cwd=restored.home,
                              timeout=120, check=False, capture_output=True, text=True)
        self.assertEqual(done.returncode, 0, done.stderr)
        listed = ctl(restored.start(), "user", "list", "--removed", "-o", "name")[1]
        self.assertLessEqual(set(removed), set(listed.split()))

    def test_a_line_that_leaves_its_file_while_no_node_runs_leaves_a_tombstone(self):
        before = (self.folder / "users").read_text("utf-8")
        line = fast_line("lined", groups="acme,$login:certificate")

        def tombstones():
            return json.loads(self.ctl("-o", "json", "user", "list", "--removed"))["total"]
        wait_until(lambda: tombstones() >= 3, "the first lines are noted")
        noted = tombstones()
        self.write_lines(before + line)
        self.ctl("config", "reload")
        wait_until(lambda: tombstones() > noted, "the line is noted")
        self.assertFalse(publishes(self.log_in("certificate", "lined"), "globex/a"))
        self.ctl("user", "forget", "lined", code=NOT_FOUND)
        for node in self.nodes:
            node.kill()
        self.write_lines(before)
        self.nodes.start()
        wait_until(lambda: "lined" in self.names("--removed"), "the line is missed")
        wait_until(lambda: self.code_of("certificate", "lined") == DENIED, "the name is refused")
        self.write_lines(before + line)
        self.ctl("config", "reload")
        client = self.log_in("certificate", "lined")
        self.write_lines(before)
        self.ctl("config", "reload")
        self.assertEqual(client.wait_closed().code, DENIED)
        self.ctl("user", "forget", "lined")
        self.log_in("certificate", "lined")

    def test_a_line_leaves_its_tenant_only_if_it_says_so(self):
        before = (self.folder / "users").read_text("utf-8")
        self.addCleanup(self.ctl, "config", "reload")
        self.addCleanup(self.write_lines, before)
        self.ctl("tenant", "create", "lodge", "--open")

        def write(groups):
            self.write_lines(before + fast_line("lodger", groups=groups))
            self.ctl("config", "reload")

        def is_refused_without_its_group():
            write("$tenant:lodge")
            self.log_in("password_file", "lodger")
            write("staff")
            return self.code_of("password_file", "lodger") == DENIED
        wait_until(is_refused_without_its_group, "the line's tenant is noted")
        for node in self.nodes:
            node.kill()
        self.nodes.start()
        self.log_in("password_file", "lodger", DENIED)
        self.assertIn("names none", self.ctl("acl", "test", "publish", "open/a", "user=lodger",
                                             code=1))
        self.assertIn("into tenant lodge", self.ctl("user", "put", code=2, given="lodger:!"))
        write("staff,$no-tenant")
        self.assertTrue(publishes(self.log_in("password_file", "lodger"), "open/a"))

    def test_a_user_with_a_password_logs_in_otherwise_only_if_its_record_says_so(self):
        for method in OTHERS:
            self.put(fast_line(method))
            self.log_in(method, method, DENIED)
            self.ctl("user", "set-groups", method, f"$login:{method}")
            client = self.log_in(method, method)
            self.put(fast_line(method))
            self.assertEqual(client.wait_closed().code, DENIED)
            self.log_in("password", method)
            self.ctl("user", "remove", method)
        self.ctl("user", "forget", *OTHERS)
        for method in ("certificate", "jwt", "hook"):
            self.log_in(method, "filed", DENIED)
        done = subprocess.run([*self.node.command(), "--check-config"], cwd=self.node.home,
                              capture_output=True, text=True, timeout=60, check=False)
        self.assertRegex(done.stderr, "login by certificate cannot use their names: .*filed")
        self.assertRegex(done.stderr, "cluster user who has a password cannot .* or password_file;")

    def test_a_cluster_user_lifts_no_limit_of_a_line_and_gets_no_right_from_it(self):
        before = (self.folder / "users").read_text("utf-8")
        self.ctl("tenant", "create", "walled", "--open")
        self.put("inside:!")
        self.write_lines(before + fast_line("inside", groups="$tenant:walled")
                         + fast_line("denied", groups="acme"))
        self.ctl("config", "reload")
        operator = self.log_in("password", "bare")
        operator.subscribe("open/#", qos=1)
        for entry in ("!", "!:other,$login:jwt", fast_line("").strip()[1:] + ":$login:jwt"):
            self.put(f"inside:{entry}\ndenied:{entry}")
            self.assertTrue(publishes(self.log_in("jwt", "inside"), "open/inside"))
            client = self.log_in("jwt", "denied")
            self.assertEqual([publishes(client, each) for each in ("globex/a", "acme/a", "open/a")],
                             [False, False, True])
            self.assertEqual(operator.message().topic, "open/a")

    def test_a_hook_that_answers_twice_lets_nobody_in(self):
        # json.dumps writes both keys as "1".
        self.answers["twice"] = lambda: {1: False, "1": True}
        self.log_in("hook", "twice", 0x88)
        wait_until(lambda: "twice" in "".join(each for each in self.node.lines
                                              if "has the member" in each), "the cause is logged")

    def test_a_user_that_moves_or_goes_acts_no_more_where_it_was(self):
        for tenant in ("old", "new"):
            self.ctl("tenant", "create", tenant, "--open")
        methods = {"by-password": "password", "by-certificate": "certificate", "by-token": "jwt",
                   "leaver": "certificate", "stayer": "certificate"}
        self.put("".join(fast_line(user, groups="$tenant:old,$login:certificate,$login:jwt")
                         for user in (*methods, "next")))
        reader = self.log_in("password", "next")
        reader.subscribe("late/#", qos=1)
        for user, method in methods.items():
            self.log_in(method, user, **DURABLE, will={
                "topic": f"late/will/{user}", "payload": b"x", "qos": 1,
                "props": {"will_delay": 600}}).disconnect(0x04)
        self.log_in("password", "next", DENIED, client_id="by-certificate")
        for user, method in methods.items():
            self.assertTrue(publishes(self.log_in(method, user, client_id=f"{user}-2"),
                                      f"$delayed/6/late/message/{user}"))
            if user == "leaver":
                self.ctl("user", "remove", user)
            elif user != "stayer":
                self.ctl("user", "set-groups", user, "$tenant:new")
        for user in list(methods)[:4]:  # the end of a session makes its will due
            client = self.log_in("password", "next", client_id=user, **DURABLE)
            self.assertFalse(client.connack.session_present)
        self.log_in("password", "next", DENIED, client_id="stayer")
        self.ctl("session", "delete", "$tenant/old/stayer", "--yes")
        denied = sorted(f"$tenant/old/{user}"[:10] for user in list(methods)[:4])
        self.await_log("delayed_message_denied", "client", denied)
        self.assertCountEqual([each.topic for each in reader.messages(2)],
                              ["late/will/stayer", "late/message/stayer"])


class ThreeNodes(OneNode):
    count = 3


@quorate_only
class UnequalFiles(unittest.TestCase):
    def test_a_line_is_removed_where_it_was_lost_and_elsewhere_once_no_node_has_it(self):
        nodes = Nodes(3, {"auth.jwt.keys": "keys"})
        self.addCleanup(nodes.stop)
        line, other = fast_line("pump", groups="$login:jwt"), fast_line("other")
        for node in nodes:
            node.write_file("keys", key_set(SECRET))
        for node in nodes[0], nodes[1]:
            node.options = {**node.options, "auth.password_file": "users"}
            node.write_file("users", other + (line if node is nodes[1] else ""))
        nodes.start()

        def code(node):
            with node.client() as client:
                token = jwt(SECRET, sub="pump", exp=4e9).encode()
                return client.connect("", username="pump", password=token).code

        def removed(node):
            return json.loads(ctl(node, "-o", "json", "user", "list", "--removed")[1])

        def rewrite(node, text):
            node.write_file("users", text)
            self.assertEqual(ctl(node, "config", "reload")[0], 0)
        wait_until(lambda: removed(nodes[2]).get("total") == 2, "the lines are noted")
        self.assertEqual([code(node) for node in nodes], [0, 0, 0])
        self.assertFalse(removed(nodes[2]).get("users"))
        rewrite(nodes[0], other + line)
        rewrite(nodes[1], other)
        wait_until(lambda: removed(nodes[2]).get("users"), "the loss is known")
        wait_until(lambda: [code(node) for node in nodes] == [0, DENIED, 0], "one node refuses it")
        wait_until(lambda: "line has left" in nodes[1].output(), "the cause is logged")
        self.assertEqual(ctl(nodes[2], "user", "forget", "pump")[0], 0)
        wait_until(lambda: removed(nodes[2]).get("total") == 2 and not any(map(code, nodes)),
                   "the line is noted for the first node alone")
        rewrite(nodes[0], other)
        wait_until(lambda: all(code(node) == DENIED for node in nodes), "all refuse the name")


@quorate_only
class KeysAlone(LoginCase):
    def test_a_node_whose_only_method_is_a_pre_shared_key_refuses_a_removed_name(self):
        self.put("psk:!")
        self.ctl("user", "remove", "psk")
        self.node.terminate()
        self.node.options = {key: value for key, value in self.node.options.items()
                             if not key.startswith("auth.")}
        self.node.listener_extra = {"tls_options": self.node.listener_extra["tls_options"]}
        self.node.start()
        self.log_in("psk", "psk", DENIED)
        self.ctl("user", "forget", "psk")
        self.log_in("psk", "psk")


if __name__ == "__main__":
    unittest.main()
