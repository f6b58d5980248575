"""`apply` as a transaction, and the owners of records, with default options on `count` nodes."""

import concurrent.futures
import contextlib
import json
import shutil
import threading

from lib import mqtt_wire as wire
from lib.client import Closed
from lib.login_fleet import fast_line
from lib.neighbours import QUEUE
from lib.rights_cases import USERS, SiteCase, publishes, rules
from lib.scram import Scram
from lib.users import ctl, hashed
from lib.wait import wait_until
from lib.webhook import Webhook, reply

CONFLICT, DRIFT = 6, 8


def republisher(name, source, target):
    return json.dumps({"connectors": {
        name: {"from": [source], "republish": {"topic": target}, **QUEUE}}})


class ApplyCase(SiteCase):
    def folder(self, name, files):
        folder = self.site.folder / name
        shutil.rmtree(folder, ignore_errors=True)
        folder.mkdir()
        for each, text in files.items():
            (folder / each).write_text(text, "utf-8")
        return str(folder)

    def apply(self, files, *flags, code=0):
        return self.ctl("apply", "-f", self.folder("wanted", files), *flags, code=code)

    def call(self, method, request, code=0):
        answer = self.ctl("api", "call", f"Apply.{method}", "--data", json.dumps(request),
                          code=code)
        return answer if code else json.loads(answer)["stage"]

    def owners(self):
        return [{each["name"]: each.get("owner", "") for each in self.site.ask(noun, "list")[key]}
                for noun, key in (("user", "users"), ("acl", "lists"), ("connector", "connectors"))]

    def connector(self, name):
        return self.site.ask("connector", "show", name)["connector"]


class ApplyCases(ApplyCase):
    def test_a_tenant_that_comes_into_use_after_the_check_of_its_removal_keeps_everything(self):
        site = self.prepare(USERS)
        site.start()
        for name in "acme", "unused":
            self.ctl("tenant", "create", name)
        checked = self.call("ApplyStage", {"stage": self.call("ApplyBegin", {}),
                                           "remove_tenants": ["acme", "unused"]})
        self.ctl("user", "put", "--tenant", "acme", given=fast_line("pump"))
        pump = site.connect("pump", "pump", durable=True)
        self.assertLess(pump.publish("kept", b"value", qos=1, retain=True).code, 0x80)
        self.call("ApplySwitch", {"stage": checked})
        wait_until(lambda: [(each["name"], each["state"])
                            for each in site.ask("tenant", "list").get("tenants", [])]
                   == [("acme", "active")], "only the unused one goes", 60)
        site.await_log("event=tenant_kept")
        pump.subscribe("kept", qos=1)
        self.assertEqual(pump.message().payload, b"value")
        self.assertEqual(self.code("pump", name="another"), 0)
        self.ctl("tenant", "create", "unused", "--reuse")
        self.assertIn("was removed", self.ctl("tenant", "remove", "unused", "--yes"))

    def test_a_connector_that_is_pruned_under_traffic_delivers_all_that_it_has_queued(self):
        def keep_publishing():
            writer = site.connect("writer")
            while not done.wait(0.3):
                self.assertLess(writer.publish("in", b"x", qos=1).code, 0x80)
        site, done = self.prepare(USERS), threading.Event()
        site.start()
        hook = self.serve(Webhook(lambda _: reply(200)))
        kept = {"a.users": fast_line("writer"), "rule.yaml": republisher("rule", "a", "b")}
        self.apply(kept | {"sink.yaml": json.dumps({"connectors": {
            "sink": {"from": "in", "http": {"url": hook.url}, **QUEUE}}})})
        with concurrent.futures.ThreadPoolExecutor(1) as pool:
            publishing = pool.submit(keep_publishing)
            try:
                wait_until(lambda: self.connector("sink").get("sent"), "the sink delivers")
                wait_until(lambda: ctl(site[-1], "apply", "-f", self.folder("wanted", kept),
                                       "--prune")[0] == 0, "it is found empty", 60)
            finally:
                done.set()
            publishing.result()
        self.assertEqual(list(self.owners()[2]), ["rule"])
        self.assertEqual([node.metric("quorate_publish_dropped_total") for node in site.nodes],
                         [0] * self.count)

    def test_an_apply_spares_what_others_wrote_and_what_it_has_not_read(self):
        def files(name, *users):
            return {f"{name}.users": "".join(fast_line(user, groups=name) for user in users),
                    f"{name}.yaml": rules({"allow": "all", "group": name}),
                    "rule.yaml": republisher(name, f"{name}/in", f"{name}/out")}
        self.prepare({**USERS, "auth.rehash_passwords": True}).start()
        self.ctl("user", "put", given=fast_line("a1", "old") + fast_line("loose"))
        acme = files("acme", "a1", "a2", "a3")
        self.apply(acme, "--owner", "acme", "--prune")
        self.apply(files("globex", "g1"), "--owner", "globex", "--prune")
        both = {"acme": "acme", "globex": "globex"}
        users = {"a1": "acme", "a2": "acme", "a3": "acme", "g1": "globex"}
        self.assertEqual(self.owners(), [users | {"loose": ""}, both, both])
        self.apply(files("own", "o1"), "--prune")
        state = [users | {"o1": ""}, both | {"own": ""}, both | {"own": ""}]
        self.assertEqual(self.owners(), state)

        # The broker's own changes, and a pause, are no drift.
        self.assertEqual(self.code("a1"), 0)
        self.site.await_log("outdated password hash was upgraded")
        self.ctl("connector", "pause", "acme")
        self.apply(acme, "--owner", "acme", "--prune", "--dry-run", "--exit-code")
        self.apply(files("acme", "a1"), "--owner", "acme", "--prune", "--dry-run", "--exit-code",
                   code=DRIFT)
        misnamed = {"acme.users.txt": acme["acme.users"], "new.users": fast_line("n1")}
        self.assertIn("acme.users.txt", self.apply(misnamed, "--owner", "acme", "--prune", code=2))
        for other in ({"x.users": fast_line("g1", "mine")},
                      {"globex.yaml": rules({"allow": "all"})},
                      {"x.yaml": republisher("globex", "x", "y")}):
            for owner in (["--owner", "acme"], []):
                refusal = self.apply(other | {"n.users": fast_line("n1")}, *owner, code=CONFLICT)
                self.assertIn("belongs to the owner globex", refusal)
        self.assertEqual(self.owners(), state)

        self.ctl("user", "put", given=fast_line("a2", "rotated", "acme"))
        self.ctl("user", "remove", "a3")
        self.ctl("acl", "put", "acme", given=rules({"allow": "publish", "group": "acme"}))
        self.site[0].restart_after_kill()
        self.site.await_ready()
        refusal = self.apply(acme, "--owner", "acme", code=CONFLICT)
        for conflict in ("user a2: another command has changed", "acl acme: another command",
                         "user a3: another command has removed"):
            self.assertIn(conflict, refusal)
        self.apply(acme, "--owner", "acme", "--dry-run", "--exit-code", code=DRIFT)
        self.apply({"x.users": fast_line("a3", groups="acme")}, code=CONFLICT)
        self.assertEqual((self.code("a2"), self.code("a2", "rotated")), (0x86, 0))
        acme["acme.users"] = fast_line("a1", groups="acme") + fast_line("a2", "rotated", "acme")
        self.assertNotIn("user a", self.apply(acme, "--owner", "acme", "--prune", code=CONFLICT))
        self.assertIn("overwrites acl acme",
                      self.apply(acme, "--owner", "acme", "--prune", "--force"))
        self.apply(acme | {"back.users": fast_line("a3")}, "--owner", "acme")
        self.site.connect("a3", durable=True).disconnect()
        self.assertIn("1 durable session: a3", self.apply(acme, "--owner", "acme", "--prune"))

        # A connector that somebody creates under the name of a pruned one is not the owner's.
        acme["rule.yaml"] = republisher("renamed", "acme/in", "acme/out")
        self.apply(acme, "--owner", "acme", "--prune")
        self.ctl("connector", "put", "-f", "-", given=republisher("acme", "x", "y"))
        self.assertEqual(self.apply(acme, "--owner", "acme", "--prune"), "no changes\n")

    def test_an_apply_is_one_step_for_everybody(self):
        def files(group):
            """Both states deny `mover` the topic t. Any mix of their lists and groups allows it."""
            return {"a.users": fast_line("mover", groups=group) + fast_line(f"only-{group}"),
                    "b.users": f"{slow_user}:{group}\n",
                    "1.yaml": rules({"deny": "all", "topic": "t", "group": group}),
                    f"2{group}.yaml": rules({"allow": "all"}),
                    "rule.yaml": republisher("rule", "in", f"out/{group}")}

        def apply(at):
            return ctl(site[at % self.count], "apply", "-f", folders[at], "--prune")

        def keep_trying(at):
            while not done.is_set():
                with contextlib.closing(site[at].client()) as mover, \
                        contextlib.suppress(Closed, OSError, AssertionError):
                    codes.add(mover.connect(username="mover", password=b"right").code)
                    while not done.is_set():
                        outcomes.add(publishes(mover, "t"))
        slow_user = hashed("slow", "right", "--hash-as=scram-sha-256").strip()
        site = self.prepare({**USERS, "limits.connect_timeout": "120s"})
        site.start()
        self.apply(files("a"))
        site.subscriber("guest", "watcher", "out/#")

        # A stage that was left changes nothing, survives a restart and blocks no other.
        left = self.call("ApplyStage", {"stage": self.call("ApplyBegin", {}), "users": {
            "lines": [{"text": fast_line("mover", "other").strip()}]}})
        site[-1].restart_after_kill()
        site.await_ready()
        watcher = site.connect("guest", "watcher", durable=True)
        testator = site[0].client()
        self.addCleanup(testator.close)
        self.assertEqual(testator.connect("testator", username="mover", password=b"right", will={
            "topic": "out/will", "payload": b"will", "qos": 1}).code, 0)
        revision = int(self.connector("rule")["revision"])
        slow, exchange = self.enterContext(site[0].client()), Scram("slow", "right")
        method = {"authentication_method": exchange.method}
        slow.send(wire.connect("slow", props={**method, "authentication_data": exchange.first()}))
        final = exchange.final(slow.expect(wire.AUTH).props["authentication_data"])
        self.apply(files("b"), "--prune")
        # A login that spans the switch succeeds, with the new groups.
        slow.send(wire.auth(0x18, {**method, "authentication_data": final}))
        self.assertEqual(slow.expect(wire.CONNACK).code, 0)
        self.assertEqual((publishes(slow, "t"), publishes(slow, "u")), (False, True))
        self.assertIn("nothing was applied", self.call("ApplySwitch", {"stage": left}, CONFLICT))
        self.assertEqual(testator.wait_closed().code, 0x87)
        # The outdated rule was halted before the switch.
        self.assertEqual(int(self.connector("rule")["revision"]), revision + 2)

        codes, outcomes, done = set(), set(), threading.Event()
        folders = [self.folder(group, files(group)) for group in "abc"]
        with concurrent.futures.ThreadPoolExecutor(5) as pool:
            trying = [pool.submit(keep_trying, at) for at in (0, -1)]
            try:
                for _ in range(2):
                    for code, out, err in pool.map(apply, range(3)):
                        self.assertEqual(code, 0, out + err)
                    users, lists, _ = self.owners()
                    group = max(lists)[-1]
                    self.assertEqual((sorted(users), sorted(lists)),
                                     (["mover", f"only-{group}", "slow"], ["1", f"2{group}"]))
                wait_until(lambda: outcomes, "a publish is answered")
            finally:
                done.set()
            for each in trying:
                each.result()
        self.assertEqual((outcomes, codes - {0x88}), ({False}, {0}))
        site.connect("writer").publish("in", b"last", qos=1)
        self.assertEqual(watcher.message().topic, f"out/{group}")
