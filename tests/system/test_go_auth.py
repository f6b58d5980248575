#!/usr/bin/python3
"""mosquitto-go-auth: the ACL checks of its HTTP back end, and a mosquitto.conf that loads it."""

import base64
import hashlib
import os
import unittest

from lib import mqtt_wire as wire
from lib.case import quorate_only
from lib.file_broker import FileBroker
from lib.go_auth import READ, SUBSCRIBE, WRITE, AclCases, UserStore, fields_of, log_in
from lib.mosquitto_conf import ConfBroker
from lib.ports import free_port
from lib.wait import wait_until
from lib.webhook import reply


@quorate_only
class OneNode(AclCases, unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.store = UserStore().start()
        cls.addClassCleanup(cls.store.stop)
        cls.near = cls.far = FileBroker({**cls.store.options(), "auth.acl": "acl.yaml"})
        cls.addClassCleanup(cls.near.stop)
        with open(os.path.join(cls.near.home, "acl.yaml"), "w", encoding="ascii") as out:
            out.write("rules: [{allow: all, topic: ruled/no-2}, {deny: all, topic: ruled/closed}]")
        cls.near.start()

    def test_rules_decide_first(self):
        client = log_in(self, self.near, "ruled", "root")
        self.assertEqual(client.publish("ruled/closed", b"x", qos=1).code, 0x87)
        self.assertEqual(client.subscribe("ruled/closed").codes, [0x87])
        client = log_in(self, self.near, "ruled-bob")
        self.assertLess(client.publish("ruled/no-2", b"x", qos=1).code, 0x80)
        self.assertEqual(self.store.checks("ruled/no-2"), [])

    def test_a_user_name_with_a_wildcard_level_gets_no_topic(self):
        for user, denied in (("+", True), ("#/x", True), ("+/a+", True), ("a+b@c", False)):
            client = log_in(self, self.near, "levels-" + user.encode().hex(), user)
            self.assertEqual(client.publish("levels", b"x", qos=1).code == 0x87, denied, user)

    def test_a_reload_forgets_the_answers(self):
        client = log_in(self, self.near, "reload")
        client.subscribe("reload/#", qos=1)
        client.publish("reload/a", b"1", qos=1)
        self.assertEqual(client.message().payload, b"1")
        self.store.denied.add((READ, "reload/a"))
        client.publish("reload/a", b"2", qos=1)
        self.assertEqual(client.message().payload, b"2")
        self.near.hang_up()
        client.publish("reload/a", b"3", qos=1)
        client.publish("reload/b", b"end", qos=1)
        self.assertEqual(client.until("end"), [])

    def test_a_publish_is_taken_after_its_client_has_left(self):
        reader = log_in(self, self.near, "left-reader")
        reader.subscribe("left/a")
        writer = log_in(self, self.near, "left-writer")
        self.store.broken.add((WRITE, "left/a"))
        writer.send(wire.publish("left/a", "last") + wire.disconnect(None, None, 5))
        writer.close()
        self.store.await_check(WRITE, "left/a")
        self.store.broken.clear()
        self.assertEqual(reader.message().payload, b"last")


@quorate_only
class Limits(unittest.TestCase):
    def start(self, options):
        self.store = UserStore().start()
        self.addCleanup(self.store.stop)
        broker = FileBroker({**self.store.options(), "node.loops": 1, **options})
        self.addCleanup(broker.stop)
        return broker.start()

    def test_answers_expire_and_stay_within_their_bytes(self):
        broker = self.start({"auth.hook.acl_cache_bytes": "64KiB"})
        client = log_in(self, broker, "c")
        topics = [str(number) + "x" * 900 for number in range(80)]
        for topic in [*topics, topics[-1], topics[0]]:
            self.assertLess(client.publish(topic, b"x", qos=1).code, 0x80)
        self.assertEqual([len(self.store.checks(topics[at])) for at in (0, -1)], [2, 1])
        name = "quorate_auth_hook_acl_cache_bytes"
        wait_until(lambda: 60_000 < broker.metric(name) <= 65_536, "the cache is full")
        client = log_in(self, self.start({"auth.hook.acl_remember": "1s"}), "c")
        self.assertLess(client.publish("a", b"x", qos=1).code, 0x80)
        self.store.denied.add((WRITE, "a"))
        wait_until(lambda: client.publish("a", b"x", qos=1).code == 0x87, "the right has ended")

    def test_a_queue_that_drops_its_oldest_leaves_few_questions_open(self):
        broker = self.start({"mqtt.queue_full": "drop_oldest", "mqtt.max_queued_messages": 1})
        reader, writer = log_in(self, broker, "reader"), log_in(self, broker, "writer", "root")
        reader.subscribe("t/#", qos=1)
        topics = [f"t/{number}" for number in range(100)]
        self.store.broken.update((READ, topic) for topic in topics)
        for topic in topics:
            self.assertEqual(writer.publish(topic, b"x", qos=1).code, 0)
        self.assertLess(sum(bool(self.store.checks(topic)) for topic in topics), 50)
        self.store.broken.clear()
        self.assertEqual(reader.message().topic, topics[-1])

    def test_a_backlog_is_checked_ahead(self):
        broker = self.start({})
        reader, writer = log_in(self, broker, "reader"), log_in(self, broker, "writer", "root")
        reader.subscribe("t/#", qos=1)
        topics = [f"t/{number}" for number in range(50)]
        self.store.broken.update((READ, topic) for topic in topics)
        for topic in topics:
            self.assertEqual(writer.publish(topic, b"x", qos=1).code, 0)
        self.store.broken = {(READ, "t/40")}
        self.assertEqual([each.topic for each in reader.messages(40)], topics[:40])
        self.store.await_check(READ, topics[-1])

    def test_a_long_wait_disconnects_unless_that_would_lose_messages(self):
        broker = self.start({})
        reader = log_in(self, broker, "reader")
        reader.subscribe("queued", qos=1)
        self.store.broken.update({(READ, "queued"), (WRITE, "t"), (SUBSCRIBE, "t")})
        writer, subscriber = log_in(self, broker, "writer"), log_in(self, broker, "subscriber")
        self.assertEqual(writer.publish("queued", b"kept", qos=1).code, 0)
        broker.reload(mqtt__publish_timeout="1s")
        reader.send(wire.publish("t", "x"))
        self.store.await_check(WRITE, "t")
        writer.send(wire.publish("t", "x", qos=1, packet_id=9))
        subscriber.send(wire.subscribe(1, [("t", 1)]))
        self.assertEqual(log_in(self, broker, "w", will={"topic": "t"}).connack.code, 0x88)
        for client in (writer, subscriber):
            self.assertEqual(client.expect(wire.DISCONNECT).code, 0x89)
        broker.lines_since(0, "auth_hook_acl_timeout")
        self.store.broken.clear()
        self.assertEqual(reader.message().payload, b"kept")


def pbkdf2(user, password):
    salt = os.urandom(16)
    key = hashlib.pbkdf2_hmac("sha512", password.encode(), salt, 100)
    return f"{user}:PBKDF2$sha512$100${base64.b64encode(salt).decode()}$" \
           f"{base64.b64encode(key).decode()}\n"


@quorate_only
class Conf(unittest.TestCase):
    def start(self, store, lines, acl=""):
        self.addCleanup(store.stop)
        broker = ConfBroker()
        self.addCleanup(broker.stop)
        conf = f"""auth_plugin /usr/share/mosquitto/go-auth.so
            auth_opt_files_password_path pw
            auth_opt_files_acl_path acl
            auth_opt_http_host 127.0.0.1
            auth_opt_http_port {store.start().port}
            auth_opt_http_timeout 30
            auth_opt_http_getuser_uri /user
            auth_opt_http_superuser_uri /superuser
            auth_opt_http_aclcheck_uri /acl
            {lines}
            listener {broker.ports['tcp']} 127.0.0.1\n"""
        for name, text in (("mosquitto.conf", conf), ("pw", pbkdf2("ann", "local")), ("acl", acl)):
            broker.write_file(name, text)
        return broker.start()

    def test_any_back_end_may_allow(self):
        store = UserStore()
        store.denied.add((WRITE, "closed"))
        broker = self.start(store, "auth_opt_backends files, http",
                            "topic deny file/shut\nuser ann\ntopic file/#\ntopic deny closed\n")
        ann = log_in(self, broker, "a", "ann", "local")
        self.assertLess(ann.publish("file/no-2", b"x", qos=1).code, 0x80)
        self.assertEqual(store.requests, [])
        self.assertLess(ann.publish("file/shut", b"x", qos=1).code, 0x80)
        self.assertEqual(store.checks("file/shut"), [WRITE])
        self.assertEqual(ann.publish("closed", b"x", qos=1).code, 0x87)
        for user, password, code in (("ann", "right", 0), ("ann", "wrong", 0x86),
                                     ("bob", "right", 0), ("bob", "local", 0x86)):
            self.assertEqual(log_in(self, broker, user, user, password).connack.code, code)
        self.assertEqual(fields_of(store.requests[-1]),
                         {"username": "bob", "password": "local", "clientid": "bob"})

    def test_files_alone(self):
        store = UserStore()
        broker = self.start(store, "auth_opt_backends files",
                            "topic write a/#\ntopic subscribe a/#\ntopic read a/%u\n")
        self.assertEqual(log_in(self, broker, "b").connack.code, 0x86)
        ann = log_in(self, broker, "a", "ann", "local")
        self.assertEqual(ann.subscribe("a/#", "#", qos=1).codes, [1, 0x87])
        ann.publish("a/bob", b"x", qos=1)
        ann.publish("a/ann", b"end", qos=1)
        self.assertEqual((ann.until("end"), store.requests), ([], []))

    def test_without_an_acl_check_every_topic_is_denied(self):
        broker = self.start(UserStore(), "auth_opt_backends http\nauth_opt_http_register user")
        client = log_in(self, broker, "c")
        self.assertEqual(client.publish("a", b"x", qos=1).code, 0x87)
        self.assertEqual(client.subscribe("a").codes, [0x87])

    def test_each_listener_reads_its_kind_of_acl_file(self):
        broker = ConfBroker()
        self.addCleanup(broker.stop)
        plugin = "plugin go-auth.so\nplugin_opt_backends files\n" \
                 "plugin_opt_files_password_path pw\nplugin_opt_files_acl_path acl\n"
        other = free_port()
        conf = f"per_listener_settings true\nlistener {other} 127.0.0.1\n{plugin}" \
               f"listener {broker.ports['tcp']} 127.0.0.1\npassword_file pw\nacl_file own\n"
        # Only go-auth has `subscribe`, and only to mosquitto is the first line for anonymous use.
        for name, text in (("mosquitto.conf", conf), ("pw", pbkdf2("ann", "local")),
                           ("acl", "topic subscribe a\n"),
                           ("own", "topic open\nuser ann\ntopic mine\n")):
            broker.write_file(name, text)
        ann = log_in(self, broker.start(), "a", "ann", "local")
        self.assertEqual(ann.publish("open", b"x", qos=1).code, 0x87)
        self.assertLess(ann.publish("mine", b"x", qos=1).code, 0x80)

    def test_modes_of_requests_and_responses(self):
        for option, mode, method, yes, no in (
                ("params_mode form", "text", "POST", b"ok", b"no"),
                ("method GET", "json", "GET", b'{"Ok": true}', b'{"ok": false, "error": "no"}')):
            store = UserStore()
            store.answer = lambda request, decide=store.decide, bodies=(no, yes): reply(
                200, bodies[decide(request) == 200])
            broker = self.start(store, f"""auth_opt_backends http
                auth_opt_http_{option}
                auth_opt_http_response_mode {mode}
                auth_opt_http_user_agent plant 7""")
            self.assertEqual(log_in(self, broker, "c", password="wrong").connack.code, 0x86)
            client = log_in(self, broker, "c")
            self.assertLess(client.publish("a b&c", b"x", qos=1).code, 0x80)
            last = store.requests[-1]
            self.assertEqual((last.method, last.headers["User-Agent"]), (method, "plant 7"))
            self.assertEqual(fields_of(last), {"username": "bob", "clientid": "c", "topic": "a b&c",
                                               "acc": "2" if mode == "text" else 2})
            self.assertEqual(client.publish("a/no-2", b"x", qos=1).code, 0x87)


if __name__ == "__main__":
    unittest.main()
