"""Tenants: the cases that are the same for one node and for three."""

import base64
import itertools
import json
import time
import urllib.error
import urllib.request

from lib import sparkplug_wire as sp
from lib.connectors import ConnectorCase
from lib.console_http import ConsoleClient
from lib.datagrams import LOOPBACK, UdpLink
from lib.mqttsn import SnClient, add_listeners, sn
from lib.ports import free_port
from lib.tenants import (PASSWORD, USERS, TenantClients, add_users, create_tenant, told,
                         user_line)
from lib.tokens import jwt, key_set
from lib.users import ctl
from lib.wait import DEADLINE, wait_until
from lib.webhook import Webhook, reply

DENIED, OVER_QUOTA = 0x87, 0x97
USAGE, NOT_FOUND, CONFLICT = 2, 3, 6
SECRET = b"0123456789abcdef0123456789abcdef"
_serial = itertools.count(1)


def hook_answer(request):
    """The user hooked-NAME is in the tenant NAME."""
    user = json.loads(request.body)["username"]
    answer = {"allowed": user.startswith("hooked")}
    if "-" in user:
        answer["attrs"] = {"tns": user.partition("-")[2]}
    return reply(200, json.dumps(answer).encode())


class TenantCase(TenantClients, ConnectorCase):
    """Each test has the tenants `a` and `b`, each with a user of its name. The listeners `unix`
    and `sn` belong to the tenant `door`."""

    @classmethod
    def setUpClass(cls):
        hook = Webhook(hook_answer).start()
        cls.addClassCleanup(hook.stop)
        cls.options = {
            **USERS, "events.clients": True, "events.online": True, "sparkplug.aware": True,
            "auth.jwt.keys": "keys.json", "auth.jwt.tenant_claim": "org.id",
            "auth.hook.url": hook.url, "auth.hook.tenant_member": "attrs.tns",
            "mqtt.content_rules": "content.yaml", "limits.auth_failure_rate": "off",
            "console.listen": "127.0.0.1:0", "console.rest": True, **cls.options}
        super().setUpClass()
        create_tenant(cls.nodes, "door", users=())

    @classmethod
    def prepare(cls, node):
        node.transports, node.listener_extra = ("tcp", "unix"), {"unix": {"tenant": "door"}}
        node.options = dict(node.options)
        add_listeners(node, {"sn": {"tenant": "door", "mqttsn": {"retry": "1m"}}})
        node.ports["api"] = free_port()
        node.options["listeners"].append({"url": f"http://127.0.0.1:{node.ports['api']}"})
        rules = [{"topic": "tenants/+/checked", "json": True, "quarantine": "held"},
                 {"topic": "tenants/+/spBv1.0/#", "sparkplug": True}]
        for name, text in (("keys.json", key_set(SECRET)),
                           ("content.yaml", json.dumps({"rules": rules}))):
            node.write_file(name, text)

    def setUp(self):
        super().setUp()
        self.a, self.b = self.new_tenant(), self.new_tenant()

    def new_tenant(self, *flags):
        name = f"t{next(_serial)}"
        create_tenant(self.nodes, name, *flags)
        return name

    def told(self, *arguments, given=""):
        return told(self.nodes[0], *arguments, given=given)

    def read(self, *arguments):
        return json.loads(self.told("-o", "json", *arguments))

    def refused(self, code, text, *arguments, given=""):
        done = ctl(self.nodes[0], *arguments, given=given)
        self.assertEqual(done[0], code, done)
        self.assertIn(text, done[2])

    def put_acl(self, *rules):
        self.told("acl", "put", "rules", given=json.dumps({"rules": rules}))
        self.addCleanup(ctl, self.nodes[0], "acl", "remove", "rules", "--open", "--yes")

    def listener(self, user, *filters, node=-1, qos=1, **options):
        client = self.client(user, node=node, **options)
        self.assertEqual(client.subscribe(*filters, qos=qos).codes, [qos] * len(filters))
        return client

    def before_end(self, client, topic="end"):
        """The topics that it gets before a message of its own."""
        client.publish(topic, b"the end", qos=1)
        return [each.topic for each in client.until(b"the end")]

    def await_use(self, tenant, **amounts):
        def reached(node):
            use = json.loads(ctl(node, "-o", "json", "tenant", "show", tenant)[1])["tenant"]
            return all(use["usage"][name] == amount for name, amount in amounts.items())
        wait_until(lambda: all(map(reached, self.nodes)),
                   lambda: f"{amounts}: {self.told('tenant', 'show', tenant)}")

    def await_gone(self, tenant):
        wait_until(lambda: all(ctl(node, "tenant", "show", tenant)[0] == NOT_FOUND
                               for node in self.nodes),
                   lambda: f"it is gone: {ctl(self.nodes[0], 'tenant', 'show', tenant)}", 60)


class IsolationCases:
    def test_two_tenants_have_the_same_topics_client_ids_and_groups(self):
        pumps = {each: self.durable(each, "pump-7", node=at)
                 for at, each in enumerate((self.a, self.b))}
        for tenant, pump in pumps.items():
            pump.subscribe("$share/workers/jobs", qos=1)
            pump.publish("key", tenant, qos=1, retain=True, props={"response_topic": "re/7"})
        for tenant, pump in pumps.items():
            reader = self.listener(tenant, "key")
            found = reader.message()
            self.assertEqual((found.topic, found.payload, found.props["response_topic"]),
                             ("key", tenant.encode(), "re/7"))
            reader.publish("jobs", tenant, qos=1)
            self.assertEqual(pump.message().payload, tenant.encode())
        stored = f"$tenant/{self.a}/pump-7"
        self.assertEqual(self.attempt(None, stored).connack.code, 0x85)
        self.client(self.b, stored)
        self.told("client", "ban", "pump-7", "--tenant", self.b)
        pumps[self.b].wait_closed()
        self.assertEqual(self.attempt(self.b, "pump-7").connack.code, 0x8A)
        pumps[self.a].ping()
        self.assertEqual([len(self.read("client", "bans", "--tenant", each)["bans"])
                          for each in pumps], [0, 1])
        topics = self.read("topic", "list", "--tenant", self.a)["topics"]
        self.assertEqual([each["topic"] for each in topics], [f"tenants/{self.a}/key"])
        tree = self.told("topic", "tree", "--tenant", self.a)
        self.assertEqual((self.a in tree, self.b in tree, "key" in tree), (True, False, True))
        self.told("client", "kick", "pump-7", "--tenant", self.a)
        self.assertEqual(pumps[self.a].wait_closed().code, 0x98)

    def test_sources_of_the_tenant_must_agree_and_name_one_that_exists(self):
        def code(user, password=PASSWORD, transport=None):
            client = self.enterContext(self.nodes[-1].client(5, transport))
            return client.connect("", username=user, password=password).code

        def token(**claims):
            return jwt(SECRET, sub="tom", exp=4e9, **claims).encode()
        self.assertEqual([code(self.a, transport="unix"), code("hooked-" + self.a),
                          code("hooked-door", transport="unix"), code("hooked-none"),
                          code("hooked"), code("hooked-" + self.a, transport="unix")],
                         [DENIED, 0, 0, DENIED, DENIED, DENIED])
        self.assertEqual([code("x", token(org={"id": self.b})), code("x", token()),
                          code("x", token(org={"id": "none"}))], [0, 0x86, DENIED])
        reader = self.listener(self.b, "#")
        with self.nodes[0].client() as client:
            client.connect("", username="x", password=token(org={"id": self.b},
                                                            groups=[f"$tenant:{self.a}"]))
            client.publish("by/token", qos=1)
        self.assertEqual(reader.message().topic, "by/token")

    def test_a_user_keeps_its_tenant_and_its_name(self):
        self.refused(USAGE, f"exists in tenant {self.a}", "user", "put", "--tenant", self.b,
                     given=user_line(self.a))
        self.refused(USAGE, "does not exist", "user", "put", given=user_line("u", "$tenant:no"))
        self.told("user", "put", given=user_line(self.a, "staff"))
        self.assertEqual([(each["name"], each["tenant"]) for each in self.read(
            "user", "list", "--tenant", self.a)["users"]], [(self.a, self.a)])
        moved = self.client(self.a)
        self.told("user", "set-groups", self.a, f"$tenant:{self.b}")
        self.assertEqual(moved.wait_closed().code, DENIED)

    def test_a_client_without_a_tenant_needs_a_grant(self):
        add_users(self.nodes, None, "backend")
        device, topic = self.client(self.a), f"tenants/{self.a}/state"
        device.publish("state", b"kept", qos=1, retain=True)
        outsiders = [self.listener(None, "tenants/+/state", "end"),
                     self.durable(None, f"outsider-{self.a}")]
        outsiders[1].subscribe("tenants/#", "end", qos=1)
        device.publish("state", b"live", qos=1)
        self.assertEqual(self.before_end(outsiders[0]), [])
        self.assertEqual(outsiders[1].until(b"the end"), [])
        self.assertEqual(outsiders[0].subscribe(topic, f"$share/$tenant:{self.a}:g/x").codes,
                         [DENIED, DENIED])
        self.assertEqual(outsiders[0].publish(topic, qos=1).code, DENIED)
        outsiders[1].disconnect(props={"session_expiry": 0})
        for tenant in self.a, self.b:
            self.told("tenant", "set", tenant, "--open")
        self.put_acl({"allow": "all", "user": "backend", "cross_tenant": self.a, "topic": "#"},
                     {"allow": "all", "topic": "#"})
        backend = self.listener("backend", "tenants/+/state", "end")
        self.assertEqual(backend.message().topic, topic)
        self.client(self.b).publish("state", qos=1)
        self.assertEqual(self.before_end(backend), [])
        device.subscribe("answer")
        backend.publish(f"tenants/{self.a}/answer", qos=1)
        self.assertEqual(device.message().topic, "answer")
        self.assertIn("cross_tenant", ctl(self.nodes[0], "acl", "test", "publish", topic)[1])

    def test_rules_select_tenants_and_use_their_own_topics(self):
        own = f"devices/{self.a}/x"
        self.put_acl({"allow": "publish", "tenant": self.a, "topic": "devices/${username}/#"},
                     {"allow": "publish", "topic": "open"})
        ruled, other = self.client(self.a, "pump"), self.client(self.b, "pump")
        self.assertEqual([client.publish(topic, qos=1).code < 0x80 for client in (ruled, other)
                          for topic in (own, "open")], [True, False, False, False])
        self.assertEqual([ctl(self.nodes[0], "acl", "test", "publish", topic, f"user={self.a}")[0]
                          for topic in (own, "open")], [0, 1])

    def test_a_tenant_sees_only_its_own_events_and_nothing_of_the_broker(self):
        self.put({"all": {"from": ["tenants/#"],
                          "history": {"age": "1h", "bytes": "1MiB", "readers": "anyone"}}})
        self.await_state("all")
        self.client(self.b, "theirs").publish("secret", qos=1)
        watcher = self.listener(self.a, "$SYS/#", "$history/all/earliest/#", "$tenant/#", "#",
                                "$events/client/+", client_id="watcher")
        self.client(self.b, "other")
        self.client(None, f"outsider-{self.a}")
        self.client(self.a, "pump-7")
        while (event := json.loads(watcher.message().payload))["client_id"] == "watcher":
            pass
        self.assertEqual((event["client_id"], event["tenant"]), ("pump-7", self.a))
        self.assertEqual(self.before_end(watcher), [])
        reader = self.listener(None, "$history/all/earliest/#", "end")
        reader.silence()

    def test_rules_serve_all_tenants_and_quarantine_stays_inside(self):
        self.put({"echo": {"from": ["tenants/+/up"], "queue": {"bytes": "1MiB"},
                           "republish": {"topic": "tenants/${tenant}/down"}}})
        self.await_state("echo")
        outsider = self.listener(None, "held/#", "end")
        for tenant in self.a, self.b:
            device = self.listener(tenant, "down", "$quarantine/#")
            device.publish("up", tenant, qos=1)
            self.assertEqual(device.message().payload, tenant.encode())
            device.publish("checked", b"no JSON", qos=1)
            self.assertEqual(device.message().topic, f"$quarantine/held/tenants/{tenant}/checked")
        self.assertEqual(self.before_end(outsider), [])

    def test_the_publish_api_respects_the_sessions_of_its_own_tenant_alone(self):
        add_users(self.nodes, self.a, f"{self.a}-other")
        self.client(f"{self.a}-other", "valve")

        def speak(user):
            login = base64.b64encode(user.encode() + b":" + PASSWORD).decode()
            urllib.request.urlopen(urllib.request.Request(
                f"http://127.0.0.1:{self.nodes[0].ports['api']}/v1/publish", b'{"topic": "a"}',
                {"Content-Type": "application/json", "Authorization": "Basic " + login,
                 "Quorate-Client-Id": "valve"}), timeout=DEADLINE).close()
        speak(self.b)
        with self.assertRaisesRegex(urllib.error.HTTPError, "403"):
            speak(self.a)

    def test_the_publish_api_and_mqtt_sn_are_mounted(self):
        reader = self.listener(self.a, "#")
        login = base64.b64encode(self.a.encode() + b":" + PASSWORD).decode()
        urllib.request.urlopen(urllib.request.Request(
            f"http://127.0.0.1:{self.nodes[0].ports['api']}/v1/publish",
            b'{"topic": "by/http", "payload": "x"}',
            {"Content-Type": "application/json", "Authorization": "Basic " + login}),
            timeout=DEADLINE).close()
        self.assertEqual(reader.message().topic, "by/http")
        inside = self.listener(None, "sn/#", transport="unix")
        device = SnClient(UdpLink(self.nodes[0].ports["sn"], LOOPBACK))
        self.addCleanup(device.close)
        self.assertEqual(device.connect("sensor", will={"topic": "sn/old", "payload": b"x"}), 0)
        device.subscribe("orders/#", qos=1)
        device.request(sn.MQTTSNWillTopicUpd(will_topic="sn/will"), sn.WILLTOPICRESP)
        device.go_to_sleep(600)
        inside.publish("orders/1", b"go", qos=1)
        self.assertEqual([each.topic for each in device.wake()], ["orders/1"])
        self.told("session", "delete", "sensor", "--tenant", "door", "--yes")
        self.assertEqual(inside.message().topic, "sn/will")

    def test_sparkplug_births_are_checked_and_certified_inside_a_tenant(self):
        topic = "spBv1.0/g/NBIRTH/edge"
        hosts = {each: self.listener(each, sp.CERTIFICATES + "#", "end")
                 for each in (self.a, self.b)}
        edge = self.client(self.a)
        self.assertGreaterEqual(edge.publish(topic, b"\xff", qos=1).code, 0x80)
        edge.publish(topic, sp.birth())
        self.assertEqual(hosts[self.a].message().topic, sp.CERTIFICATES + topic)
        self.assertEqual(self.before_end(hosts[self.b]), [])


class QuotaCases:
    def test_connections_and_sessions(self):
        self.told("tenant", "set", self.a, "--max-connections", "2", "--max-sessions", "3")
        first = [self.durable(self.a, f"c{at}", node=at) for at in range(2)]
        self.await_use(self.a, connections=2)
        self.assertEqual([self.attempt(self.a, "c2", node=2, version=each).connack.code
                          for each in (5, 4)], [OVER_QUOTA, 3])
        self.client(self.b, "c2")
        first[0] = wait_until(lambda: (each := self.attempt(
            self.a, "c0", node=2, clean=False, props={"session_expiry": 3600})).connack.code == 0
            and each, "a client takes over its own connection")
        first[0].disconnect()
        self.await_use(self.a, connections=1)
        self.durable(self.a, "c2").disconnect()
        self.await_use(self.a, connections=1, sessions=3)
        self.assertEqual(self.attempt(self.a, "c3").connack.code, OVER_QUOTA)
        self.assertTrue(self.durable(self.a, "c0").connack.session_present)
        self.told("tenant", "set", self.a, "--max-connections", "off", "--max-sessions", "0")
        self.client(self.a, "c3")

    def test_retained_messages_and_their_bytes(self):
        self.told("tenant", "set", self.a, "--max-retained", "10", "--max-retained-bytes", "10KiB")
        device = self.client(self.a)
        kept = sum(device.publish(f"r/{at}", b"x", qos=1, retain=True).code < 0x80
                   for at in range(100))
        self.assertTrue(10 <= kept <= 10 * len(self.nodes), kept)
        self.await_use(self.a, retained=kept)
        self.assertEqual([device.publish(topic, payload, qos=1, retain=True).code == OVER_QUOTA
                          for topic, payload in (("new", b"x"), ("r/0", b"y" * 100),
                                                 ("r/0", b"y" * 20_000))], [True, False, True])
        self.assertLess(self.client(self.b).publish("new", b"x", qos=1, retain=True).code, 0x80)
        self.assertEqual(self.nodes[-1].metric("quorate_tenant_usage", tenant=self.a,
                                               resource="retained"), kept)
        self.assertIn("tenant_quota_reached",
                      ctl(self.nodes[0], "-o", "json", "cluster", "overview")[1])
        self.told("retained", "delete", "r/#", "--tenant", self.a, "--yes")
        self.await_use(self.a, retained=0, retained_bytes=0)
        self.assertLess(device.publish("new", b"x", qos=1, retain=True).code, 0x80)

    def test_queues_are_trimmed_together_and_the_neighbours_are_not(self):
        for tenant, name in itertools.product((self.a, self.b), ("one", "two", "three")):
            away = self.durable(tenant, name)
            away.subscribe("news", qos=1)
            away.disconnect()
        self.told("tenant", "set", self.a, "--max-queued-bytes", "300000")
        # What the first count under a quota finds is kept, so that count has to come first.
        self.client(self.a).publish("counted", qos=1)
        self.await_use(self.a, published=1)
        for tenant in self.a, self.b:
            publisher = self.client(tenant)
            for _ in range(30):
                publisher.publish("news", b"x" * 10_000, qos=1)

        def queued(tenant):
            return [each["queued"] for each in
                    self.read("queue", "list", "--tenant", tenant)["sessions"]]
        wait_until(lambda: sum(queued(self.a)) < 30, lambda: f"trimmed: {queued(self.a)}")
        self.assertGreater(sum(queued(self.a)), 20)
        self.assertEqual(queued(self.b), [30, 30, 30])

    def test_publishers_wait_for_the_rate_of_their_tenant(self):
        self.told("tenant", "set", self.a, "--publish-rate", "20/s")
        publishers = [self.client(self.a), self.client(self.a)]
        began = time.monotonic()
        for client in publishers * 20:
            self.assertLess(client.publish("x", qos=1).code, 0x80)
        self.assertGreater(time.monotonic() - began, 0.9)
        self.await_use(self.a, published=40)
        self.assertGreater(
            self.nodes[0].metric("quorate_throttled_total", limit="tenant_publish_rate"), 0)


class ManagementCases:
    def test_a_prefix_that_overlaps_or_is_in_use_is_refused(self):
        for prefix in "tenants", f"tenants/{self.a}/x":
            self.refused(CONFLICT, "overlaps", "tenant", "create", "new", "--prefix", prefix)
        self.refused(CONFLICT, "exists", "tenant", "create", self.a)
        self.refused(USAGE, "tenant name", "tenant", "create", "a/b")
        self.refused(USAGE, "wildcards", "tenant", "create", "new", "--prefix", "a/+")
        self.listener(None, "clean/x", "+/+").publish("kept/x", b"x", qos=1, retain=True)
        self.durable(None, "subscriber", node=1).subscribe("durable/#")
        for prefix, what in ("kept", "1 retained"), ("clean", "clean/x"), ("durable", "durable/#"):
            self.refused(CONFLICT, what, "tenant", "create", "new", "--prefix", prefix)
        self.told("retained", "delete", "kept/x", "--yes")
        self.new_tenant("--prefix", "kept")

    def test_a_removal_takes_users_wills_queues_and_retained_messages(self):
        for tenant in self.a, self.b:
            will = {"topic": "will", "payload": b"x", "retain": True}
            device = self.durable(tenant, "pump", will=will)
            device.subscribe("$share/g/jobs", qos=1)
            away = self.durable(tenant, "away", node=1)
            away.subscribe("$share/h/jobs", "jobs", qos=1)
            away.disconnect()
            for at in range(20):
                device.publish(f"kept/{at}", b"x", qos=1, retain=True)
            device.publish("jobs", qos=1)
        # The online event of the connected device is retained too.
        self.refused(CONFLICT, "1 user, 2 sessions, 21 retained", "tenant", "remove", self.b,
                     "--yes")
        self.told("tenant", "remove", self.b, "--delete-data", "--yes")
        self.assertEqual(device.wait_closed().code, DENIED)
        self.await_gone(self.b)
        self.assertNotIn(self.b, [each["name"] for each in self.read("user", "list")["users"]])
        self.assertEqual(len(self.read("retained", "list", "--tenant", self.a)["retained"]), 20)
        self.assertEqual(len(self.read("queue", "list", "--shared", "--tenant",
                                       self.a)["groups"]), 1)
        create_tenant(self.nodes, self.b, "--reuse")
        again = self.durable(self.b, "away")
        self.assertFalse(again.connack.session_present)
        again.subscribe("#", qos=1)
        self.assertEqual(self.before_end(again), [])

    def test_apply_creates_changes_and_prunes_tenants_with_their_users(self):
        def apply(*tenants, flags=()):
            self.file("tenants.yaml", json.dumps({"tenants": tenants}))
            return ctl(self.nodes[0], "apply", "-f", self.folder, "--owner", "git", "--prune",
                       *flags)
        east, west = {"name": "east", "max_queued_bytes": "1MiB"}, {"name": "west"}
        self.file("fleet.users", user_line("east-1", "$tenant:east"))
        self.assertIn("would not exist", apply(west)[2])
        self.assertEqual(apply(east, west)[0], 0)
        self.assertEqual(self.read("tenant", "show", "east")["tenant"]["quotas"]["queued_bytes"],
                         1 << 20)
        self.client("east-1", node=1).publish("kept", b"x", qos=1, retain=True)
        self.assertEqual(apply(east, west)[1], "no changes\n")
        self.assertIn("cannot change", apply(east, {**west, "prefix": "w"})[2])
        self.told("tenant", "set", "west", "--max-sessions", "5")
        self.assertIn("tenant west: another command", apply(east, west)[2])
        self.file("fleet.users", user_line("plain"))
        self.assertIn("--delete-data", apply(west, flags=["--force"])[2])
        self.assertEqual(apply(west, flags=["--force", "--delete-data"])[0], 0)
        self.await_gone("east")
        self.assertEqual(apply(east, west, flags=["--reuse"])[0], 0)
        self.told("tenant", "show", self.a)

    def test_the_rest_api_manages_and_filters(self):
        token = self.read("token", "issue", "ci", "--role", "admin")["token"]
        http = ConsoleClient(self.nodes[0].console_port)

        def rest(verb, path, body=None):
            return http.request(verb, "/v1/" + path, body,
                                {"Authorization": f"Bearer {token}", "Origin": None})
        wait_until(lambda: rest("GET", "tenants").status == 200, "the token counts")
        self.assertEqual([rest(*each).status for each in (
            ("POST", "tenants", {"name": "web"}), ("POST", "tenants", {"name": "web"}),
            ("PUT", "tenants/web", {"quotas": {"connections": 3}}),
            ("PUT", "users/web-1", {"password": PASSWORD.decode(), "groups": "", "tenant": "web"}),
            ("DELETE", "tenants/web"))], [201, 409, 200, 201, 409])
        for user in "web-1", self.a:
            self.durable(user, "pump").publish("kept", b"x", qos=1, retain=True)
        for path, key, wanted in (("clients", "client_id", "$tenant/web/pump"),
                                  ("sessions", "tenant", "web"), ("users", "name", "web-1"),
                                  ("retained", "topic", "tenants/web/kept")):
            items = rest("GET", path + "?tenant=web").body["items"]
            self.assertEqual([each[key] for each in items], [wanted])
        self.assertEqual(rest("DELETE", "tenants/web?delete_data").status, 200)
        self.await_gone("web")
