#!/usr/bin/python3
"""Bad samples for every linter, in a small project with a unity build and the real settings."""

import os
import pathlib
import shutil
import subprocess
import sys
import tempfile
import unittest

import changes

HERE = os.path.dirname(os.path.realpath(__file__))
ROOT = os.path.dirname(os.path.dirname(HERE))
CMAKE = """cmake_minimum_required(VERSION 4.4)
project(sample LANGUAGES CXX)
set(CMAKE_EXPORT_COMPILE_COMMANDS ON)
file(GLOB sources src/*.cpp)
add_library(sample STATIC ${sources})
target_include_directories(sample PRIVATE "${PROJECT_SOURCE_DIR}")
target_compile_definitions(sample PRIVATE FROM_CMAKE=1)
set_target_properties(sample PROPERTIES UNITY_BUILD ON)
"""
GOOD_CPP = "int one() { return FROM_CMAKE; }\n"


def bad_cpp(name):
    return f"inline double {name}(int a) {{ return 1.5 * (a / 2); }}\n"


class Sample(unittest.TestCase):
    def setUp(self):
        self.cache = tempfile.mkdtemp(prefix="quorate-lint-cache-")
        self.addCleanup(shutil.rmtree, self.cache)

    def project(self, files, exempt=(), cmake=CMAKE):
        self.root = os.path.realpath(tempfile.mkdtemp(prefix="quorate-lint-"))
        self.addCleanup(shutil.rmtree, self.root)
        for name in (".clang-tidy", ".flake8", ".mypy.ini"):
            shutil.copy(os.path.join(ROOT, name), self.root)
        listed = "".join(f"{line}\n" for line in ("# Comment.", *exempt))
        for name, text in {**files, "tests/lint/exempt.txt": listed,
                           "CMakeLists.txt": cmake}.items():
            path = os.path.join(self.root, name)
            os.makedirs(os.path.dirname(path), exist_ok=True)
            with open(path, "w", encoding="utf-8") as out:
                out.write(text)
        if any(name.endswith(".cpp") for name in files):
            subprocess.run(["cmake", "-S", ".", "-B", "build", "-G", "Ninja"], cwd=self.root,
                           capture_output=True, check=True)

    def run_script(self, script, *arguments):
        return subprocess.run([sys.executable, os.path.join(HERE, script), *arguments],
                              cwd=self.root, capture_output=True, text=True, check=False,
                              env={**os.environ, "XDG_CACHE_HOME": self.cache})

    def lint(self, failed, *files):
        """Requires that exactly the files `failed` fail; returns the output."""
        done = self.run_script("lint.py", "--root", self.root, "--build", "build", *files)
        lines = done.stdout.splitlines()
        self.assertEqual([line[6:] for line in lines if line.startswith("FAIL: ")], failed, done)
        self.assertEqual(done.returncode, 1 if failed else 0, done)
        return done.stdout


class Cpp(Sample):
    def test_new_sources_and_headers_are_checked_and_old_ones_are_not(self):
        self.project({"src/good.cpp": '#include "src/old.h"\n#include "src/used.h"\n' + GOOD_CPP,
                      "src/bad.cpp": bad_cpp("a"), "src/used.h": bad_cpp("b"),
                      "src/unused.h": bad_cpp("c"), "src/old.h": bad_cpp("d"),
                      "src/old.cpp": bad_cpp("e")}, ["src/old.h", "src/old.cpp"])
        output = self.lint(["src/bad.cpp", "src/unused.h", "src/used.h"])
        self.assertEqual(output.count("[bugprone-integer-division"), 3, output)
        self.assertIn("1 passed, 3 failed, 0 skipped", output)

    def test_a_source_that_does_not_compile_or_is_in_no_target_fails(self):
        self.project({"src/a.cpp": '#include "src/old.h"\n', "src/old.h": "unknown_type a;\n",
                      "stray/b.cpp": GOOD_CPP}, ["src/old.h"])
        output = self.lint(["src/a.cpp", "stray/b.cpp"])
        self.assertIn("unknown type name", output)
        self.assertIn("no CMake target", output)

    def test_another_checkout_reuses_the_findings_until_an_included_file_changes(self):
        files = {"src/a.cpp": '#include "src/old.h"\ndouble half(Number a) { return a / 2; }\n',
                 "src/old.h": "using Number = int;\n"}
        self.project(files, ["src/old.h"])
        first = self.lint(["src/a.cpp"])
        entry, = pathlib.Path(self.cache).rglob("*.json")
        stored = entry.stat().st_ino
        self.project(files, ["src/old.h"])
        self.assertEqual(self.lint(["src/a.cpp"]), first)
        self.assertEqual(entry.stat().st_ino, stored)
        pathlib.Path(self.root, "src/old.h").write_text("using Number = double;\n")
        self.lint([])

    def test_a_changed_configuration_is_not_answered_from_the_cache(self):
        self.project({"src/a.cpp": bad_cpp("a")})
        self.lint(["src/a.cpp"])
        pathlib.Path(self.root, ".clang-tidy").write_text("Checks: -*,performance-*\n")
        self.lint([])

    def test_the_syntax_pass_compiles_what_a_batch_includes(self):
        self.project({"src/a.cpp": GOOD_CPP, "src/b.cpp": "int two() { return unknown; }\n"})
        done = self.run_script("syntax.py", "build")
        self.assertEqual(done.returncode, 1, done)
        self.assertIn("b.cpp:1:", done.stdout)
        self.project({"src/a.cpp": GOOD_CPP})
        self.assertEqual(self.run_script("syntax.py", "build").returncode, 0)
        self.assertEqual(self.run_script("syntax.py", "--containing", "two", "build").returncode, 1)


class Changes(Sample):
    """Every source has a finding, so the files that fail are those that were checked."""

    def setUp(self):
        super().setUp()
        self.project({"src/a.cpp": '#include "src/outer.h"\n' + bad_cpp("a"),
                      "src/b.cpp": bad_cpp("b"), "src/outer.h": '#include "inner.h"\n',
                      "src/inner.h": "", ".gitignore": "build\n"}, ["src/inner.h"],
                     CMAKE.replace("UNITY_BUILD ON", "UNITY_BUILD OFF"))
        self.git("init")
        self.commit()
        self.git("tag", "release")

    def git(self, *arguments):
        subprocess.run(["git", "-c", "user.name=test", "-c", "user.email=test@localhost",
                        *arguments], cwd=self.root, capture_output=True, check=True)

    def commit(self):
        self.git("add", ".")
        self.git("commit", "-m", "change")

    def append(self, name, text="\n"):
        with open(os.path.join(self.root, name), "a", encoding="utf-8") as out:
            out.write(text)

    def test_a_unit_is_checked_once_it_or_a_header_below_it_differs(self):
        self.assertIn("checks 0 of 2 units", self.lint([], "--since", "release"))
        self.append("src/inner.h")
        self.commit()
        self.lint(["src/a.cpp"], "--since", "release")
        self.append("src/b.cpp")
        self.lint(["src/a.cpp", "src/b.cpp"], "--since", "release")

    def test_every_unit_is_checked_without_the_commit_or_with_new_settings(self):
        self.assertIn("lacks 1234567", self.lint(["src/a.cpp", "src/b.cpp"], "--since", "1234567"))
        self.append(".clang-tidy")
        self.lint(["src/a.cpp", "src/b.cpp"], "--since", "release")

    def test_a_generated_header_differs_when_a_proto_file_below_it_does(self):
        self.append("src/b.cpp", "#include <src/outer.grpc.pb.h>\n")
        self.append("src/outer.proto", 'import "src/inner.proto";\n')
        self.commit()
        self.append("src/inner.proto")
        self.assertEqual({os.path.basename(path) for path in changes.affected(self.root, "HEAD")},
                         {"inner.proto", "outer.proto", "b.cpp"})


class Scripts(Sample):
    def test_flake8_checks_tests_too(self):
        self.project({"tests/a.py": "import os\n", "tests/b.py": f'A = "{"x" * 90}"\n'})
        self.assertIn("F401", self.lint(["tests/a.py"]))

    def test_mypy_checks_what_is_not_a_test(self):
        untyped = "def f(a):\n    return a\n"
        self.project({"tests/a.py": untyped, "bench/a.py": untyped, "bench/b.py": 'A: int = ""\n',
                      "bench/c.py": "import old\n\nA: int = old.B\n",
                      "bench/old.py": 'B: int = ""\n'}, ["bench/old.py"])
        output = self.lint(["bench/a.py", "bench/b.py"])
        self.assertIn("[no-untyped-def]", output)
        self.assertIn("[assignment]", output)

    def test_shellcheck_finds_scripts_by_extension_and_by_first_line(self):
        bad = "#!/usr/bin/env bash\nrm $1\n"
        self.project({"a.sh": bad, "run": bad, "good.sh": '#!/bin/sh\nrm "$1"\n', "LICENSE": "$1"})
        self.assertIn("SC2086", self.lint(["a.sh", "run"]))

    def test_javascript_is_linted_and_outside_tests_checked_against_the_api(self):
        untyped = "export const f = (a) => a;\n"
        self.project({"a.js": 'document.body.innerHTML = "";\n', "b.js": untyped,
                      "c.js": "/** @param {v1.Node} node */\nexport const f = (node) => node.n;\n",
                      "tests/d.js": "f();\n", "tests/good.js": untyped})
        output = self.lint(["a.js", "b.js", "c.js", "tests/d.js"])
        for finding in ("no-restricted-properties", "TS7006", "TS2339", "no-undef"):
            self.assertIn(finding, output)


class Selection(Sample):
    def test_a_moved_file_stays_exempt_and_its_old_name_does_not(self):
        self.project({"tests/a.py": "import os\n", "tests/b.py": "import os\n"},
                     ["tests/a.py -> tests/b.py"])
        self.lint(["tests/a.py"])

    def test_a_listed_file_that_is_gone_fails(self):
        self.project({}, ["tests/gone.py"])
        self.assertIn("does not exist", self.lint(["tests/gone.py"]))

    def test_arguments_select_files(self):
        self.project({f"tests/{name}.py": "import os\n" for name in "abc"}, ["tests/c.py"])
        self.assertIn("0 passed, 1 failed, 1 skipped",
                      self.lint(["tests/b.py"], "tests/b.py", "tests/c.py"))


def main():
    result = unittest.main(exit=False).result
    failed = len(result.failures) + len(result.errors)
    print(f"{result.testsRun - failed} passed, {failed} failed, 0 skipped")
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())
