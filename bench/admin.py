#!/usr/bin/python3
"""Times every admin method through gRPC and REST, at a usual size and at ten times that.

    bench/admin.py
    bench/admin.py --only methods --methods Client,Topic --nodes 3
    bench/admin.py --only quota

It flags a call whose CPU time grows more than twice as fast as its answer. See bench/README.md.
Exit code: 0 if nothing is flagged and every target is met, 1 if not, 2 if a call failed or a method
has no case.
"""

import argparse
import collections
import http.client
import os
import signal
import statistics
import subprocess
import sys
import time
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field

import admin_costs
from admin_cases import CHAINS, Case
from admin_client import Answer, shape_of
from admin_meter import Cost, learn_idle, settle
from admin_site import USUAL, Site, sites
from cluster_tables import number, print_table, print_verdicts
from cluster_targets import Verdict
from clusters import BIN, absolute_path, key_value, raise_file_limit
from interleaved import above_zero
from reconnect import positive

PARTS = ("methods", "idle", "list", "quota")
WAYS = ("gRPC", "REST")
GROWTH_MAX = 2.0
NOISE_MS = 0.25  # a lower cost counts as this
SMALL_BYTES = 500  # and so does a shorter answer
READ_SECONDS = 0.02  # for which a read is repeated
RUNS_IF_FLAGGED = 2  # times as many


@dataclass
class Runs:
    """Of one call, through one interface, at one size."""

    costs: list[Cost] = field(default_factory=list)
    answers: list[Answer] = field(default_factory=list)

    def add(self, cost: Cost, answers: Sequence[Answer]) -> None:
        calls = len(answers)
        self.costs.append(Cost(cost.ms / calls, {k: ms / calls for k, ms in cost.by_kind.items()}))
        self.answers += answers

    def cpu_ms(self, kind: str = "") -> float:
        return statistics.median(cost.by_kind.get(kind, 0.0) if kind else cost.ms
                                 for cost in self.costs)

    def latency_ms(self) -> float:
        return 1000 * statistics.median(answer.seconds for answer in self.answers)

    def size(self) -> float:
        return statistics.median(answer.size for answer in self.answers)


def growth(usual: Runs, large: Runs) -> float:
    """That of the CPU time over that of the answer."""
    return (max(large.cpu_ms(), NOISE_MS) / max(usual.cpu_ms(), NOISE_MS) /
            max(1.0, large.size() / max(SMALL_BYTES, usual.size())))


class Methods:
    """The measurements of all calls on the two sites."""

    def __init__(self, pair: Sequence[Site], options: argparse.Namespace) -> None:
        self.pair, self.options = pair, options
        self.meters = [site.meter for site in pair]
        self.runs: dict[tuple[str, str], list[Runs]] = collections.defaultdict(
            lambda: [Runs(), Runs()])  # by case and way

    def call(self, site: Site, case: Case, way: str, request: dict[str, object]) -> Answer:
        answer = (site.api.exchange(case.method, request)[0] if way == "gRPC"
                  else site.api.rest(case.method, case.route, request))
        if answer.refusal and not case.refused:
            raise RuntimeError(f"{case.name}: {answer.refusal}")
        return answer

    def measure(self, case: Case, way: str) -> None:
        both = self.runs[case.name, way]
        calls = sum(len(self.runs[case.name, each][0].costs) for each in WAYS)
        requests = [case.request_for(site, calls) for site in self.pair]
        if not case.changes:
            for site, request, runs in zip(self.pair, requests, both):
                site.meter.begin()
                answers = [self.call(site, case, way, request)]
                while time.monotonic() < site.meter.began + min(READ_SECONDS, self.options.settle):
                    answers.append(self.call(site, case, way, request))
                runs.add(site.meter.end(), answers)
            return
        if case.prepare:
            settle(self.meters, self.options.settle)
        answers = []
        for site, request in zip(self.pair, requests):
            site.meter.begin()
            answers.append(self.call(site, case, way, request))
        settle(self.meters, self.options.settle)
        for site, answer, runs in zip(self.pair, answers, both):
            runs.add(site.meter.end(), [answer])

    def flagged(self, case: Case, way: str) -> bool:
        return not case.scans and growth(*self.runs[case.name, way]) > GROWTH_MAX

    def run(self, chains: Sequence[Sequence[Case]]) -> None:
        """A flag gets further runs, since one of some hundred medians is off by chance."""
        for run in range(self.options.runs * RUNS_IF_FLAGGED):
            note(f"run {run + 1}" + " of what is flagged" * (run >= self.options.runs))
            for chain in chains:
                for way in WAYS:
                    if run < self.options.runs or (
                            self.options.runs > 1 and any(self.flagged(c, way) for c in chain)):
                        for case in chain:
                            self.measure(case, way)

    def row(self, case: Case, way: str) -> list[str]:
        usual, large = self.runs[case.name, way]

        def both(figure: Callable[[Runs], float]) -> str:
            return f"{number(figure(usual))}; {number(figure(large))}"
        kind = max(large.costs[0].by_kind, key=lambda k: large.cpu_ms(k) - usual.cpu_ms(k))
        grows = growth(usual, large) > GROWTH_MAX
        remarks = ["FLAGGED" * self.flagged(case, way), case.scans * grows, case.note,
                   "refused" * bool(large.answers[0].refusal)]
        return [case.name, way, both(Runs.cpu_ms), both(Runs.latency_ms), both(Runs.size),
                f"{growth(usual, large):.1f}", kind * grows, "; ".join(filter(None, remarks))]

    def report(self, cases: Sequence[Case]) -> list[Verdict]:
        """The flagged calls come first, ordered by the CPU time that the larger size adds."""
        def rank(call: tuple[Case, str]) -> float:
            usual, large = self.runs[call[0].name, call[1]]
            return usual.cpu_ms() - large.cpu_ms() if self.flagged(*call) else 0
        calls = sorted(((case, way) for case in cases for way in WAYS), key=rank)
        print_table(["call", "through", "CPU ms", "latency ms", "answer bytes", "growth",
                     "mostly on", "remark"], [self.row(*call) for call in calls])
        verdicts = [Verdict("flagged calls", sum(self.flagged(*each) for each in calls), "<=", 0)]
        if ("Admin/UserPut", "REST") in self.runs:
            loops = [runs.cpu_ms("loops") for runs in self.runs["Admin/UserPut", "REST"]]
            print_table(["add one user, beside connections", "CPU ms of the event loops"], [
                [number(site.size["connections"]), number(ms)]
                for site, ms in zip(self.pair, loops)])
            verdicts.append(Verdict("add one user: growth on the event loops", max(
                loops[1], NOISE_MS) / max(loops[0], NOISE_MS), "<=", GROWTH_MAX))
        return verdicts


def note(text: str) -> None:
    print(time.strftime("%X"), text, file=sys.stderr)


def chains_for(site: Site, chosen: list[list[Case]]) -> list[list[Case]]:
    """Leaves out what an older build lacks. Fails if the node has something without a case."""
    cases = [case for chain in CHAINS for case in chain]
    methods = site.ctl("-o", "jsonpath=.entries[*].name", "api", "list").replace(".", "/").split()
    methods.remove("Health/Check")  # gRPC's own probe, which is no admin method
    if lacking := ((set(methods) - {case.method for case in cases}) |
                   (site.api.routes() - {shape_of(case.route) for case in cases})):
        raise RuntimeError(f"admin_cases.py has no case for {', '.join(sorted(lacking))}")
    return [chain for chain in chosen if all(case.method in methods for case in chain)]


def measure_pair(options: argparse.Namespace) -> list[Verdict]:
    verdicts = []
    spares = options.runs * RUNS_IF_FLAGGED * len(WAYS)
    with sites(options.quorate, options.nodes, dict(options.set),
               (options.scale, 10 * options.scale), spares) as pair:
        chains = chains_for(pair[0], options.chains)
        note("storing sessions and retained messages")
        for site in pair:
            site.fill_stored()
        if "idle" in options.only:
            verdicts += admin_costs.idle(pair[1], options.idle_seconds)
        if "methods" in options.only:
            note("adding everything else")
            for site in pair:
                site.fill_rest()
            print_table(["the sites hold", "usual", "large"], [
                [kind, *(number(site.size[kind]) for site in pair)] for kind in USUAL])
        time.sleep(options.idle_seconds / 2)
        learn_idle([site.meter for site in pair], options.idle_seconds)
        if "methods" in options.only:
            methods = Methods(pair, options)
            methods.run(chains)
            verdicts += methods.report([case for chain in chains for case in chain])
        if "list" in options.only:
            verdicts += admin_costs.listing(pair[1], options.runs)
    return verdicts


def measure_quota(options: argparse.Namespace) -> list[Verdict]:
    with sites(options.quorate, options.nodes, dict(options.set), [100 * options.scale],
               spares=0) as (site,):
        note("storing sessions and retained messages for the quota")
        site.fill_stored()
        return admin_costs.quota(site)


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    add = parser.add_argument
    add("--programs", type=absolute_path, default=BIN, metavar="FOLDER",
        help="has quorate and quoratectl")
    add("--only", choices=PARTS, action="append", help="may be repeated; default: all but quota")
    add("--methods", default="", metavar="TEXT,...",
        help="only calls with such a text in their name, and those that they depend on")
    add("--nodes", type=positive, default=1)
    add("--runs", type=positive, default=3)
    add("--scale", type=above_zero, default=1, help="multiplies the usual size; at most 1")
    add("--settle", type=float, default=0.15, metavar="SECONDS",
        help="the least wait for the background work of a change (default 0.15)")
    add("--idle-seconds", type=above_zero, default=5, help="of one measurement of an idle cluster")
    add("--set", type=key_value, action="append", default=[], metavar="KEY=VALUE")
    options = parser.parse_args()
    options.only = options.only or PARTS[:-1]
    options.quorate = os.path.join(options.programs, "quorate")
    options.chains = [chain for chain in CHAINS if any(
        text in case.name for case in chain for text in options.methods.split(","))]
    if not options.chains:
        parser.error("--methods matches no call")
    if options.scale > 1 or options.settle < 0:
        parser.error("--scale is at most 1, and --settle at least 0")
    return options


def main() -> int:
    options = parse_options()
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(2))  # so that the brokers are stopped
    raise_file_limit()
    try:
        verdicts = measure_pair(options) if set(options.only) != {"quota"} else []
        verdicts += measure_quota(options) if "quota" in options.only else []
    except (RuntimeError, OSError, subprocess.SubprocessError, http.client.HTTPException) as error:
        print(f"admin.py: {str(error) or 'timed out waiting for a broker'}", file=sys.stderr)
        return 2
    print_verdicts(verdicts)
    return 0 if all(verdict.met for verdict in verdicts) else 1


if __name__ == "__main__":
    sys.exit(main())
