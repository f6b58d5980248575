#!/usr/bin/python3
"""Prints the CPU per message of a build of Quorate beside that of a baseline build.

For the option --baseline of bench/compare.sh. It reads a folder of reports,
CELL.BUILD.RUN.json. Exit code 0 if every load met the target, 1 if not.
"""

import sys
from typing import Any

from compare_table import findings, load, middle, spread

CPU = ("broker", "cpu_us_per_delivered")
CPU_RATIO_MAX = 1.1

Reports = dict[tuple[str, str], list[dict[str, Any]]]


def print_table(reports: Reports) -> bool:
    """`reports` are by load and build, "quorate" or "baseline". True if all met the target."""
    print(f"| load | baseline CPU-us | quorate CPU-us | ratio | at most {CPU_RATIO_MAX} "
          "| baseline per s | quorate per s | baseline found | quorate found |")
    print("|---" * 9 + "|")
    met = bool(reports)
    for cell in dict.fromkeys(cell for cell, _ in reports):
        both = [reports.get((cell, build), []) for build in ("baseline", "quorate")]
        before, after = (middle(runs, *CPU) for runs in both)
        ratio = after / before if before and after else float("inf")
        good = ratio <= CPU_RATIO_MAX and findings(both[1]) == "none"
        met = met and good
        print("| " + " | ".join([
            cell, *(spread(runs, *CPU) for runs in both), f"{ratio:.3f}",
            "pass" if good else "FAIL",
            *(spread(runs, "delivered_per_s", digits=0) for runs in both),
            *(findings(runs) for runs in both)]) + " |")
    return met


if __name__ == "__main__":
    if len(sys.argv) != 2:
        sys.exit("usage: bench/compare_builds.py FOLDER")
    sys.exit(0 if print_table(load(sys.argv[1], False)) else 1)
