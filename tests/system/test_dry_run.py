"""A dry run refuses what the real run would, and --if-revision guards every kind of definition.

test_largest_files.py does the same for the limits on counts.
"""

import json
import unittest

from lib.apply_cases import republisher
from lib.case import quorate_only
from lib.dry_run import CONFLICT, DENIED, NOT_FOUND, USAGE, DryRunCase, queues, tenants
from lib.feature_level import FLOOR_LEVEL
from lib.login_fleet import fast_line
from lib.rights_cases import USERS, rules
from lib.users import ctl
from lib.wait import wait_until

ALLOW = rules({"allow": "all"})
JOBS = {"name": "jobs", "filter": "jobs/#"}
STORED = {**tenants({"name": "acme"}, {"name": "idle"}), **queues(JOBS), "plant.yaml": ALLOW,
          "a.users": fast_line("ann") + fast_line("pump", groups="$tenant:acme"),
          "rule.yaml": republisher("rule", "in", "out")}
# For each kind, a file that changes what is stored.
CHANGED = (tenants({"name": "idle", "max_sessions": 1}), queues(JOBS | {"max_deliveries": 2}),
           {"a.users": fast_line("ann", "new")}, {"plant.yaml": rules({"deny": "all"})},
           {"rule.yaml": republisher("rule", "in", "new")})
# Every write of a stored definition, with its input. The last of each kind removes it.
WRITES = {
    "user": (("user put", fast_line("ann", "other")), ("user generate --replace", "ann\n"),
             ("user set-password ann", "secret\n"), ("user set-groups ann ops", ""),
             ("user put ann --no-password", ""), ("user remove ann", "")),
    "connector": (("connector put", republisher("rule", "in", "other")),
                  ("connector pause rule", ""), ("connector resume rule", ""),
                  ("connector remove rule --yes", "")),
    "queue": (("queue set jobs --max-deliveries 3", ""), ("queue delete jobs --yes", "")),
    "tenant": (("tenant set idle --max-sessions 5", ""), ("tenant remove idle --yes", "")),
    "acl": (("acl put plant", rules({"allow": "publish"})), ("acl remove plant", ""))}
CREATIONS = (("user put", fast_line("new")), ("acl put new", ALLOW), ("tenant create new", ""),
             ("connector put", republisher("new", "a", "b")), ("queue create new new/#", ""))
LISTS = {"user": ("list", "users", "ann"), "acl": ("list", "lists", "plant"),
         "connector": ("list", "connectors", "rule"), "tenant": ("list", "tenants", "idle"),
         "queue": ("declared", "queues", "jobs")}


@quorate_only
class DryRun(DryRunCase, unittest.TestCase):
    def start(self, options=None):
        self.prepare(USERS | (options or {})).start()
        self.apply(STORED, "--owner", "git")

    def revision(self, kind):
        verb, key, name = LISTS[kind]
        return next(int(each["revision"]) for each in self.site.ask(kind, verb)[key]
                    if each["name"] == name)

    def both(self, code, cause, command, given, files):
        self.refused(code, cause, command, given)
        self.refused(code, cause, "apply --owner git", files)

    def test_a_switch_may_be_spelt_with_capitals(self):
        self.prepare(USERS).start()
        files = {"t.yaml": "tenants: [{name: a, open: True}, {name: b, open: FALSE}]"}
        self.assertEqual(self.apply(files, "--dry-run").count("+ open: true\n"), 1)

    def test_what_is_invalid_or_too_large(self):
        self.start()
        groups = ",".join(f"g{number}" for number in range(65))
        for code, line in ((USAGE, "x:plain\n"), (CONFLICT, fast_line("x" * 1025)),
                           (USAGE, fast_line("x", groups=groups)),
                           (CONFLICT, fast_line("x", groups="g" * 1000))):
            self.both(code, ":1: ", "user put", line, {"x.users": line})
        self.refused(USAGE, "groups", f"user set-groups ann {groups}")
        for cause, text in (("x:4: allow", rules({"allow": "some"})),
                            ("256KiB", ALLOW + " " * (256 << 10))):
            self.both(USAGE, cause, "acl put x", text, {"x.yaml": text})
        self.both(USAGE, "", f"acl put {'x' * 200}!", ALLOW, {f"{'x' * 200}!.yaml": ALLOW})
        for cause, text in (("loop", republisher("back", "out", "in")),
                            ("name", republisher("no name", "a", "b")),
                            ("is larger than", republisher("x", "a", "b") + " " * (2 << 20))):
            self.both(USAGE, cause, "connector put", text, {"x.yaml": text})
        self.both(USAGE, "expected", f"tenant create {'x' * 64}", "", tenants({"name": "x" * 64}))
        self.both(USAGE, "placeholder", "tenant create x --prefix %u", "",
                  tenants({"name": "x", "prefix": "%u"}))
        for topics in "a/#/b", "x" * 1025:
            self.both(USAGE, "filter", f"queue create x {topics}", "",
                      queues({"name": "x", "filter": topics}))
        self.both(USAGE, "", "queue set jobs --max-messages 12000001", "",
                  queues(JOBS | {"max_messages": 12_000_001}))
        for path in self.site.folder, self.site.folder / "absent" / "a.users":
            self.refused(1, str(path), f"user generate --hashes {path}", "x\n")
        self.assertEqual(self.apply(STORED, "--owner", "git", "--prune"), "no changes\n")

    def test_what_refers_to_a_missing_or_removed_tenant(self):
        self.start()
        self.ctl("tenant", "create", "gone")
        self.ctl("tenant", "remove", "gone", "--yes")
        for tenant in "never", "gone":
            line = fast_line("x", groups=f"$tenant:{tenant}")
            self.both(USAGE, tenant, "user put", line, {"x.users": line})
            self.refused(USAGE, tenant, f"user set-groups ann $tenant:{tenant}")
            self.both(NOT_FOUND, tenant, f"queue create x x --tenant {tenant}", "",
                      queues({"name": "x", "filter": "x", "tenant": tenant}))
            self.refused(NOT_FOUND, tenant, f"tenant set {tenant} --open")
            self.refused(NOT_FOUND, tenant, f"tenant remove {tenant} --yes")
        text = rules({"allow": "all", "tenant": "never"})
        self.both(USAGE, "never", "acl put x", text, {"x.yaml": text})
        self.both(CONFLICT, "--reuse", "tenant create gone", "", tenants({"name": "gone"}))
        for files in ({"x.users": fast_line("x", groups="$tenant:idle")},
                      queues({"name": "x", "filter": "x", "tenant": "idle"}),
                      {"x.yaml": rules({"allow": "all", "tenant": "idle"})}):
            self.refused(USAGE, "idle", "apply --owner git --prune",
                         tenants({"name": "acme"}) | files)
        for command in ("user remove x", "acl remove x",
                        "connector pause x", "connector remove x --yes", "queue delete x --yes",
                        "queue set x --emqx"):
            self.refused(NOT_FOUND, "x", command)
        self.refused(USAGE, "does not exist", "user set-groups x ops")

    def test_what_conflicts_with_the_cluster_an_owner_or_a_role(self):
        self.start()
        self.assertLess(self.site.connect("ann").publish("jobs/1", b"x", qos=1).code, 0x80)
        self.refused(CONFLICT, "--delete-data", "tenant remove acme --yes")
        for files in CHANGED:
            self.refused(CONFLICT, "belongs to the owner git", "apply --owner other", files)
        self.both(CONFLICT, "overlap", "tenant create x --prefix tenants/acme/x", "",
                  tenants({"name": "x", "prefix": "tenants/acme/x"}))
        self.refused(CONFLICT, "acme", "tenant create acme")
        self.refused(CONFLICT, "jobs", "queue create jobs other")
        self.refused(CONFLICT, "exists", "user generate", "ann\n")
        self.refused(CONFLICT, "--delete-data", "queue delete jobs --yes")
        for cause, files in (("cannot change", tenants({"name": "acme", "prefix": "x"})),
                             ("cannot change", queues(JOBS | {"filter": "x"})),
                             ("--delete-data", tenants({"name": "idle"})),
                             ("--delete-data", queues({"name": "x", "filter": "x"}))):
            self.refused(CONFLICT, cause, "apply --owner git --prune", files)
        for (command, given), *_ in WRITES.values():
            self.ctl(*command.split(), given=given)
        for files in CHANGED:
            self.refused(CONFLICT, "another command has changed", "apply --owner git", files)
        token = self.site.ask("token", "issue", "ops", "--role", "read")["token"]
        wait_until(lambda: ctl(self.site[-1], "user", "list", token=token)[0] == 0, "it counts")
        for command, given in (*sum(WRITES.values(), CREATIONS),
                               *(("apply --force", files) for files in CHANGED)):
            self.refused(DENIED, "role", command, given, token)

    def test_a_write_needs_the_revision_that_it_names(self):
        self.start()
        self.assertIn("revision", self.ctl("tenant", "show", "idle"))
        for kind, writes in WRITES.items():
            self.assertIn("REVISION", self.ctl("-o", "wide", kind, LISTS[kind][0]))
            stale = 0
            for command, given in writes:
                present = self.revision(kind)
                self.refused(CONFLICT, str(present), f"{command} --if-revision {stale}", given)
                self.ctl(*command.split(), "--if-revision", present, "--dry-run", given=given)
                self.assertEqual(self.revision(kind), present, command)
                self.ctl(*command.split(), "--if-revision", present, given=given)
                stale = present
        for command, given in CREATIONS:
            self.refused(CONFLICT, "", f"{command} --if-revision 7", given)
            self.ctl(*command.split(), "--if-revision", 0, given=given)
            self.refused(CONFLICT, "", f"{command} --if-revision 0", given)
        self.refused(USAGE, "exactly one", "user put --if-revision 0",
                     fast_line("a") + fast_line("b"))

    def test_no_condition_is_sent_while_an_older_node_may_ignore_it(self):
        self.start({"cluster.feature_level": FLOOR_LEVEL})
        for command, given in sum(WRITES.values(), CREATIONS):
            self.refused(CONFLICT, "feature level 18", f"{command} --if-revision 0", given)
        self.assertIn("feature level 18", self.ctl(
            "api", "call", "Admin.UserRemove", "--data",
            json.dumps({"name": "ann", "if_revision": 1}), code=CONFLICT))
        self.assertEqual(self.apply(STORED, "--owner", "git", "--prune"), "no changes\n")


if __name__ == "__main__":
    unittest.main()
