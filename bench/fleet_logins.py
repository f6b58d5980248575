#!/usr/bin/python3
"""Measures the user store and the auth hook with a large fleet, on three nodes.

store: imports users with hashes, and times one more user before and after; then generates secrets
for all of them, and takes the nodes' CPU time for a login, with its connection and its session.
hook: devices return together behind an endpoint that answers one request at a time.

Exit code: 1 if a median misses its target.
"""

import argparse
import json
import random
import statistics
import subprocess
import sys
import time

from lib.login_fleet import SerialEndpoint, fast_line, log_in
from lib.neighbours import Neighbourhood
from node_usage import cpu_seconds

Figures = dict[str, float]
TARGETS = {"import, s": 60, "generate, s": 60, "one more user, to the first": 2,
           "memory per user, bytes": 1024, "CPU per login, ms": 2, "time, to the endpoint's": 1.3}


def timed_ctl(site: Neighbourhood, given: str, *arguments: str) -> tuple[float, str]:
    began = time.monotonic()
    done = subprocess.run([*site[0].ctl_command(), *arguments], input=given, text=True,
                          stdout=subprocess.PIPE, check=True, timeout=1200)
    return time.monotonic() - began, done.stdout


def cpu_ms(site: Neighbourhood) -> float:
    return 1000 * sum(cpu_seconds(node.process.pid) for node in site.nodes)


def one_user_ms(site: Neighbourhood, prefix: str) -> tuple[float, float]:
    """The time of the command, and the CPU time of all nodes."""
    before = cpu_ms(site)
    times = [timed_ctl(site, fast_line(f"{prefix}{n}"), "user", "put")[0] for n in range(50)]
    return 1000 * statistics.median(times), (cpu_ms(site) - before) / len(times)


def store(options: argparse.Namespace) -> Figures:
    dice = random.Random(1)
    names = [f"device-{dice.getrandbits(64):016x}" for _ in range(options.users)]
    with Neighbourhood(3, {"auth.cluster_users": True}, memory=options.mib << 20) as site:
        site.start()
        first = one_user_ms(site, "device-1")
        resident = min(node.resident_bytes() for node in site.nodes)
        lines = "".join(fast_line(name, groups="devices") for name in names)
        out = {"import, s": timed_ctl(site, lines, "user", "put")[0]}
        later = one_user_ms(site, "device-8")
        out["first user, ms"], out["first user, ms of CPU"] = first
        out["one more user, to the first"] = max(b / a for a, b in zip(first, later))
        out["generate, s"], printed = timed_ctl(site, "\n".join(names), "-o", "json", "user",
                                                "generate", "--replace")
        out["memory per user, bytes"] = (
            max(node.resident_bytes() for node in site.nodes) - resident) / len(names)
        secrets = {each["name"]: each["secret"] for each in json.loads(printed)["users"][:3000]}
        before = cpu_ms(site)
        assert log_in([node.ports["tcp"] for node in site.nodes], secrets, 60)[0] == len(secrets)
        out["CPU per login, ms"] = (cpu_ms(site) - before) / len(secrets)
        began = time.monotonic()
        site[0].restart_after_kill()
        site.await_ready()
        return out | {"restart, s": time.monotonic() - began}


def hook(options: argparse.Namespace) -> Figures:
    endpoint = SerialEndpoint(options.rate).start()
    urls = dict.fromkeys(["auth.hook.url", "auth.hook.acl_url"][:1 + options.acl], endpoint.url)
    questions = options.devices * len(urls)
    with Neighbourhood(options.nodes, {"auth.hook.format": "emqx", **urls}) as site:
        site.stack.callback(endpoint.stop)
        site.start()
        began, needed = time.monotonic(), questions / options.rate
        codes = log_in([node.ports["tcp"] for node in site.nodes],
                       {f"d{n}": "right" for n in range(options.devices)}, 3 * needed, options.acl)
        return {"devices in": codes[0],
                "time, to the endpoint's": (time.monotonic() - began) / needed,
                "requests per question": len(endpoint.requests) / questions}


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("load", choices=("store", "hook"))
    parser.add_argument("--runs", type=int, default=3)
    parser.add_argument("--users", type=int, default=200_000)
    parser.add_argument("--mib", type=int, default=1024, help="memory of a node, for store")
    parser.add_argument("--nodes", type=int, default=3, help="for hook")
    parser.add_argument("--devices", type=int, default=400)
    parser.add_argument("--rate", type=float, default=20, help="answers a second")
    parser.add_argument("--acl", action="store_true", help="each device also subscribes")
    options = parser.parse_args()
    runs = [(store if options.load == "store" else hook)(options) for _ in range(options.runs)]
    medians = {name: statistics.median(run[name] for run in runs) for name in runs[0]}
    for name, value in medians.items():
        print(f"{name:32}{value:10.2f}")
    return int(any(value > TARGETS.get(name, value) for name, value in medians.items()))


if __name__ == "__main__":
    sys.exit(main())
