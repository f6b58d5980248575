#!/usr/bin/python3
"""A new password keeps a user's groups, and `user put` says when it removes any."""

import json
import os
import pty
import select
import subprocess
import unittest
from concurrent.futures import ThreadPoolExecutor
from typing import Any

from lib.broker import Broker
from lib.case import quorate_only
from lib.ctl_case import OK, USAGE
from lib.message_cases import audit_lines, call
from lib.nodes import CTL, Nodes
from lib.users import ctl, hashed
from lib.wait import DEADLINE, wait_until

NOT_FOUND = 3
OPTIONS = {"auth.cluster_users": True, "cluster.shards": 2}


def groups_of(node: Broker, name: str) -> Any:
    users = json.loads(ctl(node, "-o", "json", "user", "list")[1])["users"]
    return {each["name"]: each["groups"] for each in users}.get(name)


def logs_in(node: Broker, name: str, password: str) -> bool:
    with node.client() as client:
        return bool(client.connect("c", username=name, password=password.encode()).code == 0)


def offers_scram(node: Broker, name: str) -> bool:
    """No command shows a hash, but a backup has it behind the name."""
    backup = subprocess.run([CTL, "--server", f"127.0.0.1:{node.admin_port}", "backup", "create",
                             "--to", "-"], capture_output=True, check=True, timeout=60).stdout
    return b"$scram-sha-512$" in backup.split(name.encode(), 1)[1][:32]


@quorate_only
class OneNode(unittest.TestCase):
    broker: Broker

    @classmethod
    def setUpClass(cls) -> None:
        cls.broker = Broker({**OPTIONS, "limits.auth_failure_rate": "off"})
        cls.addClassCleanup(cls.broker.stop)
        cls.broker.start()

    def put(self, name: str, groups: str, *flags: str) -> str:
        """Returns the warnings."""
        line = hashed(name, "old").strip() + (f":{groups}" if groups else "")
        code, out, err = ctl(self.broker, "user", "put", *flags, given=line + "\n")
        self.assertEqual(code, OK, out + err)
        return "\n".join(each for each in err.splitlines() if "warning" in each)

    def set_password(self, name: str, given: str, *flags: str) -> int:
        return int(ctl(self.broker, "user", "set-password", name, *flags, given=given)[0])

    def test_a_new_password_keeps_the_groups_and_stays_out_of_the_logs(self) -> None:
        self.put("ann", "ops,night")
        self.assertEqual(self.set_password("ann", "not yet\n", "--dry-run"), OK)
        self.assertTrue(logs_in(self.broker, "ann", "old"))
        self.assertEqual(self.set_password("ann", "s3cret: é\r\nignored\n"), OK)
        wait_until(lambda: logs_in(self.broker, "ann", "s3cret: é"), "the new password counts")
        self.assertFalse(logs_in(self.broker, "ann", "old"))
        self.assertEqual(groups_of(self.broker, "ann"), "ops,night")
        audited = [each for each in audit_lines(self.broker, "user set-password")
                   if each["on"] == "ann"]
        self.assertEqual(len(audited), 1)
        self.assertNotIn("s3cret", json.dumps(audited) + self.broker.output())

    def test_bad_input_changes_nothing(self) -> None:
        self.put("bob", "ops")
        self.assertEqual(self.set_password("nobody", "new\n"), NOT_FOUND)
        self.assertEqual(self.set_password("nobody", "new\n", "--dry-run"), NOT_FOUND)
        self.assertIsNone(groups_of(self.broker, "nobody"))
        for given, flags in (("", ()), ("\n", ()), ("x" * 65536, ()), ("new\n", ("new",)),
                             ("new\n", ("--hash-as", "md5"))):
            self.assertEqual(self.set_password("bob", given, *flags), USAGE, flags)
        for request in ({"password": ""}, {"hash_as": "md5"}, {"name": "#token"}, {"name": "a:b"}):
            self.assertEqual(call(self.broker, "UserSetPassword",
                                  **{"name": "bob", "password": "new", **request})[0], USAGE)
        self.assertTrue(logs_in(self.broker, "bob", "old"))

    def test_the_hash_format_can_be_chosen_and_scram_is_kept(self) -> None:
        self.put("scrambled", "ops")
        for password, flags, scram in (("one", ("--hash-as", "scram-sha-512"), True),
                                       ("two", (), True),
                                       ("three", ("--hash-as", "argon2id"), False)):
            self.assertEqual(self.set_password("scrambled", password, *flags), OK)
            wait_until(lambda: logs_in(self.broker, "scrambled", password), f"{password} counts")
            self.assertEqual(offers_scram(self.broker, "scrambled"), scram, password)
        self.assertEqual(groups_of(self.broker, "scrambled"), "ops")

    def typed(self, name: str, *lines: bytes) -> tuple[int, bytes]:
        """The exit code, and what the terminal showed."""
        screen, device = pty.openpty()
        self.addCleanup(os.close, screen)
        self.addCleanup(os.close, device)
        shown = bytearray()

        def read() -> bytearray:
            while select.select([screen], [], [], 0)[0]:
                shown.extend(os.read(screen, 4096))
            return shown

        with subprocess.Popen([CTL, "--server", f"127.0.0.1:{self.broker.admin_port}", "user",
                               "set-password", name], stdin=device, stderr=device) as process:
            try:
                for prompt, line in zip((b"Password for", b"Repeat"), lines):
                    wait_until(lambda: prompt in read(), f"the prompt {prompt!r}")
                    os.write(screen, line)
                return process.wait(DEADLINE), bytes(read())
            finally:
                process.kill()

    def test_a_terminal_prompts_twice_and_shows_no_password(self) -> None:
        self.put("tina", "ops")
        code, shown = self.typed("tina", b"hunter2\n", b"hunter3\n")
        self.assertEqual(code, USAGE)
        self.assertIn(b"the same password twice", shown)
        code, shown = self.typed("tina", b"hunter2\n", b"hunter2\n")
        self.assertEqual(code, OK)
        self.assertNotIn(b"hunter", shown)
        wait_until(lambda: logs_in(self.broker, "tina", "hunter2"), "the new password counts")

    def test_put_warns_of_exactly_the_groups_that_it_removes(self) -> None:
        self.assertEqual(self.put("dash", "ops,night"), "")
        self.assertEqual(self.put("dash", "night, day, ops"), "")
        self.assertIn('"dash" would be removed from the groups night,day,ops;',
                      self.put("dash", "", "--dry-run"))
        self.assertEqual(groups_of(self.broker, "dash"), "night,day,ops")
        self.assertIn('"dash" was removed from the group ops;', self.put("dash", "day,night,ops2"))
        twice = hashed("twice", "old").strip()
        self.assertRegex(ctl(self.broker, "user", "put", given=f"{twice}:a\n{twice}\n")[2],
                         r":2: warning: .* removed from the group a;")


@quorate_only
class ThreeNodes(unittest.TestCase):
    def test_concurrent_changes_of_password_and_groups_both_count(self) -> None:
        nodes = Nodes(3, {**OPTIONS, "limits.auth_failure_rate": "off"})
        self.addCleanup(nodes.stop)
        nodes.start()
        self.assertEqual(ctl(nodes[0], "user", "put", given=hashed("ann", "old"))[0], OK)
        wait_until(lambda: all(groups_of(node, "ann") == "" for node in nodes), "all know ann")
        with ThreadPoolExecutor(2) as pool:
            for turn in range(15):
                password, groups = f"p{turn}", f"g{turn}"
                changes = [
                    pool.submit(ctl, nodes[0], "user", "set-password", "ann", given=password),
                    pool.submit(ctl, nodes[1], "user", "set-groups", "ann", groups)]
                for change in changes:
                    self.assertEqual(change.result()[0], OK, change.result())
                wait_until(lambda: groups_of(nodes[2], "ann") == groups
                           and logs_in(nodes[2], "ann", password), f"both changes of turn {turn}")


if __name__ == "__main__":
    unittest.main()
