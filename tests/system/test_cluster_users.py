"""Users that administrators keep: the same on every node."""

import base64
import hashlib
import shutil
import signal
import unittest

from lib.case import quorate_only
from lib.nodes import Nodes
from lib.saved_forms import layouts, quoratectl
from lib.users import ctl, hashed
from lib.wait import wait_until


@quorate_only
class Users(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.nodes = Nodes(3, {"auth.cluster_users": True, "auth.rehash_passwords": True,
                              "limits.auth_failure_rate": "off"})
        cls.addClassCleanup(cls.nodes.stop)
        cls.nodes.start()

    def connect(self, node, user, password):
        client = node.client()
        self.addCleanup(client.close)
        client.connect("c-" + user, username=user, password=password.encode())
        return client

    def test_a_user_is_known_on_every_node_and_gone_from_every_node(self):
        first, second, third = self.nodes
        self.assertEqual(ctl(first, "user", "put", given=hashed("alice", "a")), (0, "", ""))
        for node in self.nodes:
            self.assertEqual(self.connect(node, "alice", "a").connack.code, 0)
        client = self.connect(third, "alice", "a")
        self.assertEqual(ctl(second, "user", "remove", "alice"), (0, "", ""))
        for node in self.nodes:
            self.assertEqual(self.connect(node, "alice", "a").connack.code, 0x86)
        self.assertEqual(client.wait_closed().code, 0x87)

    def test_a_file_of_users_is_stored_alike_however_it_was_saved(self):
        entry = hashed("x", "p", "--hash-as", "scram-sha-256").strip().removeprefix("x")
        for form in layouts(""):
            user = f"j\u00fcrgen {form}"
            with self.subTest(form):
                data = layouts(f"{user}{entry}: a, b # note\n")[form]
                self.assertEqual(quoratectl(self.nodes[0], "user", "put", given=data), (0, "", ""))
                for node in self.nodes:
                    self.assertEqual(self.connect(node, user, "p").connack.code, 0)
                self.assertEqual(ctl(self.nodes[0], "user", "remove", user)[0], 0)

    def test_a_weak_hash_is_renewed_at_login_and_nobody_notices(self):
        first, salt = self.nodes[0], b"twelve bytes"
        key = hashlib.pbkdf2_hmac("sha512", b"b", salt, 101)
        line = f"bob:$7$101${base64.b64encode(salt).decode()}${base64.b64encode(key).decode()}:ops"
        self.assertEqual(ctl(first, "user", "put", given=line), (0, "", ""))
        self.assertEqual(self.connect(first, "bob", "wrong").connack.code, 0x86)
        self.assertEqual(self.connect(first, "bob", "b\0").connack.code, 0, "so is PBKDF2")
        client = self.connect(first, "bob", "b")
        for node in self.nodes:  # Argon2 tells the two apart
            def refused(at=node):
                with at.client() as other:
                    return other.connect("", username="bob", password=b"b\0").code == 0x86
            wait_until(refused, f"node {node.number} has the new hash")
        client.ping()
        for node in self.nodes:
            self.assertEqual(self.connect(node, "bob", "b").connack.code, 0)

    def test_users_and_bans_hold_from_the_first_connection_of_a_node_with_an_old_copy_of_meta(self):
        first, _, third = self.nodes
        old = third.data_dir + ".old"
        self.assertEqual(ctl(first, "user", "put", given=hashed("gone", "g"))[0], 0)
        self.assertEqual(third.terminate(), 0)
        shutil.copytree(third.data_dir, old)
        self.nodes.await_ready([third.launch()])
        self.assertEqual(ctl(first, "user", "remove", "gone")[0], 0)
        for user in ("carol", "mallory"):
            self.assertEqual(ctl(first, "user", "put", given=hashed(user, "x"))[0], 0)
        self.assertEqual(ctl(first, "client", "ban", "c-mallory")[0], 0)
        self.assertEqual(third.terminate(), 0)
        shutil.rmtree(third.data_dir)
        shutil.move(old, third.data_dir)
        third.start_deadline = 60
        third.start()
        for reloads in (1, 2):
            self.assertEqual(self.connect(third, "mallory", "x").connack.code, 0x8A)
            self.assertEqual(self.connect(third, "gone", "g").connack.code, 0x86)
            self.assertEqual(self.connect(third, "carol", "x").connack.code, 0)
            third.process.send_signal(signal.SIGHUP)
            wait_until(lambda n=reloads: third.output().count("configuration reloaded") == n,
                       "the reload is done")
        self.nodes.await_ready()


if __name__ == "__main__":
    unittest.main()
