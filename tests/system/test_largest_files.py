"""`apply` takes as many definitions as a cluster may have, and refuses one more.

The tenants and users are of that number only with QUORATE_LARGEST_FILES=1, which takes minutes and
8 GB of memory.
"""

import json
import os
import unittest

from lib.apply_cases import republisher
from lib.case import quorate_only
from lib.dry_run import CONFLICT, USAGE, DryRunCase, queues, tenants
from lib.login_fleet import fast_line
from lib.neighbours import Neighbourhood
from lib.rights_cases import USERS, rules

FULL = bool(os.environ.get("QUORATE_LARGEST_FILES"))
PATIENCE = 900  # seconds


@quorate_only
class LargestFiles(DryRunCase, unittest.TestCase):
    def setUp(self):
        self.site = self.enterContext(
            Neighbourhood(1, USERS | {"limits.memory_high_water": "6GiB"}, memory=0)).start()

    def outcome(self, *arguments, code=0):
        got, out, said = self.site[0].ctl(*arguments, timeout=PATIENCE)
        self.assertEqual(got, code, said[-1000:])
        return said if code else out

    def check_applied(self, files, count):
        command = ("apply", "-f", self.folder("wanted", files), "--prune")
        self.assertEqual(self.outcome(*command, "--dry-run").count(" would be created\n"), count)
        self.assertEqual(self.outcome(*command).count(" created\n"), count)
        self.assertEqual(self.outcome(*command), "no changes\n")

    def check_limit(self, files_of, limit, noun):
        """files_of(numbers) has a definition for each."""
        self.refused(USAGE, f"limit of {limit:,} {noun}", "apply", files_of(range(limit + 1)))
        self.check_applied(files_of(range(limit)), limit)
        self.refused(CONFLICT, "", "apply", files_of([limit]))

    def test_queues(self):
        def files(numbers):
            return queues(*({"name": f"q{each}", "filter": f"{'jobs/' * 30}{each}/#"}
                            for each in numbers))
        self.check_limit(files, 2000, "declared queues")
        self.refused(CONFLICT, "2,000", "queue create more more")

    def test_acl_lists_that_no_request_holds_together(self):
        def files(numbers):
            padding = "# " + "x" * 1000 + "\n"
            return {f"l{each}.yaml": f"rules: [{{allow: all, user: u{each}}}]\n"
                    + padding * (250 if FULL else 35) for each in numbers}
        self.check_limit(files, 64, "ACL lists")
        self.refused(CONFLICT, "", "acl put more", rules({"allow": "all"}))
        exported = {f"l{each}.yaml": self.outcome("acl", "get", f"l{each}") for each in (0, 63)}
        self.assertEqual(self.apply(exported), "no changes\n")

    def test_connectors(self):
        def files(numbers):
            return {"c.yaml": json.dumps({"connectors": {
                f"c{each}": {"from": [f"in/{each}"], "republish": {"topic": f"out/{each}"},
                             "queue": {"bytes": "1MiB"}} for each in numbers}})}
        self.check_limit(files, 256, "connectors")
        self.refused(CONFLICT, "at most", "connector put", republisher("more", "a", "b"))
        self.refused(USAGE, "limit of 2 MiB", "apply", {
            f"{name}.yaml": republisher(name, "a", "b") + " " * (1 << 20) for name in "ab"})

    def test_tenants(self):
        def files(numbers, padding=""):
            return {"tenants.yaml": "tenants:\n" + "".join(
                f"- name: customer-{each}\n  open: false\n  max_connections: 500\n"
                "  max_sessions: 1000\n  max_retained: 10000\n  max_retained_bytes: 100MiB\n"
                f"  max_queued_bytes: 1GiB\n  publish_rate: 100/s\n{padding}" for each in numbers)}
        if not FULL:
            self.check_applied(files(range(100), f"# {'x' * 25_000}\n"), 100)
            return
        self.check_applied(tenants({"name": "first"}), 1)
        self.refused(CONFLICT, "50,000 tenants", "apply", files(range(50_000)))
        self.ctl("tenant", "remove", "first", "--yes")
        self.ctl("tenant", "forget", "first", "--yes")
        self.check_limit(files, 50_000, "tenants")
        self.refused(CONFLICT, "50,000 tenants", "tenant create more")

    @unittest.skipUnless(FULL, "it needs QUORATE_LARGEST_FILES=1")
    def test_users(self):
        def files(numbers):
            entry = fast_line("x", groups="devices,plant-hamburg,line-7")[1:]
            return {"a.users": "".join(f"device-{each:07}{entry}" for each in numbers)}
        self.check_limit(files, 2_000_000, "users")
        self.refused(CONFLICT, "limit of", "user put", fast_line("more"))
        self.outcome("user", "put", "-f", str(self.site.folder / "wanted" / "a.users"))


if __name__ == "__main__":
    unittest.main()
