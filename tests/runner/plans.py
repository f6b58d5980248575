"""Which jobs each command runs."""

import dataclasses
from collections.abc import Iterable

from jobs import HERE, Job, matches, read_list
from suites import SUITES, Suites


class UnknownName(Exception):
    """A pattern selects no job."""


@dataclasses.dataclass(frozen=True)
class Plan:
    """The jobs that match a pattern of `take` and none of `leave`."""

    take: tuple[str, ...]
    leave: tuple[str, ...] = ()
    beyond_ci: bool = False  # also leaves out what CI runs
    for_ci: bool = False  # see Suites and deadline.py

    def has(self, name: str) -> bool:
        return (matches(name, self.take) and not matches(name, self.leave)
                and not (self.beyond_ci and CI.has(name)))


def plan(take: str, leave: str = "") -> Plan:
    return Plan(tuple(take.split()), tuple(leave.split()))


QUICK_SUITES = ("style", "unit", "sim", "system", "cluster")
MORE_SEEDS = ("sim/s?/[!1]", "sim/s?/??*")
CI_ONLY = tuple(read_list(HERE / "ci_only.txt"))
ALL_ONLY = tuple(read_list(HERE / "all_only.txt"))
QUICK = Plan(QUICK_SUITES, CI_ONLY + ALL_ONLY + MORE_SEEDS)
SANITIZED = tuple(read_list(HERE / "ci_sanitized.txt"))
# CI runs these jobs under ASan, so it does not run them against the release build as well.
REPEATS = tuple(name for name in (each.removeprefix("asan/") for each in SANITIZED)
                if not matches(name, read_list(HERE / "ci_twice.txt")))
# The two parts of CI can run on two machines. Only the first needs the test programs of the
# release build, and only the second needs the sanitized build.
CI_PARTS = {
    "plain": Plan((*QUICK_SUITES, "cluster-conformance", "quic-conformance", "interop", "helm",
                   "tenant-conformance/3/*_subscribe", "tenant-conformance/3/*_wills",
                   "chaos/selftest", "chaos/kill", "accounting/selftest", "accounting/fixed"),
                  ALL_ONLY + MORE_SEEDS + REPEATS, for_ci=True),
    "sanitized": Plan((*SANITIZED, "asan/seeds", "lint"), ALL_ONLY, for_ci=True),
}
CI = Plan(CI_PARTS["plain"].take + CI_PARTS["sanitized"].take, CI_PARTS["plain"].leave, for_ci=True)

PARTS = {
    "system": plan("style lint seeds compile system interop helm upgrade", "interop/matrix"),
    "matrix": plan("interop/matrix"),
    "cluster": plan("cluster/test_cluster_[a-j]*"),
    "cluster-2": plan("cluster cluster-conformance quic-conformance",
                      "cluster/test_cluster_[a-j]*"),
    "tenants": plan("tenant-conformance"),
    "simulation": plan("unit sim search mutants"),
    "asan-unit": plan("asan/unit asan/sim asan/seeds"),
    "asan-system": plan("asan/system/test_[a-g]*"),
    "asan-system-2": plan("asan/system asan/quic-conformance asan/interop",
                          "asan/system/test_[a-g]*"),
    "asan-cluster": plan("asan/cluster/test_cluster_[a-f]*"),
    "asan-cluster-2": plan("asan/cluster*", "asan/cluster/test_cluster_[a-f]*"),
    "tsan-unit": plan("tsan", "tsan/system tsan/cluster*"),
    "tsan-system": plan("tsan/system/test_[a-g]*"),
    "tsan-system-2": plan("tsan/system", "tsan/system/test_[a-g]*"),
    "tsan-cluster": plan("tsan/cluster/test_cluster_[a-j]*"),
    "tsan-cluster-2": plan("tsan/cluster*", "tsan/cluster/test_cluster_[a-j]*"),
    "fuzz": plan("fuzz/[a-l]*"),
    "fuzz-2": plan("fuzz", "fuzz/[a-l]*"),
    "accounting": plan("accounting"),
    "chaos-network": plan("chaos/cut-* chaos/relay-* chaos/dns-*"),
    "chaos-nodes": plan("chaos", "chaos/cut-* chaos/relay-* chaos/dns-*"),
    "kubernetes-changes": plan("kubernetes/smoke kubernetes/restarts kubernetes/scaling"),
    "kubernetes-installs": plan("kubernetes", "kubernetes/smoke kubernetes/restarts "
                                              "kubernetes/scaling kubernetes/upgrade"),
    "kubernetes-upgrade": plan("kubernetes/upgrade"),
    "attacks-load": plan("attacks/test_hostile_load"),
    "attacks-connect": plan("attacks/test_hostile_connect attacks/test_hostile_strangers"),
    "attacks-packets": plan("attacks", "attacks/*_load attacks/*_connect attacks/*_strangers"),
    "release": plan("release"),
    "debian-12": plan("clean-root/bookworm"),
    "debian-13": plan("clean-root", "clean-root/bookworm"),
}


def select(chosen: Plan, seed: int) -> list[Job]:
    """The jobs of a plan, and those that they come after."""
    suites = Suites(seed, chosen.for_ci)
    wanted = [pattern.split("/")[0] for pattern in chosen.take]
    known = [job for name, suite in SUITES.items() if matches(name, wanted)
             for job in suite(suites)]
    require_matches(chosen.take, known)
    needed = {name for job in known if chosen.has(job.name) for name in (job.name, *job.after)}
    return [job for job in known if job.name in needed]


def require_matches(patterns: Iterable[str], jobs: list[Job]) -> None:
    for pattern in patterns:
        if not any(matches(job.name, [pattern]) for job in jobs):
            raise UnknownName(f"{pattern} names no suite or job; the suites are {' '.join(SUITES)}")
