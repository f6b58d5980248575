"""What scripts do with `quoratectl user`: generate secrets, and rotate them."""

import json
import re
import subprocess
import unittest

from lib.case import quorate_only
from lib.manual import example
from lib.nodes import BARE_ENVIRONMENT
from lib.rights_cases import USERS, SiteCase
from lib.wait import wait_until


@quorate_only
class OneNode(SiteCase, unittest.TestCase):
    def test_secrets_reach_devices_and_are_rotated_in_a_file(self):
        site = self.prepare(USERS)
        site.start()
        (site.folder / "devices.txt").write_text("Device ID\r\n+4915\r\n#12\r\npump 7\r\n")
        script = example("docs/quoratectl.md", "secrets.tsv")
        done = subprocess.run(
            ["bash", "-ec", script], cwd=site.folder, capture_output=True, text=True, check=True,
            env={**BARE_ENVIRONMENT, "QUORATECTL_SERVER": f"127.0.0.1:{site[0].admin_port}"})
        self.assertRegex(done.stderr, r"txt:1: .* like a header.*\n.*txt:3: .*#12")
        for name, secret in [json.loads(done.stdout)["users"][0].values()] + [
                (at, (site.folder / f"{at}.secret").read_text()) for at in ("+4915", "pump 7")]:
            wait_until(lambda: self.code(name, secret) == 0, f"{name} logs in")

        file = site.folder / "fleet.users"
        file.write_text("# fleet\na:!:acme # spare\n\nb:!\n")
        made = self.ctl("user", "generate", "--replace", "--hashes", file, "-otsv", given="a\nc\n")
        self.assertRegex(file.read_text(), r"^# fleet\na:\$6\$\S+:acme # spare\n\nb:!\nc:\$6\S+\n$")
        self.ctl("user", "put", "-f", file)
        wait_until(lambda: self.code(*made.split()[:2]) == 0, "the new secret works")
        self.assertIn("was removed", self.ctl("user", "put", "a", "--no-password", "--login=psk"))
        wait_until(lambda: re.search(r"\na +\$login:psk +no\n", self.ctl("user", "list")), "listed")
        self.assertTrue(self.ctl("user", "list", "-o", "csv").startswith("NAME,GROUPS\n"))


class ThreeNodes(OneNode):
    count = 3
