"""The build's scripts on a system that lacks libraries, or dpkg. Its package tools are mocks."""

import os
import pathlib
import shutil
import subprocess
import tempfile
import unittest

from lib.broker import ROOT

FEATURES = ("KAFKA", "POSTGRES", "SQL", "GRPC_PUBLISH", "QUIC", "JEMALLOC", "OPCUA")
# A package in the directory `absent` is not installed, and apt does not have one in `unknown`.
APT = {
    "dpkg-query": '[ -e "absent/$4" ] || echo installed',
    "apt-cache": '[ ! -e "unknown/$2" ] && echo Filename: x',
    "apt-get": 'echo "$*" >>calls; for p; do [ ! -e "unknown/$p" ] || exit 100; done\n'
               'for p; do rm -f "absent/$p"; done',
    "id": "echo 0",
    # Not Debian 12.
    "grep": f'[ "$3" != /etc/debian_version ] && exec {shutil.which("grep")} "$@"',
}


class MissingLibraries(unittest.TestCase):
    def setUp(self):
        self.home = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        shutil.copytree(f"{ROOT}/deploy", self.home / "deploy")
        for folder in ("bin", "absent", "unknown"):
            (self.home / folder).mkdir()
        for tool in ("bash", "dirname", "realpath", "env", "rm", "g++", "cmake", "ninja"):
            (self.home / "bin" / tool).symlink_to(shutil.which(tool))

    def run_here(self, *command, **environment):
        done = subprocess.run(command, cwd=self.home, capture_output=True, text=True, timeout=120,
                              env={"PATH": f"{self.home}/bin", **environment}, check=False)
        return done.returncode, " ".join(done.stderr.split())

    def install(self, unknown, available=()):
        for name, text in APT.items():
            (self.home / "bin" / name).write_text(f"#!/bin/sh\n{text}\n")
            (self.home / "bin" / name).chmod(0o755)
        (self.home / "unknown" / unknown).touch()
        for package in (unknown, *available):
            (self.home / "absent" / package).touch()
        return self.run_here("deploy/install-deps.sh")

    def configure(self, *options):
        (self.home / "CMakeLists.txt").write_text(
            "cmake_minimum_required(VERSION 4.4)\nproject(features NONE)\n"
            "find_package(PkgConfig)\nset(CMAKE_FIND_ROOT_PATH ${CMAKE_SOURCE_DIR})\n"
            "set(CMAKE_FIND_ROOT_PATH_MODE_INCLUDE ONLY)\ninclude(QuorateFeatures)\n"
            'message("kafka=${QUORATE_KAFKA}")\n')
        return self.run_here("cmake", "-G", "Ninja", "-B", "build", *options,
                             f"-DCMAKE_MODULE_PATH={self.home}/deploy/cmake",
                             PKG_CONFIG_LIBDIR=str(self.home), PATH=os.environ["PATH"])

    def test_a_library_that_apt_lacks_is_skipped_and_the_others_are_installed(self):
        for available in (("libuv1-dev", "libpq-dev"), ()):
            (self.home / "calls").write_text("")
            code, said = self.install("libopen62541-1.4-dev", available)
            self.assertEqual(code, 0, said)
            self.assertIn("leaves out the OPC UA connector", said)
            self.assertEqual(os.listdir(self.home / "absent"), ["libopen62541-1.4-dev"])
        self.assertEqual((self.home / "calls").read_text(), "", "a second run needs no network")

    def test_a_required_library_that_apt_lacks_is_an_error(self):
        code, said = self.install("librocksdb-dev")
        self.assertEqual(code, 1)
        self.assertIn("could not install: librocksdb-dev", said)

    def test_an_older_compiler_is_an_error_before_anything_is_installed(self):
        compiler = self.home / "bin" / "g++"
        compiler.unlink()
        compiler.write_text("#!/bin/sh\necho 14.2.0\n")
        compiler.chmod(0o755)
        code, said = self.install("libopen62541-1.4-dev", ["libuv1-dev"])
        self.assertEqual(code, 1)
        self.assertIn("GCC 16 or later must be on PATH; found 14.2", said)
        self.assertFalse((self.home / "calls").exists())

    def test_without_dpkg_the_quickstart_names_the_image_and_announces_no_build(self):
        code, said = self.run_here("deploy/quickstart.sh")
        self.assertEqual(code, 1)
        self.assertIn("image or the tarball instead: see docs/install.md", said)
        self.assertNotIn("minutes", said)

    def test_cmake_leaves_out_a_feature_until_its_library_appears(self):
        code, said = self.configure()
        self.assertEqual(code, 0, said)
        for feature in FEATURES:
            self.assertIn(f"(QUORATE_{feature}): left out", said)
        self.assertIn("console: left out", said)
        self.assertIn("kafka=OFF", said)
        (self.home / "rdkafka.pc").write_text("Name: k\nDescription: k\nVersion: 2.3\n")
        self.assertIn("kafka=AUTO", self.configure()[1])

    def test_cmake_fails_for_a_feature_that_was_asked_for(self):
        for option, count in (("KAFKA", 1), ("ALL_FEATURES", len(FEATURES) + 1)):
            code, said = self.configure(f"-DQUORATE_{option}=ON")
            self.assertEqual((code, said.count("required, but it needs")), (1, count), said)


if __name__ == "__main__":
    unittest.main()
