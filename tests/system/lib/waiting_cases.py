"""Declared queues, commands and delayed messages: the cases for one node and for three."""

import base64
import concurrent.futures
import http.client
import itertools
import json
import os
import time

from lib import mqtt_wire as wire
from lib.connectors import ConnectorCase
from lib.console_http import ConsoleClient
from lib.go_auth import DURABLE, log_in
from lib.ports import free_port
from lib.publish_cases import GrpcClient, basic, needs_grpc
from lib.shards import named_for, shard_of
from lib.tenants import PASSWORD, USERS, TenantClients, add_users, create_tenant, told
from lib.users import ctl
from lib.wait import DEADLINE, wait_until

INVALID_TOPIC, DENIED, OVER_QUOTA, REFUSED = 0x90, 0x87, 0x97, 0x83
USAGE, NOT_FOUND, CONFLICT = 2, 3, 6
DROPPED = "quorate_publish_dropped_total"
RULES = [{"deny": "subscribe", "topic": "secret/#"},
         {"deny": "publish", "topic": "closed/#"},
         {"allow": "command", "user": "backend"},
         {"allow": "command", "user": "narrow", "topic": "pumps/#", "target": "pump-*"},
         {"allow": "all"}]
_serial = itertools.count(1)


class WaitingCase(TenantClients, ConnectorCase):
    """The user `backend` may send commands. `name` is unique to the test."""

    @classmethod
    def setUpClass(cls):
        cls.options = {**USERS, "mqtt.delayed_publish": True, "mqtt.content_rules": "content.yaml",
                       "console.listen": "127.0.0.1:0", "console.rest": True, **cls.options}
        super().setUpClass()
        if not cls.own:
            cls.populate(cls.nodes)

    @classmethod
    def prepare(cls, node):
        node.options = dict(node.options)
        node.options["listeners"] = node.listeners()
        for scheme in "http", "grpc":
            node.ports[scheme] = free_port()
            node.options["listeners"].append({"url": f"{scheme}://127.0.0.1:{node.ports[scheme]}"})
        with open(os.path.join(node.home, "content.yaml"), "w", encoding="utf-8") as out:
            json.dump({"rules": [{"topic": "json/#", "json": True}]}, out)

    @staticmethod
    def populate(nodes):
        add_users(nodes, None, "backend", "narrow", "plain")
        told(nodes[0], "acl", "put", "rules", given=json.dumps({"rules": RULES}))

    def setUp(self):
        super().setUp()
        if self.own:
            self.populate(self.nodes)
        self.name = f"n{next(_serial)}"
        self.share = f"$share/{self.name}/{self.name}/#"

    def told(self, *arguments, given=""):
        return told(self.healthy()[0], *arguments, given=given)

    def read(self, *arguments):
        return json.loads(self.told("-o", "json", *arguments))

    def refused(self, code, text, *arguments, given=""):
        done = ctl(self.nodes[0], *arguments, given=given)
        self.assertEqual(done[0], code, done)
        self.assertIn(text, done[2])

    def put_acl(self, *first):
        """These rules come before the usual ones until the test ends."""
        self.told("acl", "put", "rules", given=json.dumps({"rules": [*first, *RULES]}))
        self.addCleanup(self.told, "acl", "put", "rules", given=json.dumps({"rules": RULES}))

    def total(self, metric, **labels):
        return sum(node.metric(metric, **labels) for node in self.healthy())

    def expect_growth(self, metric, **labels):
        """Returns a function that waits until the counter has grown by so much. It may still
        lack what an earlier test has added."""
        before = self.total(metric, **labels)
        return lambda amount: wait_until(
            lambda: self.total(metric, **labels) >= before + amount,
            lambda: f"{metric} {labels} is {before} + {amount}: {self.total(metric, **labels)}")

    def listener(self, *filters, user=None, node=-1, qos=1, **options):
        client = self.client(user, node=node, **options)
        self.assertEqual(client.subscribe(*filters, qos=qos).codes, [qos] * len(filters))
        return client

    def post(self, user="backend", node=0, **message):
        """(status, body) of the publish API."""
        connection = http.client.HTTPConnection("127.0.0.1", self.nodes[node].ports["http"],
                                                timeout=2 * DEADLINE)
        try:
            connection.request("POST", "/v1/publish", json.dumps(message), {
                "Content-Type": "application/json",
                "Authorization": basic(user, PASSWORD.decode())})
            response = connection.getresponse()
            return response.status, json.loads(response.read())
        finally:
            connection.close()

    def rest(self):
        """A function that calls the REST API as an administrator."""
        token = self.read("token", "issue", self.name, "--role", "admin")["token"]
        console = ConsoleClient(self.nodes[0].console_port)

        def call(verb, path, body=None):
            return console.request(verb, "/v1/" + path, body,
                                   {"Authorization": f"Bearer {token}", "Origin": None})
        wait_until(lambda: call("GET", "commands").status == 200, "the token is valid")
        return call

    # Declared queues.

    def create(self, *flags):
        self.told("queue", "create", self.name, f"{self.name}/#", *flags)

    def queue(self, *flags):
        listed = self.read("queue", "declared", *flags)["queues"]
        return next((each for each in listed if each["name"] == self.name), None)

    def await_queue(self, *flags, **figures):
        wait_until(lambda: all(self.queue(*flags)[key] == value for key, value in figures.items()),
                   lambda: f"{figures}: {self.queue(*flags)}")

    def feed(self, *payloads, topic="job", user=None, qos=1, node=0):
        writer = self.client(user, node=node)
        codes = [writer.publish(f"{self.name}/{topic}", each, qos=qos).code for each in payloads]
        writer.disconnect()
        return codes

    @staticmethod
    def texts(packets):
        return [each.payload.decode() for each in packets]

    # Commands.

    def command(self, target, **more):
        return self.post(**{"topic": "pumps/stop", "payload": "now", "target": target,
                            "receipt_topic": f"{self.name}/receipts", **more})

    def receipts(self):
        return self.listener(f"{self.name}/receipts", qos=2)

    @staticmethod
    def outcome(receipts):
        told_of = json.loads(receipts.message().payload)
        return " ".join(told_of[key] for key in ("outcome", "reason") if key in told_of)

    # Delayed messages.

    def delayed(self, *flags):
        return self.read("delayed", "list", "--topic", f"{self.name}/#", *flags)["messages"]


class QueueCases:
    def test_a_queue_keeps_messages_before_between_and_after_its_workers(self):
        self.create()
        self.assertEqual(self.feed("1", "2", "3"), [0] * 3)
        self.await_queue(queued=3, members=0, ready=True)
        self.assertNotIn(":dead", self.told("topic", "explain", f"{self.name}/job"))
        first = self.listener(self.share, props={"receive_maximum": 1})
        self.assertEqual(first.message().payload, b"1")
        self.assertEqual(first.next_publish().payload, b"2")
        first.abort()
        self.await_queue(queued=2, members=0)
        self.feed("4", qos=2)
        wait_until(lambda: self.total("quorate_declared_queue_messages", queue=self.name,
                                      state="waiting") == 3, "the metric has the backlog")
        self.assertEqual(sorted(self.texts(self.listener(self.share, node=1).messages(3))),
                         ["2", "3", "4"])
        self.await_queue(queued=0)

    def test_a_member_with_qos_0_is_refused(self):
        self.create()
        self.assertEqual(self.client(None).subscribe(self.share, qos=0).codes, [REFUSED])
        self.assertEqual(self.client(None, version=4).subscribe(self.share, qos=0).codes, [0x80])
        self.assertEqual(self.client(None).subscribe(f"$share/other/{self.name}/#").codes, [0])

    def test_an_existing_group_keeps_its_members_and_backlog(self):
        member = self.durable(None, self.name)
        member.subscribe(self.share, qos=1)
        member.disconnect()
        self.feed("before")
        self.create()
        self.feed("after")
        self.told("session", "delete", self.name, "--yes")
        self.assertEqual(sorted(self.texts(self.listener(self.share).messages(2))),
                         ["after", "before"])

    def test_each_policy_applies_at_the_limit(self):
        self.create("--max-messages", "2", "--full", "reject")
        self.assertEqual(self.feed("1", "2", "3"), [0, 0, OVER_QUOTA])
        counted = self.expect_growth(DROPPED, reason="queue_messages")
        self.told("queue", "set", self.name, "--full", "drop_oldest")
        self.assertEqual(self.feed("4"), [0])
        self.told("queue", "set", self.name, "--full", "drop_newest")
        self.assertEqual(self.feed("5"), [0])
        counted(2)
        self.assertEqual(self.texts(self.listener(self.share).messages(2)), ["2", "4"])

    def test_a_message_is_dropped_and_counted_at_the_age_of_its_queue(self):
        self.create("--max-age", "1s")
        counted = self.expect_growth(DROPPED, reason="expired")
        self.feed("old")
        counted(1)
        self.await_queue(queued=0)

    def die_of_poison(self, connect, times):
        """Each worker acknowledges all until the job `poison`. Returns the finished jobs."""
        done = []
        for _ in range(times):
            worker = connect()
            while (packet := worker.next_publish()).payload != b"poison":
                worker.acknowledge(packet)
                done.append(packet.payload.decode())
            worker.ping()
            worker.abort()
        return done

    def check_dead_letter(self, connect):
        self.create("--max-deliveries", "3", "--retry-delay", "50ms", "--prefetch", "1")
        counted = self.expect_growth("quorate_declared_queue_dead_letters_total")
        self.feed("poison", "1", "2")
        done = self.die_of_poison(connect, 3)
        self.await_queue(dead_letters=1)
        counted(1)
        worker = connect()
        self.feed("end")
        self.assertEqual(sorted({*done, *self.texts(worker.until("end"))}), ["1", "2"])
        self.assertIn("poison", self.told("queue", "peek", "--shared",
                                          self.queue()["dead_letter_group"]))
        self.told("queue", "redrive", self.name)
        self.assertEqual(worker.message().payload, b"poison")
        self.await_queue(dead_letters=0, queued=0)

    def test_a_job_that_kills_clean_workers_becomes_a_dead_letter(self):
        nodes = itertools.count()
        self.check_dead_letter(lambda: self.listener(self.share, node=next(nodes)))

    def test_a_job_that_kills_a_durable_worker_becomes_a_dead_letter(self):
        def connect():
            worker = self.durable(None, self.name)
            worker.subscribe(self.share, qos=1)
            return worker
        self.check_dead_letter(connect)

    def test_dead_letters_can_be_read_and_purged(self):
        self.create("--max-deliveries", "1")
        for _ in range(2):
            self.feed("poison")
            self.die_of_poison(lambda: self.listener(self.share), 1)
        self.await_queue(dead_letters=2, queued=0)
        reader = self.listener(f"$share/{self.name}:dead/{self.name}/#",
                               props={"receive_maximum": 1})
        self.assertEqual(reader.message().topic, f"{self.name}/job")
        reader.next_publish()
        reader.disconnect()
        self.await_queue(dead_letters=1)
        self.refused(CONFLICT, "--delete-data", "queue", "delete", self.name, "--yes")
        counted = self.expect_growth(DROPPED, reason="purged")
        self.told("queue", "purge-dead", self.name, "--yes")
        counted(1)
        self.told("queue", "delete", self.name, "--yes")

    def test_a_deletion_needs_a_flag_while_messages_wait(self):
        self.create()
        self.feed("1", "2")
        self.refused(CONFLICT, "--delete-data", "queue", "delete", self.name, "--yes")
        self.told("queue", "delete", self.name, "--delete-data", "--dry-run")
        self.await_queue(queued=2)
        counted = self.expect_growth(DROPPED, reason="purged")
        self.told("queue", "delete", self.name, "--delete-data", "--yes")
        counted(2)
        self.assertIsNone(self.queue())
        wait_until(lambda: self.feed("lost") == [0x10], "the route is gone")
        self.create()
        self.feed("new")
        self.assertEqual(self.listener(self.share).message().payload, b"new")

    def test_the_forms_of_emqx_join_a_queue_that_has_the_flag(self):
        name, own = self.name, f"{self.name}/#"
        old = self.listener(f"$queue/{name}")
        self.refused(CONFLICT, f"$queue/{name}", "queue", "create", name, own, "--emqx")
        old.disconnect()
        wait_until(lambda: ctl(self.nodes[0], "queue", "create", name, own, "--emqx")[0] == 0,
                   "the group of the old meaning has ended")
        other = self.listener(f"$queue/{name}/job")
        for form in f"$queue/{name}", f"$queue/{name}/{own}":
            self.feed(form)
            worker = self.listener(form)
            self.assertEqual(worker.message().payload.decode(), form)
            self.assertEqual(other.message().payload.decode(), form)
            self.await_queue(members=1, queued=0)
            self.assertEqual(worker.unsubscribe(form).codes, [0])
            self.await_queue(members=0)
        self.put_acl({"deny": "subscribe", "user": "plain", "topic": own})
        for form in f"$queue/{name}", f"$queue/{name}/{own}", self.share:
            self.assertEqual(self.client("plain").subscribe(form, qos=1).codes, [DENIED], form)

    def test_a_tenants_queue_has_its_own_names_and_ends_with_the_tenant(self):
        create_tenant(self.nodes, self.name, "--open")
        self.create("--tenant", self.name, "--emqx")
        self.feed("outside")
        self.feed("inside", "again", user=self.name)
        self.await_queue("--tenant", self.name, queued=2, filter=f"{self.name}/#")
        stranger = self.listener(self.share)
        worker = self.listener(f"$queue/{self.name}", user=self.name, props={"receive_maximum": 1})
        got = worker.next_publish()
        self.assertEqual((got.topic, got.payload), (f"{self.name}/job", b"inside"))
        self.feed("end")
        self.assertEqual(stranger.until("end"), [])
        self.client(self.name).publish(f"$delayed/3600/{self.name}/late", qos=1)
        self.told("tenant", "remove", self.name, "--delete-data", "--yes")
        wait_until(lambda: ctl(self.nodes[0], "tenant", "show", self.name)[0] == NOT_FOUND,
                   lambda: f"the tenant is gone: {self.told('tenant', 'list')}", 60)
        self.assertIsNone(self.queue())
        self.assertNotIn(self.name, self.told("delayed", "list"))

    def test_bad_definitions_are_refused_with_their_cause(self):
        self.create()
        for code, cause, *words in (
                (CONFLICT, "exists", "create", self.name, "other/#"),
                (USAGE, "name", "create", "a/b", "x"), (USAGE, "name", "create", "a:dead", "x"),
                (USAGE, "filter", "create", "a", "x/#/y"),
                (USAGE, "filter", "create", "a", "$share/a/x"),
                (USAGE, "--max-age", "create", "a", "x", "--max-age", "soon"),
                (USAGE, "1000", "create", "a", "x", "--max-deliveries", "1001"),
                (NOT_FOUND, "tenant", "create", "a", "x", "--tenant", "absent"),
                (NOT_FOUND, "queue", "set", "absent", "--max-age", "1h"),
                (NOT_FOUND, "queue", "delete", "absent", "--yes")):
            self.refused(code, cause, "queue", *words)

    def test_apply_creates_changes_and_prunes_queues(self):
        def apply(*queues):
            return ("apply", "-f", self.file("state.yaml", json.dumps({"queues": queues})),
                    "--owner", self.name, "--prune")
        wanted = {"name": self.name, "filter": f"{self.name}/#", "max_age": "1h"}
        self.told(*apply(wanted))
        self.feed("kept")
        self.told(*apply({**wanted, "max_deliveries": 4}))
        shown = self.queue()
        self.assertEqual((shown["owner"], shown["queued"], shown["settings"]["max_age_seconds"],
                          shown["settings"]["max_deliveries"]), (self.name, 1, 3600, 4))
        self.refused(CONFLICT, "filter", *apply({**wanted, "filter": "other/#"}))
        other = {"name": f"{self.name}b", "filter": "unused"}
        self.refused(CONFLICT, "--delete-data", *apply(other))
        self.told(*apply(other), "--delete-data")
        self.assertIsNone(self.queue())

    def test_the_rest_api_manages_queues(self):
        rest, path = self.rest(), f"declared-queues/{self.name}"
        body = {"name": self.name, "filter": f"{self.name}/#"}
        self.assertEqual([rest("POST", "declared-queues", body).status for _ in "12"], [201, 409])
        self.feed("1")
        self.assertEqual(rest("PUT", path, {"settings": {"max_deliveries": 2}}).status, 200)
        self.assertEqual(rest("GET", path).body["queue"]["settings"]["max_deliveries"], 2)
        self.assertIn(self.name, [each["name"]
                                  for each in rest("GET", "declared-queues").body["items"]])
        other = {"name": f"{self.name}-b", "filter": "unused"}
        self.assertEqual(rest("POST", "declared-queues", other).status, 201)
        pages = [rest("GET", "declared-queues?limit=1").body]
        while pages[-1]["next"]:
            pages.append(rest("GET", f"declared-queues?limit=1&after={pages[-1]['next']}").body)
        self.assertEqual([each["group"] for page in pages for each in page["items"]],
                         [each["group"] for each in rest("GET", "declared-queues").body["items"]])
        self.assertEqual({each["name"]: each["queued"] for page in pages for each in page["items"]
                          if each["name"] in (self.name, other["name"])},
                         {self.name: "1", other["name"]: "0"})
        self.assertEqual(rest("DELETE", f"declared-queues/{other['name']}").status, 200)
        self.assertEqual([rest(*each).status for each in (
            ("POST", path + "/redrive", {}), ("DELETE", path + "/dead-letters"), ("DELETE", path),
            ("DELETE", path + "?delete_data"), ("GET", path))], [200, 200, 409, 200, 404])


class CommandCases:
    def test_a_command_reaches_its_target_alone_and_gives_one_receipt(self):
        receipts, bystander = self.receipts(), self.listener("pumps/#", "$command/#")
        counted = self.expect_growth("quorate_device_commands_total", outcome="delivered")
        for at, (version, connect, qos) in enumerate(
                itertools.product((4, 5), (self.client, self.durable), (1, 2))):
            target = f"{self.name}-{at}"
            device = connect(None, target, node=at, version=version)
            status, body = self.command(target, qos=qos, correlation_data="7",
                                        user_properties={"a": "b"})
            self.assertEqual(status, 200, body)
            got = device.message()
            self.assertEqual((got.topic, got.payload, got.qos), ("pumps/stop", b"now", qos))
            self.assertEqual(got.props.get("user_property", []), [("a", "b")] * (version == 5))
            receipt = receipts.message()
            self.assertEqual((json.loads(receipt.payload), receipt.props["correlation_data"]), (
                {"command_id": body["command_id"], "client_id": target, "topic": "pumps/stop",
                 "outcome": "delivered"}, b"7"))
        counted(8)
        for each, topic in (receipts, f"{self.name}/receipts"), (bystander, "pumps/end"):
            each.publish(topic, "end", qos=1)
            self.assertEqual(each.until("end"), [])

    def test_an_offline_session_gets_it_when_it_returns(self):
        receipts = self.receipts()
        self.durable(None, self.name).disconnect()
        status, body = self.command(self.name, wait=1, command_id='a"b')
        self.assertEqual((status, body["command_id"]), (504, 'a"b'), body)
        listed = [each for each in self.rest()("GET", "commands").body["items"]
                  if each["target"] == self.name]
        self.assertEqual([each["receipt_topic"] for each in listed], [f"{self.name}/receipts"])
        self.assertIn(self.name, self.told("command", "list"))
        self.assertEqual(self.durable(None, self.name, node=1).message().payload, b"now")
        self.assertEqual(json.loads(receipts.message().payload)["command_id"], 'a"b')
        self.assertNotIn(self.name, self.told("command", "list"))

    def test_a_caller_waits_for_the_acknowledgement(self):
        pool = self.enterContext(concurrent.futures.ThreadPoolExecutor())
        for connect, code, status in ((self.client, 0, 200), (self.durable, 0, 200),
                                      (self.client, 0x80, 410), (self.durable, 0x80, 410)):
            device = connect(None, self.name, node=-1, clean=True)
            call = pool.submit(self.post, topic="a", target=self.name, wait=60)
            packet = device.next_publish()
            device.ping()
            self.assertFalse(call.done())
            device.acknowledge(packet, code)
            self.assertEqual(call.result()[0], status, call.result())

    def test_each_other_end_gives_a_receipt_with_its_reason(self):
        receipts = self.receipts()

        def offline(**more):
            self.durable(None, self.name, clean=True).disconnect()
            self.assertEqual(self.command(self.name, **more)[0], 200)
        offline(message_expiry=1)
        self.assertEqual(self.outcome(receipts), "expired")
        offline()
        self.told("queue", "purge", self.name, "--yes")
        self.assertEqual(self.outcome(receipts), "dropped purged")
        for end in (lambda: self.told("session", "delete", self.name, "--yes"),
                    lambda: self.client(None, self.name).disconnect()):
            offline()
            end()
            self.assertEqual(self.outcome(receipts), "dropped session_ended")
        for connect in self.client, self.durable:
            device = connect(None, self.name, clean=True, props={"maximum_packet_size": 100})
            self.command(self.name, payload="x" * 100)
            self.assertEqual(self.outcome(receipts), "dropped too_large")
            self.command(self.name)
            device.acknowledge(device.next_publish(), 0x83)
            self.assertEqual(self.outcome(receipts), "dropped rejected")
        device = self.client(None, self.name)
        self.command(self.name, topic="secret/1")  # A durable session would keep it for an hour.
        self.assertEqual(self.outcome(receipts), "dropped denied")
        self.command(self.name)
        device.next_publish()
        device.abort()
        self.assertEqual(self.outcome(receipts), "dropped session_ended")

    def test_a_refusal_names_its_cause_and_gives_no_receipt(self):
        receipts, device = self.receipts(), self.client(None, f"pump-{self.name}")
        target = device.client_id
        for status, cause, more in (
                (404, "no session", {"target": "absent"}),
                (403, "`command`", {"user": "plain"}),
                (403, "`command`", {"user": "narrow", "topic": "valves/1"}),
                (403, "`command`", {"user": "narrow", "target": "valve-1"}),
                (403, "", {"topic": "closed/1"}),
                (403, "receipt topic", {"receipt_topic": "closed/1"}),
                (403, "receipt topic", {"receipt_topic": "$SYS/x"}),
                (422, "", {"topic": "json/1"}),
                (400, "QoS", {"qos": 0}), (400, "retained", {"retain": True}),
                (400, "300", {"wait": 301}), (400, "delayed", {"delay": 1}),
                (400, "empty", {"target": ""}), (400, "receipt", {"receipt_topic": "a/#"})):
            answer = self.command(**{"target": target, **more})
            self.assertEqual(answer[0], status, (more, answer))
            self.assertIn(cause, answer[1]["error"])
        self.assertEqual(self.post(topic="a", wait=1)[0], 400)
        self.assertEqual(self.command(target, user="narrow", payload="end")[0], 200)
        self.assertEqual(device.until("end"), [])
        self.assertEqual(self.outcome(receipts), "delivered")

    def test_a_device_that_hangs_gets_a_bounded_number_and_holds_up_no_other(self):
        hung = self.client(None, self.name, props={"receive_maximum": 1})
        caller, props = self.client("backend"), {"user_property": [("quorate-target", self.name)]}
        for _ in range(5):
            caller.send(b"".join(wire.publish("$command/a", qos=1, packet_id=at + 1, props=props)
                                 for at in range(200)))
            self.assertEqual({caller.expect(wire.PUBACK).code for _ in range(200)}, {0})
        self.assertEqual(self.command(self.name)[0], 429)
        self.assertEqual(caller.publish("$delayed/1/$command/a", qos=1, props=props).code,
                         INVALID_TOPIC)
        other = self.client(None, named_for(shard_of(self.name, 4), 4, self.name + "-{}"))
        self.command(other.client_id)
        self.assertEqual(other.message().payload, b"now")
        hung.messages(1000)
        wait_until(lambda: self.command(self.name)[0] == 200, "it takes commands again")

    def test_a_caller_never_reaches_another_tenant(self):
        one, other = f"{self.name}a", f"{self.name}b"
        for each in one, other:
            create_tenant(self.nodes, each, "--open")
        own, *foreign = [self.client(user, self.name) for user in (one, other, None)]
        self.assertEqual(self.command(self.name, user=one)[0], 403)
        self.put_acl({"allow": "command", "tenant": "*"}, {"allow": "all", "tenant": "*"})
        receipts = self.listener(f"{self.name}/receipts", user=one)
        for user, target in ((one, f"$tenant/{other}/{self.name}"),
                             ("backend", f"$tenant/{one}/{self.name}")):
            self.assertEqual(self.command(target, user=user)[0], 404)
        self.assertEqual(self.command(self.name, user=one)[0], 200)
        self.assertEqual(own.message().topic, "pumps/stop")
        receipt = json.loads(receipts.message().payload)
        self.assertEqual((receipt["client_id"], receipt["topic"]), (self.name, "pumps/stop"))
        for each, user in zip(foreign, (other, "backend")):
            self.command(self.name, user=user, payload="end")
            self.assertEqual(each.until("end"), [])

    def test_quoratectl_sends_a_command_and_waits(self):
        pool = self.enterContext(concurrent.futures.ThreadPoolExecutor())
        device, receipts = self.client(None, self.name, node=-1), self.receipts()
        words = ("publish", "pumps/stop", "now", "--broker",
                 f"tcp://127.0.0.1:{self.nodes[0].ports['tcp']}", "--user", "backend",
                 "--password-file", self.file("password", PASSWORD.decode()), "--target")
        self.refused(NOT_FOUND, "no session", *words, "absent")
        call = pool.submit(self.told, *words, self.name, "--wait", "1m", "--receipt-topic",
                           f"{self.name}/receipts")
        self.assertEqual(device.message().payload, b"now")
        call.result()
        self.assertEqual(self.outcome(receipts), "delivered")

    @needs_grpc
    def test_grpc_has_the_same_keys(self):
        client, device = GrpcClient(self.nodes[0].ports["grpc"]), self.client(None, self.name)
        self.addCleanup(client.channel.close)
        login = basic("backend", PASSWORD.decode())
        self.assertEqual(client.publish(login, topic="a", target="absent"), "NOT_FOUND")
        call = client.begin_publish(login, topic="a", target=self.name, wait=60)
        device.message()
        self.assertEqual(call.code().name, "OK")
        self.assertEqual(client.publish(login, topic=f"{self.name}/a", delay=3600), "OK")
        self.assertEqual(len(self.delayed()), 1)


class DelayedCases:
    def test_messages_leave_in_order_once_and_not_early(self):
        reader, writer = self.listener(f"{self.name}/#", "$delayed/#", qos=2), self.client(None)
        durable, old = self.durable(None, self.name), self.client(None, version=4)
        began = time.monotonic()
        for at, (client, qos) in enumerate(itertools.product((writer, durable, old), (0, 1, 2))):
            for number in range(5):
                answer = client.publish(f"$delayed/1/{self.name}/{at}", str(number), qos=qos)
                self.assertEqual(answer.code if qos else 0, 0)
        got = [reader.message()]
        self.assertGreaterEqual(time.monotonic() - began, 1)
        got += reader.messages(44)
        for at in range(9):
            self.assertEqual([(int(each.payload), each.qos) for each in got
                              if each.topic == f"{self.name}/{at}"],
                             [(number, at % 3) for number in range(5)])
        writer.publish(f"$delayed/0/{self.name}/end", "end", qos=1)
        self.assertEqual(reader.until("end"), [])

    def test_properties_and_the_retain_flag_apply_when_it_is_due(self):
        reader, topic = self.listener(f"{self.name}/#"), f"{self.name}/kept"
        due = int(time.time()) + 3
        self.client(None).publish(f"$delayed/{due}/{topic}", "v", qos=1, retain=True,
                                  props={"message_expiry": 600, "user_property": [("a", "b")]})
        got = reader.message()
        self.assertGreaterEqual(time.time(), due)
        self.assertEqual(got.props["user_property"], [("a", "b")])
        self.assertGreater(got.props["message_expiry"], 599 - (time.time() - due) - 0.5)
        self.assertEqual(base64.b64decode(self.read("retained", "get", topic)["payload"]), b"v")

    def test_a_repeated_qos_2_publish_waits_once(self):
        for dup in False, True:
            writer = self.durable(None, self.name, node=int(dup))
            writer.send(wire.publish(f"$delayed/3600/{self.name}/a", qos=2, packet_id=7, dup=dup))
            self.assertEqual(writer.expect(wire.PUBREC).code, 0)
        writer.release(7)
        self.assertEqual(len(self.delayed()), 1)

    def test_rules_apply_to_the_real_topic_at_once_and_a_bad_delay_is_refused(self):
        writer = self.client(None)
        counted = self.expect_growth("quorate_delayed_messages_refused_total")
        for topic, code in (("1/closed/a", DENIED), ("1/json/a", REFUSED), ("1/$SYS/a", DENIED),
                            ("soon/a", INVALID_TOPIC), ("-1/a", INVALID_TOPIC),
                            ("5", INVALID_TOPIC), ("5/", INVALID_TOPIC),
                            ("42949670/a", INVALID_TOPIC), ("1/$delayed/1/a", INVALID_TOPIC)):
            for qos in 1, 2:
                self.assertEqual(writer.publish(f"$delayed/{topic}", "x", qos=qos).code, code,
                                 topic)
        counted(12)
        self.assertEqual(self.post(topic="a", delay=42949670)[0], 400)

    def test_only_a_ban_a_removal_or_a_rule_stops_a_message_that_is_due(self):
        users = [f"{self.name}{each}" for each in ("banned", "removed", "ruled", "rotated")]
        add_users(self.nodes, None, *users)
        reader = self.listener(f"{self.name}/#")
        counted = self.expect_growth(DROPPED, reason="denied")
        for user in users:
            self.client(user).publish(f"$delayed/15/{self.name}/{user}", user, qos=1)
        self.told("user", "ban", users[0])
        self.told("user", "remove", users[1])
        self.put_acl({"deny": "publish", "user": users[2]})
        self.told("user", "generate", "--replace", given=users[3] + "\n")
        self.assertEqual(self.texts([reader.message(60)]), users[3:])
        counted(2)
        # A rule may be a mistake, so that message has waited.
        self.put_acl()
        self.assertEqual(self.texts([reader.message()]), users[2:3])

    def test_a_tenant_delays_within_its_own_topics_and_quota(self):
        create_tenant(self.nodes, self.name, "--open", "--max-queued-bytes", "10KiB")
        reader, writer = self.listener("#", user=self.name), self.client(self.name)
        self.assertEqual(self.post(self.name, topic="light", payload="off", delay=1)[0], 200)
        self.assertEqual(reader.message().topic, "light")
        codes = [writer.publish(f"$delayed/3600/{self.name}/a", "x" * 4000, qos=1).code
                 for _ in range(3)]
        self.assertEqual(codes, [0, 0, OVER_QUOTA])
        self.assertEqual((len(self.delayed("--tenant", self.name)), self.delayed()), (2, []))

    def test_dup_passes_no_quota_and_a_stored_message_is_still_recognized(self):
        def delay(client, qos, dup, size=1):
            return client.publish(f"$delayed/3600/{self.name}/a", "x" * size, qos, dup=dup).code

        def writer_in(shard):
            name = named_for(shard, 4, f"$tenant/{self.name}/w{{}}").rsplit("/", 1)[1]
            return self.durable(self.name, name)

        def stored():
            return len(self.delayed("--tenant", self.name))
        create_tenant(self.nodes, self.name, "--open", "--max-queued-bytes", "10KiB")
        writers = [writer_in(shard) for shard in range(4)]
        first = wire.publish(f"$delayed/3600/{self.name}/a", "x" * 7000, qos=2, packet_id=60000)
        writers[0].send(first)
        self.assertEqual(writers[0].expect(wire.PUBREC).code, 0)
        self.assertEqual(delay(writers[1], 1, False, 7000), 0)
        wait_until(lambda: delay(writers[2], 1, False) == OVER_QUOTA, "the tenant is counted")
        self.assertEqual([delay(writers[3], qos, False) for qos in (1, 2)], [OVER_QUOTA] * 2)
        before = stored()
        self.assertEqual([delay(writers[3], qos, True) for qos in (1, 2)], [OVER_QUOTA] * 2)
        writers[0].send(bytes([first[0] | 0x08]) + first[1:])
        self.assertEqual(writers[0].expect(wire.PUBREC).code, 0)
        self.assertEqual(stored(), before)

    def test_they_are_listed_in_pages_and_cancelled(self):
        rest, reader = self.rest(), self.listener(f"{self.name}/#")
        counted = self.expect_growth(DROPPED, reason="purged")
        for at in range(12):
            self.assertEqual(self.post(topic=f"{self.name}/{at % 2}/{at}", delay=3600)[0], 200)
        path, found = f"delayed-messages?topic={self.name}/%23&limit=5", []
        page = rest("GET", path).body
        while found.extend(page["items"]) or page["next"]:
            page = rest("GET", f"{path}&after={page['next']}").body
        self.assertEqual(len({each["message"]["topic"] for each in found}), 12)
        self.assertEqual({each["message"]["user"] for each in found}, {"backend"})
        self.assertEqual([rest("DELETE", f"delayed-messages/{found[0]['id']}").status
                          for _ in "12"], [204, 404])
        self.told("delayed", "cancel", found[1]["id"], "--yes")
        self.assertEqual(self.read("delayed", "cancel", "--topic", f"{self.name}/#",
                                   "--dry-run")["cancelled"], 10)
        self.assertEqual(len(self.delayed()), 10)
        self.told("delayed", "cancel", "--topic", f"{self.name}/#", "--yes")
        counted(12)
        self.assertEqual(self.delayed(), [])
        self.post(topic=f"{self.name}/end", payload="end", delay=0)
        self.assertEqual(reader.until("end"), [])


class HookCases:
    """Mix it into a RightsCase."""

    def test_a_message_that_no_worker_may_read_waits_for_one_that_may(self):
        told(self.nodes[0], "queue", "create", "g", f"{self.name}/#")
        for user, options in ("a", {}), ("b", DURABLE):
            self.connect(user, **options).subscribe(f"$share/{self.group}", qos=2)
        self.publish("cacbc")
        self.await_delivery()
        self.connect("c").subscribe(f"$share/{self.group}", qos=2)
        self.await_delivery()
        self.assertEqual((len(self.got), self.denied()), (10, self.denied_before))

    def test_a_superuser_may_not_send_commands(self):
        root = log_in(self, self.nodes[0], "root", "root")
        self.assertEqual(root.publish("$command/a", qos=1, props={
            "user_property": [("quorate-target", "root")]}).code, DENIED)
