"""What `quoratectl cluster init` writes and refuses. test_cluster_manual.py starts such nodes."""

import json
import pathlib
import subprocess
import tempfile
import unittest

from lib.broker import Broker, command_line
from lib.case import quorate_only
from lib.ctl_case import CONFLICT, FAILURE, OK, USAGE
from lib.nodes import BARE_ENVIRONMENT, CTL


@quorate_only
class ClusterInit(unittest.TestCase):
    def setUp(self):
        self.home = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.contexts = self.home / "contexts"

    def init(self, *arguments, code=OK):
        done = subprocess.run([CTL, "-o", "json", "cluster", "init", *arguments], cwd=self.home,
                              env={**BARE_ENVIRONMENT, "QUORATECTL_CONFIG": str(self.contexts)},
                              capture_output=True, text=True, timeout=60, umask=0, check=False)
        self.assertEqual(done.returncode, code, f"{arguments}: {done.stderr}")
        return json.loads(done.stdout) if code == OK else done.stdout + done.stderr

    def files(self):
        return {path: path.is_file() and path.read_bytes() for path in self.home.rglob("*")}

    def test_the_server_accepts_the_files_for_names_and_addresses(self):
        for folder, hosts, servers in (
                ("far", ("a.test", "null=192.0.2.1", "2001:db8::1"),
                 ["a.test:7401", "192.0.2.1:7401", "[2001:db8::1]:7401"]),
                ('near: "#', ("localhost", "::1"), ["127.0.0.1:7401", "[::1]:7401"])):
            made = self.init(*hosts, "--dir", folder + "/", "--data-dir", f"{self.home}/{folder}")
            self.assertEqual(len(made["nodes"]), len(hosts))
            for node in made["nodes"]:
                checked = command_line("--config", node["config"], "--check-config")
                self.assertEqual(checked.returncode, 0, checked.stdout)
                self.assertNotIn("intermediate", str(checked.stdout) + str(checked.stderr))
            saved = json.loads(self.contexts.read_text())
            self.assertEqual((saved["current"], saved["contexts"][folder]["servers"]),
                             (folder, servers))

    def test_an_admin_socket_works_while_the_new_context_is_the_current_one(self):
        self.init("a.test")
        broker = Broker({"admin.socket": f"{self.home}/admin.sock"})
        self.addCleanup(broker.stop)
        broker.start()
        done = subprocess.run([CTL, "--server", f"unix:{self.home}/admin.sock", "node", "list"],
                              env={**BARE_ENVIRONMENT, "QUORATECTL_CONFIG": str(self.contexts)},
                              capture_output=True, text=True, timeout=60, check=False)
        self.assertEqual(done.returncode, OK, done.stderr)

    def test_keys_are_private_and_a_node_gets_only_its_own(self):
        self.init("a", "b")
        top = self.home / "secure"
        self.assertEqual(
            {str(key.relative_to(top)): key.stat().st_mode & 0o777 for key in top.rglob("*.key")},
            dict.fromkeys(("a/node.key", "b/node.key", "ca/nodes/ca.key", "ca/admins/ca.key",
                           "ca/admins/root.key"), 0o600))
        for path in (top, top / "a", top / "a/admin.tokens", top / "a/quorate.yaml", self.contexts):
            self.assertEqual(path.stat().st_mode & 0o077, 0, path)

    def test_a_second_run_replaces_no_file_and_no_context(self):
        self.init("a")
        (self.home / "other").mkdir()
        before = self.files()
        self.assertIn("name a new directory", self.init("a", "b", code=CONFLICT))
        self.assertIn("context delete", self.init("a", "--dir", "other/secure", code=CONFLICT))
        self.assertEqual(self.files(), before)

    def test_a_refused_run_leaves_nothing_behind(self):
        for bad in ("", "b:7400", "b c", "b,c", "../b", "..=b", "=b", "b=", "ca", "*.test", "A",
                    "b=a", "a=b", "0.0.0.0", "0::0", "192.0.2.256", "127.0.0.1"):
            self.init("a", bad, code=USAGE)
        self.init(code=USAGE)
        self.init(*(f"n{n}" for n in range(65)), code=USAGE)
        self.init("a", "--dir", "missing/secure", code=FAILURE)
        self.contexts = pathlib.Path("/dev/null/contexts")
        self.init("a", code=FAILURE)
        self.assertEqual(self.files(), {})


if __name__ == "__main__":
    unittest.main()
