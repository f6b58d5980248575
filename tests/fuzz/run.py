#!/usr/bin/python3
"""Runs one libFuzzer target for some seconds of CPU time, or replays or minimizes its corpus.

New inputs stay in BUILD/corpus/NAME until --minimize adds those that reach new code to
tests/fuzz/corpus/NAME.txt. Named seeds are files in tests/fuzz/corpus/NAME.
"""

import argparse
import os
import shutil
import signal
import subprocess
import sys
import tempfile
from pathlib import Path

from packed_corpus import pack, unpack

HERE = Path(__file__).resolve().parent
# An input may wait long for a processor, because fuzzers run at idle priority.
LIMITS = ("-timeout=120", "-rss_limit_mb=2048")


def cpu_seconds(pid: int) -> float:
    fields = Path(f"/proc/{pid}/stat").read_text(encoding="utf-8").rpartition(")")[2].split()
    return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")


def fuzz(command: list[str], seconds: int) -> int:
    """libFuzzer's own limit is elapsed time, which means little on a busy machine."""
    with subprocess.Popen(command) as fuzzer:
        while True:
            try:
                return fuzzer.wait(1)
            except subprocess.TimeoutExpired:
                if cpu_seconds(fuzzer.pid) >= seconds:
                    fuzzer.send_signal(signal.SIGUSR1)  # it exits after the current input


def copy_seeds(name: str, folder: Path) -> set[Path]:
    return {Path(shutil.copy(seed, folder)) for seed in HERE.glob(f"corpus/{name}/*")}


def unpack_corpus(name: str, folder: Path) -> None:
    """The folder stays after the run, so that an input that failed can be replayed."""
    shutil.rmtree(folder, ignore_errors=True)
    folder.mkdir(parents=True)
    copy_seeds(name, folder)
    unpack(HERE / "corpus" / f"{name}.txt", folder)


def minimize(program: Path, name: str, *inputs: Path) -> int:
    """Packs the smallest inputs that each reach an edge beyond those of the named seeds."""
    with tempfile.TemporaryDirectory() as merged:
        seeds = copy_seeds(name, Path(merged))
        status = subprocess.run([program, "-merge=1", "-use_counters=0", *LIMITS, merged, *inputs],
                                check=False).returncode
        if status == 0:
            pack((each.read_bytes() for each in set(Path(merged).iterdir()) - seeds),
                 HERE / "corpus" / f"{name}.txt")
    return status


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--build", type=Path, default=HERE.parents[1] / "build-fuzz")
    parser.add_argument("--artifacts", default=".", metavar="DIR", help="for an input that fails")
    parser.add_argument("--seconds", type=int, default=60)
    parser.add_argument("--seed", type=int, default=0, help="default: a new one")
    parser.add_argument("--replay", action="store_true", help="in a build without libFuzzer")
    parser.add_argument("--minimize", action="store_true")
    parser.add_argument("name")
    options = parser.parse_args()
    name = options.name
    program, found = options.build / "bin" / f"{name}_fuzz", options.build / "corpus" / name
    corpus, dictionary = options.build / "seeds" / name, HERE / f"{name}.dict"
    if options.replay:
        program = program.with_name("fuzz_replay")
    if not program.exists():
        suite = "seeds" if options.replay else "fuzz"
        parser.error(f"{program} does not exist; tests/run.sh {suite}/{name} builds it")
    unpack_corpus(name, corpus)
    if options.replay:
        os.execv(program, [program, name, corpus])
    found.mkdir(parents=True, exist_ok=True)
    if options.minimize:
        return minimize(program, name, found, corpus)
    return fuzz([str(program), *LIMITS, f"-seed={options.seed}", "-print_final_stats=1",
                 f"-artifact_prefix={options.artifacts}/{name}-",
                 *([f"-dict={dictionary}"] if dictionary.exists() else []),
                 str(found), str(corpus)], options.seconds)


if __name__ == "__main__":
    sys.exit(main())
