"""The build directories, and the jobs that build what a selection of tests needs."""

import dataclasses
import functools
import re
import subprocess

from jobs import BUILD, CORES, ROOT, Configuration, Job, Kind
from tally import from_build

RELEASE = Configuration("release", BUILD, ("-DCMAKE_BUILD_TYPE=Release", "-DQUORATE_TESTS=ON"))
# With libFuzzer's instrumentation, so that one build serves the tests and the fuzzers.
ASAN = Configuration("asan", BUILD.with_name(BUILD.name + "-asan"),
                     ("-C", "deploy/cmake/presets/fuzz.cmake"))
TSAN = Configuration("tsan", BUILD.with_name(BUILD.name + "-tsan"),
                     ("-C", "deploy/cmake/presets/tsan.cmake"))
# What system tests start. These are built first, and the rest while the system tests run.
PROGRAMS = ("quorate", "quoratectl", "quorate-bench", "quorate-volatile")
# As a target of a job: it runs ninja itself, so it must wait until the directory is not in use.
DIRECTORY = "build.ninja"
BUILD_SECONDS_MAX = 3 * 3600


class ConfigureError(Exception):
    """CMake failed; the text is its output."""


@functools.cache
def configure(configuration: Configuration) -> None:
    done = subprocess.run(["cmake", *configuration.options, "-S", ".", "-B",
                           configuration.directory, "-G", "Ninja"], cwd=ROOT, text=True,
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT, check=False)
    if done.returncode:
        raise ConfigureError(f"CMake cannot configure {configuration.directory}:\n{done.stdout}")


def test_programs(configuration: Configuration, folder: str) -> list[str]:
    """The names of the Catch2 programs that are declared below a folder of tests/."""
    configure(configuration)
    listing = subprocess.run(["ctest", "--show-only", "--test-dir",
                              configuration.directory / "tests" / folder],
                             capture_output=True, text=True, check=True)
    return re.findall(r"^ +Test +#\d+: (\S+)$", listing.stdout, re.MULTILINE)


def with_builds(jobs: list[Job]) -> list[Job]:
    """The jobs, each after the build that it needs, and those builds."""
    builds: list[Job] = []
    ordered = [job for job in jobs if job.configuration is None]
    for stage in ("programs", "tests"):
        for configuration in (RELEASE, ASAN, TSAN):
            users = [job for job in jobs if job.configuration is configuration
                     and set(PROGRAMS).issuperset(job.targets) == (stage == "programs")]
            if not users:
                continue
            configure(configuration)
            targets = dict.fromkeys(target for job in users for target in job.targets)
            build = Job(f"build/{configuration.name}-{stage}",
                        ("ninja", "-C", str(configuration.directory), "-j", str(CORES), *targets),
                        Kind.BUILD, from_build, seconds_max=BUILD_SECONDS_MAX)
            builds.append(build)
            ordered += [dataclasses.replace(job, after=(*job.after, build.name)) for job in users]
    return builds + ordered
