#!/usr/bin/python3
"""Who administers a node from its own machine, and that those who may are never locked out.

The file runs in a network and a /run of its own, so the default port and every socket that
quoratectl can find belong to its own nodes.
"""

import glob
import json
import os
import subprocess
import sys
import unittest
from pathlib import Path
from typing import Any

import grpc

from lib import manual
from lib.broker import Broker
from lib.case import quorate_only
from lib.nodes import Nodes
from lib.users import CTL, hashed
from lib.wait import wait_until

CONFINE = 'ip link set lo up && mount -t tmpfs none /run && TMPDIR=/run exec "$@"'
USAGE, DENIED, UNAVAILABLE = 2, 4, 5
DEFAULT_PORT = {"admin.listen": "127.0.0.1:7401"}
LOGINS = {"auth.cluster_users": True}
TOKENS_ONLY = {"admin.tokens_file": "/dev/null"}


def setUpModule() -> None:
    if os.environ.get("TMPDIR") == "/run":
        return
    if reason := manual.why_not():
        raise unittest.SkipTest(reason)
    os.execvp("unshare", manual.isolated("sh", "-c", CONFINE, "sh", sys.executable,
                                         *sys.orig_argv[1:]))


def account(uid: int) -> list[str]:
    """The capability lets it reach the programs and the test's directories."""
    return ["setpriv", f"--reuid={uid}", f"--regid={uid}", "--clear-groups",
            "--inh-caps=+dac_override", "--ambient-caps=+dac_override"]


def ctl(*arguments: str, prefix: list[str] | None = None) -> subprocess.CompletedProcess[str]:
    return subprocess.run([*(prefix or []), CTL, *arguments], capture_output=True, text=True,
                          timeout=60, check=False,
                          env={**os.environ, "QUORATECTL_CONFIG": "/run/no-contexts"})


@quorate_only
class LocalCase(unittest.TestCase):
    def node(self, options: dict[str, Any]) -> Broker:
        node = Broker(options)
        self.addCleanup(node.stop)
        return node

    def answer(self, *arguments: str, prefix: list[str] | None = None) -> Any:
        done = ctl("-o", "json", *arguments, prefix=prefix)
        self.assertEqual(done.returncode, 0, done.stderr)
        return json.loads(done.stdout)

    def reached(self, *arguments: str, prefix: list[str] | None = None) -> str:
        """The name of the single node that answers."""
        return str(self.answer(*arguments, "node", "list", prefix=prefix)["nodes"][0]["name"])


class Socket(LocalCase):
    def test_it_stands_in_for_a_port_that_wants_a_token_unless_that_was_named(self) -> None:
        self.node({**DEFAULT_PORT, **TOKENS_ONLY, "node.name": "a",
                   "node.data_dir": "/run/" + "long" * 40}).start()
        self.assertEqual(self.reached(), "a")
        self.assertEqual(ctl("--server", "127.0.0.1:7401", "node", "list").returncode, DENIED)
        self.assertEqual(ctl("--token", "wrong", "node", "list").returncode, DENIED)

    def test_it_is_found_without_a_port_also_at_the_path_of_the_package(self) -> None:
        os.makedirs("/run/quorate", exist_ok=True)
        for socket in ("auto", "/run/quorate/admin.sock", "''"):
            node = self.node({"admin.listen": "''", "admin.socket": socket}).start()
            self.assertEqual(ctl("node", "list").returncode, UNAVAILABLE if socket == "''" else 0)
            node.terminate()

    def test_of_several_nodes_each_is_reached_and_none_is_taken_for_another(self) -> None:
        first = self.node({**DEFAULT_PORT, **TOKENS_ONLY, "node.name": "first"}).start()
        # The default port is in use, so this node has only its socket.
        late = self.node({**DEFAULT_PORT, "node.name": "late"}).start()
        twins = [self.node({**TOKENS_ONLY, "node.name": "twin"}).start() for _ in range(2)]
        self.assertEqual(self.reached(), "first")
        self.assertEqual(self.reached("--server", "unix:@late"), "late")
        self.assertEqual(ctl("--server", "unix:@twin", "node", "list").returncode, USAGE)
        self.assertEqual(ctl("--server", "unix:@absent", "node", "list").returncode, UNAVAILABLE)
        for node in first, late, twins.pop():
            node.terminate()
        done = ctl("node", "list")
        self.assertEqual(done.returncode, UNAVAILABLE)
        address = f"unix:@{twins[0].process.pid}"
        self.assertIn(f"--server {address} (node twin", done.stderr)
        self.assertEqual(self.reached("--server", address), "twin")

    def test_each_node_of_a_cluster_is_reached_by_its_name(self) -> None:
        nodes = Nodes(3, LOGINS)
        self.addCleanup(nodes.stop)
        nodes.start()
        who = [self.answer("--server", f"unix:@n{n}", "context", "test")["servers"][0]
               for n in (1, 2, 3)]
        self.assertEqual([(each["who"], each["role"]) for each in who], [("socket", "admin")] * 3)
        self.assertEqual(len({each["node"] for each in who}), 3)

    def test_a_container_that_shares_the_network_is_refused(self) -> None:
        self.node({**DEFAULT_PORT, **TOKENS_ONLY}).start()
        name = next(line.split(" @")[1] for line in Path("/proc/net/unix").read_text().splitlines()
                    if " @quorate/" in line)
        arguments = ("--server", f"unix-abstract:{name}", "node", "list")
        self.assertEqual(ctl(*arguments).returncode, 0)
        self.assertEqual(ctl(*arguments, prefix=["unshare", "--pid", "--fork"]).returncode,
                         UNAVAILABLE)


class Proxy(LocalCase):
    def test_a_request_that_says_it_was_forwarded_needs_a_token(self) -> None:
        self.node({**DEFAULT_PORT, **LOGINS}).start()
        with grpc.insecure_channel("127.0.0.1:7401", [("grpc.enable_http_proxy", 0)]) as channel:
            call = channel.unary_unary("/quorate.v1.Admin/NodeList")
            self.assertTrue(call(b"", timeout=60))
            with self.assertRaisesRegex(grpc.RpcError, "required behind a proxy"):
                call(b"", timeout=60, metadata=[("x-forwarded-for", "192.0.2.1")])


class Restore(LocalCase):
    def test_issued_tokens_survive_only_if_it_is_told_to_keep_them(self) -> None:
        options = {**DEFAULT_PORT, **TOKENS_ONLY, **LOGINS}
        old = self.node(options).start()
        token = self.answer("token", "issue", "ops", "--role", "admin")["token"]
        old.write_file("users", hashed("ann", "secret"))
        self.assertEqual(ctl("user", "put", "-f", old.home + "/users").returncode, 0)
        self.answer("backup", "create", "--to", old.home)
        self.assertEqual(ctl("token", "revoke", "ops").returncode, 0)
        old.terminate()
        backup, = glob.glob(old.home + "/*.backup")
        for flags, told, code in (([], "revoked", DENIED), (["--keep-tokens"], "kept", 0)):
            new = self.node(options)
            done = ctl("backup", "restore", backup, *flags, *new.command()[1:])
            self.assertIn(f"{told} 1 issued admin token (ops)", done.stdout + done.stderr)
            new.start()
            for _ in range(2):
                self.assertEqual(ctl("--token", token, "user", "list").returncode, code)
                self.assertEqual(ctl("-o", "name", "user", "list").stdout, "ann\n")
                new.restart_after_kill()
            new.terminate()


class OtherAccounts(LocalCase):
    def setUp(self) -> None:
        if subprocess.run([*account(4001), "true"], capture_output=True, check=False).returncode:
            self.skipTest("needs root")

    def test_with_a_login_method_only_root_and_the_brokers_account_need_no_token(self) -> None:
        for host in ("127.0.0.1", "[::1]"):
            node = self.node({**LOGINS, "admin.listen": f"'{host}:7401'", "node.name": "a"})
            os.chown(node.home, 4001, 4001)
            command = [*account(4001), *node.command()]
            node.command = lambda command=command: command  # type: ignore[method-assign, misc]
            node.start()
            port, socket = ("--server", f"{host}:7401"), ("--server", "unix:@a")
            for way in port, socket:
                self.assertEqual(self.reached(*way), "a")
                self.assertEqual(self.reached(*way, prefix=account(4001)), "a")
            done = ctl(*port, "token", "issue", "mine", "--role", "admin", prefix=account(4002))
            self.assertEqual(done.returncode, DENIED)
            self.assertIn("user 4002 is neither root nor", done.stderr)
            name = next(line.split(" @")[1] for line in
                        Path("/proc/net/unix").read_text().splitlines() if " @quorate/" in line)
            for way in (), socket, ("--server", f"unix-abstract:{name}"):
                self.assertIn(ctl(*way, "node", "list", prefix=account(4002)).returncode,
                              (DENIED, UNAVAILABLE))
            token = self.answer(*port, "token", "issue", "theirs", "--role", "read")["token"]
            self.assertEqual(self.reached(*port, "--token", token, prefix=account(4002)), "a")
            node.terminate()

    def test_a_login_method_of_one_node_closes_the_ports_of_all(self) -> None:
        nodes = Nodes(3, {})
        self.addCleanup(nodes.stop)
        nodes.start()

        def code(node: Broker, prefix: list[str] | None) -> int:
            return ctl("--server", f"127.0.0.1:{node.admin_port}", "token", "list",
                       prefix=prefix).returncode
        other = account(4002)
        wait_until(lambda: code(nodes[2], other) == 0, "the open port")
        nodes[0].terminate()
        nodes[0].options = {**nodes[0].options, **LOGINS}
        nodes[0].start()
        wait_until(lambda: code(nodes[2], other) == DENIED, "the refusal")
        nodes[0].terminate()
        nodes[2].restart_after_kill()
        for node in nodes[1], nodes[2]:
            self.assertEqual((code(node, other), code(node, None)), (DENIED, 0))

    def test_a_reload_that_adds_the_first_login_method_closes_the_port(self) -> None:
        node = self.node({**DEFAULT_PORT, "node.name": "a"})
        node.arguments = ["--config", "quorate.yaml"]
        node.write_file("quorate.yaml", "{}")
        node.write_file("users", hashed("ann", "secret"))
        node.start()
        self.assertEqual(self.reached(prefix=account(4002)), "a")
        node.write_file("quorate.yaml", "auth: {password_file: users}")
        self.answer("config", "reload")
        wait_until(lambda: ctl("node", "list", prefix=account(4002)).returncode == DENIED,
                   "the refusal")
        checked = subprocess.run([*node.command(), "--check-config"], cwd=node.home,
                                 capture_output=True, text=True, timeout=60, check=True)
        self.assertIn("admin.listen: a login method is set", checked.stderr)


if __name__ == "__main__":
    unittest.main()
