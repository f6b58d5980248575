"""What the benchmarks of whole clusters share: options, runs in turns, and their results."""

import argparse
import contextlib
import json
import math
import os
import signal
import statistics
import sys
from collections import defaultdict
from collections.abc import Callable, Generator, Iterable, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path

from cluster_loads import Figures, Meter
from cluster_tables import print_table
from clusters import BIN, absolute_path, key_value
from reconnect import positive

Results = dict[tuple[str, str, int], list[Figures]]  # by load, build and nodes
Measurements = Generator[tuple[str, Figures], None, None]  # each with the name of its load


@dataclass(frozen=True)
class Build:
    name: str
    binary: str
    settings: Mapping[str, str]


def median(runs: Sequence[Figures], name: str) -> float:
    return statistics.median(run.get(name, 0.0) for run in runs)


def findings(runs: Iterable[Figures]) -> list[str]:
    return sorted({name.removeprefix("found.") for run in runs for name in run
                   if name.startswith("found.")})


def above_zero(text: str) -> float:
    if not 0 < float(text) < math.inf:
        raise argparse.ArgumentTypeError(f"expected a number above 0, got {text!r}")
    return float(text)


def make_parser(description: str | None, loads: Mapping[str, str], seconds: float,
                warmup: float, threads: bool = True) -> argparse.ArgumentParser:
    """`loads` has a description for each name. They run in its order."""
    def load_names(text: str) -> list[str]:
        if unknown := set(text.split(",")) - set(loads):
            raise argparse.ArgumentTypeError(
                f"unknown load {', '.join(sorted(unknown))}; choose from {', '.join(loads)}")
        return [name for name in loads if name in text.split(",")]

    parser = argparse.ArgumentParser(
        description=description, formatter_class=argparse.RawDescriptionHelpFormatter,
        epilog="loads:\n" + "\n".join(f"  {name:16}{what}" for name, what in loads.items()))
    add = parser.add_argument
    add("--only", type=load_names, default=list(loads), metavar="LOAD,...")
    add("--runs", type=positive, default=3)
    add("--seconds", type=above_zero, default=seconds,
        help=f"measured in each run (default {seconds:g}); gRPC counts need a whole number")
    add("--warmup", type=float, default=warmup, help=f"seconds before that (default {warmup:g})")
    add("--scale", type=above_zero, default=1, help="multiplies the number of publishers")
    if threads:
        add("--by-thread", action="store_true", help="also split the CPU time by thread")
    add("--json", type=Path, metavar="FILE", help="store the figures of every run")
    add("--baseline", type=absolute_path, metavar="BINARY", help="a build to compare with")
    for flag in ("--set", "--set-baseline"):
        add(flag, type=key_value, action="append", default=[], metavar="KEY=VALUE")
    for flag, program in (("--quorate", "quorate"), ("--bench", "quorate-bench")):
        add(flag, type=absolute_path, default=os.path.join(BIN, program), metavar="BINARY")
    return parser


def meter_of(options: argparse.Namespace) -> Meter:
    return Meter(options.bench, options.seconds, options.warmup, idle_seconds=0,
                 scale=options.scale, sessions=0, visits=0)


def builds_of(options: argparse.Namespace) -> list[Build]:
    builds = [Build("quorate", options.quorate, dict(options.set))]
    if options.baseline:
        builds.append(Build("baseline", options.baseline, dict(options.set_baseline)))
    return builds


def collect(options: argparse.Namespace, sizes: Sequence[int],
            measure: Callable[[Build, int], Measurements],
            builds: Sequence[Build] = ()) -> tuple[Results, bool]:
    """The results, and whether they are complete. Sizes and builds take turns."""
    signal.signal(signal.SIGTERM, signal.default_int_handler)  # so that the nodes are stopped
    results: Results = defaultdict(list)
    complete = True
    try:
        for run in range(options.runs):
            for nodes in sizes:
                for build in (builds or builds_of(options))[::-1 if run % 2 else 1]:
                    # Closing stops the nodes if an interrupt arrives between two loads.
                    with contextlib.closing(measure(build, nodes)) as measurements:
                        for load, figures in measurements:
                            results[load, build.name, nodes].append(figures)
                            print(f"run {run + 1}: {load}, {build.name}, {nodes} nodes: "
                                  f"{figures['rate']:,.0f}/s", *findings([figures]),
                                  file=sys.stderr)
    except (RuntimeError, OSError) as error:
        print(f"{os.path.basename(sys.argv[0])}: {str(error) or 'a node did not answer in time'}",
              file=sys.stderr)
        complete = False
    if options.json:
        options.json.write_text(json.dumps({"cores": vars(options).get("cores"), "results": [
            {"load": load, "build": build, "nodes": nodes, "runs": runs}
            for (load, build, nodes), runs in results.items()]}, indent=1), encoding="utf-8")
    return dict(results), complete


def print_threads(results: Results) -> None:
    print_table(["Load", "Build", "Nodes", "Thread", "CPU, µs", "Switches"], [
        [load, build, str(nodes), thread, f"{median(runs, f'thread_cpu_us.{thread}'):.1f}",
         f"{median(runs, f'thread_switches.{thread}'):.3f}"]
        for (load, build, nodes), runs in sorted(results.items())
        for kind, _, thread in (name.partition(".") for name in sorted(runs[0]))
        if kind == "thread_cpu_us" and median(runs, f"{kind}.{thread}") >= 0.05])
