"""The jobs of each suite. A suite finds its files and programs itself, so a new test is in it."""

import os
import platform
import shutil
import subprocess
from collections.abc import Callable, Iterator, Mapping

import cases
from builds import ASAN, BUILD_SECONDS_MAX, DIRECTORY, FUZZ, MUTANTS, PROGRAMS, RELEASE, TSAN
from builds import COMPILER_ENV, configure, test_sources
from jobs import BUILD, CORES, HERE, LOGS, PYTHON, ROOT, Configuration, Job, Kind
from jobs import matches, read_list
from tally import from_build, from_catch, from_exit_code, from_exit_code_or_skip, from_unittest

FIXED_SEED = 1
PREVIOUS_RELEASE = "21d7cad5"  # 0.6.0
TOO_OLD_RELEASE = "a7d2f1b7"  # 0.5.0, the newest from which a running cluster cannot upgrade
# Work at idle priority can wait long for a processor.
BATCH_SECONDS_MAX = 3600
SANITIZER_SLOWDOWN = 3  # of the longest files of system tests, and so of their time limit
# By layer: its arguments, its seeds, the seeds of one job, and the variable that sets the former.
SIMULATIONS = {"s1": (("--shrink",), 2000, 500, "QUORATE_SIM_SEEDS"),
               "s2": (("--shrink",), 6000, 1000, "QUORATE_SIM_REPLICATED_SEEDS"),
               "s3": (("--seconds", "20"), 1500, 300, "QUORATE_SIM_WHOLE_SEEDS")}
ACCOUNTING_MINUTES = os.environ.get("QUORATE_ACCOUNTING_MINUTES", "6")
MATRIX_SAMPLE = 5  # random cells, one for each client that CI is sure to have
KUBERNETES_SMOKE = ["install", "helm-test", "pod-deletion"]
# Where the list of the other scenarios is cut into jobs.
KUBERNETES_CUTS = {"scaling": "scale", "installs": "restore", "platforms": "many-users",
                   "upgrade": "upgrade-from-previous"}
# The files of system tests that need a target beyond PROGRAMS.
FURTHER_TARGETS = {"test_quickstart": DIRECTORY, "test_quoratectl_upkeep": "quorate-bench",
                   "test_bench_*": "bench_programs"}
# quoratectl starts the server that is beside it, so the copy gets a link to the sanitized one.
PLAIN_CTL = ASAN.directory / "plain-bin/quoratectl"
COPY_PLAIN_CTL = Job("asan/build-plain-ctl",
                     ("sh", "-c", 'install -D "$1" "$2" && ln -sf ../bin/quorate "${2%/*}"', "sh",
                      RELEASE.program("quoratectl"), str(PLAIN_CTL)),
                     Kind.BUILD, from_build, configuration=RELEASE, targets=("quoratectl",))
FUZZ_SECONDS = os.environ.get("FUZZ_SECONDS", "60")
SANITIZER_EXCLUSIONS = read_list(HERE / "sanitizer_exclusions.txt")
EXCLUSIVE = read_list(HERE / "exclusive.txt")


def output_of(*command: str) -> list[str]:
    return subprocess.run(command, cwd=ROOT, capture_output=True, text=True,
                          check=True).stdout.splitlines()


def files(folder: str, pattern: str) -> list[str]:
    return sorted(path.stem for path in (ROOT / folder).glob(pattern))


def environment(configuration: Configuration) -> dict[str, str]:
    """For the programs of a build directory."""
    if configuration is TSAN:
        # gRPC is not instrumented: what it orders by atomics looks unordered.
        return {"TSAN_OPTIONS": "halt_on_error=1 ignore_noninstrumented_modules=1 "
                                f"suppressions='{ROOT}/tests/tsan.supp'"}
    if configuration in (RELEASE, MUTANTS):
        return {}
    names = ("llvm-symbolizer-22", "llvm-symbolizer", "addr2line")
    symbolizer = next(filter(None, map(shutil.which, names)), "")
    return {"ASAN_OPTIONS": "handle_abort=1", "UBSAN_OPTIONS": "print_stacktrace=1",
            "LSAN_OPTIONS": f"print_suppressions=0 suppressions='{ROOT}/tests/lsan.supp'",
            "ASAN_SYMBOLIZER_PATH": symbolizer}


def script(name: str, *arguments: str, configuration: Configuration | None = None,
           targets: tuple[str, ...] = (DIRECTORY,)) -> Job:
    """A Python program that computes, and ends with the closing line. One that has a
    configuration runs a compiler with its flags, and may take as long as a build."""
    return Job(name, (PYTHON, *arguments), Kind.BATCH, env=COMPILER_ENV if configuration else {},
               configuration=configuration, targets=targets,
               seconds_max=BUILD_SECONDS_MAX if configuration else BATCH_SECONDS_MAX)


def simulations(seed: int) -> Iterator[Job]:
    """The seeds of quorate-sim, in shares."""
    def job(name: str, layer: str, *arguments: str) -> Job:
        return Job(f"sim/{name}", (RELEASE.program("quorate-sim"), "--layer", layer, *arguments),
                   Kind.BATCH, from_exit_code, configuration=RELEASE, targets=("quorate-sim",),
                   seconds_max=BATCH_SECONDS_MAX)
    for layer, (arguments, seeds, share, variable) in SIMULATIONS.items():
        seeds = int(os.environ.get(variable, seeds))
        yield job(f"regressions/{layer}", layer, *arguments, "--seeds", "10",
                  "--regressions", "tests/sim/regressions.txt")
        for done in range(0, seeds, share):
            count = min(share, seeds - done)
            # Rare situations are sure to occur only in a fixed range of seeds.
            fixed = done == 0 or seed == FIXED_SEED
            first = done + 1 + (0 if fixed else seed * 1_000_000)
            yield job(f"{layer}/{done // share + 1}", layer, *arguments, "--seed", str(first),
                      "--seeds", str(count),
                      *(("--count", "1") if done == 0 and count == share else ()))


class Suites:
    """Each public method is a suite, named with - for _."""

    def __init__(self, seed: int, for_ci: bool = False) -> None:
        """CI saves time in two ways: clang-tidy checks only what has changed since the last
        release, and sanitized servers are administered with the release build's quoratectl."""
        self._seed, self._for_ci = seed, for_ci

    def style(self) -> Iterator[Job]:
        yield script("style/rules", "tests/style/check.py")
        yield script("style/rules_test", "tests/style/check_test.py")
        yield Job("style/limits_test", (PYTHON, "tests/style/limits_test.py"), Kind.BATCH,
                  from_exit_code)
        yield Job("style/runner_test", (PYTHON, "tests/runner/runner_test.py"))

    def lint(self) -> Iterator[Job]:
        lint = ("tests/lint/lint.py", "-j", str(CORES), "--build", str(BUILD))
        since = ("--since", PREVIOUS_RELEASE) if self._for_ci else ()
        yield script("lint/clang-tidy", *lint, "--only", "c++", *since, configuration=RELEASE)
        yield script("lint/scripts", *lint, "--only", "scripts")
        yield script("lint/lint_test", "tests/lint/lint_test.py")

    def unit(self) -> Iterator[Job]:
        return self._programs("", RELEASE, "unit", Kind.TIMED)

    def seeds(self) -> Iterator[Job]:
        return self._corpora("seeds", RELEASE)

    def sim(self) -> Iterator[Job]:
        yield from self._programs("", RELEASE, "sim", Kind.BATCH)
        yield from simulations(self._seed)

    def search(self) -> Iterator[Job]:
        search = next(each for each in cases.by_folder(test_sources()) if each.name == "sim/search")
        yield Job("search/raft", (RELEASE.program(search.program), *search.arguments()), Kind.BATCH,
                  from_catch, {"QUORATE_SEARCH_WIDE": "1"}, configuration=RELEASE,
                  targets=(search.program,), seconds_max=BATCH_SECONDS_MAX)

    def mutants(self) -> Iterator[Job]:
        return self._programs("mutants/", MUTANTS, "*", Kind.BATCH)

    def compile(self) -> Iterator[Job]:
        """That every target builds, and that the sanitizers' configurations would."""
        yield Job("compile/release", ("true",), Kind.BATCH, from_exit_code, configuration=RELEASE,
                  targets=("all", "fuzz_replay"))
        syntax = ("tests/lint/syntax.py", "-j", str(CORES))
        yield script("compile/asan", *syntax, str(ASAN.directory), configuration=ASAN)
        # The rest of this configuration is what the release build compiles with the same compiler.
        yield script("compile/tsan", *syntax, "--containing", "__SANITIZE_THREAD__|DASSERT",
                     str(TSAN.directory), configuration=TSAN)

    def system(self) -> Iterator[Job]:
        return self._system("system", RELEASE)

    def cluster(self) -> Iterator[Job]:
        return self._cluster("cluster", RELEASE)

    def cluster_conformance(self) -> Iterator[Job]:
        return self._cluster_conformance("cluster-conformance", RELEASE)

    def quic_conformance(self) -> Iterator[Job]:
        return self._quic_conformance("quic-conformance", RELEASE)

    def tenant_conformance(self) -> Iterator[Job]:
        """Inside a tenant, beside another one that uses the same topics and IDs."""
        return (self._file(f"tenant-conformance/{nodes}", name, RELEASE,
                           {"QUORATE_TEST_TENANT": "1", "QUORATE_TEST_NODES": nodes})
                for nodes in "13" for name in files("tests/system", "test_conformance*.py"))

    def attacks(self) -> Iterator[Job]:
        """Each attack for a minute, with bounds of latency."""
        for name in files("tests/system", "test_hostile*.py"):
            yield self._file("attacks", name, RELEASE, {"QUORATE_ATTACK_SECONDS": "60"},
                             Kind.ALONE, seconds_max=3600)

    def interop(self) -> Iterator[Job]:
        def matrix(name: str, kind: Kind, *arguments: str) -> Job:
            return Job(f"interop/{name}", (*runner, *arguments), kind, env=self._server(RELEASE),
                       configuration=RELEASE, targets=(*PROGRAMS, "matrix_paho_c"),
                       seconds_max=1800)
        runner = (PYTHON, "tests/interop/matrix/run.py")
        yield from self._interop("interop", RELEASE)
        yield matrix("matrix_sample", Kind.TIMED, "--sample", str(MATRIX_SAMPLE))
        for client in dict.fromkeys(cell.split("/")[0] for cell in output_of(*runner, "--list")):
            yield matrix(f"matrix/{client}", Kind.EXCLUSIVE, client)

    def helm(self) -> Iterator[Job]:
        tools = Job("helm/tools", ("tests/helm/tools.sh", str(BUILD / "tools")), read=from_build)
        yield tools
        path = f"{os.environ['PATH']}:{BUILD}/tools/bin"
        for name in files("tests/helm", "test_*.py"):
            yield self._file("helm", name, RELEASE, {"PATH": path}, folder="tests/helm",
                             after=(tools.name,))

    def kubernetes(self) -> Iterator[Job]:
        runner = (PYTHON, "tests/helm/scenarios/run.py")
        groups = {"chosen": os.environ.get("QUORATE_SCENARIOS", "").split()}
        if not groups["chosen"]:
            groups, group = {"smoke": KUBERNETES_SMOKE}, "restarts"
            starts = {first: name for name, first in KUBERNETES_CUTS.items()}
            for scenario in output_of(*runner, "--list"):
                group = starts.get(scenario, group)
                if scenario not in KUBERNETES_SMOKE:
                    groups.setdefault(group, []).append(scenario)
        server = os.environ.get("QUORATE_BIN", RELEASE.program("quorate"))
        # Pods have cgroups of their own, which work at idle priority does not yield to.
        for group, scenarios in groups.items():
            yield Job(f"kubernetes/{group}", (*runner, *scenarios), Kind.ALONE,
                      env={"QUORATE_BIN": server},
                      configuration=None if "QUORATE_BIN" in os.environ else RELEASE,
                      targets=("quorate", "quoratectl"), seconds_max=2 * 3600)

    def chaos(self) -> Iterator[Job]:
        runner = (PYTHON, "tests/chaos/run.py")
        yield Job("chaos/selftest", (PYTHON, "tests/chaos/selftest.py"))
        faults = os.environ.get("QUORATE_CHAOS", "all").split()
        if faults == ["all"]:
            faults = [line.split()[0] for line in output_of(*runner, "list")]
        for fault in faults:
            yield Job(f"chaos/{fault}", (*runner, "--seed", str(self._seed), fault), Kind.EXCLUSIVE,
                      env=self._server(RELEASE), configuration=RELEASE, targets=PROGRAMS)

    def accounting(self) -> Iterator[Job]:
        def job(name: str, *arguments: str, seconds: float = 0) -> Job:
            return Job(f"accounting/{name}",
                       (PYTHON, "tests/accounting/run.py", "--logs", str(LOGS), *arguments),
                       Kind.EXCLUSIVE, env=self._server(RELEASE), configuration=RELEASE,
                       targets=("quorate", "quoratectl"), seconds_max=Job.seconds_max + seconds)
        yield Job("accounting/selftest", (PYTHON, "tests/accounting/selftest.py"))
        for seed in read_list(ROOT / "tests/accounting/seeds.txt"):
            yield job(f"fixed/{seed}", "--seed", seed)
        for nodes in 1, 3, 5:
            yield job(f"random/nodes-{nodes}", "--nodes", str(nodes), "--seed",
                      str(self._seed * 100_000 + nodes * 10_000), "--minutes", ACCOUNTING_MINUTES,
                      seconds=60 * float(ACCOUNTING_MINUTES))

    def upgrade(self) -> Iterator[Job]:
        def against(release: str, name: str, program: str, *arguments: str) -> Iterator[Job]:
            built = Job(f"upgrade/build-{release}", (PYTHON, "tests/upgrade/releases.py", release),
                        Kind.BUILD, from_build, seconds_max=BUILD_SECONDS_MAX)
            yield built
            yield Job(f"upgrade/{name}",
                      (PYTHON, program, f"{BUILD}/previous/{release}/build/bin", *arguments),
                      Kind.EXCLUSIVE, from_exit_code, self._server(RELEASE), configuration=RELEASE,
                      targets=("quorate", "quoratectl"), after=(built.name,))
        configure(RELEASE)
        yield from against(PREVIOUS_RELEASE, "rolling", "tests/upgrade/run.py", f"{BUILD}/bin",
                           "--backlog", "100000")
        yield from against(TOO_OLD_RELEASE, "too-old", "tests/upgrade/too_old.py")

    def asan(self) -> Iterator[Job]:
        if self._for_ci:
            yield COPY_PLAIN_CTL
        yield from self._sanitized(ASAN)

    def tsan(self) -> Iterator[Job]:
        return self._sanitized(TSAN)

    def fuzz(self) -> Iterator[Job]:
        for name in self._fuzz_targets():
            yield Job(f"fuzz/{name}",
                      (PYTHON, "tests/fuzz/run.py", "--build", str(FUZZ.directory), "--artifacts",
                       str(LOGS / "fuzz"), "--seconds", FUZZ_SECONDS, "--seed", str(self._seed),
                       name), Kind.BATCH, from_exit_code, environment(FUZZ), configuration=FUZZ,
                      targets=(f"{name}_fuzz",),
                      seconds_max=BATCH_SECONDS_MAX + 10 * int(FUZZ_SECONDS))

    def clean_root(self) -> Iterator[Job]:
        """On the host's own release, the other suites have run the tests."""
        host = platform.freedesktop_os_release().get("VERSION_CODENAME")
        for system in os.environ.get("CLEAN_ROOT_SUITE", "bookworm trixie").split():
            env = {"CLEAN_ROOT_SUITE": system}
            if system == host:
                env["CLEAN_ROOT_TESTS"] = os.environ.get("CLEAN_ROOT_TESTS", "")
            yield Job(f"clean-root/{system}", ("bash", "tests/install/clean_root.sh"), Kind.ALONE,
                      from_exit_code_or_skip, env, seconds_max=2 * 3600)

    def release(self) -> Iterator[Job]:
        """The artifacts of the last commit."""
        env = {"QUORATE_RELEASE": str(BUILD / "release"),
               "PATH": f"{os.environ['PATH']}:{ROOT}/build-tools/release/conda/bin"}
        for step, after in ("artifacts", ()), ("system", ("release/build-artifacts",)):
            yield Job(f"release/build-{step}", ("tests/release/prepare.sh", step), Kind.BUILD,
                      from_build, env, after=after, seconds_max=BUILD_SECONDS_MAX)
        for name in files("tests/release", "test_*.py"):
            yield Job(f"release/{name}", ("tests/release/isolated.sh", PYTHON,
                                          "tests/system/run.py", "--folder", "tests/release",
                                          "--one", name), Kind.ALONE, from_unittest, env,
                      after=("release/build-artifacts",
                             *(["release/build-system"] if name == "test_service" else [])),
                      seconds_max=1800)

    def _sanitized(self, configuration: Configuration) -> Iterator[Job]:
        prefix = configuration.name
        jobs = [*self._programs(f"{prefix}/", configuration, "unit", Kind.TIMED),
                *self._programs(f"{prefix}/", configuration, "sim", Kind.BATCH),
                *self._corpora(f"{prefix}/seeds", configuration),
                *self._system(f"{prefix}/system", configuration),
                *self._cluster(f"{prefix}/cluster", configuration),
                *self._cluster_conformance(f"{prefix}/cluster-conformance", configuration),
                *self._quic_conformance(f"{prefix}/quic-conformance", configuration),
                *self._interop(f"{prefix}/interop", configuration)]
        return (job for job in jobs if not matches(job.name, SANITIZER_EXCLUSIONS))

    def _programs(self, prefix: str, configuration: Configuration, folder: str,
                  kind: Kind) -> Iterator[Job]:
        # Cases tagged [mutants] break the code on purpose, to test a checker.
        without = "~[mutants]" if configuration in (ASAN, TSAN) else ""
        for each in cases.by_folder(test_sources(), only_mutants=configuration is MUTANTS):
            if not matches(each.name, [folder]):
                continue
            job = prefix + each.name
            yield Job(job, (configuration.program(each.program), "--order", "decl", "--rng-seed",
                            str(self._seed), *each.arguments(without)), self._kind(job, kind),
                      from_catch, environment(configuration), configuration=configuration,
                      targets=(each.program,),
                      seconds_max=BATCH_SECONDS_MAX if kind is Kind.BATCH else Job.seconds_max)

    def _fuzz_targets(self) -> list[str]:
        """Also corpora without a source, which then fail."""
        sources = {name.removesuffix("_fuzz") for name in files("tests/fuzz", "*_fuzz.cpp")}
        return sorted(sources.union(files("tests/fuzz/corpus", "*")))

    def _corpora(self, suite: str, configuration: Configuration) -> Iterator[Job]:
        for name in self._fuzz_targets():
            yield Job(f"{suite}/{name}", (PYTHON, "tests/fuzz/run.py", "--replay", "--build",
                                          str(configuration.directory), name),
                      Kind.BATCH, from_exit_code, environment(configuration),
                      configuration=configuration, targets=("fuzz_replay",),
                      seconds_max=BATCH_SECONDS_MAX)

    def _system(self, suite: str, configuration: Configuration) -> Iterator[Job]:
        return (self._file(suite, name, configuration)
                for name in files("tests/system", "test_*.py")
                if not name.startswith("test_cluster"))

    def _cluster(self, suite: str, configuration: Configuration) -> Iterator[Job]:
        return (self._file(suite, name, configuration)
                for name in files("tests/system", "test_cluster*.py"))

    def _cluster_conformance(self, suite: str, configuration: Configuration) -> Iterator[Job]:
        return (self._file(suite, name, configuration, {"QUORATE_TEST_NODES": "3"})
                for name in files("tests/system", "test_conformance*.py"))

    def _quic_conformance(self, suite: str, configuration: Configuration) -> Iterator[Job]:
        """Without the tests of the WebSocket binding, which is defined over TCP only."""
        return (self._file(suite, name, configuration, {"QUORATE_TEST_TRANSPORT": "quic"})
                for name in files("tests/system", "test_conformance*.py")
                if "websocket" not in name)

    def _interop(self, suite: str, configuration: Configuration) -> Iterator[Job]:
        yield Job(f"{suite}/clients", (PYTHON, "tests/interop/run.py"),
                  env=self._server(configuration), configuration=configuration,
                  targets=(*PROGRAMS, "interop_paho_c"))

    def _file(self, suite: str, name: str, configuration: Configuration,
              env: Mapping[str, str] | None = None, kind: Kind = Kind.TIMED,
              folder: str = "tests/system", after: tuple[str, ...] = (),
              seconds_max: float = Job.seconds_max) -> Job:
        """A file of Python tests against the server of a build directory."""
        job = f"{suite}/{name}"
        excluded = [entry.partition(".")[2] for entry in SANITIZER_EXCLUSIONS
                    if "." in entry and matches(job, [entry.partition(".")[0]])]
        if configuration is not RELEASE:
            seconds_max *= SANITIZER_SLOWDOWN
        env = {**self._server(configuration), **(env or {})}
        targets = [*PROGRAMS,
                   *(each for users, each in FURTHER_TARGETS.items() if matches(name, [users]))]
        if self._for_ci and configuration is ASAN:
            env["QUORATE_CTL_BIN"] = str(PLAIN_CTL)
            targets.remove("quoratectl")
            after += (COPY_PLAIN_CTL.name,)
        return Job(job, (PYTHON, "run.py", "--folder", str(ROOT / folder), "--one", name,
                         *(f"--exclude={each}" for each in excluded)),
                   self._kind(job, kind), from_unittest, env, ROOT / "tests/system", configuration,
                   tuple(targets), after, seconds_max)

    def _server(self, configuration: Configuration) -> dict[str, str]:
        sanitized = {} if configuration is RELEASE else {"QUORATE_SANITIZED": "1",
                                                         "QUORATE_KILLS": "3"}
        return {"QUORATE_BIN": configuration.program("quorate"),
                "QUORATE_BENCH_BIN": configuration.program("quorate-bench"),
                "QUORATE_SEED": str(self._seed), "PYTHONHASHSEED": str(self._seed),
                **sanitized, **environment(configuration)}

    def _kind(self, job: str, usual: Kind) -> Kind:
        return Kind.EXCLUSIVE if usual is Kind.TIMED and matches(job, EXCLUSIVE) else usual


SUITES: dict[str, Callable[[Suites], Iterator[Job]]] = {
    name.replace("_", "-"): method for name, method in vars(Suites).items()
    if not name.startswith("_")}
