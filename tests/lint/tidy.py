"""Runs clang-tidy on chosen sources and headers, and reports findings in those files only."""

import os
import re
import shutil
import subprocess
import tempfile

import compile_commands

PROGRAMS = ("clang-tidy-16", "clang-tidy-19", "clang-tidy-18")
FINDING = re.compile(r"^(.+?):(\d+:\d+): (?:warning|error): (.*)$", re.MULTILINE)


def shared_depth(one, other):
    return len(os.path.commonpath([one, other]))


def unit_for(path, units):
    """The unit that compiles a source. A header borrows its source's, or else the nearest."""
    source = os.path.splitext(path)[0] + ".cpp"
    unit = next((each for each in units if source in each.sources), None)
    if unit or path == source:
        return unit
    return max(units, key=lambda each: max(shared_depth(path, s) for s in each.sources))


def plan(root, paths, units):
    """Files by the unit whose flags they need; None for sources that no target lists.

    Most of clang-tidy's time goes into system headers, so the files of a unit share one run.
    A header that one of the sources includes is checked there.
    """
    sources = [path for path in paths if path.endswith(".cpp")]
    included = {os.path.join(root, name) for source in sources for name in re.findall(
        r'^#include "(.+)"', compile_commands.read_text(source), re.MULTILINE)}
    groups = {}
    for path in paths:
        if path in sources or path not in included:
            groups.setdefault(unit_for(path, units), []).append(path)
    return groups


def check_group(program, root, unit, group, paths):
    """(path, message) of each finding in any of `paths`."""
    with tempfile.NamedTemporaryFile("w", suffix=".cpp") as batch:
        batch.writelines(f'#include "{path}"\n' for path in group)
        batch.flush()
        # Warnings are the build's job, and the flags may be gcc's.
        done = subprocess.run(
            [program, "--quiet", f"--config-file={root}/.clang-tidy", "--header-filter=.*",
             batch.name, "--", *unit.flags, "-w"],
            cwd=unit.directory, capture_output=True, text=True, errors="replace", check=False)
    found = FINDING.findall(done.stdout)
    if done.returncode < 0 or (done.returncode and not found):
        return [(group[0], f"{program} failed: {done.stdout}{done.stderr}")]
    findings = []
    for name, place, text in found:
        path = os.path.realpath(os.path.join(unit.directory, name))
        message = f"{os.path.relpath(path, root)}:{place}: {text}"
        if path in paths:
            findings.append((path, message))
        elif "[clang-diagnostic-error" in text:
            findings.append((group[0], message))
    return findings


def check(root, build, paths, pool):
    """(path, message) of each finding in these C++ files. Paths are absolute."""
    program = next(filter(shutil.which, PROGRAMS), None)
    if program is None:
        return [(path, "clang-tidy 16 or later is required; run deploy/install-deps.sh --tests")
                for path in paths]
    groups = plan(root, paths, compile_commands.load(build))
    findings = [(path, "no CMake target lists this source") for path in groups.pop(None, [])]
    for found in pool.map(lambda unit: check_group(program, root, unit, groups[unit], paths),
                          groups):
        findings += found
    return findings
