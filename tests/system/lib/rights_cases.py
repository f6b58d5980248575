"""Logins and their rights, with default options, on `count` nodes."""

import concurrent.futures
import contextlib
import json
import os
import pty
import subprocess
import threading
import time

from lib.client import Closed
from lib.history import history
from lib.login_fleet import SerialEndpoint, fast_line, log_in
from lib.neighbours import QUEUE, Neighbourhood, sink
from lib.tokens import jwt, key_set
from lib.users import ctl
from lib.wait import wait_until
from lib.webhook import Webhook, reply

DENIED = 0x87
USERS = {"auth.cluster_users": True}


def rule(permission, action, topic, **more):
    return {"permission": permission, "action": action, "topic": topic, **more}


def rules(*each):
    return json.dumps({"rules": each}, indent=1)


def publishes(client, topic, qos=1, **more):
    return client.publish(topic, b"x", qos=qos, **more).code < 0x80


def subscribes(client, topics):
    return client.subscribe(topics, qos=1).codes == [1]


class SiteCase:
    count = 1

    def prepare(self, options, acl=None):
        self.site = self.enterContext(Neighbourhood(self.count, options, acl and {"auth.acl": acl}))
        return self.site

    def serve(self, endpoint):
        self.addCleanup(endpoint.stop)
        return endpoint.start()

    def ctl(self, *arguments, code=0, **more):
        """What it prints and what it remarks."""
        got, out, err = ctl(self.site[-1], *map(str, arguments), **more)
        self.assertEqual(got, code, out[-500:] + err)
        return out + err

    def attempt(self, user, password="right", name=None, at=0):
        client = self.site[at].client()
        self.addCleanup(client.close)
        client.deadline = 30
        client.connect(name or user, username=user, password=password.encode())
        return client

    def code(self, *arguments, **more):
        return self.attempt(*arguments, **more).connack.code

    def ports(self):
        return [node.ports["tcp"] for node in self.site.nodes]

    def problems(self):
        return [each["code"] for each in self.site.ask("cluster", "overview")["problems"]]


class HookCases(SiteCase):
    def emqx(self, answers, allows=None):
        """`answers` to logins by user; allows(fields) answers ACL checks."""
        self.checks = []

        def answer(request):
            asked = json.loads(request.body)
            if request.path == "/acl":
                self.checks.append(asked)
                result = {"result": "allow" if allows(asked) else "ignore"}
            else:
                result = {"result": "allow", **answers.get(asked["username"], {})}
            return reply(200, json.dumps(result).encode())
        url = self.serve(Webhook(answer)).url
        return {"auth.hook.format": "emqx", "auth.hook.url": url, "auth.hook.timeout": "20s",
                **({"auth.hook.acl_url": url + "/acl"} if allows else {})}

    def test_rights_of_a_login_are_ordered_rules_behind_those_of_the_broker(self):
        acl = [rule("deny", "publish", "a/config"), rule("deny", "publish", "a/#", retain=True),
               rule("allow", "all", "a/#", qos=[0, 1])]
        site = self.prepare(self.emqx({"none": {"acl": []}, "some": {"acl": acl},
                                       "root": {"is_superuser": True}}))
        secret = b"k" * 32
        (site.folder / "keys").write_text(key_set(secret), "utf-8")
        for node in site.nodes:
            node.options["auth.jwt.keys"] = str(site.folder / "keys")
        site.start()
        none, some, root = (site.connect(user, at=at)
                            for at, user in enumerate(("none", "some", "root")))
        self.assertFalse(publishes(none, "a/1") or subscribes(none, "#"))
        self.assertTrue(publishes(some, "a/1") and subscribes(some, "a/x/#"))
        self.assertFalse(publishes(some, "a/config") or publishes(some, "b")
                         or publishes(some, "a/1", retain=True) or publishes(some, "a/1", qos=2))
        self.ctl("acl", "put", "own", given=rules({"deny": "all", "topic": "a/2"},
                                                  {"allow": "all", "topic": "a/config"}))
        self.assertFalse(publishes(root, "a/2") or publishes(some, "a/2"))
        self.assertTrue(publishes(root, "b") and publishes(some, "a/config")
                        and subscribes(none, "a/config"))
        # Without any list, a client with rights of its own loses what the list gave it.
        self.assertIn("would end 1 subscription ", self.ctl("acl", "remove", "own", "--dry-run"))

        token = jwt(secret, sub="pump", exp=4102444800, acl={"pub": ["up/${username}/#"]})
        self.assertEqual(self.code("pump", token), 0x86)
        site.await_log("authentication_refused", "access_claim")
        site[0].options["auth.jwt.access_claim"] = "acl"
        site[0].restart_after_kill()
        site.await_ready()
        pump = self.attempt("pump", token)
        self.assertEqual([publishes(pump, f"up/{name}/t") for name in ("pump", "x")], [True, False])

        root = site.connect("root", "again")
        publishes(root, "$delayed/2/valve")
        root.subscribe("$exclusive/a", "$SYS/brokers/+/clients/+/connected")
        for texts in (("$delayed/2",), ("$exclusive/a", "$share/"), ("$SYS/", "$events/client/")):
            site.await_log("foreign_topic", *texts)

    def test_an_emqx_endpoint_is_asked_about_publishes_and_filters(self):
        granted = {("ann", "subscribe", "a/#", "false"), ("bob", "publish", "a/1", "false"),
                   ("bob", "publish", "a/2", "false")}
        options = self.emqx({"bob": {"acl": [rule("deny", "all", "a/2")]}},
                            lambda asked: tuple(asked.values()) in granted)
        body = {name: "${%s}" % name for name in ("username", "action", "topic", "retain")}
        site = self.prepare(options | {"auth.hook.acl_body": f"'{json.dumps(body)}'"})
        site.start()
        ann, bob = site.subscriber("ann", "ann", "a/#", at=1), site.connect("bob")
        member = site.subscriber("ann", "member", "$share/g/a/#", durable=False, at=2)
        self.assertFalse(subscribes(ann, "#") or publishes(ann, "a/1") or publishes(bob, "a/2"))
        self.assertTrue(publishes(bob, "a/1"))
        self.assertFalse(publishes(bob, "a/1", retain=True))
        self.assertEqual([each.message().topic for each in (ann, member)], ["a/1"] * 2)
        ann.disconnect()
        bob.publish("a/1", b"queued", qos=1)
        site.connect("ann", durable=True).until(b"queued")
        self.assertEqual({each["topic"] for each in self.checks if each["action"] == "subscribe"},
                         {"a/#", "#"})
        self.assertFalse(publishes(site.connect("bob", "Lamp #2"), "a/1"))
        site.await_log("auth.hook.deny_special_chars")

    def test_a_slow_endpoint_is_asked_each_question_about_once(self):
        endpoint = self.serve(SerialEndpoint(25))
        self.prepare({"auth.hook.format": "emqx", "auth.hook.url": endpoint.url,
                      "auth.hook.acl_url": endpoint.url}).start()
        fleet = {f"d{number}": "right" for number in range(120)}
        self.assertEqual(log_in(self.ports(), fleet, 90, subscribes=True, patience=60)[0], 120)
        self.assertLess(len(endpoint.requests), 1.3 * 240)


class CopyCases(SiteCase):
    def test_a_dead_letter_and_its_cause_keep_the_rights_of_the_original(self):
        def answer(request):
            return reply(status, b"bad: " + request.body) if request.body else 200
        far, status = self.serve(Webhook(answer)), 422
        site = self.prepare({}, [
            {"deny": "subscribe", "topic": "a/#", "user": "bob"},
            {"allow": "subscribe", "topic": "$dead-letter/#", "user": "guest"},
            {"deny": "all", "user": "guest"}, {"allow": "all"}])
        site.start()
        out = sink(far.url + "/w?db=plant&p=hush", "+/x")
        out["http"] |= {"format": "raw", "headers": {"X-Api-Key": "hush"}}
        said = self.ctl("connector", "put", given=json.dumps({"connectors": {"out": out}}))
        self.assertEqual(said.count("looks like a key"), 2)
        readers = [site.subscriber("bob", f"bob{at}", topics, durable=at == 1, at=at) for at, topics
                   in enumerate(("$dead-letter/#", "$dead-letter/#", "$share/g/$dead-letter/#"))]
        guest, writer = site.subscriber("guest", "guest", "$dead-letter/#"), site.connect("writer")
        for topic in "ab":
            writer.publish(f"{topic}/x", f"private {topic}".encode(), qos=1)
            writer.publish("good/x", qos=1)  # or the sink would take it for an outage
            self.assertEqual(guest.message().payload.decode(), f"private {topic}")
        self.assertEqual([each.message().payload for each in readers], [b"private b"] * 3)

        def seen_by(role):
            return "".join(ctl(site[0], "-o", "json", *command.split(), token=tokens[role])[1]
                           for command in ("connector list", "connector show out",
                                           "connector dead-letters list out", "cluster overview"))
        tokens = {role: site.ask("token", "issue", role, "--role", role)["token"]
                  for role in ("read", "operate", "inspect", "admin")}
        for status in (422, 500):
            writer.publish("b/x", b"private", qos=1)
            writer.publish("good/x", qos=1)
            wait_until(lambda: f"{status}: bad: private" in seen_by("inspect"), "the error")
            for role in ("read", "operate"):
                self.assertIn(far.url + "/REDACTED", seen_by(role))
                self.assertNotRegex(seen_by(role), "private|hush|db=plant")
        self.assertEqual(["hush" in seen_by(role) for role in ("inspect", "admin")], [False, True])
        self.assertNotRegex("".join(node.output() for node in site.nodes), "private|hush")


class StoreCases(SiteCase):
    def names(self, *command):
        return self.ctl("-o", "name", *command).split()

    def test_a_fleet_is_imported_whole_and_leaves_room_for_bans_and_tokens(self):
        site = self.prepare(USERS)
        site.start()
        fleet = [f"d{number:05}" for number in range(12_000)]
        lines = "".join(map(fast_line, fleet))
        self.assertIn(":12001: ", self.ctl("user", "put", given=lines + "z:plain\n", code=2))
        self.assertEqual(self.names("user", "list"), [])
        self.ctl("user", "put", given=lines)
        self.assertEqual(self.names("user", "list"), fleet)
        page = site.ask("user", "list", "--limit", "2", "--after", "d00007")
        self.assertEqual([each["name"] for each in page["users"]] + [page["next"], page["total"]],
                         ["d00008", "d00009", "d00009", 12_000])
        self.ctl("client", "ban", "mallory")
        self.ctl("token", "issue", "ops", "--role", "read")

        def generate(*flags):
            made = self.ctl("-o", "json", "user", "generate", *flags, given="p1\np2\n")
            return json.loads(made)["users"][0]["secret"]
        first = generate("--groups", "pumps")
        self.assertIn("--replace", self.ctl("user", "generate", given="p3\np1\n", code=6))
        self.assertEqual(self.code("p1", first), 0)
        second = generate("--replace")
        self.assertEqual(self.names("user", "list", "--search", "pumps"), ["p1", "p2"])
        online = site.connect("d00001")
        self.ctl("user", "ban", "d00001")
        online.wait_closed()
        site[0].restart_after_kill()
        site.await_ready()
        self.assertEqual([self.code("p1", first), self.code("p1", second), self.code("d11999"),
                          self.code("d00001", name="other")], [0x86, 0, 0, 0x8A])
        self.assertEqual([self.names("user", "bans"), self.names("client", "bans")],
                         [["d00001"], ["mallory"]])
        self.ctl("user", "unban", "d00001")
        for name in ("pump", "valve"):
            site.subscriber("d00001", name, "a").disconnect()
        self.assertEqual(self.code("d00002", name="pump"), DENIED)
        self.assertIn("2 durable sessions: ", self.ctl("user", "remove", "d00001"))
        wait_until(lambda: self.code("d00002", name="pump") == 0, "no node knows the owner")
        self.assertIn("1 durable session: valve",
                      self.ctl("user", "remove", "d00001", "--sessions"))
        self.ctl("user", "remove", "d00001", "--sessions", code=3)
        self.assertNotIn("password_rehashed", site[0].output())

    def test_retired_devices_lock_out_nobody_and_guesses_keep_their_rate(self):
        self.prepare(USERS).start()
        fleet = [f"d{number}" for number in range(300)]
        self.ctl("user", "put", given="".join(map(fast_line, fleet)))

        def once(names, password, patience):
            return log_in(self.ports()[:1], dict.fromkeys(names, password), 60, patience=patience,
                          retry=False)
        began = time.monotonic()
        told = once([f"retired{number}" for number in range(400)], "old", 1)[4]
        self.assertEqual(once(fleet[:60], "right", 30), {0: 60})
        checked = -self.site.metric("quorate_auth_total", method="password", result="refused")
        told += once(fleet[60:], "guess", 1)[4]
        checked += self.site.metric("quorate_auth_total", method="password", result="refused")
        self.assertLessEqual(max(told, checked), 101 + (time.monotonic() - began) / 0.6)
        self.assertEqual([self.code(fleet[0]), self.code(fleet[-1])], [0, 0])
        self.site.await_log("login_slowed", "limits.auth_failure_rate")

    def test_removing_the_last_list_with_open_says_that_it_opens_every_topic(self):
        site = self.prepare({})
        site.start()
        site.put(kept=history("plant/#", size="1MiB"))
        closed = rules({"allow": "all", "topic": "own"})
        for name in "ab":
            self.assertIn("would end 0 ", self.ctl("acl", "put", name, "--dry-run", given=closed))
            self.ctl("acl", "put", name, given=closed)
        self.assertEqual(self.ctl("acl", "remove", "a"), "")
        self.assertIn("opens every topic", self.ctl("acl", "remove", "b", "--open", "--dry-run"))
        keyboard, terminal = pty.openpty()
        for end in (keyboard, terminal):
            self.addCleanup(os.close, end)
        os.write(keyboard, b"no\n")
        asked = subprocess.run([*site[0].ctl_command(), "acl", "remove", "b", "--open"],
                               stdin=terminal, capture_output=True, text=True, timeout=60,
                               check=False)
        self.assertEqual((asked.returncode, "Type yes" in asked.stderr), (2, True))
        self.assertNotIn("acl_removed", self.problems())
        self.assertIn("opens every topic", self.ctl("acl", "remove", "b", "--open"))
        site[0].restart_after_kill()
        site.await_ready()
        self.assertIn("acl_removed", self.problems())
        self.assertEqual(site.metric("quorate_acl_removed"), self.count)
        self.ctl("acl", "put", "open", given=rules({"allow": "all"}))
        wait_until(lambda: "acl_removed" not in self.problems(), "the warning ends")

    def apply(self, files, *flags, code=0):
        folder = self.site.folder / "wanted"
        folder.mkdir(exist_ok=True)
        for each in folder.iterdir():
            each.unlink()
        for name, text in files.items():
            (folder / name).write_text(text, "utf-8")
        return self.ctl("apply", "-f", folder, *flags, code=code)

    def test_apply_checks_first_and_prunes_only_what_it_may(self):
        def connector(name, definition):
            return json.dumps({"connectors": {name: definition}})

        def state():
            return [self.names(noun, "list") for noun in ("user", "acl", "connector")]
        site = self.prepare(USERS)
        site.start()
        moved = {"from": ["old/#"], "republish": {"topic": "new/x"}, **QUEUE}
        files = {"a.users": fast_line("u1") + fast_line("u2"), "all.yaml": rules({"allow": "all"}),
                 "kept.yaml": connector("kept", history("t", size="1MiB")),
                 "moved.yaml": connector("moved", moved)}
        back = moved | {"from": ["new/#"], "republish": {"topic": "old/x"}}
        for bad in ({"z.users": "u3:plain"}, {"z.users": ""}, {"z.users": fast_line("u1")},
                    {"z.yaml": rules({"allow": "some"})}, {"z.yaml": connector("back", back)}):
            self.apply(files | bad, code=2)
        self.assertIn("connector moved would be created\n+ ", self.apply(files, "--dry-run"))
        self.assertEqual(state(), [[], [], []])
        self.apply(files)
        self.ctl("user", "ban", "mallory")
        self.ctl("token", "issue", "ops", "--role", "read")
        self.assertTrue(publishes(site.connect("u1"), "t"))
        self.assertEqual(self.apply(files, "--prune"), "no changes\n")

        fewer = {"a.users": fast_line("u1", groups="ops"), "moved.yaml": files["moved.yaml"]}
        self.assertIn("kept holds 1 message", self.apply(fewer, "--prune", code=6))
        self.assertIn("u1 would be updated\n+ groups: ops\n", self.apply(fewer, "--dry-run"))
        self.apply(fewer)
        self.assertEqual(state(), [["u1", "u2"], ["all"], ["kept", "moved"]])
        self.apply(fewer, "--prune", "--delete-data")
        self.assertEqual(state(), [["u1"], ["all"], ["moved"]])
        self.assertEqual(self.names("user", "bans") + self.names("token", "list"),
                         ["mallory", "ops"])

    def test_apply_never_passes_through_a_more_open_state(self):
        """Both states deny the topic. Any mix of their lists and groups allows it."""
        def files(group):
            return {"a.users": fast_line("mover", groups=group),
                    f"{group}1.yaml": rules({"deny": "all", "group": group},
                                            {"deny": "all", "user": "guest"}),
                    f"{group}2.yaml": rules({"allow": "all"})}

        def keep_trying():
            while not done.is_set():
                outcomes.append(publishes(guest, "t"))
                with contextlib.closing(site[0].client()) as mover, \
                        contextlib.suppress(Closed, OSError, AssertionError):
                    if mover.connect(username="mover", password=b"right").code == 0:
                        outcomes.append(publishes(mover, "t"))
        site = self.prepare(USERS)
        site.start()
        self.apply(files("a"))
        guest, outcomes, done = site.connect("guest"), [], threading.Event()
        with concurrent.futures.ThreadPoolExecutor(1) as pool:
            trying = pool.submit(keep_trying)
            try:
                for group in "bababa":
                    self.apply(files(group), "--prune")
            finally:
                done.set()
            trying.result()
        self.assertEqual((set(outcomes), self.code("mover")), ({False}, 0))
