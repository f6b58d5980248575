"""Access rules: on every path of a message, after a reload, and beside mosquitto."""

import os
import shutil
import unittest

from lib import mqtt_wire as wire
from lib.broker import MOSQUITTO, command_line
from lib.case import quorate_only
from lib.client import Closed
from lib.file_broker import FileBroker
from lib.mosquitto import Mosquitto
from lib.users import UsersCase, ctl, hashed
from lib.wait import wait_until

RULES = """
rules:
  - {deny: all, topic: "open/secret/#"}
  - {deny: publish, topic: "open/kept", retain: true}
  - {allow: all, topic: ["open/#", "devices/${clientid}/#"]}
"""


class AccessBroker(FileBroker):
    """`rules` is the text of its file with access rules."""

    def __init__(self, rules, options=None):
        super().__init__({"auth.acl": "acl", "auth.client_ids": "any", "log.level": "info",
                          **(options or {})})
        self.rules_path = os.path.join(self.home, "acl")
        self.write_rules(rules)

    def write_rules(self, text):
        with open(self.rules_path, "w", encoding="utf-8") as out:
            out.write(text)


class AccessCase(unittest.TestCase):
    def start(self, rules=RULES, options=None):
        broker = AccessBroker(rules, options)
        self.addCleanup(broker.stop)
        return broker.start()

    def client(self, broker, client_id, version=5, **options):
        client = broker.client(version)
        self.addCleanup(client.close)
        client.connect(client_id, **options)
        self.assertEqual(client.connack.code, 0, client.connack)
        return client

    def durable(self, broker, client_id):
        return self.client(broker, client_id, clean=False, props={"session_expiry": 3600})


@quorate_only
class Paths(AccessCase):
    def test_each_request_is_answered_by_the_rules(self):
        broker = self.start()
        client = self.client(broker, "d1")
        self.assertEqual(client.subscribe("#", "open/+/x", "open/b", "devices/d1/#", "devices/d2/#",
                                          "$share/g/open/b", "$share/g/other").codes,
                         [0x87, 0x87, 0, 0, 0x87, 0, 0x87])
        for topic, retain, code in (("open/b", False, 0), ("open/secret/x", False, 0x87),
                                    ("open/kept", True, 0x87), ("devices/d2/x", False, 0x87)):
            for qos in (1, 2):
                answer = client.publish(topic, b"x", qos=qos, retain=retain)
                self.assertEqual(answer.code, code, (topic, qos))
        old = self.client(broker, "d3", version=4)
        self.assertEqual(old.subscribe("#", "open/b").codes, [0x80, 0])
        self.assertGreater(broker.metric("quorate_acl_total", action="publish", result="denied"), 0)
        self.assertEqual(broker.metric("quorate_publish_refused_total", reason="denied"), 6)
        self.assertEqual(broker.metric("quorate_publish_dropped_total", reason="denied"), 0)

    def test_a_denied_publish_of_mqtt_3_is_never_acknowledged(self):
        broker = self.start()
        for version, qos in (3, 1), (4, 1), (4, 2):
            old = self.client(broker, "old", version=version)
            old.publish("open/secret/x", b"x")
            old.send(wire.publish("open/secret/x", b"x", qos=qos, packet_id=9, version=version))
            self.assertRaises(Closed, old.receive)

    def test_what_mqtt_3_sent_before_a_denied_publish_is_acknowledged_first(self):
        broker = self.start()
        reader = self.durable(broker, "reader")
        reader.subscribe("open/b", qos=2)
        for allowed, denied, answer in (1, 2, wire.PUBACK), (2, 1, wire.PUBREC):
            old = self.client(broker, "old", version=4)
            old.send(wire.publish("open/b", b"before", qos=allowed, packet_id=1, version=4) +
                     wire.publish("open/secret/x", b"x", qos=denied, packet_id=2, version=4) +
                     wire.publish("open/b", b"after", qos=allowed, packet_id=3, version=4))
            old.expect_for(answer, 1)
            self.assertRaises(Closed, old.receive)
            self.client(broker, "marker").publish("open/b", b"end", qos=allowed)
            self.assertEqual([each.payload for each in reader.until(b"end")], [b"before"])

    def test_it_is_acknowledged_if_the_configuration_asks_for_that(self):
        old = self.client(self.start(options={"auth.deny_action": "ignore"}), "old", version=4)
        for qos in (1, 2):
            self.assertEqual(old.publish("open/secret/x", b"x", qos=qos).code, 0)
        old.ping()

    def test_mqtt_3_repeats_no_qos_2_message_that_was_denied_after_its_acceptance(self):
        def reload(rules):
            broker.write_rules(rules)
            broker.hang_up()

        def send(dup):
            old = self.client(broker, "old", version=4, clean=False)
            old.send(wire.publish("open/b", b"once", qos=2, packet_id=9, dup=dup, version=4))
            return old
        broker = self.start()
        reader = self.durable(broker, "reader")
        reader.subscribe("open/b", qos=2)
        send(False).expect(wire.PUBREC)
        reload("rules:\n  - {allow: subscribe}\n")
        self.assertRaises(Closed, send(True).receive)
        reload(RULES)
        old = send(True)
        old.expect(wire.PUBREC)
        old.release(9)
        old.publish("open/b", b"end", qos=2)
        self.assertEqual([each.payload for each in reader.until(b"end")], [b"once"])

    def test_a_will_needs_the_right_to_publish_it(self):
        broker = self.start()
        for version, code in ((5, 0x87), (4, 5)):
            client = broker.client(version)
            self.addCleanup(client.close)
            client.connect("w", will={"topic": "other", "payload": b"gone"})
            self.assertEqual(client.connack.code, code)
        reader = self.client(broker, "r")
        reader.subscribe("open/w", qos=1)
        client = self.client(broker, "w", will={"topic": "open/w", "payload": b"gone", "qos": 1})
        client.abort()
        self.assertEqual(reader.message().payload, b"gone")

    def test_a_rule_that_is_taken_back_counts_for_what_is_queued_and_retained(self):
        broker = self.start(options={"auth.suspend_for": "0s"})
        reader = self.durable(broker, "r")
        without_retained = 0x21  # QoS 1
        reader.subscribe(("open/a", without_retained), ("open/b", without_retained))
        reader.disconnect()
        writer = self.client(broker, "w")
        for n in range(3):
            writer.publish("open/a", b"a%d" % n, qos=1, retain=True)
            writer.publish("open/b", b"b%d" % n, qos=1, retain=True)
        broker.write_rules('rules: [{allow: all, topic: [open/b, "more/#"]}]\n')
        broker.hang_up()
        reader = self.durable(broker, "r")
        self.assertTrue(reader.connack.session_present)
        self.assertEqual([each.payload for each in reader.messages(3)], [b"b0", b"b1", b"b2"])
        self.assertEqual(reader.subscribe("open/a", "open/b", qos=1).codes, [0x87, 1])
        self.assertEqual(reader.message().payload, b"b2")
        # Denied entries are settled: the next connection does not see them either.
        writer.publish("open/b", b"b3", qos=1)
        self.assertEqual(reader.message().payload, b"b3")
        reader.disconnect()
        broker.write_rules(RULES)
        broker.hang_up()
        reader = self.durable(broker, "r")
        writer.publish("open/b", b"b4", qos=1)
        self.assertEqual(reader.message().payload, b"b4")

    def test_what_the_broker_publishes_is_read_by_right_and_written_by_nobody(self):
        broker = self.start("rules: [{allow: all, topic: $SYS/broker/version}]\n")
        client = self.client(broker, "c")
        self.assertEqual(client.subscribe("$SYS/#", "$SYS/broker/version").codes, [0x87, 0])
        self.assertEqual(client.message().topic, "$SYS/broker/version")
        self.assertEqual(client.publish("$SYS/broker/version", b"9", qos=1).code, 0x87)


@quorate_only
class Reload(AccessCase):
    def test_a_subscription_that_was_taken_back_does_not_come_back_with_the_right(self):
        broker = self.start(options={"auth.suspend_for": "0s"})
        reader = self.durable(broker, "r")
        reader.subscribe("open/a", "open/b", "$share/g/open/a", qos=1)
        reader.disconnect()
        reader = self.durable(broker, "r")
        broker.write_rules("rules: [{allow: all, topic: open/b}]\n")
        broker.hang_up()
        self.assertEqual(reader.wait_closed().code, 0x87)
        broker.write_rules(RULES)
        broker.hang_up()
        reader = self.durable(broker, "r")
        self.assertTrue(reader.connack.session_present)
        writer = self.client(broker, "w")
        writer.publish("open/a", b"no", qos=1)
        writer.publish("open/b", b"yes", qos=1)
        self.assertEqual(reader.message().payload, b"yes")

    def test_a_member_that_loses_its_right_leaves_the_group_to_the_others(self):
        broker = self.start()
        members = [self.client(broker, name) for name in ("m1", "m2")]
        for member in members:
            self.assertEqual(member.subscribe("$share/g/open/a", qos=1).codes, [1])
        broker.write_rules("rules: [{deny: subscribe, client_id: m1}, {allow: all}]\n")
        broker.hang_up()
        self.assertEqual(members[0].wait_closed().code, 0x87)
        writer = self.client(broker, "w")
        sent = [b"%d" % n for n in range(10)]
        for payload in sent:
            writer.publish("open/a", payload, qos=1)
        self.assertEqual([each.payload for each in members[1].messages(10)], sent)

    def test_revoked_subscriptions_end_on_every_loop(self):
        broker = self.start(options={"node.loops": 2})
        told = [self.client(broker, f"a{n}") for n in range(6)]
        old = [self.client(broker, f"b{n}", version=4) for n in range(6)]
        unaffected = [self.client(broker, f"c{n}", version=4) for n in range(6)]
        for client in told + old:
            client.subscribe("open/a", qos=1)
        for client in old + unaffected:
            client.subscribe("open/b", qos=1)
        broker.write_rules("rules: [{allow: all, topic: open/b}, {allow: publish}]\n")
        broker.hang_up()
        for client in told:
            self.assertEqual(client.wait_closed().code, 0x87)
        for client in old:
            self.assertIsNone(client.wait_closed())
        writer = self.client(broker, "w")
        writer.publish("open/a", b"no", qos=1)
        writer.publish("open/b", b"yes", qos=1)
        for client in unaffected:
            self.assertEqual(client.message().payload, b"yes")

    def test_a_bad_file_keeps_the_old_rules_and_raises_an_alarm(self):
        broker = self.start()
        client = self.client(broker, "c")
        for text in ("", "rules: []\n", "rules: [{allow: all, topic: a#}]\n", "topic raed a\n"):
            broker.write_rules(text)
            lines = broker.hang_up("failed")
            self.assertTrue([line for line in lines if "acl:1" in line], lines)
            self.assertEqual(broker.metric("quorate_security_file_stale", file="acl"), 1)
            self.assertEqual(client.publish("other", b"x", qos=1).code, 0x87)
            self.assertLess(client.publish("open/a", b"x", qos=1).code, 0x80)
        os.remove(broker.rules_path)
        broker.hang_up("failed")
        broker.write_rules(RULES)
        broker.hang_up()
        self.assertEqual(broker.metric("quorate_security_file_stale", file="acl"), 0)


@quorate_only
class DueWills(UsersCase):
    """Who left a will has gone, and his rights may go before it is due."""

    def leave(self, broker, user, delay):
        will = {"topic": "wills/" + user, "payload": b"gone", "qos": 1,
                "props": {"will_delay": delay}}
        client = self.attempt(broker, user, user, clean=False, will=will,
                              props={"session_expiry": 600})
        self.assertEqual(client.connack.code, 0)

    def test_only_those_are_published_whose_authors_still_may(self):
        users = {name: hashed(name, name) for name in ("ruled", "banned", "deleted", "kept", "r")}
        broker = FileBroker({"auth.password_file": "users", "auth.acl": "acl",
                             "auth.ban_file": "bans"})
        self.addCleanup(broker.stop)
        broker.write_file("users", "".join(users.values()))
        broker.write_file("acl", "rules: [{allow: all}]\n")
        broker.write_file("bans", "")
        broker.start()
        durable = {"clean": False, "props": {"session_expiry": 600}}
        reader = self.attempt(broker, "r", "r", **durable)
        reader.subscribe("wills/#", qos=1)
        for user in ("ruled", "banned", "deleted"):
            self.leave(broker, user, 1)
        self.leave(broker, "kept", 2)
        # No time passes for the delays while it is down.
        broker.kill()
        del users["deleted"]
        broker.write_file("users", "".join(users.values()))
        broker.write_file("acl", "rules: [{deny: publish, user: ruled}, {allow: all}]\n")
        broker.write_file("bans", "user banned\n")
        broker.start()
        reader = self.attempt(broker, "r", "r", **durable)
        self.assertEqual(reader.message().topic, "wills/kept")
        wait_until(lambda: broker.metric("quorate_acl_total", action="will", result="denied") == 3,
                   "the others are judged")
        reader.silence()


@quorate_only
class ListsOfTheCluster(AccessCase):
    """On a node that runs alone; test_access_cluster.py has more."""

    def test_they_stand_behind_the_rules_of_the_file_and_outlive_reloads(self):
        broker = self.start(options={"auth.cluster_users": True, "auth.allow_anonymous": True})
        more = 'rules: [{allow: all, topic: ["open/secret/#", "more/#"]}]\n'
        client = self.client(broker, "c")
        self.assertEqual(client.publish("more/a", b"x", qos=1).code, 0x87)
        self.assertEqual(ctl(broker, "acl", "put", "more", given=more), (0, "", ""))
        self.assertLess(client.publish("more/a", b"x", qos=1).code, 0x80)
        self.assertEqual(client.publish("open/secret/x", b"x", qos=1).code, 0x87)
        broker.write_rules("rules: [{allow: all, topic: open/b}]\n")
        broker.hang_up()
        codes = [client.publish(topic, b"x", qos=1).code < 0x80
                 for topic in ("open/a", "open/b", "more/a", "open/secret/x")]
        self.assertEqual(codes, [False, True, True, True])

    def test_a_list_is_taken_as_it_was_saved_or_refused_with_the_cause(self):
        broker = self.start()
        path = os.path.join(broker.home, "list")

        def put(text, encoding):
            with open(path, "w", encoding=encoding) as out:
                out.write(text)
            code, _, err = ctl(broker, "acl", "put", "more", "-f", path)
            return code == 0, err
        good, err = put("rules:\r\n- &a {allow: all, topic: a, anonymous: yes}\r\n"
                        "- {<<: *a, topic: [b, c/%u]}\r\n", "utf-16")
        self.assertTrue(good, err)
        self.assertIn('warning: more:3: topic "c/%u" is taken literally', err)
        self.assertNotRegex(ctl(broker, "acl", "get", "more")[1], "<<")
        self.assertEqual(ctl(broker, "acl", "test", "publish", "b")[0], 0)
        for text, cause in (("user ann\ntopic a\n", "mosquitto ACL file"),
                            ("rules:\n- {allow: all, user: Zo\xeb}\n", "more:2: invalid UTF-8")):
            good, err = put(text, "latin-1")
            self.assertFalse(good)
            self.assertIn(cause, err)


@quorate_only
class CommandLine(unittest.TestCase):
    def test_a_start_needs_a_file_that_can_be_used(self):
        for text in ("rules: []\n", "nonsense\n", "rules:\n- {allow: publsh}\n"):
            broker = AccessBroker(text)
            self.addCleanup(broker.stop)
            result = command_line("--check-config", "--set", f"auth.acl={broker.rules_path}")
            self.assertEqual(result.returncode, 2, result)
            self.assertIn(f"auth.acl: invalid ACL file: {broker.rules_path}:", result.stdout)

    def test_doubtful_rules_and_bans_are_reported_and_stop_nothing(self):
        broker = AccessBroker('rules:\n- {deny: all, user: "guest*"}\n- {allow: all}\n',
                              {"auth.ban_file": "bans"})
        self.addCleanup(broker.stop)
        with open(os.path.join(broker.home, "bans"), "w", encoding="utf-16") as out:
            out.write("Client lost # in May\r\nclient found until 2001-01-01\r\n")
        broker.start()
        outputs = [broker.output(), "\n".join(broker.hang_up())]
        for asked in (["--check-config"], ["--check-acl", "publish", "a"]):
            result = command_line("--config", broker.path, *asked, cwd=broker.home)
            self.assertEqual(result.returncode, 0, result.stdout)
            outputs.append(result.stdout)
        for output in outputs:
            self.assertEqual(output.count("acl:2: user"), 1, output)
            self.assertEqual(output.count("bans:2: the ban has ended"), 1, output)
        for client_id, code in (("lost", 0x8A), ("found", 0)):
            client = broker.client()
            self.addCleanup(client.close)
            client.connect(client_id)
            self.assertEqual(client.connack.code, code)

    def test_a_verdict_is_explained_with_its_rule(self):
        broker = AccessBroker(RULES)
        self.addCleanup(broker.stop)

        def ask(*question):
            result = command_line("--set", f"auth.acl={broker.rules_path}",
                                  "--set", "auth.client_ids=any", "--check-acl", *question)
            return result.returncode, result.stdout
        code, text = ask("publish", "devices/d1/up", "client_id=d1", "qos=1")
        self.assertEqual(code, 0, text)
        self.assertTrue(text.startswith(f"allowed: {broker.rules_path}:5: allow all open/#"), text)
        code, text = ask("subscribe", "open/#", "client_id=d1")
        self.assertEqual(code, 1, text)
        self.assertTrue(text.startswith(f"denied: {broker.rules_path}:3: deny all"), text)
        self.assertEqual(ask("publish", "devices/d1/up")[0], 1)
        self.assertEqual(ask("publish", "open/#")[0], 2)
        self.assertEqual(ask("publish", "open/a", "qos=3")[0], 2)


@quorate_only
@unittest.skipUnless(shutil.which(MOSQUITTO), "mosquitto is not installed")
class BesideMosquitto(AccessCase):
    """The same file and the same clients at both brokers."""

    RULES = ("topic readwrite a/#\n"
             "topic deny a/secret\n"
             "topic read news\n"
             "topic write in box\n"
             "user ann\n"
             "topic readwrite ann/#\n"
             "pattern readwrite dev/%c/#\n"
             "pattern read all/+/%c\n"
             "pattern write users/%u/x\n"
             "pattern deny dev/%c/no\n"
             "pattern readwrite common/#\n"
             "pattern write %c/#\n")
    TOPICS = ("a", "a/b", "a/secret", "news", "in box", "ann/x", "dev/d1/x", "dev/d2/x",
              "all/z/d1", "users//x", "other", "dev/d1/x/y", "dev/d1/no", "dev/d1/x/no",
              "all/z/d1/x", "dev//d1/x", "common/x")

    def seen(self, make, client_id):
        """What is said to its SUBSCRIBE, which topics it may write, and which it is sent."""
        def connect(name):
            client = make()
            self.addCleanup(client.close)
            client.connect(name)
            return client
        reader = connect(client_id)
        codes = reader.subscribe("#", "a/secret", qos=1).codes
        written = [topic for topic in self.TOPICS
                   if reader.publish(topic, b"own", qos=1).code < 0x80]
        for topic in self.TOPICS:
            owner = connect(topic.split("/")[0])  # may write all below its name
            owner.publish(topic, b"other's", qos=1)
            owner.disconnect()
        reader.publish("a/end", b"end", qos=1)
        got = set()
        while (message := reader.message()).topic != "a/end":
            if message.payload == b"other's":
                got.add(message.topic)
        return codes, written, got

    def test_both_say_the_same(self):
        broker = self.start(self.RULES)
        peer = Mosquitto(broker.home, f"acl_file {broker.rules_path}\n")
        self.addCleanup(peer.stop)
        for client_id in ("d1", "d2", "+", "x#", "d1/x", "/d1", "d1/", "d1/+"):
            self.assertEqual(self.seen(broker.client, client_id), self.seen(peer.client, client_id),
                             client_id)


if __name__ == "__main__":
    unittest.main()
