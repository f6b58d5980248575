"""The build directories, and the jobs that build what a selection of tests needs."""

import dataclasses
import functools
import subprocess
from pathlib import Path

from deadline import must_finish
from jobs import BUILD, CORES, ROOT, Configuration, Job, Kind
from tally import from_build

RELEASE = Configuration("release", BUILD, ("-DCMAKE_BUILD_TYPE=Release", "-DQUORATE_TESTS=ON"))
ASAN, TSAN, FUZZ, MUTANTS = (
    Configuration(name, BUILD.with_name(f"{BUILD.name}-{name}"),
                  ("-C", f"deploy/cmake/presets/{name}.cmake"))
    for name in ("asan", "tsan", "fuzz", "mutants"))
# What system tests start. These are built first, and the rest while the system tests run.
PROGRAMS = ("quorate", "quoratectl", "quorate-volatile")
# As a target of a job: it runs ninja itself, so it must wait until the directory is not in use.
DIRECTORY = "build.ninja"
BUILD_SECONDS_MAX = 3 * 3600
# With jemalloc and huge pages, clang takes a sixth less time and gcc a twentieth.
COMPILER_ENV = {"LD_PRELOAD": "libjemalloc.so.2", "MALLOC_CONF": "thp:always,metadata_thp:always"}


class ConfigureError(Exception):
    """CMake failed; the text is its output."""


@functools.cache
def configure(configuration: Configuration) -> None:
    done = subprocess.run(["cmake", *configuration.options, "-S", ".", "-B",
                           configuration.directory, "-G", "Ninja"], cwd=ROOT, text=True,
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT, check=False)
    if done.returncode:
        raise ConfigureError(f"CMake cannot configure {configuration.directory}:\n{done.stdout}")


def test_sources() -> list[tuple[str, Path]]:
    """Each Catch2 program with each of its sources. All configurations have the same."""
    configure(RELEASE)
    lines = (RELEASE.directory / "tests/sources.txt").read_text(encoding="utf-8").splitlines()
    return [(program, ROOT / source) for program, source in map(str.split, lines)]


def stage_of(job: Job) -> str:
    """The extras are the targets that CI may leave unbuilt, such as those of the simulators."""
    if set(PROGRAMS).issuperset(job.targets):
        return "programs"
    return "extras" if job.configuration is RELEASE and not must_finish(job) else "tests"


def with_builds(jobs: list[Job]) -> list[Job]:
    """The jobs, each after the build that it needs, and those builds."""
    builds: list[Job] = []
    ordered = [job for job in jobs if job.configuration is None]
    for stage in ("programs", "tests", "extras"):
        for configuration in (RELEASE, ASAN, TSAN, FUZZ, MUTANTS):
            users = [job for job in jobs
                     if job.configuration is configuration and stage_of(job) == stage]
            if not users:
                continue
            configure(configuration)
            targets = dict.fromkeys(target for job in users for target in job.targets)
            build = Job(f"build/{configuration.name}-{stage}",
                        ("ninja", "-C", str(configuration.directory), "-j", str(CORES), *targets),
                        Kind.BUILD, from_build, COMPILER_ENV, seconds_max=BUILD_SECONDS_MAX)
            builds.append(build)
            ordered += [dataclasses.replace(job, after=(*job.after, build.name)) for job in users]
    return builds + ordered
