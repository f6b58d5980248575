#!/usr/bin/python3
"""Runs the linters and type checkers on every file that exempt.txt does not list, or on the
files given. A file is one test."""

import argparse
import concurrent.futures
import os
import re
import subprocess
import sys

import changes
import compile_commands
import javascript
import tidy

TESTS = os.path.dirname(os.path.dirname(os.path.realpath(__file__)))
sys.path.insert(0, os.path.join(TESTS, "style"))
from tree import list_files  # noqa: E402

EXEMPT = "tests/lint/exempt.txt"
LANGUAGES = {".h": "c++", ".cpp": "c++", ".py": "python", ".sh": "shell", ".bash": "shell",
             ".js": "javascript", ".mjs": "javascript", ".cjs": "javascript"}


def language_of(path):
    """By the file's extension, or by its #! line where it has none; None for other files."""
    extension = os.path.splitext(path)[1]
    if extension:
        return LANGUAGES.get(extension)
    with open(path, "rb") as source:
        found = re.match(rb"#!.*\b(python|(?:ba)?sh\b)", source.readline(200))
    return found and ("python" if found.group(1) == b"python" else "shell")


def exempt_files(root):
    """Where the files of the list are now, as absolute paths."""
    lines = compile_commands.read_text(os.path.join(root, EXEMPT)).splitlines()
    return {os.path.join(root, line.split(" -> ")[-1])
            for line in lines if line and not line.startswith("#")}


def run_tool(root, command, paths):
    """(path, message) of each finding of a tool that begins its lines with the file's name."""
    names = {os.path.relpath(path, root): path for path in paths}
    try:
        done = subprocess.run([*command, *names], cwd=root, stdout=subprocess.PIPE, text=True,
                              stderr=subprocess.STDOUT, check=False)
    except FileNotFoundError:
        return [(path, f"{command[0]} is missing; run deploy/install-deps.sh --tests")
                for path in paths]
    if not done.returncode:
        return []
    findings = [(names[name], line) for line in done.stdout.splitlines()
                if (name := line.partition(":")[0]) in names]
    return findings or [(path, done.stdout.strip()) for path in paths]


def check(root, build, paths, jobs, wanted):
    """`wanted` are the C++ files that clang-tidy must check, with the rest of their units."""
    cpp, scripts, python, shell = ([path for path in paths if language_of(path) == language]
                                   for language in ("c++", "javascript", "python", "shell"))
    runs = [([sys.executable, "-m", "flake8"], python),
            (["shellcheck", "--format=gcc", "--external-sources"], shell)]
    # By folder, because programs in different folders may have modules of the same name.
    typed = [path for path in python if not os.path.relpath(path, root).startswith("tests/")]
    runs += [([sys.executable, "-m", "mypy", "--no-error-summary", "--scripts-are-modules"],
              [path for path in typed if os.path.dirname(path) == folder])
             for folder in {os.path.dirname(path) for path in typed}]
    with concurrent.futures.ThreadPoolExecutor(jobs) as pool:
        findings = tidy.check(root, build, cpp, wanted, pool) if cpp else []
        findings += javascript.check(root, scripts) if scripts else []
        for found in pool.map(lambda run: run_tool(root, *run), [run for run in runs if run[1]]):
            findings += found
    return findings


def parse_arguments():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("-j", type=int, default=os.cpu_count() or 2, metavar="N")
    parser.add_argument("--root", type=os.path.realpath, default=os.path.dirname(TESTS),
                        help="the project (default: the one of this script)")
    parser.add_argument("--build", default=os.environ.get("QUORATE_BUILD_DIR", "build"),
                        help="a configured build directory, relative to the project")
    parser.add_argument("--only", choices=("c++", "scripts"))
    parser.add_argument("--since", metavar="COMMIT",
                        help="run clang-tidy only on the units that differ from this commit, or "
                             "include a header that does")
    parser.add_argument("files", nargs="*", type=os.path.realpath)
    arguments = parser.parse_args()
    for path in arguments.files:
        if not os.path.isfile(path):
            parser.error(f"{path} is not a file")
    return arguments


def main():
    arguments = parse_arguments()
    root = arguments.root
    exempt = exempt_files(root)
    files = arguments.files or [os.path.join(root, name) for name in list_files(root)]
    paths = [path for path in files if path not in exempt and language_of(path)
             and arguments.only in (None, "c++" if language_of(path) == "c++" else "scripts")]
    wanted = changes.affected(root, arguments.since) if arguments.since else None
    if arguments.since and wanted is None:
        print(f"clang-tidy checks every unit: this clone lacks {arguments.since}, or "
              f"{changes.SETTINGS} differs from it")
    skipped = [path for path in arguments.files if path not in paths]
    for path in skipped:
        print(f"{os.path.relpath(path, root)}: skipped, exempt or not source code")
    try:
        findings = check(root, os.path.join(root, arguments.build), paths, arguments.j,
                         set(paths) if wanted is None else wanted)
    except compile_commands.BuildError as error:
        print(f"ERROR: {error}")
        return 2
    if not arguments.files:
        findings += [(path, f"{EXEMPT} lists this file, which does not exist; append "
                      '" -> new/path" to its line, or delete the line')
                     for path in exempt if not os.path.exists(path)]
    failed = {path for path, _ in findings}
    for path in sorted(failed):
        print(f"FAIL: {os.path.relpath(path, root)}")
        print(*dict.fromkeys(message for where, message in findings if where == path), sep="\n")
    checked = {path for path in paths
               if wanted is None or path in wanted or language_of(path) != "c++"}
    passed = len(checked - failed)
    if wanted is not None and not failed:
        passed += 1  # The check that a target lists every source passes even if nothing changed.
    print(f"{passed} passed, {len(failed)} failed, {len(skipped)} skipped")
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())
