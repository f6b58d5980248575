"""`apply` of 200,000 users on three nodes, while its client or its node is killed."""

import json
import os
import subprocess
import time
import unittest

from lib.apply_cases import ApplyCase, republisher
from lib.broker import SANITIZED
from lib.case import quorate_only
from lib.login_fleet import fast_line
from lib.neighbours import Bystander
from lib.rights_cases import USERS, rules
from lib.wait import wait_until

# Under a sanitizer, the full size keeps the meta group busy until a node is marked down.
FLEET = int(os.environ.get("QUORATE_APPLY_USERS", "40000" if SANITIZED else "200000"))


@quorate_only
class Fleet(ApplyCase, unittest.TestCase):
    count = 3

    def begin(self, group):
        """Starts an apply that asks the last node alone."""
        users = "".join(fast_line(f"d{number}", groups=group) for number in range(FLEET))
        folder = self.folder(group, {"fleet.users": users, f"{group}.yaml": rules({"allow": "all"}),
                                     "rule.yaml": republisher("rule", "in", f"out/{group}")})
        command = self.site[-1].ctl_process("apply", "-f", folder, "--owner", "ci", "--prune",
                                            "--quiet")
        self.addCleanup(command.communicate)
        self.addCleanup(command.kill)
        return command

    def finish(self, group):
        command, began = self.begin(group), time.monotonic()
        output = command.communicate(timeout=600)[0]
        self.assertEqual(command.returncode, 0, output[-1000:])
        print(f"{FLEET} users in {time.monotonic() - began:.1f} s")
        self.assertEqual(self.state(), group)

    def state(self):
        """The one group that the users, the list and the rule all name."""
        lists = [each["name"] for each in self.site.ask("acl", "list")["lists"]]
        groups = {self.site.ask("api", "call", "Admin.UserShow", "--data",
                                json.dumps({"name": f"d{number}"}))["groups"]
                  for number in (0, FLEET // 2, FLEET - 1)}
        self.assertEqual(list(groups), lists)
        self.assertIn(f"out/{lists[0]}", self.site.ask("connector", "show", "rule")["definition"])
        return lists[0]

    def calls(self, method):
        return self.site[-1].metric("quorate_admin_requests_total", method=method)

    def check_service(self, group):
        watcher = self.site.subscriber("guest", "watcher", "out/#", durable=False)
        self.site.connect("d7").publish("in", group.encode(), qos=1)
        self.assertEqual(watcher.message(90).topic, f"out/{group}")
        watcher.disconnect()

    def test_it_is_all_or_nothing_wherever_it_is_cut(self):
        site = self.prepare(USERS)
        site.start()
        bystander = Bystander(site)
        bystander.start()
        self.finish("a")

        staged = self.calls("ApplyStage")
        command = self.begin("b")
        wait_until(lambda: self.calls("ApplyStage") > staged + 2, "parts are staged", 300)
        command.kill()
        self.assertEqual(self.state(), "a")
        self.check_service("a")
        self.finish("c")
        bystander.check()
        self.assertFalse(any("node_marked_down" in node.output() for node in site.nodes))

        # The rule is halted just before the switch.
        for group, cut in (("d", subprocess.Popen.kill), ("e", lambda _: site[-1].kill())):
            revision = self.connector("rule")["revision"]
            command = self.begin(group)
            wait_until(lambda: self.connector("rule")["revision"] != revision, "it is halted", 300)
            cut(command)
            if group == "e":
                site[-1].launch()
                site.await_ready()
            else:
                wait_until(lambda: site.ask("acl", "list")["lists"][0]["name"] == "d",
                           "the node finishes alone", 60)
            self.check_service(self.state())
        self.finish("e")


if __name__ == "__main__":
    unittest.main()
