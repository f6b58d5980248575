#!/usr/bin/python3
"""What quoratectl writes to a terminal: progress lines, and clients' text as text."""

import os
import pty
import signal
import subprocess
import unittest

from lib.cluster_case import ClusterCase
from lib.ctl_case import OK

CLEAR_LINE = "\x1b[K"


class Terminal(ClusterCase):
    options = {"cluster.shards": 4}
    own = True

    def on_terminal(self, *arguments):
        """(exit code, all that the terminal received)"""
        screen, device = pty.openpty()
        self.addCleanup(os.close, screen)
        with subprocess.Popen([*self.nodes[0].ctl_command(), *arguments], stdin=device,
                              stdout=device, stderr=device,
                              env={**os.environ, "TERM": "xterm"}) as process:
            os.close(device)
            received = b""
            try:
                while more := os.read(screen, 4096):
                    received += more
            except OSError:  # the program has closed the terminal
                pass
        return process.returncode, received.decode()

    def assert_progress(self, words, *arguments):
        code, text = self.on_terminal(*arguments, "--timeout", "2s")
        self.assertNotEqual(code, OK, text)
        self.assertRegex(text, rf"\r\[\ds\] [^\r\n]*{words}")
        self.assertIn(f"\r{CLEAR_LINE}quoratectl: ", text, "the error replaces the progress line")

    def test_a_wait_shows_progress_but_not_to_a_script_that_captures_its_error(self):
        wait = ("cluster", "wait", "--for", "members=9")
        self.assert_progress("", *wait)
        errors = self.nodes[0].ctl(*wait, "--timeout", "1s")[2]
        self.assertEqual((errors.count("\n"), errors.count("\x1b")), (1, 0), errors)

    def test_a_backup_that_has_to_wait_shows_progress(self):
        for node in self.nodes[1:]:
            node.process.send_signal(signal.SIGSTOP)
            self.addCleanup(node.process.send_signal, signal.SIGCONT)
        self.assert_progress("backup", "backup", "create", "--to", self.nodes[0].data_dir)
        for node in self.nodes[1:]:
            node.process.send_signal(signal.SIGCONT)
        self.nodes.await_ready()

    def test_a_client_id_cannot_reorder_or_control_the_terminal(self):
        self.durable(self.nodes[1], "=1+1\u202e\u2028x")
        for command in (("client", "list"), ("session", "list"), ("client", "list", "-o", "csv")):
            code, text = self.on_terminal(*command)
            self.assertEqual(code, OK, text)
            self.assertIn(r"=1+1\u202e\u2028x", text)
            self.assertTrue(text.isascii(), text)
        self.assertIn("\n'=1+1", text)


if __name__ == "__main__":
    unittest.main()
