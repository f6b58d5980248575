#!/usr/bin/python3
"""Runs .ci/run in a fresh clone of the last commit with empty caches, then clang-tidy on every
unit, and writes the times to times.txt and cold_times.txt, converted by speed.py."""

import argparse
import os
import subprocess
import sys
import time
from collections.abc import Mapping
from pathlib import Path

import speed
from jobs import COLD_TIMES, COSTS_LOG, ROOT, TIMES, Cost, Costs, read_list

PRODUCT = ("proto", "storage", "cluster", "broker")
TESTS = ("tests/unit", "tests/sim", "bench")
FUZZ_TARGETS = ("tests/fuzz",)
# The jobs whose results are cached, each with the folders whose C++ it reads.
CACHED_JOBS = {"build/release-programs": PRODUCT, "build/release-tests": TESTS,
               "build/asan-programs": PRODUCT, "build/asan-tests": FUZZ_TARGETS,
               "lint/clang-tidy": PRODUCT + TESTS + FUZZ_TARGETS}
HEADER = ("# Job, seconds and CPU seconds with empty caches, and the bytes of C++ that it read. "
          "Written by cold.py.\n")


def source_bytes(root: Path, job: str) -> int:
    return sum(path.stat().st_size for folder in CACHED_JOBS[job]
               for path in (root / folder).rglob("*") if path.suffix in (".h", ".cpp", ".proto"))


def cpu_seconds(root: Path = ROOT, measured: Path = COLD_TIMES) -> dict[str, float]:
    """What each cached job costs with empty caches: its measured time, scaled by the growth of its
    sources since the measurement."""
    rows = {job: rest.split() for job, rest in read_list(measured).items()}
    return {job: float(rows[job][1]) * source_bytes(root, job) / int(rows[job][2])
            for job in CACHED_JOBS}


def take_costs(log: Path) -> dict[str, Cost]:
    """Adds up the times of each job, since both commands of CI build, and removes the log."""
    costs: dict[str, Cost] = {}
    for name, seconds, cpu in map(str.split, log.read_text(encoding="utf-8").splitlines()):
        known = costs.get(name, Cost(0, 0))
        costs[name] = Cost(known.seconds + float(seconds), known.cpu_seconds + float(cpu))
    log.unlink()
    return costs


def record(clone: Path, costs: Mapping[str, Cost], into: Path = COLD_TIMES) -> None:
    into.write_text(HEADER + "".join(
        f"{job} {costs[job].seconds:.0f} {costs[job].cpu_seconds:.0f} {source_bytes(clone, job)}\n"
        for job in CACHED_JOBS), encoding="utf-8")


def record_all(clone: Path, of_ci: Mapping[str, Cost], of_lint: Mapping[str, Cost]) -> None:
    committed = Costs(TIMES)
    tests, full_lint = (speed.on_reference(each, committed.known, of_ci)
                        for each in (of_ci, of_lint))
    committed.record({job: cost for job, cost in tests.items()
                      if job not in CACHED_JOBS and "/build-" not in job})
    cached = {job: cost for job, cost in tests.items() if job.startswith("build/")}
    cached |= {job: cost for job, cost in full_lint.items() if job.startswith("lint/")}
    if failed := [job for job in CACHED_JOBS if job not in cached]:
        print(f"{COLD_TIMES.name} is unchanged, because these jobs failed, or other programs used "
              "all processors:", *failed)
    else:
        record(clone, cached)


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("folder", type=Path, help="a new folder for the clone and the caches")
    folder = parser.parse_args().folder.resolve()
    if folder.exists():
        parser.error(f"{folder} exists; expected a new folder, so that the caches are empty")
    clone = folder / "quorate"
    subprocess.run(["git", "clone", "--quiet", ROOT, clone], check=True)
    env = {name: value for name, value in os.environ.items() if not name.startswith("QUORATE_")}
    env["CCACHE_DIR"] = str(folder / "ccache")

    def run(cache: str, *command: str) -> tuple[int, dict[str, Cost]]:
        done = subprocess.run(command, cwd=clone, check=False,
                              env={**env, "XDG_CACHE_HOME": str(folder / cache)})
        log = clone / "build/test-logs" / COSTS_LOG
        return done.returncode, take_costs(log) if log.exists() else {}

    started = time.monotonic()
    status, of_ci = run("cache", ".ci/run")
    print(f".ci/run took {(time.monotonic() - started) / 60:.1f} minutes, and "
          f"{sum(cost.cpu_seconds for cost in of_ci.values()) / 60:.1f} of CPU time", flush=True)
    lint_status, of_lint = run("cache-lint", "tests/run.sh", "lint/clang-tidy")
    record_all(clone, of_ci, of_lint)
    return status or lint_status


if __name__ == "__main__":
    sys.exit(main())
