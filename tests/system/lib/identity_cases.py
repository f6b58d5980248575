"""Tokens of an identity provider and users per listener, for one node and for three."""

import itertools
import pathlib
import signal
import tempfile
import uuid

from lib import mqtt_wire as wire
from lib.certs import Certificates, make_leaf
from lib.identity_provider import IdentityProvider
from lib.scram import Scram
from lib.tokens import EdwardsKey
from lib.users import hashed
from lib.wait import wait_until

_serial = itertools.count()


class IdentityCases:
    """A test class has `start(options, transports, listener)`, which returns its running nodes."""

    @classmethod
    def make_folder(cls):
        return pathlib.Path(cls.enterClassContext(tempfile.TemporaryDirectory()))

    def connect(self, node, user, password, transport=None, **options):
        client = node.client(5, transport)
        client.deadline = 30
        self.addCleanup(client.close)
        client.connect(options.pop("client_id", f"c{next(_serial)}"), username=user,
                       password=password.encode(), **options)
        return client

    def code(self, *arguments, **options):
        return self.connect(*arguments, **options).connack.code

    def assert_delayed_will(self, user, password, transport, reader):
        """Left on the first node, and judged when it is due by the leader of its shard."""
        reader.subscribe("wills/#", qos=1)
        will = {"topic": "wills/a", "payload": b"x", "qos": 1, "props": {"will_delay": 1}}
        self.connect(self.nodes[0], user, password, transport, will=will,
                     props={"session_expiry": 60}).disconnect(0x04)
        self.assertEqual(reader.message(30).topic, "wills/a")


class ProviderCases(IdentityCases):
    @classmethod
    def setUpClass(cls):
        cls.folder = cls.make_folder()
        certificates = Certificates(str(cls.folder))
        cls.provider = IdentityProvider(certificates.server)
        cls.addClassCleanup(cls.provider.stop)
        cls.key = EdwardsKey(cls.folder, "first")
        cls.provider.publish(cls.key.jwk, {"kty": "RSA", "kid": "weak", "n": "AQAB", "e": "AQAB"},
                             public_cert={"cert": "-----BEGIN CERTIFICATE-----\nAAAA\n"})
        cls.provider.pages["/moved"] = (301, "/keys")
        (cls.folder / "acl.yaml").write_text(
            "rules:\n  - {deny: publish, group: guests, topic: 'secret/#'}\n"
            "  - {allow: publish, group: staff, topic: 'staff/#'}\n"
            "  - {deny: publish, topic: 'staff/#'}\n"
            "  - {allow: all, topic: '#'}\n")
        cls.nodes = cls.start({"auth.jwt.keys": cls.provider.url + "/moved",
                               "auth.jwt.ca": certificates.authority[0],
                               "auth.jwt.groups_claim": "realm_access.roles",
                               "auth.acl": str(cls.folder / "acl.yaml")}, ("tcp",), None)

    def test_a_nested_role_is_denied_alone_and_as_the_last_of_200(self):
        others = [str(uuid.UUID(int=number)) for number in range(199)]
        for roles, code in (("guests", 0x87), (others + ["guests"], 0x87), (others, 0), (None, 0)):
            token = self.key.token(realm_access={"roles": roles})
            client = self.connect(self.nodes[-1], "x", token)
            self.assertEqual(client.connack.code, 0)
            answer = client.publish("secret/a", b"x", qos=1).code
            self.assertEqual(answer if answer >= 0x80 else 0, code)

    def test_withheld_groups_are_accepted_and_every_group_denial_applies(self):
        token = self.key.token(_claim_names={"realm_access": "src1"})
        client = self.connect(self.nodes[-1], "x", token)
        self.assertEqual(client.connack.code, 0)
        self.assertEqual(client.publish("secret/a", b"x", qos=1).code, 0x87)
        self.assertEqual(client.publish("staff/a", b"x", qos=1).code, 0x87)
        self.assertLess(client.publish("open/a", b"x", qos=1).code, 0x80)

    def test_a_will_is_stored_with_200_groups(self):
        roles = [str(uuid.UUID(int=number)) for number in range(200)]
        token = self.key.token(realm_access={"roles": roles})
        self.assert_delayed_will("x", token, None, self.connect(self.nodes[-1], "x", token))

    def test_the_unusable_key_is_named(self):
        for node in self.nodes:
            wait_until(lambda at=node: any("jwks_key_skipped" in line and "weak" in line
                                           for line in at.lines), "a warning")

    def test_the_first_token_of_a_new_key_is_accepted_on_every_node(self):
        old = self.connect(self.nodes[0], "x", self.key.token())
        new = EdwardsKey(self.folder, "second")
        self.provider.publish(self.key.jwk, new.jwk)
        for node in self.nodes:
            self.assertEqual(self.code(node, "x", new.token()), 0)
        old.ping()


class ListenerCases(IdentityCases):
    """tcp and ws have a password file each, tls takes certificates, and unix has no method."""

    @classmethod
    def setUpClass(cls):
        folder = cls.make_folder()
        cls.plant, cls.office = folder / "plant", folder / "office"
        cls.plant.write_text(hashed("ann", "plant") + hashed("bob", "b")
                             + hashed("sue", "s", "--hash-as", "scram-sha-256"))
        cls.office_ann = hashed("ann", "office")
        cls.office.write_text(cls.office_ann + hashed("bob", "b"))
        (folder / "acl.yaml").write_text(
            "rules:\n  - {allow: publish, user: ['CN=device'], topic: 'devices/#'}\n"
            "  - {allow: all, user: ann, topic: 'wills/#'}\n")
        cls.nodes = cls.start(
            {"limits.auth_failure_rate": "off", "auth.acl": str(folder / "acl.yaml")},
            ("tcp", "ws", "tls", "unix"),
            {"tcp": {"auth": {"password_file": str(cls.plant)}},
             "ws": {"auth": {"password_file": str(cls.office)}},
             "tls": {"auth": {"certificate_name": "subject"}},
             "tls_options": {"verify_client": "require"}})

    def test_a_password_counts_on_its_listener_alone_also_once_it_is_cached(self):
        for node in self.nodes:
            for own, other, password in (("tcp", "ws", "plant"), ("ws", "tcp", "office")):
                self.assertEqual(self.code(node, "ann", password, own), 0)
                self.assertEqual(self.code(node, "ann", password, other), 0x86)
            self.assertEqual(self.code(node, "sue", "s", "ws"), 0x86)

    def test_scram_knows_the_users_of_its_listener_alone(self):
        for transport, code in (("tcp", 0), ("ws", 0x87), ("unix", 0x87)):
            with self.nodes[-1].client(5, transport) as client:
                exchange = Scram("sue", "s")
                method = {"authentication_method": exchange.method}
                client.send(wire.connect(
                    "sue", props={**method, "authentication_data": exchange.first()}))
                final = exchange.final(client.expect(wire.AUTH).props["authentication_data"])
                client.send(wire.auth(0x18, {**method, "authentication_data": final}))
                self.assertEqual(client.expect(wire.CONNACK).code, code)

    def test_a_listener_without_a_method_takes_any_name_as_anonymous(self):
        client = self.connect(self.nodes[-1], "ann", "wrong", "unix")
        self.assertEqual(client.connack.code, 0)
        self.assertEqual(client.publish("wills/a", b"x", qos=1).code, 0x87)

    def test_the_subject_of_a_certificate_is_the_user(self):
        node = self.nodes[-1]
        context = node.certificates.client_context()
        context.load_cert_chain(
            *make_leaf(node.certificates.folder, "device", node.certificates.authority))
        with node.client(5, "tls", context=context) as client:
            self.assertEqual(client.connect("device").code, 0)
            self.assertLess(client.publish("devices/a", b"x", qos=1).code, 0x80)

    def test_equal_names_of_two_files_own_the_same_sessions(self):
        durable = {"client_id": "kept", "clean": False, "props": {"session_expiry": 60}}
        self.connect(self.nodes[0], "ann", "plant", "tcp", **durable).disconnect()
        self.assertEqual(self.code(self.nodes[-1], "bob", "b", "tcp", **durable), 0x87)
        again = self.connect(self.nodes[-1], "ann", "office", "ws", **durable)
        self.assertTrue(again.connack.session_present)

    def test_a_will_is_judged_by_the_file_of_its_listener(self):
        reader = self.connect(self.nodes[-1], "ann", "plant", "tcp")
        self.assert_delayed_will("ann", "office", "ws", reader)

    def test_a_reload_disconnects_who_left_a_file_and_names_the_listener_of_a_bad_one(self):
        node = self.nodes[-1]
        stays, goes = (self.connect(node, "bob", "b", each) for each in ("tcp", "ws"))
        self.office.write_text("ann:nonsense\n")
        node.process.send_signal(signal.SIGHUP)
        wait_until(lambda: "listeners[1].auth.password_file" in node.output(), "the fault is told")
        self.assertEqual(node.metric("quorate_security_file_stale", file="password_file"), 1)
        goes.ping()
        self.office.write_text(self.office_ann)
        node.process.send_signal(signal.SIGHUP)
        self.assertEqual(goes.wait_closed().code, 0x87)
        stays.ping()
