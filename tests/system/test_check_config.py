"""--check-config refuses what a start refuses, changes nothing, and works beside a broker."""

import os
import pathlib
import shutil
import subprocess
import unittest

from lib.broker import BINARY, Broker, command_line
from lib.case import quorate_only
from lib.certs import make_authority, make_leaf

ELSEWHERE = "192.0.2.1"  # for documentation, so no machine has it; it is only bound to


def listing(folder):
    return {path: path.lstat().st_mtime_ns for path in pathlib.Path(folder).rglob("*")}


@quorate_only
class CheckAndStart(unittest.TestCase):
    def setUp(self):
        self.broker = Broker({"cluster.shards": 2}, ("tcp", "unix"))
        self.addCleanup(self.broker.stop)
        self.home = pathlib.Path(self.broker.home)

    def run_with(self, options, *arguments):
        before = self.broker.options
        self.broker.options = {**before, **options}
        command = self.broker.command()[1:]
        self.broker.options = before
        return command_line(*command, *arguments, cwd=self.home)

    def assert_both_refuse(self, cases):
        for options, status, words in cases:
            with self.subTest(options=options):
                files = listing(self.home)
                checked = self.run_with(options, "--check-config")
                self.assertEqual(checked.returncode, 2, checked.stdout)
                self.assertIn(words, checked.stdout)
                self.assertEqual(listing(self.home), files)
                started = self.run_with(options)
                self.assertEqual(started.returncode, status, started.stdout)

    def link_options(self, name, days="2"):
        make_leaf(self.home, name, make_authority(self.home), f"URI:quorate:///name/{name}", days)
        return {"cluster.listen": f"127.0.0.1:{self.broker.link_port}",
                "cluster.tls": {"cert": f"{name}.crt", "key": f"{name}.key", "ca": "ca.crt"}}

    def test_paths_and_addresses(self):
        for name in ("file", "other-clients.log"):
            (self.home / name).write_text("some text\n")
        port = self.broker.ports["tcp"]
        self.assert_both_refuse([
            ({"node.data_dir": "file"}, 3, "Not a directory"),
            ({"node.data_dir": "file/data"}, 3, "Not a directory"),
            ({"node.data_dir": "''"}, 3, "node.data_dir"),
            ({"audit.file": "file"}, 2, "does not end with an audit record"),
            ({"audit.file": "other.log"}, 2, "other-clients.log"),
            ({"log.file": "absent/log"}, 2, "log.file"),
            ({"listeners": f"unix://{self.home}/absent/s"}, 1, "No such file"),
            ({"listeners": f"unix://{self.home}/file"}, 1, "is not a socket"),
            ({"admin.socket": "absent/s"}, 1, "admin.socket"),
            ({"admin.socket": "s" * 108}, 1, "107 bytes"),
            ({"listeners": f"tcp://{ELSEWHERE}:{port}", "auth.allow_anonymous": False}, 1,
             "not an address of this machine"),
            ({"metrics.listen": f"{ELSEWHERE}:{port}"}, 1, "not an address of this machine"),
            ({"listeners": [f"tcp://localhost:{port}", f"ws://127.0.0.1:{port}"]}, 1, "overlaps"),
            ({"metrics.listen": f"127.0.0.1:{port}"}, 1, "overlaps"),
            ({"admin.listen": f"127.0.0.1:{port}"}, 1, "overlaps"),
            ({**self.link_options("old", "0"), "node.data_dir": "linked"}, 1, "has expired")])

    def test_a_data_directory_in_use_passes_and_one_that_does_not_fit_is_refused(self):
        self.broker.options["admin.socket"] = os.path.join(self.broker.data_dir, "admin.sock")
        self.assertEqual(self.run_with({}, "--check-config").stdout, "configuration ok\n")
        self.broker.start()
        self.assertEqual(self.run_with({}, "--check-config").stdout, "configuration ok\n")
        self.broker.terminate()
        for name in ("newer", "unnamed", "no-log"):
            shutil.copytree(self.broker.data_dir, self.home / name)
        (self.home / "newer/FORMAT").write_text("format 999\n")
        (self.home / "unnamed/FORMAT").unlink()
        shutil.rmtree(self.home / "no-log/log")
        self.assert_both_refuse([
            ({"cluster.shards": 3}, 3, "cluster.shards 2"),
            ({"node.data_dir": "newer"}, 3, "run the newer version"),
            ({"node.data_dir": "unnamed"}, 3, "FORMAT is missing"),
            ({"node.data_dir": "no-log"}, 3, "damaged")])

    def test_a_member_of_a_cluster_cannot_run_alone(self):
        self.broker.options["cluster.listen"] = f"127.0.0.1:{self.broker.link_port}"
        self.broker.start()
        self.assertEqual(self.run_with({}, "--check-config").stdout, "configuration ok\n")
        self.broker.terminate()
        self.assert_both_refuse([({"cluster.listen": "''"}, 1, "belongs to node 1 of a cluster")])

    def test_a_new_node_cannot_join_with_the_certificate_of_another(self):
        options = {**self.link_options("n1"), "cluster.bootstrap_expect": 3}
        done = self.run_with({**options, "node.name": "n2"}, "--check-config")
        self.assertEqual(done.returncode, 2, done.stdout)
        self.assertIn("quorate:///name/n2", done.stdout)
        done = self.run_with({**options, "node.name": "n1"}, "--check-config")
        self.assertEqual(done.stdout, "configuration ok\n")

    def test_a_directory_that_the_user_cannot_write_to(self):
        (self.home / "closed").mkdir(0o500)
        # Without capabilities, root has only the permissions of the owner.
        plain = ["setpriv", "--bounding-set=-all", "--inh-caps=-all"] if os.getuid() == 0 else []
        for arguments, status in ((["--check-config"], 2), ([], 3)):
            done = subprocess.run(
                [*plain, BINARY, "--set", "node.data_dir=closed/data", *arguments], cwd=self.home,
                capture_output=True, text=True, timeout=30, check=False)
            self.assertEqual(done.returncode, status, done.stderr)
            self.assertIn("Permission denied", done.stderr)


if __name__ == "__main__":
    unittest.main()
