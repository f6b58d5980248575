"""An endpoint for mosquitto-go-auth's HTTP back end, and the tests of its ACL checks that hold
on one node and on three."""

import json
import urllib.parse

from lib import mqtt_wire as wire
from lib.wait import wait_until
from lib.webhook import Webhook

READ, WRITE, SUBSCRIBE = 1, 2, 4


def fields_of(request):
    """What a request holds, as JSON or as a form."""
    if request.headers["Content-Type"] == "application/json":
        return json.loads(request.body)
    return dict(urllib.parse.parse_qsl(request.body.decode(), keep_blank_values=True))


class UserStore(Webhook):
    """The password is `right`, `root` is a superuser, and a topic is allowed unless its last level
    is `no-ACC`. The ACL check fails for the (acc, topic) pairs in `broken`."""

    def __init__(self):
        super().__init__(self.decide)
        self.broken, self.denied = set(), set()

    def decide(self, request):
        fields = fields_of(request)
        if request.path == "/user":
            return 200 if fields["password"] == "right" else 401
        if request.path == "/superuser":
            return 200 if fields["username"] == "root" else 403
        asked = int(fields["acc"]), fields["topic"]
        if asked in self.broken:
            return 503
        return 403 if asked in self.denied or asked[1].endswith(f"/no-{asked[0]}") else 200

    def options(self):
        return {"auth.hook.format": "go_auth", "auth.hook.url": self.url + "/user",
                "auth.hook.superuser_url": self.url + "/superuser",
                "auth.hook.acl_url": self.url + "/acl", "auth.hook.timeout": "30s",
                "auth.hook.acl_remember": "1h", "mqtt.publish_timeout": "50s"}

    def checks(self, topic):
        """The `acc` of each ACL check of this topic."""
        asked = [fields_of(each) for each in list(self.requests) if each.path == "/acl"]
        return [int(each["acc"]) for each in asked if each["topic"] == topic]

    def await_check(self, acc, topic):
        wait_until(lambda: acc in self.checks(topic), f"a check of {topic} with acc {acc}")


def log_in(case, node, client_id, user="bob", password="right", version=5, **options):
    """The client, with its CONNACK."""
    client = node.client(version)
    case.addCleanup(client.close)
    client.connect(client_id, username=user, password=password.encode(), **options)
    return client


DURABLE = {"clean": False, "props": {"session_expiry": 600}}


class AclCases:
    """Mix it into a TestCase that has `store`, and the nodes `near` and `far`."""

    def test_each_action_is_checked_with_its_acc_and_then_cached(self):
        reader = log_in(self, self.far, "acc-reader")
        self.assertEqual(reader.subscribe("acc/#", "acc/no-4", "$share/g/x/no-4", qos=1).codes,
                         [1, 0x87, 0x87])
        writer = log_in(self, self.near, "acc-writer")
        for _ in range(2):
            self.assertEqual(writer.publish("acc/no-2", b"x", qos=1).code, 0x87)
            self.assertEqual(writer.publish("acc/no-1", b"x", qos=1).code, 0)
            self.assertEqual(writer.publish("acc/a", b"end", qos=1).code, 0)
            self.assertEqual(reader.until("end"), [])
        for topic, expected in (("acc/#", [SUBSCRIBE]), ("$share/g/x/no-4", [SUBSCRIBE]),
                                ("acc/no-2", [WRITE]), ("acc/a", [WRITE, READ])):
            self.assertEqual(self.store.checks(topic), expected, topic)
        root = log_in(self, self.near, "acc-root", "root")
        self.assertEqual(root.publish("acc/root/no-2", b"x", qos=1).code, 0)
        self.assertEqual(self.store.checks("acc/root/no-2").count(WRITE), 0)

    def test_each_message_that_the_only_member_of_a_group_may_not_read_is_counted(self):
        def denied():
            return sum(node.metric("quorate_publish_dropped_total", reason="denied")
                       for node in {self.near, self.far})
        before = denied()
        self.store.denied.add((READ, "jobs/closed"))
        member = log_in(self, self.near, "jobs-member")
        member.subscribe("$share/g/jobs/#", qos=1)
        writer = log_in(self, self.far, "jobs-writer")
        for _ in range(20):
            writer.publish("jobs/closed", b"closed", qos=1)
            writer.publish("jobs/open", b"open", qos=1)
            self.assertEqual(member.message().payload, b"open")
        wait_until(lambda: denied() >= before + 20, "all are counted")

    def test_a_wildcard_in_a_client_id_never_reaches_the_endpoint(self):
        client = log_in(self, self.near, "#")
        self.assertEqual(client.publish("wild/a", b"x", qos=1).code, 0x87)
        self.assertEqual(self.store.checks("wild/a"), [])

    def test_a_publish_waits_in_order_and_holds_up_nobody_else(self):
        reader = log_in(self, self.far, "order-reader")
        reader.subscribe("order/#", qos=1)
        writer = log_in(self, self.near, "order-writer")
        self.store.broken.add((WRITE, "order/slow"))
        writer.send(wire.publish("order/slow", "1", qos=1, packet_id=1) +
                    wire.publish("order/fast", "2", qos=1, packet_id=2))
        self.store.await_check(WRITE, "order/slow")
        writer.ping()
        other = log_in(self, self.near, "order-other")
        self.assertEqual(other.publish("order/other", b"other", qos=1).code, 0)
        self.assertEqual(reader.until("other"), [])
        self.assertEqual(self.store.checks("order/fast"), [])
        self.store.broken.clear()
        answers = [writer.expect(wire.PUBACK) for _ in range(2)]
        self.assertEqual([(each.packet_id, each.code) for each in answers], [(1, 0), (2, 0)])
        self.assertEqual({each.payload for each in reader.messages(2)}, {b"1", b"2"})

    def test_no_subscriber_loses_a_message_while_the_endpoint_fails(self):
        readers = []
        for name, topic_filter, qos, options in (
                ("memory", "keep/t", 1, {}), ("qos0", "keep/t", 0, {}), ("qos2", "keep/t", 2, {}),
                ("durable", "keep/t", 1, DURABLE), ("durable0", "keep/t", 0, DURABLE),
                ("shared", "$share/m/keep/t", 1, {}), ("stored", "$share/d/keep/t", 1, DURABLE)):
            readers.append(log_in(self, self.far, "keep-" + name, **options))
            self.assertEqual(readers[-1].subscribe(topic_filter, qos=qos).codes, [qos])
        away = log_in(self, self.near, "keep-away", **DURABLE)
        away.subscribe("keep/t", qos=1)
        away.disconnect()
        self.store.broken.update({(READ, "keep/t"), (SUBSCRIBE, "keep/t")})
        writer = log_in(self, self.near, "keep-writer")
        sent = [str(number).encode() for number in range(30)]
        for payload in sent:
            self.assertEqual(writer.publish("keep/t", payload, qos=2).code, 0)
        readers.append(log_in(self, self.far, "keep-away", **DURABLE))
        wait_until(lambda: self.store.checks("keep/t").count(READ) >= len(readers), "all ask")
        for reader in readers:
            reader.ping()
            self.assertEqual(reader.inbox, [], reader.client_id)
        self.store.broken.clear()
        for reader in readers:
            self.assertEqual([each.payload for each in reader.messages(len(sent))], sent,
                             reader.client_id)

    def test_retained_messages_of_many_topics_are_each_checked(self):
        writer = log_in(self, self.near, "many-writer", "root")
        topics = {f"many/{number}" for number in range(50)}
        for topic in [*topics, "many/no-1"]:
            writer.publish(topic, b"x", qos=1, retain=True)
        for qos, options in ((0, {}), (1, {}), (0, DURABLE), (1, DURABLE)):
            reader = log_in(self, self.far, f"many-{qos}-{len(options)}", **options)
            reader.subscribe("many/#", qos=qos)
            self.assertEqual({each.topic for each in reader.messages(len(topics))}, topics)
            writer.publish("many/end", b"end", qos=1)
            self.assertEqual(reader.until("end"), [])
            reader.unsubscribe("many/#")

    def test_a_will_is_checked_at_connect_and_needs_no_endpoint_later(self):
        refused = log_in(self, self.near, "will-refused", will={"topic": "will/no-2"})
        self.assertEqual(refused.connack.code, 0x87)
        reader = log_in(self, self.far, "will-reader")
        reader.subscribe("will/#", qos=1)
        for client_id in ("will-named", ""):
            topic = "will/of-" + client_id
            device = log_in(self, self.near, client_id,
                            will={"topic": topic, "payload": b"gone", "qos": 1})
            self.assertEqual(device.connack.code, 0)
            self.store.broken.add((WRITE, topic))
            device.abort()
            self.assertEqual(reader.message().topic, topic)
            self.assertEqual(self.store.checks(topic), [WRITE, READ])
