#!/usr/bin/python3
"""Runs the loads from which the compiler learns how to optimize a release.

    bench/train.py BUILD/bin

The programs must be built with -DQUORATE_PROFILE=generate; deploy/release/optimize.sh does both.
None of these loads is among those of public benchmarks, by which a release is judged.
"""

import argparse
import os
import resource
import signal
import subprocess
import sys

from clusters import Quorate, absolute_path, running

OPEN_FILES = 1024  # what buildah grants a build; the loads have to fit
DEVICES = "--pubs 600 --window 1 --e2e 4 --persistent --clean-publishers"
# Most have a rate. Otherwise the cheapest messages would outnumber all others, and the compiler
# would take the code that runs once per batch for cold.
LOADS = (
    "pairs --clients 40 --qos 0 --window 100 --rate 60000",
    "pairs --clients 40 --qos 1 --v 5 --rate 20000 --payload 300",
    "pairs --clients 40 --qos 2 --rate 3000",
    "pairs --clients 30 --qos 1 --persistent --window 20 --rate 20000",
    "pairs --clients 30 --qos 1 --persistent --v 5 --rate 300 --payload 4096",
    "pairs --clients 30 --qos 2 --persistent --window 4 --rate 1500",
    "pairs --clients 30 --qos 0 --persistent --v 5 --rate 5000",
    "fanout --subs 200 --qos 0 --rate 500",
    "fanout --subs 50 --qos 1 --rate 200 --payload 20000",
    f"fanin {DEVICES} --qos 1 --rate 2400 --payload 200",
    f"shared {DEVICES} --subs 6 --qos 1 --rate 2400",
    "shared --pubs 20 --subs 3 --qos 1 --rate 5000",
    "retained --clients 3000 --subs 5",
    "sessions --clients 200 --messages 100",
    "visits --clients 1500",
    "conns --clients 600 --subscribe --hold 0",
)


def train(programs: str, nodes: int, seconds: float) -> None:
    server = os.path.join(programs, "quorate")
    with running(Quorate(server, nodes)) as cluster:
        # The generator shares code with the server, and its counts must not join the server's.
        env = {**os.environ, "GCOV_PREFIX": cluster.home}
        for load in LOADS:
            print(f"train: {nodes} node(s): {load}", file=sys.stderr)
            limit = [] if load.startswith("visits") else ["--seconds", str(seconds)]
            done = subprocess.run(
                [os.path.join(programs, "quorate-bench"), *load.split(), *limit, "--warmup", "0",
                 "--timeout", "60", "--drain", "30", "--verify", "--allow-loss",
                 "--host", cluster.hosts()],
                env=env, capture_output=True, text=True, check=False)
            cluster.check_alive()
            if done.returncode != 0:
                raise RuntimeError(f"{load} failed:\n{done.stdout}{done.stderr}")
        # A node writes its counts when it exits in order.
        for process in cluster.processes.values():
            process.send_signal(signal.SIGTERM)
        if any([process.wait(300) for process in cluster.processes.values()]):
            raise RuntimeError("a node did not stop in order")


def main() -> int:
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("programs", type=absolute_path, help="the folder of quorate")
    parser.add_argument("--seconds", type=float, default=1.5, help="of each load (default 1.5)")
    chosen = parser.parse_args()
    resource.setrlimit(resource.RLIMIT_NOFILE, (OPEN_FILES, OPEN_FILES))
    try:
        for nodes in (1, 3):
            train(chosen.programs, nodes, chosen.seconds)
    except (RuntimeError, OSError, subprocess.TimeoutExpired) as failure:
        print(f"train: {failure}", file=sys.stderr)
        return 1
    return 0


if __name__ == "__main__":
    sys.exit(main())
