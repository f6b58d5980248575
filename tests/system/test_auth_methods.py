"""Who is it? Certificates, JSON Web Tokens, SCRAM, and listeners that ask for different things."""

import itertools
import pathlib
import ssl
import time
import unittest

from lib import mqtt_wire as wire
from lib.case import quorate_only, statement
from lib.certs import make_leaf, revoke
from lib.client import Closed
from lib.file_broker import FileBroker
from lib.scram import Scram
from lib.tokens import jwt, key_set, url64
from lib.users import UsersCase, ctl, hashed
from lib.wait import in_time


@quorate_only
class Certificates(UsersCase):
    numbers = itertools.count()  # sessions are of different users

    def start_with(self, options=None, **tls):
        broker = FileBroker({"auth.certificate_name": "common_name", **(options or {})}, ("tls",),
                            {"tls_options": tls})
        self.addCleanup(broker.stop)
        return broker

    def connect(self, broker, leaf=None, **options):
        """The reason code, or None when TLS let nobody through."""
        client = self.open(broker, leaf, **options)
        return client.connack.code if client else None

    def open(self, broker, leaf=None, **options):
        """The client with its CONNACK, or None."""
        context = ssl.create_default_context(cafile=broker.certificates.authority[0])
        if leaf:
            context.load_cert_chain(*leaf)
        try:
            client = broker.client(context=context)
            self.addCleanup(client.close)
            client_id = options.pop("client_id", None) or f"c{next(self.numbers)}"
            client.connect(client_id, **options)
            return client
        except (Closed, OSError):
            return None

    def test_the_name_in_a_certificate_is_the_user_whose_session_it_is(self):
        broker = self.start_with(verify_client="optional").start()
        folder, authority = broker.certificates.folder, broker.certificates.authority
        one, two = (make_leaf(folder, name, authority) for name in ("device-1", "device-2"))
        durable = {"client_id": "d", "clean": False, "props": {"session_expiry": 60}}
        self.assertEqual(self.connect(broker, one, **durable), 0)
        self.assertEqual(self.connect(broker, two, **durable), 0x87)
        self.assertEqual(self.connect(broker, one, **durable), 0)
        self.assertEqual(self.connect(broker), 0x87)
        self.assertEqual(broker.metric("quorate_auth_total", method="certificate"), 3)

    def test_an_alternative_name_can_be_the_user_and_a_password_serves_who_has_none(self):
        broker = self.start_with({"auth.certificate_name": "uri", "auth.password_file": "users"},
                                 verify_client="optional")
        self.write_users(broker, hashed("alice", "a"))
        broker.start()
        folder, authority = broker.certificates.folder, broker.certificates.authority
        good = make_leaf(folder, "good", authority, "URI:urn:device:7")
        other = make_leaf(folder, "other", authority, "DNS:device")
        self.assertEqual(self.connect(broker, good), 0)
        self.assertEqual(self.connect(broker, other), 0x87)
        alice = {"username": "alice", "password": b"a"}
        self.assertEqual(self.connect(broker, **alice), 0)
        self.assertEqual(self.connect(broker, username="alice", password=b"b"), 0x86)

    def test_a_revoked_certificate_is_disconnected_by_a_reload_and_refused(self):
        broker = self.start_with(verify_client="require").start()
        folder, authority = broker.certificates.folder, broker.certificates.authority
        lost, kept = (make_leaf(folder, name, authority) for name in ("lost", "kept"))
        gone, stays = self.open(broker, lost), self.open(broker, kept)
        self.assertEqual((gone.connack.code, stays.connack.code), (0, 0))
        broker.listener_extra["tls_options"]["crl"] = revoke(folder, authority, lost)
        broker.reload()
        self.assertEqual(gone.wait_closed().code, 0x87)
        stays.ping()
        self.assertIsNone(self.connect(broker, lost))
        self.assertEqual(self.connect(broker, kept), 0)

    def test_a_revoked_authority_takes_the_certificates_that_it_signed_along(self):
        broker = self.start_with(verify_client="require", crl="lists")
        folder, root = broker.certificates.folder, broker.certificates.authority

        def joined(name, *files):
            path = pathlib.Path(broker.home, name)
            path.write_bytes(b"".join(pathlib.Path(each).read_bytes() for each in files))
            return path
        plant = make_leaf(folder, "plant", root, "DNS:plant\nbasicConstraints=CA:true")
        cert, key = make_leaf(folder, "device", plant)
        device = (joined("chain", cert, plant[0]), key)
        joined("lists", revoke(folder, plant))
        client = self.open(broker.start(), device)
        self.assertEqual(client.connack.code, 0)
        self.assertIsNone(self.connect(broker, broker.certificates.client), "no list speaks of it")
        joined("lists", revoke(folder, plant), revoke(folder, root, plant))
        broker.hang_up()
        self.assertEqual(client.wait_closed().code, 0x87)
        self.assertIsNone(self.connect(broker, device))
        self.assertEqual(self.connect(broker, broker.certificates.client), 0)


@quorate_only
class Tokens(UsersCase):
    secret, next_secret = b"s" * 32, b"t" * 32

    def start_with(self, options=None):
        broker = FileBroker({"auth.password_file": "users", "auth.jwt.keys": "keys",
                             **(options or {})})
        self.addCleanup(broker.stop)
        self.write_users(broker, hashed("alice", "a"))
        self.write_keys(broker, key_set(self.secret))
        return broker.start()

    @staticmethod
    def write_keys(broker, keys):
        broker.write_file("keys", keys)

    def test_a_token_is_taken_as_a_password_beside_those_of_users(self):
        broker = self.start_with()
        later = time.time() + 600
        good = jwt(self.secret, sub="device", exp=later)
        self.assertEqual(self.code(broker, "whatever", good), 0)
        self.assertEqual(self.code(broker, "whatever", good, 4), 0)
        self.assertEqual(self.code(broker, "alice", "a"), 0)
        for bad in (jwt(self.next_secret, sub="device", exp=later), good[:-2],
                    jwt(self.secret, sub="device", exp=time.time() - 1),
                    jwt(self.secret, sub="device"),
                    jwt(self.secret, sub="device", exp=later, aud="web")):
            self.assertEqual(self.code(broker, "whatever", bad), 0x86)
        self.assertEqual(
            broker.metric("quorate_auth_total", method="jwt", result="refused"), 5)

    def test_the_connection_ends_with_its_token(self):
        broker = self.start_with()
        brief = in_time(3, lambda: self.attempt(
            broker, "x", jwt(self.secret, sub="a", exp=time.time() + 4), client_id="brief"))
        lasting = self.attempt(broker, "x", jwt(self.secret, sub="b", exp=time.time() + 600),
                               client_id="lasting")
        self.assertEqual((brief.connack.code, lasting.connack.code), (0, 0))
        self.assertEqual(brief.wait_closed(60).code, 0xA0)
        lasting.ping()

    def test_a_key_is_replaced_without_disconnecting_those_of_the_other(self):
        broker = self.start_with()
        later = time.time() + 600
        old = self.attempt(broker, "x", jwt(self.secret, sub="a", exp=later), client_id="old")
        self.write_keys(broker, key_set(self.secret, self.next_secret))
        broker.hang_up()
        new = self.attempt(broker, "x", jwt(self.next_secret, sub="b", exp=later), client_id="new")
        self.assertEqual(new.connack.code, 0)
        old.ping()
        self.write_keys(broker, key_set(self.next_secret))
        broker.hang_up()
        self.assertEqual(old.wait_closed().code, 0x87)
        new.ping()
        self.write_keys(broker, '{"keys": []}')
        broker.hang_up("failed")
        self.assertEqual(broker.metric("quorate_security_file_stale", file="jwt_keys"), 1)
        new.ping()

    def test_no_secret_is_told(self):
        secret = b"CANARY-secret-of-the-issuer-0123"
        broker = self.start_with({"log.level": "debug"})
        self.write_keys(broker, key_set(secret))
        broker.hang_up()
        later = time.time() + 600
        tokens = [jwt(secret, sub="device", exp=later, note="CANARY"),
                  jwt(b"x", sub="device", exp=later)]
        self.assertEqual([self.code(broker, "x", each) for each in tokens], [0, 0x86])
        self.write_keys(broker, '{"keys": [{"kty": "oct", "k": "CANARY"}]}')
        broker.hang_up("failed")
        told = broker.http("/metrics")[1] + broker.output()
        self.assertIn("the JWT is not signed by a known key", told)
        secrets = ["CANARY", url64(secret), *(part for each in tokens for part in each.split("."))]
        self.assertEqual([each for each in secrets if each in told], [])


@quorate_only
class EnhancedAuthentication(UsersCase):
    form = ("--hash-as", "scram-sha-256")

    def begin(self, broker, exchange, version=5):
        client = broker.client(version)
        self.addCleanup(client.close)
        client.send(wire.connect("c", props={"authentication_method": exchange.method,
                                             "authentication_data": exchange.first()}))
        return client

    def answer(self, client, exchange, kind=wire.CONNACK):
        """Answers the challenge; the packet that ends the exchange."""
        challenge = client.expect(wire.AUTH)
        self.assertEqual((challenge.code, challenge.props["authentication_method"]),
                         (0x18, exchange.method))
        client.send(wire.auth(0x18, {
            "authentication_method": exchange.method,
            "authentication_data": exchange.final(challenge.props["authentication_data"])}))
        return client.expect(kind)

    @statement("MQTT-4.12.0-2", "MQTT-4.12.0-5")
    def test_client_and_server_prove_the_password_to_each_other(self):
        for digest, form in (("sha256", "scram-sha-256"), ("sha512", "scram-sha-512")):
            with self.subTest(form):
                self.prove(digest, form)

    def prove(self, digest, form):
        broker = self.start(hashed("al=ice", "wonder land", "--hash-as", form))
        exchange = Scram("al=ice", "wonder land", digest)
        client = self.begin(broker, exchange)
        connack = self.answer(client, exchange)
        self.assertEqual((connack.code, connack.props["authentication_method"]),
                         (0, exchange.method))
        self.assertTrue(exchange.is_server(connack.props["authentication_data"]))
        client.ping()
        again = Scram("al=ice", "wonder land", digest)
        client.send(wire.auth(0x19, {"authentication_method": again.method,
                                     "authentication_data": again.first()}))
        done = self.answer(client, again, wire.AUTH)
        self.assertEqual(done.code, 0)
        self.assertTrue(again.is_server(done.props["authentication_data"]))
        client.ping()
        self.assertEqual(self.code(broker, "al=ice", "wonder land"), 0)  # without SCRAM as well

    @statement("MQTT-4.12.0-4", "MQTT-4.12.1-2")
    def test_a_wrong_password_and_another_user_are_refused(self):
        broker = self.start(hashed("alice", "a", *self.form) + hashed("bob", "b", *self.form) +
                            hashed("carol", "c"))
        for user, password in (("alice", "b"), ("mallory", "a"), ("carol", "c")):
            exchange = Scram(user, password)
            client = self.begin(broker, exchange)
            self.assertEqual(self.answer(client, exchange).code, 0x87)
            self.assertIsNone(client.wait_closed())
        exchange = Scram("alice", "a")
        client = self.begin(broker, exchange)
        self.assertEqual(self.answer(client, exchange).code, 0)
        other = Scram("bob", "b")
        client.send(wire.auth(0x19, {"authentication_method": other.method,
                                     "authentication_data": other.first()}))
        self.assertEqual(self.answer(client, other, wire.DISCONNECT).code, 0x87)

    @statement("MQTT-3.15.1-1", "MQTT-3.15.2-1")
    def test_where_auth_is_welcome_its_flags_and_its_code_still_have_to_be_lawful(self):
        broker = self.start(hashed("alice", "a", *self.form))

        def answer(code=0x19, flags=0):
            """To an AUTH of who has proved a password: with these, it asks to do so again."""
            exchange, again = Scram("alice", "a"), Scram("alice", "a")
            client = self.begin(broker, exchange)
            self.assertEqual(self.answer(client, exchange).code, 0)
            packet = bytearray(wire.auth(code, {"authentication_method": again.method,
                                                "authentication_data": again.first()}))
            packet[0] |= flags
            client.send(packet)
            packet = client.read_packet()
            return packet.kind, packet.code
        self.assertEqual(answer(), (wire.AUTH, 0x18))
        for flags in (1, 2, 4, 8):
            self.assertEqual(answer(flags=flags), (wire.DISCONNECT, 0x81))
        for code in (0x01, 0x44, 0xFF):
            self.assertIn(answer(code), ((wire.DISCONNECT, 0x81), (wire.DISCONNECT, 0x82)))

    def test_who_is_unknown_is_asked_the_same_after_a_restart(self):
        broker = self.start(hashed("alice", "a", *self.form))

        def salt(user):
            challenge = self.begin(broker, Scram(user, "a")).expect(wire.AUTH)
            return challenge.props["authentication_data"].split(b",")[1]
        before = [salt(user) for user in ("alice", "mallory", "nobody")]
        self.assertEqual(len(set(before)), 3)
        broker.restart_after_kill()
        self.assertEqual([salt(user) for user in ("alice", "mallory", "nobody")], before)

    def test_a_broker_without_such_users_does_not_offer_it(self):
        broker = self.start(hashed("alice", "a"))
        client = self.begin(broker, Scram("alice", "a"))
        self.assertEqual(client.read_packet().code, 0x8C)

    def test_guesses_by_scram_are_bounded_like_others(self):
        broker = self.start(hashed("alice", "a", *self.form), {"limits.auth_failure_rate": "2/h"})
        for password, code in (("b", 0x87), ("c", 0x87)):
            exchange = Scram("alice", password)
            self.assertEqual(self.answer(self.begin(broker, exchange), exchange).code, code)
        self.assertEqual(self.begin(broker, Scram("alice", "a")).read_packet().code, 0x8A)
        self.assertEqual(self.code(broker, "alice", "a"), 0x8A)


@quorate_only
class ClusterUsers(UsersCase):
    """Users that administrators keep, on a node that runs alone; test_cluster_users.py has more."""

    def start_with(self, options=None):
        broker = FileBroker({"auth.cluster_users": True, "limits.auth_failure_rate": "off",
                             **(options or {})})
        self.addCleanup(broker.stop)
        return broker.start()

    def test_users_come_change_and_go_by_quoratectl_and_outlive_a_restart(self):
        broker = self.start_with()
        self.assertEqual(self.code(broker, "alice", "a"), 0x86)
        lines = hashed("alice", "a") + hashed("bob", "b", "--hash-as", "scram-sha-256")
        self.assertEqual(ctl(broker, "user", "put", given=lines), (0, "", ""))
        self.wait_for(lambda: self.code(broker, "alice", "a") == 0, "alice is known")
        self.assertEqual(self.code(broker, "bob", "b"), 0)
        broker.kill()
        broker.start()
        self.assertEqual(self.code(broker, "bob", "b"), 0)
        alice = self.attempt(broker, "alice", "a")
        self.assertEqual(ctl(broker, "user", "put", given=hashed("alice", "new")), (0, "", ""))
        self.assertEqual(alice.wait_closed().code, 0x87)
        self.assertEqual(self.code(broker, "alice", "a"), 0x86)
        self.assertEqual(self.code(broker, "alice", "new"), 0)
        bob = self.attempt(broker, "bob", "b")
        self.assertEqual(ctl(broker, "user", "remove", "bob"), (0, "", ""))
        self.assertEqual(bob.wait_closed().code, 0x87)
        self.assertEqual(ctl(broker, "user", "list", "--no-headers"), (0, "alice  -\n", ""))

    def test_what_is_no_user_is_refused_with_its_line(self):
        broker = self.start_with()
        good = hashed("alice", "a")
        for bad in ("bob", "bob:CANARY", ":x", "#b:x:"):
            code, _, err = ctl(broker, "user", "put", given=f"{good}\n{bad}x\n")
            self.assertNotIn("CANARY", err + broker.output())
            self.assertEqual((code, "input:3: " in err), (0, False) if bad[0] == "#" else (2, True))
        self.assertEqual(ctl(broker, "user", "remove", "bob")[0], 3)
        self.assertEqual(ctl(broker, "user", "put")[0], 2)

    def test_users_of_a_file_and_of_the_cluster_are_asked_side_by_side(self):
        broker = FileBroker({"auth.cluster_users": True, "auth.password_file": "users",
                             "limits.auth_failure_rate": "off"})
        self.addCleanup(broker.stop)
        self.write_users(broker, hashed("alice", "a"))
        broker.start()
        self.assertEqual(ctl(broker, "user", "put", given=hashed("bob", "b")), (0, "", ""))
        self.wait_for(lambda: self.code(broker, "bob", "b") == 0, "bob is known")
        broker.hang_up()
        self.assertEqual([self.code(broker, "alice", "a"), self.code(broker, "bob", "b"),
                          self.code(broker, "mallory", "b")], [0, 0, 0x86])


@quorate_only
class Listeners(UsersCase):
    def test_each_listener_asks_for_what_it_was_told_to(self):
        broker = FileBroker({"auth.password_file": "users", "auth.certificate_name": "common_name"},
                            ("tcp", "ws", "tls"),
                            {"tcp": {"auth": {"allow_anonymous": True}},
                             "tls": {"auth": {"chain": ["certificate"]}},
                             "tls_options": {"verify_client": "optional"}})
        self.addCleanup(broker.stop)
        self.write_users(broker, hashed("alice", "a"))
        broker.start()

        def code(transport, user=None, with_certificate=False):
            context = broker.certificates.client_context(with_certificate)
            more = {"context": context} if transport == "tls" else {}
            client = broker.client(transport_name=transport, **more)
            self.addCleanup(client.close)
            return client.connect(f"{transport}-{user}-{with_certificate}", username=user,
                                  password=b"a" if user else None).code
        self.assertEqual([code("tcp"), code("tcp", "alice"), code("tcp", "bob")], [0, 0, 0x86])
        self.assertEqual([code("ws"), code("ws", "alice"), code("ws", "bob")], [0x87, 0, 0x86])
        self.assertEqual([code("tls"), code("tls", "alice"), code("tls", None, True)],
                         [0x87, 0x86, 0])
        broker.listener_extra["tcp"] = {}
        broker.reload()
        self.assertEqual([code("tcp"), code("tcp", "alice")], [0x87, 0])


if __name__ == "__main__":
    unittest.main()
