"""Who is it? Users of a password file, with raw packets and with real clients."""

import os
import re
import subprocess
import time
import unittest

from lib.broker import BINARY, command_line
from lib.case import quorate_only
from lib.file_broker import FileBroker
from lib.tokens import jwt, key_set
from lib.users import UsersCase, hashed


def of_mosquitto(folder, user, password):
    path = os.path.join(folder, "made")
    with open(path, "w", encoding="utf-8"):
        pass
    subprocess.run(["mosquitto_passwd", "-b", path, user, password], check=True,
                   capture_output=True, timeout=60)
    with open(path, encoding="utf-8") as made:
        return made.read()


@quorate_only
class PasswordFiles(UsersCase):
    def test_users_of_both_kinds_of_hash_are_let_in_and_nobody_else(self):
        alice = hashed("alice", "wonder land")
        self.assertRegex(alice, r"^alice:\$argon2id\$v=19\$m=19456,t=2,p=1\$[^$]+\$[^$]+\n$")
        broker = self.start(alice)
        self.write_users(broker, alice + of_mosquitto(broker.home, "bob", "builder"))
        broker.hang_up()
        for version, bad, none in ((5, 0x86, 0x87), (4, 4, 5)):
            self.assertEqual(self.code(broker, "alice", "wonder land", version), 0)
            self.assertEqual(self.code(broker, "bob", "builder", version), 0)
            self.assertEqual(self.code(broker, "bob", "wonder land", version), bad)
            self.assertEqual(self.code(broker, "mallory", "builder", version), bad)
            self.assertEqual(self.code(broker, None, None, version), none)
        self.assertGreaterEqual(
            broker.metric("quorate_auth_total", method="password", result="accepted"), 4)

    def test_real_clients_publish_and_subscribe_with_a_password(self):
        broker = self.start(hashed("alice", "wonder land"))
        where = ["-h", "127.0.0.1", "-p", str(broker.ports["tcp"]), "-q", "1", "-t", "t"]
        who = ["-u", "alice", "-P", "wonder land"]
        done = subprocess.run(["mosquitto_pub", *where, *who, "-r", "-m", "hello"], timeout=60,
                              capture_output=True, text=True, check=False)
        self.assertEqual(done.returncode, 0, done.stderr)
        done = subprocess.run(["mosquitto_sub", *where, *who, "-C", "1", "-W", "30"], timeout=60,
                              capture_output=True, text=True, check=False)
        self.assertEqual(done.stdout, "hello\n", done.stderr)
        done = subprocess.run(["mosquitto_pub", *where, "-u", "alice", "-P", "x", "-m", "no"],
                              timeout=60, capture_output=True, text=True, check=False)
        self.assertNotEqual(done.returncode, 0)

    def test_a_session_belongs_to_the_user_who_made_it(self):
        broker = self.start(hashed("alice", "a") + hashed("bob", "b"))
        durable = {"client_id": "device", "clean": False, "props": {"session_expiry": 600}}
        self.attempt(broker, "alice", "a", **durable).disconnect()
        self.assertEqual(self.code(broker, "bob", "b", **durable), 0x87)
        again = self.attempt(broker, "alice", "a", **durable)
        self.assertEqual((again.connack.code, again.connack.session_present), (0, True))

    def test_anonymous_clients_are_let_in_beside_users_only_when_asked_for(self):
        broker = self.start(hashed("alice", "a"), {"auth.allow_anonymous": True})
        self.assertEqual(self.code(broker), 0)
        self.assertEqual(self.code(broker, "mallory", "a"), 0x86)
        self.assertEqual(self.code(broker, "alice"), 0x86)


@quorate_only
class Ownership(UsersCase):
    durable = {"client_id": "device", "clean": False, "props": {"session_expiry": 600}}

    def test_a_session_belongs_to_its_user_after_a_restart_and_whatever_proves_him(self):
        secret, later = b"s" * 32, time.time() + 600
        broker = FileBroker({"auth.password_file": "users", "auth.jwt.keys": "keys",
                             "auth.password_users_may_use": ["jwt"]})
        self.addCleanup(broker.stop)
        self.write_users(broker, hashed("alice", "a"))
        broker.write_file("keys", key_set(secret))
        broker.start()
        self.attempt(broker, "alice", "a", **self.durable).disconnect()
        broker.restart_after_kill()
        bob, alice = (jwt(secret, sub=name, exp=later) for name in ("bob", "alice"))
        self.assertEqual(self.code(broker, "alice", bob, **self.durable), 0x87)
        again = self.attempt(broker, "bob", alice, **self.durable)
        self.assertEqual((again.connack.code, again.connack.session_present), (0, True))

    def test_nobodys_session_is_no_users_while_its_maker_may_come_back_as_nobody(self):
        broker = self.start(hashed("bob", "b"), {"auth.allow_anonymous": True})
        held = self.attempt(broker, **self.durable)
        self.assertEqual(self.code(broker, "bob", "b", **self.durable), 0x87)
        held.ping()
        broker.restart_after_kill()
        self.assertEqual(self.code(broker, "bob", "b", **self.durable), 0x87)
        again = self.attempt(broker, **self.durable)
        self.assertEqual((again.connack.code, again.connack.session_present), (0, True))

    def test_client_identifiers_are_their_users_alone(self):
        broker = self.start(hashed("alice", "a") + hashed("bob", "b"),
                            {"auth.client_ids": "${username}:*", "auth.allow_anonymous": True})
        self.assertEqual(self.code(broker, "alice", "a", client_id="alice:1"), 0)
        for client_id in ("alice:1", "alice:2", "bob", "x"):
            self.assertEqual(self.code(broker, "bob", "b", client_id=client_id), 0x85)
            self.assertEqual(self.code(broker, "bob", "b", 4, client_id=client_id), 2)
            self.assertEqual(self.code(broker, client_id=client_id), 0x85)
        self.assertEqual(self.code(broker, client_id=""), 0)
        made = self.attempt(broker, "bob", "b", client_id="")
        name = made.connack.props["assigned_client_id"]
        self.assertTrue(name.startswith("bob:"), name)
        self.assertEqual(self.code(broker, "bob", "b", client_id=name), 0)
        done = command_line("--check-config", "--set", "auth.client_ids=${username}*")
        self.assertEqual(done.returncode, 2)
        self.assertIn("auth.client_ids: expected ${username}", done.stdout)


@quorate_only
class Reload(UsersCase):
    def stale(self, broker):
        return broker.metric("quorate_security_file_stale", file="password_file")

    def test_a_removed_user_is_disconnected_and_stays_out(self):
        alice, bob = hashed("alice", "a"), hashed("bob", "b")
        broker = self.start(alice + bob)
        gone, stays = self.attempt(broker, "alice", "a"), self.attempt(broker, "bob", "b")
        self.write_users(broker, bob)
        broker.hang_up()
        self.assertEqual(gone.wait_closed().code, 0x87)
        self.assertEqual(self.code(broker, "alice", "a"), 0x86)
        stays.ping()

    def test_a_bad_file_changes_nothing_and_raises_an_alarm(self):
        alice = hashed("alice", "a")
        broker = self.start(alice)
        client = self.attempt(broker, "alice", "a")
        for bad in ("CANARY\n", alice + "bob:CANARY\n"):
            self.write_users(broker, bad)
            lines = "\n".join(broker.hang_up("failed"))
            self.assertIn("auth.password_file", lines)
            self.assertNotIn("CANARY", lines)
            self.assertEqual(self.stale(broker), 1)
            self.assertEqual(self.code(broker, "alice", "a", client_id="other"), 0)
        os.unlink(os.path.join(broker.home, "users"))
        broker.hang_up("failed")
        client.ping()
        self.write_users(broker, alice)
        broker.hang_up()
        self.assertEqual(self.stale(broker), 0)

    def test_sessions_of_before_are_taken_over_when_users_are_introduced(self):
        broker = FileBroker()
        self.addCleanup(broker.stop)
        self.write_users(broker, hashed("alice", "a") + hashed("bob", "b"))
        broker.start()
        durable = {"client_id": "device", "clean": False, "props": {"session_expiry": 600}}
        self.attempt(broker, **durable).disconnect()
        broker.reload(auth__password_file="users")
        mine = self.attempt(broker, "alice", "a", **durable)
        self.assertEqual((mine.connack.code, mine.connack.session_present), (0, True))
        mine.disconnect()
        self.assertEqual(self.code(broker, "bob", "b", **durable), 0x87)


@quorate_only
class Start(unittest.TestCase):
    def test_a_start_without_usable_users_is_refused_with_the_place(self):
        broker = FileBroker({"auth.password_file": "users"})
        self.addCleanup(broker.stop)
        broker.write()
        for text, expected in ((None, 'cannot read "users"'),
                               ("CANARY\n", "users:1: expected name:HASH"),
                               ("a:CANARY\n", "users:1: expected a hash")):
            if text is not None:
                UsersCase.write_users(broker, text)
            done = command_line("--config", broker.path, "--check-config", cwd=broker.home)
            self.assertEqual(done.returncode, 2, done.stdout)
            self.assertIn(broker.place("auth.password_file"), done.stdout)
            self.assertIn(expected, done.stdout)
            self.assertNotIn("CANARY", done.stdout)

    def test_a_password_that_cannot_be_hashed_is_told(self):
        for user, password in (("a:b", "x"), ("", "x"), ("a", "")):
            done = subprocess.run([BINARY, "--hash-password", user], input=password + "\n",
                                  text=True, capture_output=True, check=False, timeout=60)
            self.assertEqual((done.returncode, done.stdout), (2, ""), done.stderr)
            self.assertIn("expected", done.stderr)


@quorate_only
class Bans(UsersCase):
    def write_bans(self, broker, *lines):
        broker.write_file("bans", "".join(line + "\n" for line in lines))

    def test_who_is_banned_is_refused_and_disconnected_until_the_ban_ends(self):
        broker = FileBroker({"auth.password_file": "users", "auth.ban_file": "bans"})
        self.addCleanup(broker.stop)
        self.write_users(broker, hashed("alice", "a") + hashed("mallory", "m"))
        self.write_bans(broker, "user mallory", "client bad",
                        "client once-bad until 2020-01-01T00:00:00Z")
        broker.start()
        self.assertEqual(self.code(broker, "mallory", "m"), 0x8A)
        self.assertEqual(self.code(broker, "alice", "a", client_id="bad"), 0x8A)
        self.assertEqual(self.code(broker, "alice", "a", client_id="once-bad"), 0)
        good = self.attempt(broker, "alice", "a", client_id="good")
        late = self.attempt(broker, "alice", "a", client_id="late")
        self.write_bans(broker, "nonsense")
        broker.hang_up("failed")
        self.assertEqual(broker.metric("quorate_security_file_stale", file="ban_file"), 1)
        self.assertEqual(self.code(broker, "mallory", "m"), 0x8A)
        self.write_bans(broker, "client late")
        broker.hang_up()
        self.assertEqual(late.wait_closed().code, 0x98)
        good.ping()
        self.assertEqual(self.code(broker, "mallory", "m"), 0)
        self.write_bans(broker, "address 127.0.0.0/8")
        broker.hang_up()
        self.assertEqual(good.wait_closed().code, 0x98)
        self.assertEqual(self.code(broker, "alice", "a"), 0x8A)

    def test_a_client_that_comes_and_goes_too_often_has_to_wait(self):
        broker = FileBroker({"limits.flapping_rate": "3/h"})
        self.addCleanup(broker.stop)
        broker.start()
        codes = [self.code(broker, client_id="loose-plug") for _ in range(5)]
        self.assertEqual(codes, [0, 0, 0, 0x8A, 0x8A])
        self.assertEqual(self.code(broker, client_id="other"), 0)
        self.assertEqual(broker.metric("quorate_throttled_total", limit="flapping_rate"), 2)


@quorate_only
class Secrets(UsersCase):
    """Planted secrets, and everything the broker says of itself."""

    def test_a_refusal_is_explained_in_the_log_and_no_secret_is_ever_told(self):
        users = hashed("alice", "CANARY-alice")
        broker = self.start(users, {"log.level": "debug", "mqtt.sys_interval": "1s"})
        shown = [("alice", "CANARY-alice"), ("alice", "CANARY-wrong"), ("nobody", "CANARY-wrong")]
        codes = [self.code(broker, *each, client_id="c") for each in shown]
        self.assertEqual(codes, [0, 0x86, 0x86])
        for bad in (users + "carol:CANARY\n", "CANARY", users + "carol:$7$101$CANARY$CANARY\n"):
            self.write_users(broker, bad)
            broker.hang_up("failed")
        reader = self.attempt(broker, "alice", "CANARY-alice", client_id="reader")
        reader.subscribe("$SYS/#")
        told = [f"{each.topic} {each.payload}" for each in reader.messages(10)]
        with open(f"/proc/{broker.process.pid}/cmdline", encoding="utf-8") as line:
            told += [line.read(), broker.http("/metrics")[1], broker.output()]
        for user, why in (("alice", "wrong password"), ("nobody", "no such user")):
            self.assertRegex(told[-1], rf"authentication refused.*{user}.*127\.0\.0\.1.*{why}")
        secrets = ["CANARY", *(part for part in re.split(r"[$:\n]", users) if len(part) > 20)]
        self.assertEqual([each for each in secrets if any(each in text for text in told)], [])


if __name__ == "__main__":
    unittest.main()
