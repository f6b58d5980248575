"""Finds the C++ files whose findings a change can alter, without running a compiler."""

import collections
import os
import re
import subprocess

import compile_commands

SETTINGS = ".clang-tidy"
SOURCES = ("*.h", "*.cpp", "*.proto")
INCLUDE = re.compile(r'^\s*(?:#\s*include|import(?:\s+public)?)\s*["<](.+?)[">]', re.MULTILINE)
GENERATED = re.compile(r"(\.grpc)?\.pb\.h$")


def git(root: str, *arguments: str) -> list[str]:
    done = subprocess.run(["git", "-C", root, arguments[0], "-z", *arguments[1:]],
                          capture_output=True, text=True, check=True)
    return [name for name in done.stdout.split("\0") if name]


def includers(root: str, names: list[str]) -> dict[str, set[str]]:
    """The files that include each name. A generated header stands for its .proto file."""
    found = collections.defaultdict(set)
    for name in names:
        if os.path.isfile(path := os.path.join(root, name)):
            for included in INCLUDE.findall(compile_commands.read_text(path)):
                found[GENERATED.sub(".proto", included)].add(name)
    return found


def affected(root: str, commit: str) -> set[str] | None:
    """The files that differ from the commit, committed or not, and those that include one of them,
    directly or not, as absolute paths. None if every file must be checked."""
    try:
        changed = git(root, "diff", "--name-only", "--no-renames", "--relative", commit, "--")
        changed += git(root, "ls-files", "--others", "--exclude-standard")
        included_by = includers(root, git(root, "ls-files", *SOURCES))
    except (OSError, subprocess.CalledProcessError):
        return None
    if SETTINGS in changed:
        return None
    found = set(changed)
    while changed:
        parts = changed.pop().split("/")
        # The name in an #include line is relative to some folder above the file.
        more = {name for start in range(len(parts))
                for name in included_by.get("/".join(parts[start:]), ())} - found
        found |= more
        changed += more
    return {os.path.join(root, name) for name in found}
