"""The BACnet connector against a device on npm's @bacnet-js/client."""

import json
import os
import subprocess
import unittest

from lib import npm
from lib.bacnet_case import WRITABLE, BacnetCase, entry, point
from lib.ports import free_port
from lib.wait import wait_until


class Library(BacnetCase):
    def printed(self) -> list[str]:
        with open(os.path.join(self.folder, "device.out"), encoding="utf-8") as lines:
            return lines.read().splitlines()

    def start_device(self) -> str:
        port = free_port()
        with open(self.file("device.out", ""), "wb") as out:
            process = subprocess.Popen(["node", "device.mjs", str(port)], stdout=out,
                                       cwd=npm.installed("bacnet_js"))
        self.addCleanup(lambda: self.sent.extend(
            bytes.fromhex(line) for line in self.printed() if line.startswith("81")))
        self.addCleanup(process.wait)
        self.addCleanup(process.kill)
        wait_until(self.printed, "the device listens")
        return f"127.0.0.1:{port}"

    def test_it_is_read_written_and_browsed(self) -> None:
        watcher = self.poll([entry("a", self.start_device(), 1001, [
            point("name", "analog-input:1001", property="object-name"),
            point("gone", "analog-input:1"),
            *(point(name, f"{name}:1001", write=WRITABLE) for name in (
                "analog-input", "analog-value", "binary-value", "multi-state-value",
                "integer-value", "large-analog-value"))])])
        for name, members in {
                "name": {"value": "Au\u00dfenluft"},
                "gone": {"error": "error unknown-object (class object)"},
                "analog-input": {"value": -3.7, "quality": "good", "alarm": True},
                "binary-value": {"value": False, "error": "the object is overridden"},
                "multi-state-value": {"quality": "bad", "error": "the object reports a fault"},
                "integer-value": {"value": -70000},
                "large-analog-value": {"value": 123456789.125}}.items():
            self.assertLessEqual(members.items(), watcher.next(f"a/{name}").items())
        for name, value in (("analog-value", 22.5), ("binary-value", True),
                            ("integer-value", -129), ("large-analog-value", 0.1)):
            self.assertEqual(watcher.command(f"a/{name}", value)["result"], "written")
            watcher.next_with(f"a/{name}", value=value)
        self.assertEqual(watcher.command("a/analog-value", {"value": None})["result"], "written")
        self.assertEqual([json.loads(line) for line in self.printed() if line.startswith("[")],
                         [[2, 4, 22.5, 10], [5, 9, 1, 10], [45, 3, -129, 10], [46, 5, 0.1, 10],
                          [2, 0, None, 10]])
        code, out, err = self.ctl("browse", "d", "--from", "a")
        self.assertEqual(code, 0, out + err)
        self.assertRegex(out, r"Energy +a/large-analog-value:1001 .* 0\.1 ")


if __name__ == "__main__":
    unittest.main()
