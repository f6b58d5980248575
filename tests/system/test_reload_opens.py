#!/usr/bin/python3
"""A reload and `user forget` name what they open."""

import signal
import unittest

from lib.broker import Broker
from lib.case import quorate_only
from lib.closed_acl_cases import opened
from lib.login_fleet import fast_line
from lib.rights_cases import rules
from lib.users import ctl
from lib.wait import wait_until

DENY = {"deny": "publish", "topic": "cmd/#", "group": "viewers"}
ALLOW = {"allow": "all", "topic": "#"}
CONFIG = "auth: {cluster_users: true, password_file: users, acl: acl.yaml}"


@quorate_only
class Opens(unittest.TestCase):
    def setUp(self) -> None:
        self.broker = Broker({}, ("tcp", "ws"), arguments=["--config", "quorate.yaml"])
        self.addCleanup(self.broker.stop)
        self.broker.write_file("quorate.yaml", CONFIG)
        self.broker.write_file("acl.yaml", rules(DENY, ALLOW))
        self.broker.write_file("users", fast_line("ann", groups="viewers"))
        self.broker.start()

    def opens(self, *words: str) -> str:
        code, _, said = ctl(self.broker, *words)
        self.assertEqual(code, 0, said)
        return "\n".join(opened(said))

    def reload(self, file: str, text: str) -> str:
        self.broker.write_file(file, text)
        return self.opens("config", "reload")

    def test_a_reload_names_a_lifted_deny_and_a_lost_group_once(self) -> None:
        self.assertEqual(self.opens("config", "reload"), "")
        self.assertRegex(self.reload("users", fast_line("ann", groups="veiwers")),
                         r"\Aopens: publish cmd/# for user ann, who leaves the group viewers .*\Z")
        self.assertEqual(self.reload("users", fast_line("ann", groups="viewers")), "")
        self.assertRegex(self.reload("acl.yaml", rules(ALLOW)),
                         r"\Aopens: publish cmd/# for group viewers .*\Z")
        self.assertEqual(self.reload("acl.yaml", rules(DENY, ALLOW)), "")
        self.assertIn("opens: every topic for the clients of tcp://",
                      self.reload("quorate.yaml", CONFIG.replace(", acl: acl.yaml", "")))

    def test_a_signal_logs_it(self) -> None:
        self.broker.write_file("acl.yaml", rules(ALLOW))
        self.broker.process.send_signal(signal.SIGHUP)
        wait_until(lambda: 'opens="publish cmd/# for group viewers' in self.broker.output(),
                   self.broker.output)

    def test_forgetting_a_user_names_what_its_groups_were_denied(self) -> None:
        self.broker.write_file("bob", fast_line("bob", groups="viewers"))
        self.opens("user", "put", "-f", self.broker.home + "/bob")
        self.opens("user", "remove", "bob")
        for flags in ["--dry-run"], []:
            self.assertIn("opens: publish cmd/# for user bob, who leaves the group viewers",
                          self.opens("user", "forget", "bob", *flags))


if __name__ == "__main__":
    unittest.main()
