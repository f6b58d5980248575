"""The wall between tenants at the match: the cases that are the same for one node and for three."""

import itertools
import json
import pathlib
import tempfile

from lib.connectors import ConnectorCase
from lib.tenants import USERS, TenantClients, add_users, create_tenant, told
from lib.users import ctl
from lib.wait import wait_until

OVER_QUOTA, USAGE, NOT_FOUND, CONFLICT = 0x97, 2, 3, 6
_serial = itertools.count(1)


class WallCase(TenantClients, ConnectorCase):
    """The tenants `acme` and `bolt` have a user each. `backend` has the grants that a test gives
    it, and `plain` none. `self.all` matches the test's topic in every tenant, and
    `self.outside` is one that it matches outside them."""

    @classmethod
    def setUpClass(cls):
        cls.options = {**USERS, "mqtt.delayed_publish": True, "mqtt.queue_qos0": True,
                       "events.clients": True, "mqtt.queue_rules": "queues.yaml", **cls.options}
        super().setUpClass()
        for name in "acme", "bolt":
            create_tenant(cls.nodes, name)
        add_users(cls.nodes, None, "backend", "plain", "strict")

    @classmethod
    def prepare(cls, node):
        node.write_file("queues.yaml", json.dumps(
            {"rules": [{"user": "strict", "max_queued_messages": 2, "queue_full": "reject"}]}))

    def setUp(self):
        super().setUp()
        self.name = f"n{next(_serial)}"
        self.all, self.outside = f"+/+/{self.name}", f"own/x/{self.name}"
        self.share = f"$share/{self.name}/{self.all}"
        self.grant(None)

    def told(self, *arguments, given=""):
        return told(self.nodes[0], *arguments, given=given)

    def read(self, *arguments):
        return json.loads(self.told("-o", "json", *arguments))

    def grant(self, tenants):
        rules = [{"allow": "all", "tenant": ["acme", "bolt"]},
                 {"allow": "all", "user": ["backend", "plain", "strict"]}]
        if tenants:
            rules.insert(0, {"allow": "all", "user": "backend", "cross_tenant": tenants})
        self.told("acl", "put", "rules", given=json.dumps({"rules": rules}))

    def subscriber(self, user, *filters, durable=True, client_id="", node=-1, qos=1):
        connect = self.durable if durable else self.client
        client = connect(user, client_id or f"{user}-{self.name}", node=node)
        self.assertEqual(client.subscribe(*filters, qos=qos).codes, [qos] * len(filters))
        return client

    def leave(self, client, user):
        client.disconnect()
        wait_until(lambda: not self.read("session", "show", f"{user}-{self.name}")["node"],
                   "the session is offline")

    def send(self, user, *payloads, qos=1):
        """Each message is accepted."""
        writer = self.client(user)
        for payload in payloads:
            topic = self.name if user in ("acme", "bolt") else self.outside
            self.assertLess(writer.publish(topic, payload.encode(), qos=qos).code, 0x80)

    def queued(self, user):
        return int(self.read("session", "show", f"{user}-{self.name}")["queued"])

    def before_end(self, client):
        self.send("plain", "end")
        return [each.payload.decode() for each in client.until(b"end")]

    def queue(self):
        return next(each for each in self.read("queue", "declared")["queues"]
                    if each["name"] == self.name)

    def denied(self):
        return sum(node.metric("quorate_publish_dropped_total", reason="denied")
                   for node in self.nodes)


class WallCases:
    def test_a_session_without_a_grant_stores_nothing_on_any_path(self):
        self.put({"echo": {"from": [f"tenants/+/up-{self.name}"], "queue": {"bytes": "1MiB"},
                           "republish": {"topic": "tenants/${tenant}/" + self.name}}})
        self.await_state("echo")
        self.grant("*")
        denied = self.denied()
        device = self.durable("acme", self.name, will={"topic": self.name, "payload": b"will",
                                                       "qos": 1})
        device.publish(self.name, b"retained", qos=1, retain=True)
        filters = self.all, "$tenant/+/$events/client/+"
        self.leave(self.subscriber("plain", *filters), "plain")
        backend = self.subscriber("backend", *filters)
        for qos in range(3):
            device.publish(self.name, f"qos{qos}", qos=qos)
        device.publish(f"$delayed/1/{self.name}", b"delayed", qos=1)
        device.publish(f"up-{self.name}", b"output", qos=1)
        device.abort()
        awaited = {b"retained", b"qos0", b"qos1", b"qos2", b"delayed", b"output", b"will", b"event"}
        while awaited:
            got = backend.message()
            awaited.discard(b"event" if got.topic.endswith(f"client/{self.name}") else got.payload)
        self.send("plain", "own")
        self.assertEqual(self.queued("plain"), 1)
        self.assertEqual(self.before_end(self.durable("plain", f"plain-{self.name}")), ["own"])
        self.assertEqual(self.denied(), denied)
        for user in "plain", "backend":
            self.told("session", "delete", f"{user}-{self.name}", "--yes")

    def test_a_dead_letter_belongs_to_the_tenant_of_its_original(self):
        letters, history = f"$dead-letter/{self.name}", f"h{self.name}"
        self.put({self.name: {"from": [self.all], "queue": {"bytes": "1MiB"},
                              "republish": {"topic": "out/${json:/key}"}},
                  history: {"from": [letters], "history": {"age": "1h", "bytes": "1MiB"}}})
        self.await_state(self.name)
        self.grant("acme")
        self.assertIn("--cross-tenant", ctl(self.nodes[0], "queue", "create", self.name, letters,
                                            "--max-messages", "2")[2])
        self.leave(self.subscriber("plain", letters), "plain")
        backend = self.subscriber("backend", letters)
        self.send("acme", *"1234")
        self.send("plain", "own")
        self.assertCountEqual([each.payload.decode() for each in backend.messages(5)],
                              [*"1234", "own"])
        wait_until(lambda: self.queue()["queued"] and self.queued("plain"), "the letter is stored")
        self.assertEqual((self.queue()["queued"], self.queued("plain")), (1, 1))
        wait_until(lambda: self.told("history", "read", history).count(letters) == 5, "the records")
        self.told("history", "replay", history, "--to", f"plain-{self.name}", "--yes")
        self.assertEqual(self.queued("plain"), 2)
        self.told("history", "replay", history, "--to", f"backend-{self.name}", "--yes")
        self.assertEqual(len(backend.messages(5)), 5)

    def test_a_forged_original_topic_costs_no_reader_that_may_have_the_message(self):
        denied = self.denied()
        self.grant("acme")
        backend, own = self.subscriber("backend", self.all), self.subscriber("acme", self.name)
        self.leave(self.subscriber("plain", self.all), "plain")
        for user, topic, original in (("acme", self.name, "of/nobody"),
                                      ("acme", self.name, "tenants/bolt/x"),
                                      ("plain", self.outside, "tenants/bolt/#")):
            self.client(user).publish(topic, user.encode(), qos=1,
                                      props={"user_property": [("quorate-topic", original)]})
        self.assertCountEqual([each.payload for each in backend.messages(2)], [b"acme", b"plain"])
        self.assertEqual([each.payload for each in own.messages(2)], [b"acme"] * 2)
        self.assertEqual(self.queued("plain"), 1)
        wait_until(lambda: self.denied() == denied + 1, "the back end's denial is counted")

    def test_no_tenant_is_created_around_a_queue_that_would_then_store_nothing(self):
        def refused(*arguments):
            code, _, errors = ctl(self.nodes[0], *arguments)
            return code != 0 and "would store nothing" in errors

        def apply(**more):
            queues = [{"name": self.name, "filter": inside, **more}]
            (folder / "queues.yaml").write_text(json.dumps({"queues": queues}))
            return "apply", "-f", str(folder)

        inside = f"tenants/{self.name}/#"
        folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        (folder / "tenants.yaml").write_text(json.dumps({"tenants": [{"name": self.name}]}))
        self.assertTrue(refused(*apply(), "--dry-run"))
        self.assertTrue(refused(*apply()))
        self.told("queue", "create", self.name, inside)
        self.assertTrue(refused("tenant", "create", self.name))
        self.assertTrue(refused(*apply()))
        self.assertTrue(refused("apply", "-f", str(folder / "tenants.yaml")))
        self.told(*apply(cross_tenant=True))
        self.assertTrue(self.queue()["stores_tenants"])

    def test_a_new_tenant_names_a_queue_that_will_skip_it(self):
        self.told("queue", "create", self.name, f"tenants/+/{self.name}")
        code, _, errors = ctl(self.nodes[0], "tenant", "create", self.name)
        self.assertEqual(code, 0, errors)
        self.assertRegex(errors, f"matches topics of tenant {self.name}, .* --cross-tenant")

    def test_a_grant_for_a_removed_tenant_does_not_count_for_the_next_of_its_name(self):
        create_tenant(self.nodes, self.name)
        self.grant(self.name)
        self.leave(self.subscriber("backend", self.all), "backend")
        stays = self.subscriber("backend", self.all, client_id=f"stays-{self.name}")
        self.told("tenant", "remove", self.name, "--delete-data", "--yes")
        for verb in ("create", self.name, "--reuse"), ("forget", self.name, "--yes"):
            code, _, errors = ctl(self.nodes[0], "tenant", *verb)
            self.assertEqual(code, CONFLICT, errors)
            self.assertIn(f"`quoratectl session delete 'backend-{self.name}'`", errors)
            self.assertNotIn("stays-", errors)
        self.told("session", "delete", f"backend-{self.name}", "--yes")
        self.told("tenant", "create", self.name, "--reuse")
        stays.disconnect()

    def test_full_queues_without_a_grant_refuse_no_tenant(self):
        self.assertIn("--cross-tenant", ctl(self.nodes[0], "queue", "create", self.name, self.all,
                                            "--max-messages", "2")[2])
        self.leave(self.subscriber("strict", self.all), "strict")
        self.send("acme", "1", "2", "3")
        self.assertEqual((self.queue()["queued"], self.queued("strict")), (0, 0))
        # Full queues hold back the outbox of a durable publisher of QoS 2.
        own = self.durable("plain", f"plain-{self.name}")
        wait_until(lambda: own.publish(self.outside, b"x", qos=2).code == OVER_QUOTA, "it is held")
        for at in range(12):
            device = self.durable("acme", f"{self.name}-{at}", node=at)
            self.assertLess(device.publish(self.name, b"x", qos=2).code, 0x80)
        self.send("bolt", "4")

    def test_a_grant_follows_the_rules_and_is_for_its_tenants_alone(self):
        backend = self.subscriber("backend", self.all)
        self.grant("acme")
        self.send("acme", "at once")
        self.assertEqual(self.before_end(backend), ["at once"])
        self.leave(backend, "backend")
        before = self.queued("backend")
        self.send("bolt", "foreign")
        self.send("acme", "kept")
        self.assertEqual(self.queued("backend"), before + 1)
        self.grant(["acme", "bolt"])
        backend = self.durable("backend", f"backend-{self.name}")
        backend.until(b"kept")
        wait_until(lambda: "session_grant_late" in self.nodes[0].output(), "it is logged")
        wait_until(lambda: self.send("bolt", "resumed") or self.before_end(backend), "it is stored")

    def test_a_mistake_in_the_rules_loses_nothing(self):
        self.grant("*")
        self.leave(self.subscriber("backend", self.all), "backend")
        self.send("acme", "backlog")
        self.grant(None)
        backend = self.subscriber("backend", self.all)
        self.send("acme", "meanwhile")
        self.assertEqual(self.before_end(backend), [])
        self.grant("*")
        self.assertEqual([each.payload for each in backend.messages(2)], [b"backlog", b"meanwhile"])

    def test_a_group_gives_a_tenants_messages_only_to_members_with_its_grant(self):
        for durable in False, True:
            with self.subTest(durable=durable):
                self.grant(None)
                denied, share = self.denied(), f"$share/g{durable}/{self.all}"
                plain, backend = (self.subscriber(user, share, durable=durable, node=at)
                                  for at, user in enumerate(("plain", "backend")))
                self.send("acme", "nobody's")
                self.grant("acme")
                self.send("bolt", "foreign")
                self.send("acme", *"123456")
                self.assertEqual([each.payload.decode() for each in backend.messages(6)],
                                 list("123456"))
                writer = self.client("acme")
                for _ in range(4):
                    writer.publish(self.name, b"live")
                self.assertEqual({each.payload for each in backend.messages(4)}, {b"live"})
                self.assertEqual(self.denied(), denied)
                for member in plain, backend:
                    member.unsubscribe(share)
                    member.disconnect()

    def test_a_declared_queue_stores_tenants_by_its_definition_and_says_when_it_does_not(self):
        self.grant("*")
        code, _, errors = ctl(self.nodes[0], "queue", "create", self.name, "tenants/acme/#")
        self.assertEqual((code, "would store nothing" in errors), (USAGE, True))
        self.told("queue", "create", self.name, self.all)
        worker = self.subscriber("backend", self.share, durable=False)
        self.send("acme", "passed over")
        self.assertEqual(self.before_end(worker), [])
        self.assertEqual(self.queue()["passed_over"], 1)
        self.assertIn("--cross-tenant", ctl(self.nodes[0], "queue", "declared")[2])
        wait_until(lambda: any("queue_lacks_grant" in node.output() for node in self.nodes),
                   "the warning")
        wanted = {"queues": [{"name": self.name, "filter": self.all, "cross_tenant": True}]}
        self.told("apply", "-f", self.file("queues.yaml", json.dumps(wanted)))
        wait_until(lambda: self.queue()["ready"], "the queue has its grant")
        self.assertEqual((self.queue()["stores_tenants"], self.queue()["passed_over"]), (True, 0))
        self.send("acme", "stored")
        self.assertEqual(worker.message().payload, b"stored")
        self.told("queue", "set", self.name, "--no-cross-tenant")
        self.send("acme", "as asked")
        self.assertEqual((self.before_end(worker), self.queue()["passed_over"]), ([], 0))

    def test_a_purge_takes_the_backlog_of_a_declared_queue_or_a_group(self):
        self.told("queue", "create", self.name, self.all, "--cross-tenant")
        group = f"$share/other/{self.all}"
        self.leave(self.subscriber("plain", group), "plain")
        self.send("acme", "1", "2")
        self.send("plain", "3")
        for share, count in (self.share, 3), (group, 1):
            self.assertEqual([self.read("queue", "purge", "--shared", share, flag)["removed"]
                              for flag in ("--dry-run", "--yes", "--yes")], [count, count, 0])
        self.assertEqual([ctl(self.nodes[0], "queue", "purge", "--shared", name, "--yes")[0]
                          for name in ("$share/absent/x", "x")], [NOT_FOUND, USAGE])
