"""The workers of docs/workers.md, run as written."""

import importlib.util
import re
import shlex
import socket
import subprocess
import sys
import unittest
from pathlib import Path

from lib import npm
from lib.connectors import ConnectorCase
from lib.manual import example
from lib.ports import free_port
from lib.tenants import told
from lib.wait import DEADLINE, wait_until

PAGE = "docs/workers.md"


class Workers(ConnectorCase):
    def setUp(self):
        super().setUp()
        self.node = self.nodes[0]
        self.output = Path(self.folder, "output")

    def start(self, interpreter, name, source):
        """Nobody listens at its first address."""
        addresses = [f"127.0.0.1:{port}" for port in (free_port(), self.node.ports["tcp"])]
        with open(self.output, "ab") as output:
            worker = subprocess.Popen([interpreter, self.file(name, source), *addresses],
                                      stdout=output, stderr=output)
        self.addCleanup(worker.wait)
        self.addCleanup(worker.kill)
        return worker

    def printed(self, pattern):
        return re.findall(pattern, self.output.read_text(), re.MULTILINE)

    def wait(self, condition, what):
        return wait_until(condition, lambda: f"{what}\n{self.output.read_text()}", 2 * DEADLINE)

    def mail(self, order):
        """Returns the ID of the job for each time that it was done."""
        self.client().publish("orders/new", b'{"id": %d}' % order, qos=1)
        return self.wait(lambda: self.printed(rf"^(\S+): mailed order {order}$"), "the job is done")

    def check(self, *program):
        told(self.node, *shlex.split(example(PAGE, "queue create"))[1:])
        self.addCleanup(self.node.ctl, "queue", "delete", "mailer", "--delete-data", "--yes")
        worker = self.start(*program)
        first = self.mail(1)
        self.node.restart_after_kill()
        second = self.mail(2)

        operator = self.client(keep_alive=0)
        operator.subscribe("$share/mailer:dead/orders/#", qos=1)
        operator.publish("orders/new", b"no JSON", qos=1)
        dead = operator.message(2 * DEADLINE)
        self.assertEqual(dead.payload, b"no JSON")
        properties = dict(dead.props["user_property"])
        self.assertRegex(properties["quorate-failure"], "^refused: 0x80")
        self.assertEqual(properties["quorate-worker"], f"{socket.gethostname()}-{worker.pid}")
        job_id = properties["quorate-job-id"]
        self.assertEqual(self.printed(r"^(\S+): attempt (\d+) failed"),
                         [(job_id, "1"), (job_id, "2"), (job_id, "3")])
        self.assertEqual(len({*first, *second, job_id}), 3)

        # The deletion is refused while any job is unanswered.
        self.wait(lambda: self.node.ctl("queue", "delete", "mailer", "--yes")[0] == 0,
                  "the queue is empty")
        self.assertEqual(len(self.printed("mailed order 2$")), 1)

    @unittest.skipUnless(importlib.util.find_spec("paho"), "python3-paho-mqtt is not installed")
    def test_python_reconnects_and_fails_a_bad_job_until_it_is_a_dead_letter(self):
        self.check(sys.executable, "worker.py", example(PAGE, "# worker.py"))

    def test_javascript_reconnects_and_fails_a_bad_job_until_it_is_a_dead_letter(self):
        Path(self.folder, "node_modules").symlink_to(npm.installed("mqtt_js") / "node_modules")
        self.check("node", "worker.mjs", example(PAGE, "// worker.mjs"))


if __name__ == "__main__":
    unittest.main()
