"""A will that is due is judged as its author left it, by what counts then (G9)."""

import os
import subprocess
import tempfile
import unittest

from lib import mqtt_wire as wire
from lib.case import quorate_only
from lib.certs import make_leaf, revoke
from lib.cluster_case import ClusterCase
from lib.file_broker import FileBroker
from lib.tokens import jwt, key_set
from lib.users import UsersCase, ctl, hashed
from lib.wait import wait_until


def delayed(topic, seconds=600):
    return {"topic": topic, "payload": b"x", "qos": 1, "props": {"will_delay": seconds}}


def denied(*nodes):
    return sum(node.metric("quorate_acl_total", action="will", result="denied") for node in nodes)


@quorate_only
class Authors(UsersCase):
    def begin(self, options, tls=None, **files):
        listeners = (("tcp", "tls"), {"tls_options": tls}) if tls else ()
        self.broker = FileBroker({"auth.allow_anonymous": True, **options}, *listeners)
        self.addCleanup(self.broker.stop)
        self.write(**files)
        self.broker.start()

    def write(self, **files):
        for name, text in files.items():
            self.broker.write_file(name, text)

    def leave(self, user=None, password=None):
        client = self.attempt(self.broker, user, password, will=delayed("w"),
                              props={"session_expiry": 600})
        self.assertEqual(client.connack.code, 0)
        client.disconnect(0x04)

    def assert_will(self, topic, user=None, password=None):
        """A Clean Start makes it due; it comes to `topic`, or with None is denied."""
        reader, before = self.attempt(self.broker, client_id="reader"), denied(self.broker)
        reader.subscribe("#", qos=1)
        self.assertEqual(self.code(self.broker, user, password), 0)
        if topic:
            self.assertEqual(reader.message().topic, topic)
        else:
            reader.silence()
            self.wait_for(lambda: denied(self.broker) == before + 1, "the will is denied")

    def test_it_outlives_a_restart_and_not_its_password(self):
        ann = hashed("ann", "a")
        self.begin({"auth.password_file": "users"}, users=ann + hashed("bob", "b"))
        self.leave("ann", "a")
        self.leave("bob", "b")
        self.write(users=ann + hashed("bob", "new"))
        self.broker.restart_after_kill()
        self.assert_will("w", "ann", "a")
        self.assert_will(None, "bob", "new")

    def test_it_outlives_a_restart_and_not_the_key_of_its_token(self):
        old, new = b"o" * 40, b"n" * 40
        self.begin({"auth.jwt.keys": "keys"}, keys=key_set(old))
        for user in ("ann", "bob"):
            self.leave(user, jwt(old, sub=user, exp=4e9))
        self.broker.restart_after_kill()
        self.assert_will("w", "ann", jwt(old, sub="ann", exp=4e9))
        self.write(keys=key_set(new))
        self.broker.hang_up()
        self.assert_will(None, "bob", jwt(new, sub="bob", exp=4e9))

    def leave_by_tls(self, user, *shown):
        packets = wire.connect(f"c-{user}", will=delayed("w"), props={"session_expiry": 600})
        done = subprocess.run(
            ["openssl", "s_client", "-quiet", "-connect", f"127.0.0.1:{self.broker.ports['tls']}",
             *shown], input=packets + wire.disconnect(0x04), capture_output=True, timeout=60,
            check=False)
        self.assertEqual(done.stdout[3:4], b"\0", done.stderr)

    def test_it_outlives_a_restart_and_neither_its_certificate_nor_its_shared_key(self):
        key, tls = "7f" * 16, {"verify_client": "optional", "psk_file": "keys"}
        self.begin({"auth.password_file": "users", "auth.certificate_name": "common_name",
                    "auth.password_users_may_use": ["certificate", "psk"]}, tls,
                   users="".join(hashed(user, "p") for user in ("ann", "bob", "cy", "di")),
                   keys=f"cy:{key}\ndi:{key}\n")
        made = self.broker.certificates
        for user in ("ann", "bob"):
            leaf = make_leaf(made.folder, user, made.authority)
            self.leave_by_tls(user, "-cert", leaf[0], "-key", leaf[1])
        for user in ("cy", "di"):
            self.leave_by_tls(user, "-psk_identity", user, "-psk", key)
        tls["crl"] = revoke(made.folder, made.authority, leaf)
        self.write(keys=f"cy:{key}\ndi:{'80' * 16}\n")
        self.broker.restart_after_kill()
        for user, topic in (("ann", "w"), ("bob", None), ("cy", "w"), ("di", None)):
            self.assert_will(topic, user, "p")

    def test_a_user_of_the_cluster_has_not_the_groups_of_his_namesake_in_the_file(self):
        self.begin({"auth.password_file": "users", "auth.cluster_users": True, "auth.acl": "acl",
                    "auth.chain": ["cluster_users", "password_file"]},
                   users=hashed("ann", "f").strip() + ":staff\n",
                   acl="rules: [{allow: subscribe}, {allow: publish, group: staff}]")
        line = hashed("ann", "c").strip()
        for groups, topic in ((":staff,night", "w"), (":guests", None)):
            self.assertEqual(ctl(self.broker, "user", "put", given=line + ":staff")[0], 0)
            self.leave("ann", "c")
            self.assertEqual(ctl(self.broker, "user", "put", given=line + groups)[0], 0)
            self.assert_will(topic, "ann", "c")

    def test_one_for_quarantine_is_judged_by_the_topic_it_was_left_for(self):
        self.begin({"mqtt.content_rules": "content", "auth.acl": "acl"},
                   content="rules: [{topic: w, forbid: x, quarantine: aside}]",
                   acl="rules: [{allow: subscribe}, {allow: publish, topic: w}]")
        self.leave()
        self.assert_will("aside/w")
        self.leave()
        self.write(acl="rules: [{deny: publish, topic: w}, {allow: all}]")
        self.broker.hang_up()
        self.assert_will(None)


class AmongOthers(ClusterCase):
    OLD, KEPT = b"o" * 40, b"k" * 40

    @classmethod
    def setUpClass(cls):
        cls.folder = cls.enterClassContext(tempfile.TemporaryDirectory())
        cls.options = {"auth.allow_anonymous": True, "auth.password_file": f"{cls.folder}/users",
                       "auth.jwt.keys": f"{cls.folder}/keys"}
        cls.ann = hashed("ann", "a")
        cls.write(users=cls.ann + hashed("bob", "b"), keys=key_set(cls.OLD, cls.KEPT))

    @classmethod
    def write(cls, **files):
        for name, text in files.items():
            with open(os.path.join(cls.folder, name), "w", encoding="utf-8") as out:
                out.write(text)

    def test_a_delayed_one_outlives_neither_its_password_nor_the_key_of_its_token(self):
        def token(key, user):
            return jwt(key, sub=user, exp=4e9)
        first, reader = self.nodes[0], self.client(self.nodes[1])
        reader.subscribe("of/+", qos=1)
        shown = {"ann": "a", "bob": "b", "cy": token(self.KEPT, "cy"), "di": token(self.OLD, "di")}
        for user, password in shown.items():
            self.durable(first, user, username=user, password=password.encode(),
                         will=delayed(f"of/{user}")).disconnect(0x04)
        self.write(users=self.ann + hashed("bob", "new"), keys=key_set(self.KEPT))
        for node in self.nodes:
            self.assertEqual(ctl(node, "config", "reload")[0], 0)
        for user, password in {**shown, "bob": "new", "di": token(self.KEPT, "di")}.items():
            self.client(first, user, username=user, password=password.encode())
        wait_until(lambda: denied(*self.nodes) >= 2, "two are denied")
        self.assertEqual({each.topic for each in reader.messages(2)}, {"of/ann", "of/cy"})
        reader.silence()

    def test_a_delayed_one_is_not_lost_because_other_nodes_have_another_salt(self):
        first, reader = self.nodes[0], self.client(self.nodes[1])
        reader.subscribe("salt/+", qos=1)
        with open(f"{self.folder}/users", encoding="utf-8") as known:
            before = known.read()
        for number, node in enumerate(self.nodes, 1):
            self.write(users=before + hashed("eve", "e"))
            self.assertEqual(ctl(node, "config", "reload", "--node", f"n{number}")[0], 0)
        for name in "abcdefgh":
            self.durable(first, name, username="eve", password=b"e",
                         will=delayed(f"salt/{name}")).disconnect(0x04)
            self.client(first, name, username="eve", password=b"e")
        self.assertEqual(len(reader.messages(8)), 8)

    def test_a_rule_for_one_node_s_listener_fits_no_will_that_came_by_another_s(self):
        first, second, _ = self.nodes
        url, names = second.listeners()[0]["url"], [f"device{n}" for n in range(24)]

        def leave_then(rules):
            for name in names:
                self.durable(first, name, clean=True, will=delayed("w")).disconnect(0x04)
            self.assertEqual(ctl(second, "acl", "put", "p", given=f"rules: [{rules}]")[0], 0)
            for name in names:
                self.client(first, name)
        reader, before = self.client(first), denied(*self.nodes)
        reader.subscribe("w", qos=1)
        leave_then(f'{{deny: publish, listener: "{url}"}}, {{allow: all}}')
        reader.messages(len(names), 30)
        leave_then(f'{{allow: publish, listener: "{url}"}}, {{allow: subscribe}}')
        reader.silence()
        wait_until(lambda: denied(*self.nodes) >= before + len(names), "all are denied")


if __name__ == "__main__":
    unittest.main()
