"""What a container mounts: a directory of passwords, files that change, and data volumes."""

import os
import shutil
import unittest
from pathlib import Path
from unittest import mock

from lib.broker import Broker, StartFailed
from lib.case import quorate_only
from lib.file_broker import FileBroker
from lib.nodes import Nodes
from lib.users import UsersCase, hashed
from lib.wait import wait_until


def mount(folder, files):
    """As the kubelet writes and updates the volume of a Secret."""
    version = folder / f"..{os.urandom(4).hex()}"
    version.mkdir(parents=True)
    for name, text in files.items():
        (version / name).write_bytes(text if isinstance(text, bytes) else text.encode())
    (folder / "..next").symlink_to(version.name)
    (folder / "..next").rename(folder / "..data")
    for name in files:
        if not (folder / name).is_symlink():
            (folder / name).symlink_to(f"..data/{name}")


@quorate_only
class PasswordDirectory(UsersCase):
    def mounted(self, files, **options):
        broker = FileBroker({"auth.password_dir": "secret", "node.watch_files": True, **options})
        self.addCleanup(broker.stop)
        self.secret = Path(broker.home, "secret")
        mount(self.secret, files)
        return broker

    def test_each_file_is_a_user_however_it_was_saved(self):
        saved = {"bare": "p w", "line": "p w\n", "windows": "\ufeffp w\r\n",
                 "wide": "p w\r\n".encode("utf-16")}
        broker = self.mounted({**saved, "other": "o", "empty": "\n", ".hidden": "h",
                               "password_file": hashed("listed", "p w")},
                              **{"auth.password_file": "users"})
        self.write_users(broker, hashed("beside", "p w"))
        os.mkfifo(self.secret / "pipe")
        broker.start()
        for user in (*saved, "listed", "beside"):
            self.assertEqual(self.code(broker, user, "p w"), 0, user)
        for user, password in (("bare", "p"), ("other", "p w"), ("nobody", "p w"), ("empty", ""),
                               (".hidden", "h")):
            self.assertEqual(self.code(broker, user, password), 0x86, user)
        self.assertEqual(self.code(broker), 0x87)
        self.assertIn("secret/empty:1: the password is empty", broker.output())

    def test_a_change_disconnects_only_the_users_that_it_concerns(self):
        fleet = {f"device{number}": f"p{number}" for number in range(2500)}
        broker = self.mounted({**fleet, "changed": "old", "removed": "old"}).start()
        kept = self.attempt(broker, "device2499", "p2499")
        gone = [self.attempt(broker, user, "old") for user in ("changed", "removed")]
        mount(self.secret, {**fleet, "changed": "new"})
        self.assertEqual([each.wait_closed().code for each in gone], [0x87, 0x87])
        kept.ping()
        self.assertEqual([self.code(broker, "changed", each) for each in ("old", "new")], [0x86, 0])

    def test_users_stay_while_the_directory_is_broken(self):
        broker = self.mounted({"ann": "a"}).start()
        stale = "quorate_security_file_stale"
        shutil.rmtree(self.secret.rename(self.secret.with_name("moved")))
        wait_until(lambda: broker.metric(stale, file="password_file"), "the reload has failed")
        self.assertEqual(self.code(broker, "ann", "a"), 0)
        self.secret.mkdir()
        (self.secret / "ann").write_text("b")
        wait_until(lambda: self.code(broker, "ann", "a"), "the old password is refused")
        self.assertEqual((self.code(broker, "ann", "b"), broker.metric(stale)), (0, 0))

    def test_a_will_survives_a_restart_but_not_a_new_password(self):
        broker = self.mounted({"ann": "a", "bob": "b", "eye": "e"}).start()
        durable = {"clean": False, "props": {"session_expiry": 600}}
        self.attempt(broker, "eye", "e", **durable).subscribe("wills", qos=1)
        self.attempt(broker, "ann", "a", will={"topic": "wills", "payload": b"ann", "qos": 1},
                     **durable)
        self.attempt(broker, "bob", "b", will={"topic": "wills", "payload": b"bob", "qos": 1,
                                               "props": {"will_delay": 500}}, **durable).abort()
        mount(self.secret, {"ann": "a", "bob": "new", "eye": "e"})
        broker.lines_since(0, "config_reloaded")
        bob = self.attempt(broker, "bob", "new", clean=True)  # ends the session, so the will is due
        broker.lines_since(0, "password has changed")
        # The log line precedes the commit of the drop; a message on the will's topic follows it.
        bob.publish("wills", b"back", qos=1)
        broker.restart_after_kill()
        eye = self.attempt(broker, "eye", "e", **durable)
        self.assertEqual([eye.message().payload for _ in range(2)], [b"back", b"ann"])

    def test_a_change_while_the_node_starts_is_not_missed(self):
        nodes = Nodes(3, {"node.watch_files": True})
        self.addCleanup(nodes.stop)
        config, secret = Path(nodes[0].home, "q.yaml"), Path(nodes[0].home, "secret")
        config.write_text("auth: {allow_anonymous: true}")
        for node in nodes:
            node.arguments = ["--config", str(config)]
        nodes[0].launch().lines_since(0, "server_starting")
        mount(secret, {"ann": "a"})
        config.write_text(f"auth: {{password_dir: {secret}}}")
        for node in nodes[1:]:
            node.launch()
        nodes.await_ready()[0].lines_since(0, "config_reloaded")
        for node in nodes:
            self.assertEqual((self.code(node), self.code(node, "ann", "a")), (0x87, 0))


class Container(Broker):
    def all_options(self):
        return {key: value for key, value in super().all_options().items()
                if key != "node.data_dir" or key in self.options}


@quorate_only
class ImageDataDirectory(unittest.TestCase):
    def setUp(self):
        self.broker = Container({"cluster.shards": 1})
        self.addCleanup(self.broker.stop)
        self.home = Path(self.broker.home)
        self.enterContext(mock.patch.dict(os.environ, QUORATE_IMAGE_DATA_DIR=f"{self.home}/image"))

    def run_with(self, name, text):
        """The directories that have data afterwards."""
        (self.home / name).write_text(text)
        self.broker.arguments, self.broker.lines = ["-c", name], []
        self.broker.start().kill()
        return sorted(str(each.parent.relative_to(self.home)) for each in self.home.rglob("FORMAT"))

    def test_a_configured_directory_outranks_that_of_the_image(self):
        self.assertEqual(self.run_with("q.yaml", "node: {data_dir: own}"), ["own"])
        self.assertIn("set QUORATE_LISTENERS=", self.broker.output())
        self.assertEqual(self.run_with("m.conf", f"persistence_location {self.home}/volume/"),
                         ["own", "volume/quorate-data"])

    def test_a_mosquitto_conf_without_a_location_uses_that_of_the_image(self):
        self.assertEqual(self.run_with("m.conf", "persistence true"), ["image"])

    def test_data_in_the_old_place_is_used_until_it_is_moved(self):
        self.assertEqual(self.run_with("q.yaml", "log: {level: info}"), ["image"])
        self.assertEqual(self.run_with("q.yaml", "node: {data_dir: own}"), ["image"])
        self.assertIn("warning: q.yaml:1: node.data_dir: using the data in", self.broker.output())
        shutil.copytree(self.home / "image", self.home / "own",
                        ignore=shutil.ignore_patterns("RESERVE"))
        with self.assertRaisesRegex(StartFailed, "(?s)status 2: .*set QUORATE_NODE__DATA_DIR"):
            self.broker.start()
        self.broker.options["node.data_dir"] = "third"
        self.assertEqual(self.run_with("q.yaml", ""), ["image", "own", "third"])


if __name__ == "__main__":
    unittest.main()
