#!/usr/bin/python3
"""Connectors in the configuration file and in --set: checks, the start and reloads."""

import json
import os
import socket
import tempfile
import unittest

from lib.broker import command_line
from lib.case import quorate_only
from lib.connectors import Standalone, manual_example
from lib.recovery import offline_ctl
from lib.wait import wait_until

HOOK = """log: {{level: info}}
connectors:
  hook:
    from: plant/#
    where: ${{json:/t}} > 20
    queue: {{bytes: {size}}}
    http: {{url: "http://127.0.0.1:{port}/"}}
"""


@quorate_only
class ConnectorConfig(unittest.TestCase):
    def setUp(self):
        self.folder = self.enterContext(tempfile.TemporaryDirectory())
        self.file = os.path.join(self.folder, "quorate.yaml")
        # A far side that is down: the port is ours, and nobody listens.
        self.far_side = self.enterContext(socket.socket())
        self.far_side.bind(("127.0.0.1", 0))

    def write(self, text):
        with open(self.file, "w", encoding="utf-8") as out:
            out.write(text)

    def write_hook(self, size):
        self.write(HOOK.format(size=size, port=self.far_side.getsockname()[1]))

    def run_quorate(self, *arguments):
        done = command_line("--config", self.file, "--set", "listeners=[tcp://127.0.0.1:0]",
                            *arguments, cwd=self.folder)
        return done.returncode, done.stdout

    def test_the_example_of_the_manual_passes_the_check(self):
        self.write(manual_example("connectors/templates.md"))
        self.assertEqual(self.run_quorate("--check-config"), (0, "configuration ok\n"))

    def test_a_wrong_definition_refuses_the_check_and_the_start(self):
        self.write_hook("plenty")
        for arguments in (["--check-config"], []):
            code, output = self.run_quorate(*arguments)
            self.assertEqual(code, 2)
            self.assertTrue(output.startswith(
                f"{self.file}:6: connector hook: queue.bytes: expected a size"), output)
        self.assertEqual(os.listdir(self.folder), ["quorate.yaml"])

    def test_a_placeholder_that_is_not_expanded_gets_a_warning_everywhere(self):
        self.write_hook("1MiB")
        with open(self.file, "a", encoding="utf-8") as out:
            out.write("    dead_letter: dead/${topic}\n")
        warning = "connector hook: dead_letter: a placeholder is not expanded"
        code, output = self.run_quorate("--check-config")
        self.assertEqual(code, 0, output)
        self.assertIn(warning, output)
        with open(self.file, encoding="utf-8") as text:
            self.write(text.read().partition("\n")[2])
        node = Standalone(1, {})
        self.addCleanup(node.stop)
        node.start()
        code, _, err = node.ctl("connector", "put", self.file)
        self.assertEqual(code, 0, err)
        self.assertIn(f"warning: {warning}", err)
        self.assertIn(warning, node.ctl("connector", "test", "hook")[1])
        wait_until(lambda: warning in node.output(), "the log has it")

    def test_set_replaces_the_connectors_of_the_file(self):
        self.write_hook("plenty")
        self.assertEqual(self.run_quorate("--check-config", "--set", "connectors={}")[0], 0)
        code, output = self.run_quorate("--check-config", "--set", "connectors={oven: {can: {}}}")
        self.assertEqual(code, 2)
        self.assertRegex(output, r"\A--set connectors: connector oven: it needs one of .*\n\Z")

    def test_a_restore_pauses_a_connector_that_only_the_file_defines(self):
        old, backup = Standalone(1, {}), os.path.join(self.folder, "backup")
        self.addCleanup(old.stop)
        self.assertEqual(old.start().ctl("backup", "create", backup)[0], 0)
        self.write_hook("1MiB")
        for flags in [], ["--resume-connectors"]:
            node = Standalone(1, {})
            node.arguments += ["--config", self.file]
            self.addCleanup(node.stop)
            code, _, said = offline_ctl(node, "backup", "restore", *flags, backup)
            self.assertEqual((code, "quoratectl connector resume hook\n" in said), (0, not flags),
                             said)
            with node.start().client() as writer:
                writer.connect("writer")
                writer.publish("plant/7", b'{"t": 21}', qos=1)
            shown = json.loads(node.ctl("-o", "json", "connector", "show", "hook")[1])["connector"]
            self.assertEqual((shown["state"] == "paused", int(shown["lag"])), (not flags, 1))

    def test_a_restored_bridge_that_only_the_file_defines_keeps_its_client_id(self):
        remote, old, new = nodes = [Standalone(1, {}) for _ in range(3)]
        for node in nodes:
            self.addCleanup(node.stop)
        backup = os.path.join(self.folder, "backup")
        self.assertEqual(old.start().ctl("backup", "create", backup)[0], 0)
        old.kill()
        with open(self.file, "w", encoding="utf-8") as out:
            json.dump({"connectors": {"up": {
                "mqtt": {"url": f"tcp://127.0.0.1:{remote.start().ports['tcp']}"},
                "queue": {"bytes": "1MiB"}, "in": [{"topic": "down/#", "qos": 1}]}}}, out)
        for node in old, new:
            node.arguments += ["--config", self.file]

        def bridges():
            listed = json.loads(remote.ctl("-o", "json", "client", "list")[1])["clients"]
            return [each["client_id"] for each in listed]
        old.start()
        before = wait_until(bridges, "the bridge connects")
        old.kill()
        wait_until(lambda: not bridges(), "it has gone")
        self.assertEqual(offline_ctl(new, "backup", "restore", "--resume-connectors", backup)[0], 0)
        new.start()
        self.assertEqual(wait_until(bridges, "the restored bridge connects"), before)

    def test_a_reload_applies_a_change_and_keeps_the_connectors_after_a_mistake(self):
        self.write_hook("1MiB")
        node = Standalone(1, {})
        node.arguments += ["--config", self.file]
        self.addCleanup(node.stop)
        node.start()

        def await_limit(size):
            wait_until(lambda: node.metric("quorate_connector_queue_limit_bytes",
                                           connector="hook") == size, f"a limit of {size} bytes")

        await_limit(1 << 20)
        self.write_hook("2MiB")
        code, out, err = node.ctl("config", "reload")
        self.assertEqual(code, 0, out + err)
        await_limit(2 << 20)
        self.write_hook("plenty")
        code, out, err = node.ctl("config", "reload")
        self.assertNotEqual(code, 0)
        self.assertIn("quorate.yaml:6: connector hook: queue.bytes", out + err)
        self.assertIn("2MiB", node.ctl("connector", "show", "hook")[1])


if __name__ == "__main__":
    unittest.main()
