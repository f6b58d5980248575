#!/usr/bin/python3
"""Compiles the sources of a build directory with -fsyntax-only. A compiler run is one test."""

import argparse
import concurrent.futures
import os
import re
import shutil
import subprocess
import sys

import compile_commands


def chosen_units(build, pattern):
    """Each source once, however many targets list it; generated sources not at all."""
    seen, chosen = set(), []
    for unit in compile_commands.load(build):
        sources = {each for each in unit.sources if not each.startswith(build + os.sep)} - seen
        if pattern:
            sources = {each for each in sources
                       if re.search(pattern, compile_commands.read_text(each))}
        if sources:
            seen |= sources
            chosen.append(unit)
    return chosen


def compile_unit(unit):
    launcher = ["ccache"] if shutil.which("ccache") else []
    return subprocess.run([*launcher, unit.compiler, *unit.flags, "-fsyntax-only", unit.file],
                          cwd=unit.directory, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                          text=True, errors="replace", check=False)


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("-j", type=int, default=os.cpu_count() or 2, metavar="N")
    parser.add_argument("--containing", metavar="REGEX", help="only sources that match")
    parser.add_argument("build", type=os.path.realpath, help="a configured build directory")
    arguments = parser.parse_args()
    try:
        units = chosen_units(arguments.build, arguments.containing)
    except compile_commands.BuildError as error:
        print(f"ERROR: {error}")
        return 2
    failed = 0
    with concurrent.futures.ThreadPoolExecutor(arguments.j) as pool:
        for done in pool.map(compile_unit, units):
            print(done.stdout, end="", flush=True)
            failed += done.returncode != 0
    print(f"{len(units) - failed} passed, {failed} failed, 0 skipped")
    return 1 if failed or not units else 0


if __name__ == "__main__":
    sys.exit(main())
