#!/usr/bin/python3
"""Runs the chart's scenarios on a real Kubernetes: run.py [--list] [--lab DIR] [NAME ...].

Without names: those in QUORATE_SCENARIOS, or all. The image is made of QUORATE_BIN (default
build/bin/quorate) and the quoratectl beside it, unless QUORATE_IMAGE names an OCI archive.
See ../README.md.
"""

import argparse
import os
import shutil
import subprocess
import sys
import tempfile
import time
import traceback

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path[1:1] = [os.path.dirname(HERE), os.path.join(HERE, "..", "..", "upgrade")]

import images  # noqa: E402
import installs  # noqa: E402
import options  # noqa: E402
import restarts  # noqa: E402
import scaling  # noqa: E402
import state  # noqa: E402
import syncs  # noqa: E402
import web_console  # noqa: E402
from testbed import Skipped, Testbed  # noqa: E402

# In this order: up to `reinstall` they share one release.
SCENARIOS = {each.__name__.replace("_", "-"): each for each in (
    installs.install, restarts.helm_test, restarts.pod_deletion, restarts.forced_deletion,
    restarts.rollout, restarts.all_deleted, restarts.no_majority, restarts.upgrade_with_pod_down,
    scaling.scale, scaling.rollback, scaling.atomic, scaling.dead_member, installs.prometheus,
    options.typos, state.passwords, state.reinstall, state.restore, installs.tainted_control_plane,
    scaling.single_node, scaling.rebalance,
    installs.zones, installs.dual_stack, installs.tls, installs.strict_acl,
    web_console.console, options.many_users, options.subchart, syncs.argo_sync, syncs.kubectl_apply,
    state.upgrade_from_previous, state.previous_server, state.stopped_upgrade)}


def needs_previous(names):
    return bool({"upgrade-from-previous", "previous-server", "stopped-upgrade"} & set(names))


def lab_script(name):
    return os.path.join(os.path.dirname(HERE), "lab", name)


def run_inside(names, lab):
    """Runs scenarios; this process is in the lab's network. Returns the exit code."""
    testbed = Testbed(lab)
    counts = {"passed": 0, "failed": 0, "skipped": 0}
    if os.environ.get("QUORATE_SCENARIOS") and len(names) < len(SCENARIOS):
        counts["skipped"] = len(SCENARIOS) - len(names)
        print(f"SKIPPED {counts['skipped']} scenarios: not in QUORATE_SCENARIOS")
    for name in names:
        print(f"{name}:", flush=True)
        started, outcome = time.monotonic(), "passed"
        try:
            testbed.run(SCENARIOS[name])
        except Skipped as why:
            outcome = "skipped"
            print(f"SKIPPED {name}: {why}")
        except Exception as failure:
            outcome = "failed"
            print(f"FAIL: {name}: {type(failure).__name__}: {failure}")
            print("".join(traceback.format_tb(failure.__traceback__)[2:]), end="")
        counts[outcome] += 1
        print(f"{name}: {outcome} ({time.monotonic() - started:.0f} s)", flush=True)
    testbed.close()
    print("{passed} passed, {failed} failed, {skipped} skipped".format(**counts), flush=True)
    return 1 if counts["failed"] else 0


def run_in(lab, names):
    images.install_current(lab)
    if "zones" in names:
        images.install_tools(lab, images.CURL, ("sh", "sed", "head", "cat", "curl"))
    if needs_previous(names) and os.path.exists(images.PREVIOUS.tree):
        images.install(lab, images.PREVIOUS.tree, images.PREVIOUS.programs, images.PREVIOUS.image)
    return subprocess.run([lab_script("inside.sh"), lab, sys.executable, __file__, "--inside",
                           "--lab", lab, *names], check=False).returncode


def run_in_new_lab(names):
    lab = tempfile.mkdtemp(prefix="quorate-lab-")
    # Takes the lab down when its input closes, so also if this process is killed.
    keeper = subprocess.Popen(["bash", "-c", 'read -r; "$0" "$1" && rm -r "$1"',
                               lab_script("down.sh"), lab],
                              stdin=subprocess.PIPE, start_new_session=True)
    try:
        if subprocess.run([lab_script("up.sh"), lab], check=False).returncode == 0:
            return run_in(lab, names)
        shutil.copytree(os.path.join(lab, "state", "log"), os.path.join(images.LOGS, "lab"),
                        dirs_exist_ok=True)
        print(f"FAIL: the lab did not start; see {images.LOGS}\n0 passed, 1 failed, 0 skipped")
        return 1
    finally:
        keeper.communicate()


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--list", action="store_true", help="print the names of the scenarios")
    parser.add_argument("--lab", metavar="DIR", type=os.path.abspath,
                        help="use the lab that lab/up.sh has started there, and leave it running")
    parser.add_argument("--inside", action="store_true", help=argparse.SUPPRESS)
    parser.add_argument("name", nargs="*")
    arguments = parser.parse_args()
    if arguments.list:
        print("\n".join(SCENARIOS))
        return 0
    wanted = arguments.name or os.environ.get("QUORATE_SCENARIOS", "").split() or list(SCENARIOS)
    for name in wanted:
        if name not in SCENARIOS:
            parser.error(f"unknown scenario {name}; expected some of: {' '.join(SCENARIOS)}")
    names = [name for name in SCENARIOS if name in wanted]
    if arguments.inside:
        return run_inside(names, arguments.lab)
    usable = subprocess.run([lab_script("usable.sh"), HERE], capture_output=True, text=True,
                            check=False)
    if usable.returncode == 77:
        print(f"SKIPPED all: {usable.stdout}0 passed, 0 failed, {len(names)} skipped")
        return 0
    if needs_previous(names):
        images.PREVIOUS.prepare()
    return run_in(arguments.lab, names) if arguments.lab else run_in_new_lab(names)


if __name__ == "__main__":
    sys.exit(main())
