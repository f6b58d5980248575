#!/usr/bin/python3
"""What quoratectl does without a cluster: contexts, completion, its own reference, exit codes."""

import json
import os
import pathlib
import re
import shutil
import subprocess
import tempfile
import unittest

from lib.broker import BINARY, Broker
from lib.feature_level import CURRENT_LEVEL
from lib.nodes import BARE_ENVIRONMENT, CTL
from lib.ports import free_port

ROOT = os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
OK, USAGE, NOT_FOUND, UNAVAILABLE = 0, 2, 3, 5
CRITICAL, UNKNOWN = 2, 3
STALE_ERRNO = """
#include <errno.h>
#include <sys/syscall.h>
#include <unistd.h>
extern "C" int connect(int socket, const void* address, unsigned length) {
    static bool done = false;
    const int result = syscall(SYS_connect, socket, address, length);
    if (result < 0 && errno == EINPROGRESS && !done) {
        done = write(2, "stale\\n", 6) > 0;
        errno = ENOENT;
    }
    return result;
}
"""


class Alone(unittest.TestCase):
    def setUp(self):
        self.home = tempfile.mkdtemp()
        self.addCleanup(shutil.rmtree, self.home)

    def ctl(self, *arguments, **variables):
        """(exit code, output, complaint)"""
        done = subprocess.run([CTL, *arguments], capture_output=True, text=True, timeout=60,
                              check=False, stdin=subprocess.DEVNULL,
                              env={**BARE_ENVIRONMENT, "HOME": self.home, **variables})
        return done.returncode, done.stdout, done.stderr

    def test_a_cluster_is_named_once_and_asked_by_name(self):
        port = free_port()
        self.assertEqual(self.ctl("--server", f"127.0.0.1:{port}", "context", "add", "here"),
                         (OK, "", ""))
        self.assertEqual(self.ctl("--server", "127.0.0.1:9", "context", "add", "there")[0], OK)
        listed = json.loads(self.ctl("-o", "json", "context", "list")[1])
        self.assertEqual(listed["current"], "here")
        self.assertEqual([each["name"] for each in listed["contexts"]], ["here", "there"])
        self.assertIn(f"127.0.0.1:{port}", self.ctl("node", "list")[2])
        self.assertIn("127.0.0.1:9:", self.ctl("--context", "there", "node", "list")[2])
        self.assertEqual(self.ctl("context", "use", "there")[0], OK)
        self.assertIn("127.0.0.1:9:", self.ctl("node", "list")[2])
        self.assertEqual(self.ctl("context", "delete", "there")[0], OK)
        self.assertEqual(self.ctl("context", "use", "there")[0], NOT_FOUND)
        self.assertEqual(self.ctl("--context", "there", "node", "list")[0], USAGE)

    def test_a_server_that_is_not_there_has_the_exit_code_that_scripts_expect(self):
        server = ("--server", f"127.0.0.1:{free_port()}", "--timeout", "1")
        self.assertEqual(self.ctl(*server, "raft", "groups")[0], UNAVAILABLE)
        self.assertEqual(self.ctl(*server, "cluster", "wait")[0], UNAVAILABLE)
        code, out, _ = self.ctl(*server, "check", "connection")
        self.assertEqual((code, out[:10]), (CRITICAL, "CRITICAL -"))
        code, out, _ = self.ctl(*server, "check", "quorum")
        self.assertEqual((code, out[:9]), (UNKNOWN, "UNKNOWN -"))

    def test_a_connect_that_fails_with_a_stale_errno_is_repeated(self):
        library = os.path.join(self.home, "stale_errno.so")
        subprocess.run(["g++", "-shared", "-fPIC", "-x", "c++", "-", "-o", library],
                       input=STALE_ERRNO, text=True, check=True)
        broker = Broker()
        self.addCleanup(broker.stop)
        broker.start()
        code, _, err = self.ctl("--server", f"127.0.0.1:{broker.admin_port}", "node", "list",
                                LD_PRELOAD=library)
        self.assertEqual((code, err), (OK, "stale\n"))

    def test_its_version_needs_no_server(self):
        self.assertEqual(self.ctl("version"), self.ctl("--version"))
        self.assertRegex(json.loads(self.ctl("-o", "json", "version")[1])["version"], r"^\d+\.\d+")

    def test_both_programs_and_the_chart_have_the_version_of_the_project(self):
        root = pathlib.Path(ROOT)
        version = re.search(r"set\(QUORATE_VERSION (\S+)\)",
                            (root / "CMakeLists.txt").read_text())[1]
        level = json.loads(self.ctl("-o", "json", "version")[1])["feature_level"]
        self.assertEqual(level, CURRENT_LEVEL)
        for name, program in (("quorate", BINARY), ("quoratectl", CTL)):
            done = subprocess.run([program, "--version"], capture_output=True, text=True,
                                  check=True, timeout=60)
            self.assertEqual((done.stdout, done.stderr),
                             (f"{name} {version}\n", f"feature level {level}\n"))
        self.assertIn(f'version: {version}\nappVersion: "{version}"\n',
                      (root / "helm/quorate/Chart.yaml").read_text())

    def test_the_reference_is_that_of_the_program(self):
        with open(os.path.join(ROOT, "docs/reference/quoratectl.md"), encoding="utf-8") as page:
            self.assertEqual(self.ctl("reference")[1], page.read(),
                             "make it with: quoratectl reference > docs/reference/quoratectl.md")
        page = self.ctl("reference", "--man")[1]
        shown = subprocess.run(["man", "-l", "-"], input=page, capture_output=True, text=True,
                               check=False) if shutil.which("man") else None
        if shown:
            self.assertEqual(shown.stderr, "")
            self.assertIn("quoratectl node drain NODE", shown.stdout)

    def completed(self, *words):
        """What bash offers for the last of them."""
        script = self.ctl("completion", "bash")[1]
        asked = " ".join(f"'{word}'" for word in ("quoratectl", *words))
        done = subprocess.run(
            ["bash", "-c", f"{script}\nCOMP_WORDS=({asked})\nCOMP_CWORD={len(words)}\n"
             "_quoratectl\nprintf '%s\\n' \"${COMPREPLY[@]}\""],
            capture_output=True, text=True, check=True, timeout=60)
        self.assertEqual(done.stderr, "")
        return done.stdout.split()

    def test_a_shell_completes_words_options_and_values(self):
        self.assertEqual(self.completed("no"), ["node"])
        self.assertEqual(self.completed("node", "dr"), ["drain"])
        self.assertEqual(self.completed("connector", "dead-letters", "re"), ["redrive"])
        self.assertEqual(self.completed("--server", "a:1", "node", "drain", "n1", "--no"),
                         ["--note", "--no-headers"])
        self.assertEqual(self.completed("-o", "j"), ["json", "jsonpath="])
        self.assertEqual(self.completed("completion", "")[:3], ["bash", "zsh", "fish"])
        for shell in ("zsh", "fish"):
            if shutil.which(shell):
                with self.subTest(shell=shell):
                    done = subprocess.run([shell, "-n"], input=self.ctl("completion", shell)[1],
                                          capture_output=True, text=True, check=False, timeout=60)
                    self.assertEqual((done.returncode, done.stderr), (0, ""))


if __name__ == "__main__":
    unittest.main()
