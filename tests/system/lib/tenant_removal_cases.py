"""Tombstones and marks of tenants: the cases that are the same for one node and for three."""

import itertools
import json
import re
import shlex

from lib import mqtt_wire as wire
from lib.connectors import ConnectorCase
from lib.console_http import ConsoleClient
from lib.nodes import MOVE_DEADLINE
from lib.tenants import USERS, TenantClients, add_users, create_tenant, told, user_line
from lib.users import ctl
from lib.wait import wait_until

DENIED = 0x87
USAGE, NOT_FOUND, CONFLICT = 2, 3, 6
_serial = itertools.count(1)


class RemovalCase(TenantClients, ConnectorCase):
    """Each test has the open tenant `self.name` with a user of that name. Outside, `backend` has a
    grant for all tenants, and `plain` has none."""

    @classmethod
    def setUpClass(cls):
        cls.options = {**USERS, "mqtt.delayed_publish": True, "console.listen": "127.0.0.1:0",
                       "console.rest": True, **cls.options}
        super().setUpClass()
        add_users(cls.nodes, None, "backend", "plain")
        told(cls.nodes[0], "acl", "put", "rules", given=json.dumps({"rules": [
            {"allow": ["all", "command"], "user": "backend", "cross_tenant": True},
            {"allow": ["all", "command"], "user": ["backend", "plain"]}]}))

    def setUp(self):
        super().setUp()
        self.name = f"r{next(_serial)}"
        self.prefix = f"tenants/{self.name}/"
        create_tenant(self.nodes, self.name, "--open")

    def told(self, *arguments, given=""):
        return told(self.nodes[0], *arguments, given=given)

    def read(self, *arguments):
        return json.loads(self.told("-o", "json", *arguments))

    def refused(self, code, text, *arguments):
        done = ctl(self.nodes[0], *arguments)
        self.assertEqual(done[0], code, done)
        self.assertIn(text, done[2])
        return done[2]

    def tombstones(self, node=None):
        return told(node or self.nodes[0], "-o", "name", "tenant", "list", "--removed").split()

    def await_tombstone(self, name):
        wait_until(lambda: all(name in self.tombstones(node) for node in self.nodes),
                   lambda: f"its tombstone: {ctl(self.nodes[0], 'tenant', 'show', name)}",
                   MOVE_DEADLINE)

    def remove(self, *flags):
        self.told("tenant", "remove", self.name, "--yes", *flags)
        self.await_tombstone(self.name)

    def leftovers(self):
        shown = self.read("tenant", "show", self.name, "--removed")
        return sorted((each["kind"], each["name"], int(each["messages"]))
                      for each in (shown.get("holdings") or {}).get("leftovers", []))

    def follow_advice(self, verb):
        """Runs the command with which the refusal of a reuse says to go on."""
        refusal = self.refused(CONFLICT, "is left", "tenant", "create", self.name, "--reuse")
        self.told(*shlex.split(re.search(f"`quoratectl ({verb}[^`]*)`", refusal)[1]), "--yes")

    def send(self, client, *topics):
        for topic in topics:
            self.assertLess(client.publish(topic, b"x", qos=1).code, 0x80)

    def apply(self, *tenants, flags=()):
        self.file("tenants.yaml", json.dumps({"tenants": tenants}))
        return ctl(self.nodes[0], "apply", "-f", self.folder, "--owner", self.name, "--prune",
                   *flags)


class TombstoneCases:
    def test_the_name_and_the_prefix_are_reserved_and_guarded(self):
        self.told("user", "remove", self.name)
        self.remove()
        self.refused(NOT_FOUND, "", "tenant", "show", self.name)
        self.assertNotIn(self.name, self.told("-o", "name", "tenant", "list").split())
        for words in ((self.name, "--prefix", "elsewhere"), ("heir", "--prefix", self.prefix),
                      ("heir", "--prefix", self.prefix + "below")):
            self.refused(CONFLICT, "--reuse", "tenant", "create", *words)
        plain = self.client("plain", node=1)
        self.assertEqual(plain.subscribe(self.prefix + "#", f"$tenant/{self.name}/#",
                                         f"$share/$tenant:{self.name}:g/x").codes, [DENIED] * 3)
        self.assertGreaterEqual(self.client("backend").publish(self.prefix + "x", qos=1).code, 0x80)
        self.assertEqual(self.attempt("plain", f"$tenant/{self.name}/pump").connack.code, 0x85)
        self.refused(USAGE, self.name, "user", "set-groups", "plain", f"$tenant:{self.name}")
        self.refused(NOT_FOUND, "", "queue", "create", "jobs", "jobs", "--tenant", self.name)
        self.told("tenant", "forget", self.name, "--dry-run")
        self.assertIn(self.name, self.tombstones())
        self.told("tenant", "create", f"heir-{self.name}", "--prefix", self.prefix, "--reuse")
        self.assertNotIn(self.name, self.tombstones())
        self.refused(NOT_FOUND, "", "tenant", "forget", f"heir-{self.name}", "--yes")

    def test_a_user_leaves_its_tenant_only_if_that_is_said(self):
        def put(groups):
            return ctl(self.nodes[0], "user", "put", given=user_line(self.name, groups))

        def apply(groups):
            self.file("all.users", user_line(self.name, groups))
            return ctl(self.nodes[0], "apply", "-f", self.folder, "--force")

        def tenant():
            return {each["name"]: each["tenant"] for each in self.read("user", "list")["users"]}[
                self.name]

        def check_refused(text, *answers):
            for code, _, err in answers:
                self.assertEqual((code, text in err), (USAGE, True), err)
        own = f"$tenant:{self.name}"
        for group in "$tenant:", "$tenant:,staff", "$tenant", "$login:", "$client=":
            check_refused("has no value", put(group), apply(group),
                          ctl(self.nodes[0], "user", "set-groups", self.name, group))
        check_refused(f"is in tenant {self.name}", apply(""), apply("staff"))
        check_refused("$no-tenant", apply(own + ",$no-tenant"))
        check_refused("set-groups", put("$no-tenant"))
        self.assertEqual(tenant(), self.name)
        self.assertEqual((apply("$no-tenant")[0], tenant()), (0, ""))
        self.assertEqual((apply(own)[0], tenant()), (0, self.name))
        self.told("user", "set-groups", self.name, "$no-tenant")
        self.assertEqual(tenant(), "")
        self.told("user", "set-groups", self.name, own)
        self.remove("--delete-data")
        check_refused(f"was removed from tenant {self.name}", put(""), apply(""),
                      ctl(self.nodes[0], "user", "generate", given=self.name),
                      ctl(self.nodes[0], "user", "put", self.name, "--no-password", "--dry-run"))
        self.assertEqual((put("$no-tenant")[0], tenant()), (0, ""))

    def test_neither_a_rule_nor_an_administrator_publishes_under_a_tombstone(self):
        self.put({"feed": {"from": ["feed"], "queue": {"bytes": "1MiB"},
                           "republish": {"topic": self.prefix + "cmd", "retain": True}}})
        self.await_state("feed")
        self.remove("--delete-data")
        self.send(self.client("plain"), "feed")
        wait_until(lambda: "tenant was removed" in self.told(
            "-o", "json", "connector", "dead-letters", "list", "feed"), "its dead letter")
        self.refused(USAGE, "tenant was removed", "topic", "publish", self.prefix + "x", "x")
        self.told("tenant", "create", self.name, "--reuse")

    def test_a_history_keeps_its_messages_guarded_until_it_is_purged(self):
        self.put({"all": {"from": ["tenants/#", "own/#"],
                          "history": {"age": "1h", "bytes": "1MiB", "readers": "anyone"}}})
        self.await_state("all")
        self.send(self.client(self.name), "secret")
        self.assertIn("history all", ctl(self.nodes[0], "tenant", "remove", self.name,
                                         "--delete-data", "--dry-run")[2])
        self.remove("--delete-data")
        self.assertIn(self.name, self.told("-o", "name", "user", "list", "--removed").split())
        self.send(self.client("plain"), "own/later")
        for user in "plain", "backend":
            reader = self.client(user, node=1)
            reader.subscribe("$history/all/earliest/#", qos=1)
            self.assertEqual(reader.message().topic, "own/later")
        self.refused(CONFLICT, "history all", "tenant", "forget", self.name, "--yes")
        self.follow_advice("history purge")
        self.told("tenant", "forget", self.name, "--yes")
        self.assertIn("own/later", self.told("history", "read", "all"))
        self.told("tenant", "create", self.name)

    def test_its_messages_are_taken_from_behind_those_of_others(self):
        self.told("queue", "create", self.name, f"+/+/{self.name}", "--cross-tenant")
        self.addCleanup(self.told, "queue", "delete", self.name, "--delete-data", "--yes")
        writer = self.client("plain")
        for _ in range(11):
            writer.send(b"".join(wire.publish(f"own/x/{self.name}", b"x", qos=1, packet_id=at + 1)
                                 for at in range(100)))
            self.assertEqual({writer.expect(wire.PUBACK).code for _ in range(100)}, {0})
        self.send(self.client(self.name), *[self.name] * 5)
        self.told("user", "remove", self.name)
        self.refused(CONFLICT, f"yet to read (group $share/{self.name}/", "tenant", "remove",
                     self.name, "--yes")
        self.assertIn("5 messages in the groups", self.told("tenant", "remove", self.name,
                                                            "--delete-data", "--dry-run"))
        self.remove("--delete-data")
        self.told("tenant", "create", self.name, "--reuse")
        self.assertEqual([int(each["queued"]) for each in self.read("queue", "declared")["queues"]
                          if each["name"] == self.name], [1100])

    def test_a_purge_takes_what_a_worker_gives_back_after_the_removal(self):
        share = f"$share/{self.name}/+/+/{self.name}"
        self.told("queue", "create", self.name, f"+/+/{self.name}", "--cross-tenant")
        self.addCleanup(self.told, "queue", "delete", self.name, "--delete-data", "--yes")
        worker = self.client("backend")
        worker.subscribe(share, qos=1)
        self.send(self.client(self.name), self.name)
        worker.next_publish()
        self.remove("--delete-data")
        self.refused(CONFLICT, "is left", "tenant", "forget", self.name, "--yes")
        worker.abort()
        wait_until(lambda: self.leftovers() == [("group", share, 1)], self.leftovers)
        self.assertIn("1 message", self.told("tenant", "purge", self.name, "--dry-run"))
        self.follow_advice("tenant purge")
        self.told("tenant", "forget", self.name, "--yes")

    def test_delayed_messages_to_it_and_its_dead_letters_are_deleted(self):
        self.put({"strict": {"from": [f"+/+/{self.name}"], "queue": {"bytes": "1MiB"},
                             "republish": {"topic": "out/${json:/key}"}}})
        self.await_state("strict")
        self.put({"letters": {"from": ["$dead-letter/#"],
                              "history": {"age": "1h", "bytes": "1MiB"}}})
        self.await_state("letters")
        self.told("queue", "create", self.name, f"+/+/{self.name}", "--cross-tenant",
                  "--max-deliveries", "1")
        self.addCleanup(self.told, "queue", "delete", self.name, "--delete-data", "--yes")
        backend, topics = self.client("backend"), (self.prefix + self.name, f"own/x/{self.name}")
        self.send(backend, *topics, *(f"$delayed/3600/{each}" for each in topics))
        backend.subscribe(f"$share/{self.name}/+/+/{self.name}", qos=1)
        jobs = [backend.next_publish() for _ in topics]
        self.assertEqual({each.topic for each in jobs}, set(topics))
        for job in jobs:
            backend.acknowledge(job, 0x80)
        backend.disconnect()

        def letters():
            queue, = self.read("queue", "declared")["queues"]
            kept = self.read("connector", "dead-letters", "list", "strict")["dead_letters"]
            return int(queue["dead_letters"]), len(kept)
        wait_until(lambda: letters() == (2, 2), lambda: f"all are dead letters: {letters()}")
        self.refused(CONFLICT, "1 delayed message, 2 dead letters", "tenant", "remove", self.name,
                     "--yes")
        self.remove("--delete-data")
        self.assertEqual(letters(), (1, 1))
        self.assertEqual([each["message"]["topic"] for each in self.read(
            "delayed", "list", "--topic", f"+/+/{self.name}")["messages"]], [topics[1]])
        self.assertEqual(self.leftovers(), [("history", "letters", 0)])

    def test_queues_wills_and_receipts_of_others_keep_it_from_being_reused(self):
        self.put({"paused": {"from": [self.prefix + "up"], "queue": {"bytes": "1MiB"},
                             "republish": {"topic": "out"}}})
        self.await_state("paused")
        self.told("connector", "pause", "paused")
        reader = self.durable("backend", "it's-a-reader")
        reader.subscribe("tenants/+/up", qos=1)
        reader.disconnect()
        self.send(self.client(self.name), "up", "up")
        self.durable("backend", "mortal", node=1, will={
            "topic": self.prefix + "valve", "payload": b"open",
            "props": {"will_delay": 3600}}).abort()
        self.durable("plain", "target").disconnect()
        self.assertEqual(self.client("backend").publish("$command/stop", qos=1, props={
            "user_property": [("quorate-target", "target"),
                              ("quorate-receipt-topic", self.prefix + "done")]}).code, 0)
        self.remove("--delete-data")
        self.assertEqual(self.leftovers(), [("connector", "paused", 2), ("receipt", "target", 1),
                                            ("session", "it's-a-reader", 2), ("will", "mortal", 1)])
        self.told("connector", "resume", "paused")
        for verb in "queue purge", "queue purge", "session delete":
            self.follow_advice(verb)
        wait_until(lambda: ctl(self.nodes[0], "tenant", "create", self.name, "--reuse",
                               "--open")[0] == 0, self.leftovers)
        add_users(self.nodes, self.name, self.name)
        heir = self.client(self.name)
        heir.subscribe("#", qos=1)
        heir.publish("end", b"the end", qos=1)
        self.assertEqual(heir.until(b"the end"), [])

    def test_apply_leaves_a_tombstone_and_reuses_it_only_when_told(self):
        kept, pruned = {"name": f"kept-{self.name}"}, {"name": f"pruned-{self.name}"}
        self.assertEqual(self.apply(kept, pruned)[0], 0)
        self.assertEqual(self.apply(kept)[0], 0)
        self.await_tombstone(pruned["name"])
        self.assertEqual(self.apply(kept)[1], "no changes\n")
        self.assertIn("--reuse", self.apply(kept, pruned)[2])
        self.assertEqual(self.apply(kept, pruned, flags=["--reuse"])[0], 0)
        self.assertEqual(self.read("tenant", "show", pruned["name"])["tenant"]["owner"], self.name)
        self.assertNotIn(pruned["name"], self.tombstones())

    def test_the_rest_api_lists_purges_and_forgets(self):
        token = self.read("token", "issue", self.name, "--role", "admin")["token"]
        http = ConsoleClient(self.nodes[0].console_port)

        def rest(verb, path, body=None):
            return http.request(verb, "/v1/tenants" + path, body,
                                {"Authorization": f"Bearer {token}", "Origin": None})
        wait_until(lambda: rest("GET", "").status == 200, "the token counts")
        own = "/" + self.name
        self.assertEqual(rest("PUT", own, {"open": False}).body["tenant"]["access"], "closed")
        self.assertEqual(rest("DELETE", own + "?delete_data").status, 200)
        self.await_tombstone(self.name)
        self.assertIn(self.name, [each["name"] for each in rest("GET", "?removed").body["items"]])
        self.assertEqual([rest(*each).status for each in (
            ("GET", own), ("GET", own + "?removed"), ("POST", "", {"name": self.name}),
            ("POST", own + "/purge", {}), ("DELETE", own + "/tombstone"),
            ("GET", own + "?removed"), ("POST", "", {"name": self.name}))],
                         [404, 200, 409, 200, 204, 404, 201])


class MarkCases:
    def access(self, name):
        return self.read("tenant", "show", name)["tenant"]["access"]

    def test_a_new_tenant_is_closed_and_says_what_it_needs(self):
        name = f"new-{self.name}"
        hint = ctl(self.nodes[0], "tenant", "create", name)[2]
        self.assertIn(f"tenant set {name} --open", hint)
        self.assertNotIn("*", hint)
        self.assertEqual(ctl(self.nodes[0], "tenant", "create", name + "b", "--open")[2], "")
        self.assertRegex(self.told("tenant", "list", "--search", name), r"closed\n.*open\n$")
        add_users(self.nodes, name, name)
        self.assertEqual(self.client(name).publish("x", qos=1).code, DENIED)
        self.told("tenant", "set", name, "--open")
        self.told("tenant", "set", name, "--max-sessions", "9")
        self.send(self.client(name, node=1), "x")
        self.assertIn("can do nothing", ctl(self.nodes[0], "tenant", "set", name, "--closed")[2])
        self.assertEqual(self.client(name, node=1).publish("x", qos=1).code, DENIED)
        self.refused(USAGE, "not both", "tenant", "set", name, "--open", "--closed")

    def test_a_file_without_the_key_keeps_the_mark_and_says_so(self):
        entry, fresh = {"name": self.name, "max_sessions": 5}, {"name": f"new-{self.name}"}
        self.assertIn("stays open", self.apply(entry, fresh)[2])
        self.assertEqual([self.access(each["name"]) for each in (entry, fresh)], ["open", "closed"])
        self.assertEqual(self.apply({**entry, "open": True}, fresh)[1:], ("no changes\n", ""))
        closed = {**entry, "open": False}
        self.assertIn("- open: true", self.apply(closed, fresh, flags=["--dry-run"])[1])
        self.assertEqual(self.apply(closed, fresh)[0], 0)
        self.assertEqual(self.access(self.name), "closed")
        self.told("tenant", "set", self.name, "--open")
        self.assertIn("another command has changed", self.apply(closed, fresh)[2])

    def test_a_placeholder_in_a_prefix_is_refused(self):
        for prefix in "site/${username}", "site/%u", "%c/x":
            self.refused(USAGE, "placeholder", "tenant", "create", "new", "--prefix", prefix)
            self.assertIn("placeholder", self.apply({"name": "new", "prefix": prefix})[2])
