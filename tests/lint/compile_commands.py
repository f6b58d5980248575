"""Reads a build directory's compile_commands.json, in which a unity build lists batches."""

import dataclasses
import json
import os
import re
import shlex
import subprocess


class BuildError(Exception):
    """The build directory cannot be used; the text says why."""


@dataclasses.dataclass(frozen=True)
class Unit:
    """One run of the compiler. Paths are absolute."""

    directory: str
    compiler: str
    flags: tuple[str, ...]  # without input and output
    file: str
    sources: tuple[str, ...]  # the file itself, or what the batch includes


def read_text(path):
    with open(path, encoding="utf-8", errors="replace") as source:
        return source.read()


def unit_of(entry):
    compiler, *words = shlex.split(entry["command"])
    output = words.index("-o")
    del words[output:output + 2]
    # clang cannot read gcc's precompiled headers, and without them a missing include shows.
    for at in (at for at, word in enumerate(words) if word.endswith("/cmake_pch.hxx")):
        del words[at - 1:at + 1]
    file = entry["file"]
    sources = [file]
    if os.path.basename(os.path.dirname(file)) == "Unity":
        sources = re.findall(r'^#include "(.+)"$', read_text(file), re.MULTILINE)
    return Unit(entry["directory"], compiler,
                tuple(word for word in words if word not in ("-c", file)), file,
                tuple(os.path.realpath(source) for source in sources))


def run_ninja(build, *arguments):
    done = subprocess.run(["ninja", "-C", build, *arguments], stdout=subprocess.PIPE,
                          stderr=subprocess.STDOUT, text=True, check=False)
    if done.returncode:
        raise BuildError(f"ninja failed in {build}:\n{done.stdout}")
    return done.stdout


def load(build):
    """The units of a configured build directory, after generating the headers they include."""
    if not os.path.exists(os.path.join(build, "build.ninja")):
        raise BuildError(f"{build} is not configured; run cmake -S . -B {build} -G Ninja")
    run_ninja(build, "build.ninja")
    generated = re.findall(r"^(.+\.h): CUSTOM_COMMAND$", run_ninja(build, "-t", "targets", "all"),
                           re.MULTILINE)
    if generated:
        run_ninja(build, *generated)
    entries = json.loads(read_text(os.path.join(build, "compile_commands.json")))
    return [unit_of(entry) for entry in entries if "/cmake_pch." not in entry["file"]]
