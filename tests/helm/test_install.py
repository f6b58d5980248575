#!/usr/bin/python3
"""`cmake --install` below a prefix: the files, the paths in them, the manual and the examples."""

import concurrent.futures
import gzip
import os
import pathlib
import re
import subprocess
import tempfile
import unittest

from lib.broker import BINARY

BUILD = pathlib.Path(BINARY).resolve().parent.parent


def output(*command, **more):
    return subprocess.run(command, check=True, stdout=subprocess.PIPE, text=True, **more).stdout


@unittest.skipUnless((BUILD / "cmake_install.cmake").exists(), "needs a build directory")
class Install(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.prefix = pathlib.Path(cls.enterClassContext(tempfile.TemporaryDirectory()))
        cls.report = output("cmake", "--install", BUILD, "--prefix", cls.prefix)
        cls.program = cls.prefix / "bin/quorate"

    def test_every_file_and_every_path_in_the_unit_is_below_the_prefix(self):
        files = re.findall(r"^-- Installing: (.*)", self.report, re.M)
        self.assertGreater(len(files), 20)
        self.assertEqual([each for each in files if not each.startswith(f"{self.prefix}/")], [])
        self.assertIn(f"ExecStart={self.program} --config {self.prefix}/etc/quorate/quorate.yaml\n",
                      (self.prefix / "lib/systemd/system/quorate.service").read_text())

    def test_no_program_needs_a_library_of_the_checkout(self):
        for program in (self.prefix / "bin").iterdir():
            self.assertNotRegex(output("readelf", "--dynamic", program), "RPATH|RUNPATH")
            self.assertNotRegex(output("ldd", program), "not found|build-tools")

    def test_installations_at_the_same_time_keep_their_own_paths(self):
        def unit_of(prefix):
            output("cmake", "--install", BUILD, "--prefix", prefix)
            return (prefix / "lib/systemd/system/quorate.service").read_text()

        folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        prefixes = [folder / name for name in "abcd"]
        with concurrent.futures.ThreadPoolExecutor(len(prefixes)) as pool:
            for prefix, unit in zip(prefixes, pool.map(unit_of, prefixes)):
                self.assertIn(f"ExecStart={prefix}/bin/quorate ", unit)

    def test_a_second_installation_keeps_an_edited_configuration(self):
        config = self.prefix / "etc/quorate/quorate.yaml"
        config.write_text("# edited\n")
        output("cmake", "--install", BUILD, "--prefix", self.prefix)
        self.assertEqual(config.read_text(), "# edited\n")

    def test_the_manual_page_has_the_flags_of_the_program(self):
        page = gzip.decompress((self.prefix / "share/man/man8/quorate.8.gz").read_bytes()).decode()
        usage = output(self.program, "--help").split("\nExamples:")[0]
        self.assertEqual(set(re.findall(r"--[a-z][a-z-]+", page.replace("\\-", "-"))),
                         set(re.findall(r"--[a-z][a-z-]+", usage)))

    def test_the_links_of_the_readme_and_the_index_lead_to_installed_files(self):
        manual = self.prefix / "share/doc/quorate"
        links = [page.parent / link for page in (manual / "README.md", manual / "docs/README.md")
                 for link in re.findall(r"\]\(([^):#]+)[)#]", page.read_text())]
        self.assertGreater(len(links), 20)
        self.assertEqual([link for link in links if not link.exists()], [])

    def test_bash_completes_flags_and_options(self):
        def complete(*words):
            script = ('. "$1"; shift; COMP_WORDS=("$@"); COMP_CWORD=$(($# - 1)); _quorate "$1"; '
                      'echo "${COMPREPLY[@]}"')
            return output("bash", "-c", script, "bash",
                          self.prefix / "share/bash-completion/completions/quorate",
                          self.program, *words).split()
        self.assertEqual(complete("--check-c"), ["--check-config"])
        self.assertEqual(complete("--set", "node.data"), ["node.data_dir="])

    def test_the_commented_examples_are_valid_together(self):
        etc = self.prefix / "etc/quorate"
        example = (self.prefix / "share/doc/quorate/examples/quorate.yaml").read_text()
        enabled = re.sub(r"^#(?=[a-z]|  )", "", example, flags=re.M)
        self.assertIn("\nauth:\n", enabled)
        (etc / "all.yaml").write_text(enabled)
        (etc / "users").write_text(output(self.program, "--hash-password", "ann", input="secret\n"))
        (etc / "acl.yaml").write_text("rules: [{allow: all}]\n")
        output("openssl", "req", "-x509", "-newkey", "ed25519", "-nodes", "-subj", "/CN=localhost",
               "-keyout", etc / "server.key", "-out", etc / "server.crt", stderr=subprocess.DEVNULL)
        places = {"node.data_dir": "data", "admin.socket": "admin.sock", "log.file": "log"}
        sets = [f"--set={option}={os.path.join(etc, name)}" for option, name in places.items()]
        self.assertEqual(output(self.program, "-c", etc / "all.yaml", "--check-config", *sets),
                         "configuration ok\n")


if __name__ == "__main__":
    unittest.main()
