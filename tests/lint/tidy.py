"""Runs clang-tidy on chosen sources and headers, and reports findings in those files only."""

import os
import re
import shutil
import subprocess
import tempfile

import compile_commands
import tidy_cache

PROGRAM = "clang-tidy-22"
ERROR = "[clang-diagnostic-error"
FINDING = re.compile(r"^(.+?):(\d+:\d+): (?:warning|error): (.*)$", re.MULTILINE)
INCLUDED = re.compile(r"^\.+ (.+)\n", re.MULTILINE)  # what -H prints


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


def run_group(program, root, unit, group):
    """(path, place, text) of each finding, and the files that were read; None if there is an
    error, because a file that is missing now may turn up."""
    with tempfile.NamedTemporaryFile("w", suffix=".cpp") as batch:
        batch.writelines(f'#include "{path}"\n' for path in group)
        batch.flush()
        # Warnings are the build's job, and the flags may be gcc's.
        done = subprocess.run(
            [program, "--quiet", f"--config-file={root}/.clang-tidy", "--header-filter=.*",
             batch.name, "--", *unit.flags, "-w", "-H"],
            cwd=unit.directory, capture_output=True, text=True, errors="replace", check=False)
    found = [(os.path.realpath(os.path.join(unit.directory, name)), place, text)
             for name, place, text in FINDING.findall(done.stdout)]
    if done.returncode < 0 or (done.returncode and not found):
        errors = INCLUDED.sub("", done.stderr)
        return [(group[0], "1:1", f"{program} failed: {done.stdout}{errors}")], None
    if any(ERROR in text for _, _, text in found):
        return found, None
    return found, {os.path.realpath(os.path.join(unit.directory, name))
                   for name in INCLUDED.findall(done.stderr)}


def check_group(program, cache, root, unit, group, paths):
    """(path, message) of each finding in any of `paths`."""
    key = cache.key([*unit.flags, *group])
    found = cache.find(key)
    if found is None:
        found, inputs = run_group(program, root, unit, group)
        if inputs:
            cache.store(key, inputs, found)
    findings = []
    for path, place, text in found:
        message = f"{os.path.relpath(path, root)}:{place}: {text}"
        if path in paths:
            findings.append((path, message))
        elif ERROR in text:
            findings.append((group[0], message))
    return findings


def check(root, build, paths, wanted, pool):
    """(path, message) of each finding in these C++ files, from the units that have one of the
    `wanted` files. Paths are absolute."""
    program = shutil.which(PROGRAM)
    if program is None:
        return [(path, f"{PROGRAM} is missing; run deploy/install-deps.sh --tests")
                for path in paths]
    groups = plan(root, paths, compile_commands.load(build))
    findings = [(path, "no CMake target lists this source") for path in groups.pop(None, [])]
    chosen = [unit for unit, group in groups.items() if not wanted.isdisjoint(group)]
    print(f"clang-tidy checks {len(chosen)} of {len(groups)} units", flush=True)
    cache = tidy_cache.Cache(root, [program, os.path.join(root, ".clang-tidy"), __file__])
    for found in pool.map(lambda unit: check_group(program, cache, root, unit, groups[unit], paths),
                          chosen):
        findings += found
    return findings
