"""What no rule allows is denied, inside tenants and after the last list, on `count` nodes."""

import json
import subprocess

from lib.broker import Broker
from lib.login_fleet import fast_line
from lib.rights_cases import DENIED, USERS, SiteCase, publishes, rules, subscribes
from lib.users import ctl
from lib.wait import wait_until

USAGE = 2
BY_ID = {"allow": "all", "topic": "devices/${clientid}/#"}


class AclCase(SiteCase):
    """Clients are on the first node, and the last one is asked."""

    def begin(self, options=None, acl=None):
        self.prepare({**USERS, **(options or {})}, acl).start()

    def tenant(self, name, *flags):
        self.ctl("tenant", "create", name, *flags)
        self.ctl("user", "put", "--tenant", name, given=fast_line(name))

    def put(self, name, *each, code=0):
        return self.ctl("acl", "put", name, given=rules(*each), code=code)

    def apply(self, files, *flags, code=0):
        folder = self.site.folder / "wanted"
        folder.mkdir(exist_ok=True)
        for each in folder.iterdir():
            each.unlink()
        for name, text in files.items():
            (folder / name).write_text(text, "utf-8")
        return self.ctl("apply", "-f", folder, *flags, code=code)

    def restart(self, **options):
        """An option of None is taken away."""
        for node in self.site.nodes:
            node.terminate()
            node.options = {name: value for name, value in (node.options | options).items()
                            if value is not None}
        self.site.start()

    def verdicts(self, user, *topics):
        """Whether it may publish there. `acl test` has to say the same."""
        client = self.attempt(user, name=f"{user}-probe")
        found = [publishes(client, topic) for topic in topics]
        self.assertEqual([ctl(self.site[0], "acl", "test", "publish", topic, f"user={user}")[0] == 0
                          for topic in topics], found)
        return found

    def marks(self):
        return {each["name"]: each.get("access", "")
                for each in self.site.ask("tenant", "list")["tenants"]}

    def restored(self, backup):
        broker = Broker(dict(USERS))
        self.addCleanup(broker.stop)
        subprocess.run([*broker.command(), "--restore", backup], cwd=broker.home, timeout=120,
                       check=True, capture_output=True)
        return broker.start()


def opened(text):
    return [line for line in text.splitlines() if line.startswith("opens: ")]


class ClosedCases(AclCase):
    def test_a_tenant_needs_a_rule_or_its_mark_and_a_named_deny_binds_it(self):
        self.begin()
        self.tenant("acme")
        self.tenant("bolt", "--open")
        self.assertEqual(self.verdicts("acme", "a"), [True])
        self.assertIn("does not bind open tenants", self.put("all", {"deny": "all"}))
        self.assertEqual(self.verdicts("acme", "a") + self.verdicts("bolt", "a"), [False, True])

        self.put("all", {"deny": "publish", "user": ["acme", "bolt"], "topic": "cmd/#"},
                 {"deny": "all"}, {"allow": "all", "tenant": "acme", "topic": ["a", "cmd/#"]})
        self.assertEqual(self.verdicts("acme", "a", "b", "cmd/x"), [True, False, False])
        self.assertEqual(self.verdicts("bolt", "a", "b", "cmd/x"), [True, True, False])

        reader, writer = self.attempt("bolt", name="reader"), self.attempt("bolt", name="writer")
        self.assertTrue(subscribes(reader, "b") and publishes(writer, "a"))
        self.ctl("tenant", "set", "bolt", "--closed")
        self.assertFalse(publishes(writer, "a"))
        self.assertEqual(reader.wait_closed().code, DENIED)
        self.ctl("tenant", "set", "bolt", "--open")
        self.assertTrue(publishes(writer, "a"))

    def test_a_will_obeys_the_mark_and_the_denies_of_the_moment(self):
        self.begin()
        self.tenant("bolt", "--open")
        self.ctl("user", "put", "--tenant", "bolt", given=fast_line("ann"))
        self.put("all", {"allow": "all"})
        reader = self.attempt("bolt")
        self.assertTrue(subscribes(reader, "will/#"))
        leavers = [self.site[0].client() for _ in range(2)]
        for name, client in zip(("denied", "allowed"), leavers):
            self.addCleanup(client.close)
            client.connect(name, username="ann", password=b"right",
                           will={"topic": f"will/{name}", "payload": b"x", "qos": 1})
        self.put("all", {"deny": "publish", "user": "ann", "topic": "will/denied"})
        leavers[0].abort()
        leavers[1].abort()
        self.assertEqual(reader.message().topic, "will/allowed")
        self.assertTrue(publishes(reader, "will/end"))
        self.assertEqual(reader.message().topic, "will/end")

    def test_the_cluster_stays_closed_without_its_last_list_also_after_a_restore(self):
        self.begin()
        self.ctl("user", "put", given=fast_line("ann"))
        self.tenant("acme")
        self.apply({"a.yaml": rules({"allow": "all"}, {"allow": "all", "tenant": "acme"})})
        self.assertEqual(self.verdicts("ann", "a") + self.verdicts("acme", "a"), [True, True])
        stage = json.loads(self.ctl("api", "call", "Apply.ApplyBegin", "--data", "{}"))["stage"]
        for method, more in ("ApplyStage", {"lists": {"remove": ["a"]}}), ("ApplySwitch", {}):
            stage = json.loads(self.ctl("api", "call", f"Apply.{method}", "--data",
                                        json.dumps({"stage": stage, **more})))["stage"]
        self.assertEqual(self.verdicts("ann", "a") + self.verdicts("acme", "a"), [False, False])

        self.put("a", {"allow": "all", "topic": "a"})
        self.ctl("acl", "remove", "a", "--open")
        self.assertEqual(self.verdicts("ann", "b") + self.verdicts("acme", "b"), [True, True])
        self.put("a", {"allow": "all", "topic": "a"})
        self.assertIn("stays closed", self.ctl("acl", "remove", "a"))
        self.assertNotIn("acl_removed", self.problems())
        self.restart()
        self.assertEqual(self.verdicts("ann", "a") + self.verdicts("acme", "a"), [False, False])
        backup = str(self.site.folder / "backup")
        self.ctl("backup", "create", backup)
        self.assertEqual(ctl(self.restored(backup), "acl", "test", "publish", "a")[0], 1)

    def test_a_cluster_that_is_closed_without_a_list_says_so_and_can_be_opened(self):
        self.begin()
        self.ctl("user", "put", given=fast_line("ann"))
        self.put("a", {"allow": "all"})
        self.ctl("acl", "remove", "--open", code=USAGE)
        way_back = "`quoratectl acl remove --open`"
        self.assertIn(way_back, self.ctl("acl", "remove", "a"))
        self.assertIn(way_back, self.ctl("acl", "list"))
        self.assertIn(way_back, self.ctl("acl", "remove", "a", code=3))
        self.assertIn("the ACL is empty", self.ctl("acl", "test", "publish", "a", code=1))
        client = self.attempt("ann")
        wait_until(lambda: "ann would gain" in self.ctl("acl", "remove", "--open", "--dry-run"),
                   "the client is judged")
        self.assertFalse(publishes(client, "a"))
        self.assertIn("the ACL is empty", self.ctl("client", "show", "ann"))
        self.assertEqual(len(opened(self.ctl("acl", "remove", "--open"))), 1)
        self.assertTrue(publishes(client, "a"))
        self.assertNotIn(way_back, self.ctl("acl", "list"))
        self.assertIn("acl_removed", self.problems())
        self.ctl("user", "remove", "ann")
        self.assertIn("denied: the user was removed",
                      self.ctl("acl", "test", "publish", "a", "user=ann", code=1))

    def test_apply_says_which_new_tenants_lack_a_rule(self):
        self.begin()
        entries = [{"name": "acme"}, {"name": "bolt"}, {"name": "cork", "open": True}]
        files = {"t.yaml": json.dumps({"tenants": entries})}
        self.assertNotIn("can do nothing", self.apply(files, "--dry-run"))
        files["a.yaml"] = rules({"allow": "all", "tenant": "acme"})
        for flags in ["--dry-run"], []:
            self.assertRegex(self.apply(files, *flags),
                             r"anything in tenant bolt, .*`open: true` in its entry\n")
        self.assertNotIn("can do nothing", self.apply(files))

    def test_a_rule_for_an_unknown_tenant_is_refused_or_reported(self):
        self.begin(acl=[{"allow": "all", "tenant": "late"}])
        self.assertEqual(self.problems().count("rule_tenant_unknown"), 1)
        self.tenant("late")
        wait_until(lambda: "rule_tenant_unknown" not in self.problems(), "the tenant is known")
        for key in "tenant", "cross_tenant":
            self.assertIn('no tenant "Late"',
                          self.put("a", {"allow": "all", key: "Late"}, code=USAGE))
        files = {"a.yaml": rules({"allow": "all", "tenant": "acme"})}
        self.assertIn('no tenant "acme"', self.apply(files, code=USAGE))
        files["tenants.yaml"] = json.dumps({"tenants": [{"name": "acme"}]})
        self.apply(files, "--dry-run")
        self.apply(files)

        self.put("b", {"allow": "all", "cross_tenant": "*"})
        self.ctl("acl", "test", "subscribe", "tenants/acme/#")
        self.ctl("tenant", "remove", "acme", "--yes")
        wait_until(lambda: "rule_tenant_unknown" in self.problems(), "the stored rule is reported")
        self.assertIn("was removed", self.ctl("acl", "test", "subscribe", "tenants/acme/#", code=1))
        self.assertIn("is removed", self.put("c", {"allow": "all", "tenant": "acme"}, code=USAGE))
        self.assertIn("no changes", self.apply({"a.yaml": files["a.yaml"]}))

    def test_a_command_names_what_it_opens_and_a_dry_run_whose_rights_change(self):
        self.begin()
        users = fast_line("ann", groups="viewers") + fast_line("bob")
        self.ctl("user", "put", given=users)
        self.tenant("acme")
        deny, rest = {"deny": "publish", "group": "viewers", "topic": "cmd/#"}, {"allow": "all"}
        self.put("a", deny)
        self.put("b", rest)
        clients = [self.attempt(user) for user in ("ann", "bob", "acme")]

        def dry_run(*words, **more):
            return wait_until(lambda: "at least" not in (
                text := self.ctl(*words, "--dry-run", **more)) and text, "all clients are judged")
        text = dry_run("acl", "remove", "a")
        self.assertEqual(opened(text),
                         ["opens: publish cmd/# for group viewers (was denied by a:3)"])
        self.assertIn("client ann of user ann would gain: publish cmd/#\n", text)
        self.assertIn("1 connected client would gain rights, and 0 would lose some", text)
        text = dry_run("acl", "put", "b", given=rules({"allow": "subscribe"}))
        self.assertEqual(opened(text), [])
        self.assertIn("client bob of user bob would lose: publish #\n", text)
        files = {"u.users": fast_line("ann") + fast_line("bob", groups="viewers"),
                 "t.yaml": json.dumps({"tenants": [{"name": "acme", "open": True}]})}
        text = wait_until(lambda: "at least" not in (
            text := self.apply(files, "--dry-run")) and text, "all clients are judged")
        for line in ("ann would gain: publish cmd/#", "bob would lose: publish cmd/#",
                     "acme would gain: publish #, subscribe #"):
            self.assertIn(line, text)
        self.assertEqual([publishes(each, "cmd/x") for each in clients], [False, True, False])

        left = ["opens: publish cmd/# for user ann, who leaves the group viewers "
                "(was denied by a:3)"]
        tenant = ["opens: all that no rule denies inside tenant acme, for its clients"]
        self.assertEqual(opened(text), left + tenant)
        self.assertEqual(opened(dry_run("tenant", "set", "acme", "--open")), tenant)
        for words, given, line in (
                ("tenant set acme --open", "", "acme would gain: publish #, subscribe #"),
                ("tenant remove acme --delete-data", "", "acme would lose: its login"),
                ("user set-groups ann other", "", "ann would gain: publish cmd/#"),
                ("user set-groups bob $tenant:acme -o json", "", "bob would lose: its login"),
                ("user put", fast_line("bob", groups="viewers"), "bob would lose: publish cmd/#"),
                ("user remove bob", "", "bob would lose: its login")):
            self.assertIn(line, dry_run(*words.split(), given=given))
        for words, given in ((("user", "set-groups", "ann", "other"), ""),
                             (("user", "put"), fast_line("ann")),
                             (("user", "put", "ann", "--no-password"), "")):
            self.assertEqual(opened(self.ctl(*words, given=given)), left, words)
            self.assertEqual(opened(self.ctl("user", "put", given=users)), [])
        self.assertEqual(opened(self.apply(files)), left + tenant)
        self.assertIn("acme would lose: publish #", dry_run("tenant", "set", "acme", "--closed"))
        self.assertEqual(len(opened(self.put("a", deny | {"group": "viewer"}))), 1)
        self.assertEqual(len(opened(self.apply({"a.yaml": rules(rest)}))), 1)

    def test_level_18_marks_open_only_what_no_file_or_list_selects(self):
        site = self.prepare({**USERS, "cluster.feature_level": 17})
        (site.folder / "own").write_text(rules({"allow": "all", "tenant": "filed", "topic": "a"}))
        site[-1].options["auth.acl"] = str(site.folder / "own")
        site.start()
        for name in "filed", "free", "listed":
            self.tenant(name)
        self.apply({"t.yaml": json.dumps({"tenants": [{"name": "applied"}]})})
        self.put("a", {"deny": "publish", "user": "free", "topic": "b"},
                 {"allow": "all", "tenant": "listed", "topic": "a"}, {"deny": "all"})
        self.assertEqual(self.verdicts("free", "a", "b"), [True, True])
        backup = str(site.folder / "backup")
        self.ctl("backup", "create", backup)

        self.restart(**{"cluster.feature_level": None})
        wait_until(lambda: site.ask("cluster", "status")["feature_level"] >= 18, "the level rises")
        # This change comes before the marks or after them, and must not affect them.
        wait_until(lambda: ctl(site[0], "acl", "put", "a", given=rules(
            {"deny": "publish", "user": "free", "topic": "b"}))[0] == 0, "all nodes have answered")
        self.assertEqual(self.marks(), {"applied": "open", "filed": "closed", "free": "open",
                                        "listed": "closed"})
        self.assertEqual(self.verdicts("free", "a", "b") + self.verdicts("listed", "a"),
                         [True, False, False])
        self.apply({"t.yaml": json.dumps({"tenants": [{"name": "applied", "max_sessions": 9}]})})

        broker = self.restored(backup)
        wait_until(lambda: "event=tenants_marked" in broker.output(), "the marks are stored")
        self.assertEqual([ctl(broker, "acl", "test", "publish", "c", f"user={user}")[0]
                          for user in ("free", "listed")], [0, 1])

    def test_trust_in_a_free_client_id_is_refused_until_an_option_decides(self):
        self.begin({"auth.client_ids": "any"})
        self.put("stored", BY_ID)
        self.assertNotIn("acl_trusts_client_ids", self.problems())
        self.restart(**{"auth.client_ids": None})
        found = [each["severity"] for each in self.site.ask("cluster", "overview")["problems"]
                 if each["code"] == "acl_trusts_client_ids"]
        self.assertEqual(found, ["critical"])
        self.assertEqual(self.site.metric("quorate_acl_trusts_client_ids"), self.count)
        self.ctl("acl", "test", "publish", "devices/d1/up", "client_id=d1")
        for rule in BY_ID, BY_ID | {"tenant": "*"}:
            self.assertIn("auth.client_ids: any", self.put("new", rule, code=USAGE))
        self.apply({"new.yaml": rules(BY_ID)}, code=USAGE)
        self.put("new", {"deny": "all", "topic": "x/${clientid}"},
                 {"allow": "all", "topic": "${username}/${clientid}"})
        self.ctl("acl", "remove", "stored")
        self.apply({"dynamic-security.json": json.dumps({
            "clients": [{"username": "d", "roles": [{"rolename": "r"}]}],
            "roles": [{"rolename": "r", "acls": [
                {"acltype": "publishClientSend", "topic": "up/%c", "allow": True}]}]})})
        self.assertIn("${clientid}", self.ctl("acl", "get", "dynamic-security"))
        wait_until(lambda: "acl_trusts_client_ids" not in self.problems(), "the problem ends")

        node, file = self.site[0], self.site.folder / "acl"
        for text, more, code in ((rules(BY_ID), [], USAGE), ("pattern write devices/%c/#\n", [], 0),
                                 (rules(BY_ID), ["--set", "auth.client_ids=${username}"], 0)):
            file.write_text(text, "utf-8")
            done = subprocess.run([*node.command(), "--set", f"auth.acl={file}", *more,
                                   "--check-config"], cwd=node.home, capture_output=True,
                                  text=True, timeout=60, check=False)
            self.assertEqual(done.returncode, code, done.stderr)
