#!/usr/bin/python3
"""Runs one libFuzzer target for some seconds of CPU time, or minimizes its corpus.

New inputs stay in BUILD/corpus/NAME until --minimize adds those that reach new code to
tests/fuzz/corpus/NAME.
"""

import argparse
import os
import re
import shutil
import signal
import subprocess
import sys
import tempfile
from pathlib import Path

HERE = Path(__file__).resolve().parent
# An input may wait long for a processor, because fuzzers run at idle priority.
LIMITS = ("-timeout=120", "-rss_limit_mb=2048")
FOUND_BY_FUZZING = re.compile(r"[0-9a-f]{40}")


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


def minimize(program: Path, found: Path, corpus: Path) -> int:
    """Keeps the named seeds, and the smallest other inputs that each reach a further edge."""
    with tempfile.TemporaryDirectory() as merged:
        for seed in corpus.iterdir():
            shutil.copy(seed, found if FOUND_BY_FUZZING.fullmatch(seed.name) else merged)
        status = subprocess.run([program, "-merge=1", "-use_counters=0", *LIMITS, merged, found],
                                check=False).returncode
        if status == 0:
            shutil.rmtree(corpus)
            shutil.copytree(merged, corpus)
            corpus.chmod(0o755)
    return status


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--build", type=Path, default=HERE.parents[1] / "build-asan")
    parser.add_argument("--artifacts", default=".", metavar="DIR", help="for an input that fails")
    parser.add_argument("--seconds", type=int, default=60)
    parser.add_argument("--seed", type=int, default=0, help="default: a new one")
    parser.add_argument("--minimize", action="store_true")
    parser.add_argument("name")
    options = parser.parse_args()
    name = options.name
    program, found = options.build / "bin" / f"{name}_fuzz", options.build / "corpus" / name
    corpus, dictionary = HERE / "corpus" / name, HERE / f"{name}.dict"
    if not program.exists():
        parser.error(f"{program} does not exist; tests/run.sh fuzz/{name} builds it")
    found.mkdir(parents=True, exist_ok=True)
    if options.minimize:
        return minimize(program, found, corpus)
    return fuzz([str(program), *LIMITS, f"-seed={options.seed}", "-print_final_stats=1",
                 f"-artifact_prefix={options.artifacts}/{name}-",
                 *([f"-dict={dictionary}"] if dictionary.exists() else []),
                 str(found), str(corpus)], options.seconds)


if __name__ == "__main__":
    sys.exit(main())
