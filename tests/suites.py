#!/usr/bin/python3
"""Builds what each suite of tests needs, runs it and adds up the figures. Called by run.sh.

A suite is a function that returns a Tally and writes its output to a log. A suite that ought to
exist and does not, or that cannot be built, counts as one failure, never as a pass.
"""

import concurrent.futures
import dataclasses
import json
import os
import re
import resource
import shutil
import subprocess
import sys
import threading
import time

ROOT = os.path.dirname(os.path.dirname(os.path.abspath(__file__)))
BUILD = os.path.join(ROOT, os.environ.get("QUORATE_BUILD_DIR", "build"))
ASAN_BUILD = BUILD + "-asan"
TSAN_BUILD = BUILD + "-tsan"
LOGS = os.path.join(BUILD, "test-logs")
RELEASE_OPTIONS = ["-DCMAKE_BUILD_TYPE=Release", "-DQUORATE_TESTS=ON"]
# Refuses a clang that is too old.
ASAN_OPTIONS = ["-C", "deploy/cmake/presets/fuzz.cmake"]
TSAN_OPTIONS = ["-C", "deploy/cmake/presets/tsan.cmake"]
SEEDS = os.path.join(ROOT, "tests/fuzz/corpus")
JOBS = str(int(os.environ.get("CMAKE_BUILD_PARALLEL_LEVEL", os.cpu_count() or 2)))
# Of the Raft simulation. With so many in a process each interesting thing must have happened.
SIM_SEEDS = int(os.environ.get("QUORATE_SIM_SEEDS", "2000"))
# Of a shard on several replicas, 60 virtual seconds each and the time to settle: more than 5 days.
SIM_REPLICATED_SEEDS = int(os.environ.get("QUORATE_SIM_REPLICATED_SEEDS", "6000"))
# Of a whole cluster with its clients, 20 virtual seconds each and the time to settle.
SIM_WHOLE_SEEDS = int(os.environ.get("QUORATE_SIM_WHOLE_SEEDS", "80"))
SIM_SEEDS_COUNTED = 500
FUZZ_SECONDS = int(os.environ.get("FUZZ_SECONDS", "10"))
SUITE_SECONDS_MAX = 3600
CLEAN_ROOT_SECONDS_MAX = 3 * 3600
CHAOS_SECONDS_MAX = 3 * 3600
ATTACKS_SECONDS_MAX = 3 * 3600
SEARCH_SECONDS_MAX = 3600
# Includes building the previous release once.
KUBERNETES_SECONDS_MAX = 2 * 3600
# For the suite `helm`, where the machine has none. The suite `kubernetes` runs Helm 4.
HELM_PACKAGE = "kubernetes-helm=3.15.4"
# Folders of tests/unit whose code runs on more than one thread: what the thread sanitizer is for.
THREADED = ("base", "storage", "link", "group", "node", "router", "net", "admin", "app")
# Files of tests/system (parts of their names) that also run against a server built with the thread
# sanitizer, where its threads meet: hand-over, takeover, kills, listeners, overload, stop.
THREADED_SYSTEM = ("test_guarantees", "test_conformance_retained", "test_conformance_sessions",
                   "test_conformance_shared", "test_conformance_wills", "test_configuration",
                   "test_durability", "test_random_kills", "test_threads", "test_transports",
                   "test_cluster_messages", "test_cluster_main_job", "test_mqttsn",
                   "test_quic_tls", "test_console_http", "test_overview")
# The same for the address sanitizer: whatever reads bytes of others. Not those that bound memory,
# of which the sanitizer takes its own.
PARSING_SYSTEM = ("test_access", "test_auth", "test_conformance_encoding",
                  "test_conformance_publish", "test_conformance_websocket", "test_configuration",
                  "test_durability", "test_random_kills", "test_threads", "test_transports",
                  "test_mqttsn", "test_quic_tls", "test_sparkplug", "test_console_http")
CLOSING_LINE = re.compile(r"^(\d+) passed, (\d+) failed, (\d+) skipped$", re.MULTILINE)
CATCH_ALL = re.compile(r"^All tests passed \(\d+ assertions? in (\d+) test cases?\)", re.MULTILINE)
CATCH_SOME = re.compile(r"^test cases:.*$", re.MULTILINE)
# How a failure begins in a log: unittest, Catch2, compilers, the simulator, an assertion, the
# sanitizers. What is printed of one, and of all of a suite: whoever sees only this has to know why.
FAILURE = re.compile(r"^(FAIL|ERROR): |FAILED:$|\w+Error: | error: |^commit \w+, layer |"
                     r"assertion failed|(ERROR|WARNING): \w+Sanitizer|too seldom|ran too long|"
                     r"took too long|^CMake Error|^env: ")
FAILURE_LINES = 6
FAILURES_LINES_MAX = 60
RELEASE_BUILT = threading.Event()


@dataclasses.dataclass
class Tally:
    """Figures of one suite."""

    passed: int = 0
    failed: int = 0
    skipped: int = 0
    note: str = ""

    def add(self, other):
        self.passed += other.passed
        self.failed += other.failed
        self.skipped += other.skipped

    def __str__(self):
        return f"{self.passed} passed, {self.failed} failed, {self.skipped} skipped"


class Log:
    """The output of one suite: commands that append to a file, and what its builds took."""

    def __init__(self, name):
        os.makedirs(LOGS, exist_ok=True)
        self.build_seconds = 0.0
        self.path = os.path.join(LOGS, name + ".log")
        with open(self.path, "w", encoding="utf-8"):
            pass

    def run(self, command, seconds=SUITE_SECONDS_MAX, env=None):
        """Exit code and output of a command; a command that takes too long has failed."""
        with open(self.path, "a", encoding="utf-8", errors="replace") as out:
            out.write("$ " + " ".join(command) + "\n")
            out.flush()
            try:
                done = subprocess.run(command, cwd=ROOT, stdout=subprocess.PIPE, text=True,
                                      stderr=subprocess.STDOUT, timeout=seconds, check=False,
                                      errors="replace", env={**os.environ, **(env or {})})
                code, text = done.returncode, done.stdout
            except subprocess.TimeoutExpired as late:
                text = (late.stdout or b"").decode(errors="replace") + "\ntook too long\n"
                code = 124
            out.write(text)
        return code, text


def failures(path):
    """The lines of a log that say what failed, each with some that follow it."""
    shown, left = [], 0
    with open(path, encoding="utf-8", errors="replace") as log:
        for line in log:
            if FAILURE.search(line):
                left = FAILURE_LINES
            if left and line.strip():
                left -= 1
                shown.append("  " + line.rstrip()[:200])
            if len(shown) == FAILURES_LINES_MAX:
                return shown + ["  ..."]
    return shown


def configure(log, directory, options):
    return log.run(["cmake", *options, "-S", ".", "-B", directory, "-G", "Ninja"])[0] == 0


def build(log, directory, targets, options):
    """Configures and builds; false when that fails."""
    started = time.monotonic()
    built = (configure(log, directory, options)
             and log.run(["cmake", "--build", directory, "-j", JOBS, "--", *targets])[0] == 0)
    log.build_seconds += time.monotonic() - started
    return built


def build_release(log):
    """Builds once: suites that run together must not both write to the build directory."""
    if not RELEASE_BUILT.is_set() and build(log, BUILD, [], RELEASE_OPTIONS):
        RELEASE_BUILT.set()
    return RELEASE_BUILT.is_set()


def build_asan(log):
    return build(log, ASAN_BUILD, ["quorate", "quoratectl", "tests/all"], ASAN_OPTIONS)


def symbolizer():
    """Environment that lets a report of clang's sanitizers name functions and lines."""
    names = ("llvm-symbolizer-16", "llvm-symbolizer", "addr2line")
    found = next(filter(None, map(shutil.which, names)), None)
    return {"ASAN_SYMBOLIZER_PATH": found} if found else {}


def processor_seconds():
    """Of all that ran below this process and has ended."""
    used = resource.getrusage(resource.RUSAGE_CHILDREN)
    return used.ru_utime + used.ru_stime


def catch_tally(text, code):
    """Figures of one test program, from Catch2's summary (version 2 or 3) or its exit code."""
    found = CATCH_ALL.findall(text)
    if found and code == 0:
        return Tally(passed=int(found[-1]))
    found = CATCH_SOME.findall(text)
    if found:
        figures = {word: int(number)
                   for number, word in re.findall(r"(\d+) (passed|failed|skipped)", found[-1])}
        failed = figures.get("failed", 0)
        return Tally(figures.get("passed", 0), failed if code == 0 else max(1, failed),
                     figures.get("skipped", 0))
    return Tally(passed=1) if code == 0 else Tally(failed=1)


def run_programs(log, directory, programs_of, env=None, at_once=1):
    """Runs every test that ctest knows below `programs_of` (folders of the build), so many at once:
    one, unless each keeps to a single thread and bears company."""
    total, commands = Tally(), []
    for folder in programs_of:
        place = os.path.join(directory, folder)
        if not os.path.exists(os.path.join(place, "CTestTestfile.cmake")):
            continue
        listing = subprocess.run(["ctest", "--test-dir", place, "--show-only=json-v1"],
                                 capture_output=True, text=True, check=False)
        tests = json.loads(listing.stdout)["tests"] if listing.returncode == 0 else []
        for test in tests:
            if "command" not in test:
                total.add(Tally(failed=1))
                continue
            commands.append(test["command"])
    with concurrent.futures.ThreadPoolExecutor(at_once) as pool:
        for code, text in pool.map(lambda command: log.run(command, 600, env), commands):
            total.add(catch_tally(text, code))
    return total


def reported(log, command, env=None, seconds=SUITE_SECONDS_MAX):
    """Runs a program that ends with the closing line itself."""
    code, text = log.run(command, seconds, env)
    found = CLOSING_LINE.findall(text)
    if not found:
        return Tally(failed=1, note="no closing line")
    passed, failed, skipped = (int(each) for each in found[-1])
    return Tally(passed, failed if code == 0 else max(1, failed), skipped)


def system_against(log, directory, files, env):
    """Some files of tests/system against the server in another build directory."""
    server = os.path.join(directory, "bin", "quorate")
    return reported(log, ["/usr/bin/python3", "tests/system/run.py", *files],
                    {"QUORATE_BIN": server, "QUORATE_KILLS": "3", **env})


def none_if_empty(tally):
    """A suite that ran nothing has not passed."""
    if tally.passed + tally.failed + tally.skipped == 0:
        return Tally(failed=1, note="no tests found")
    return tally


def suite_style(log):
    rules = reported(log, ["/usr/bin/python3", "tests/style/check.py"])
    rules.add(reported(log, ["/usr/bin/python3", "tests/style/check_test.py"]))
    return rules


def suite_lint(log):
    # In the background the build directory is configured already, and in use.
    in_background = threading.current_thread() is not threading.main_thread()
    if not in_background and not configure(log, BUILD, RELEASE_OPTIONS):
        return Tally(failed=1, note="does not configure")
    tally = reported(log, ["/usr/bin/python3", "tests/lint/lint.py", "-j", JOBS, "--build", BUILD])
    tally.add(reported(log, ["/usr/bin/python3", "tests/lint/lint_test.py"]))
    return tally


def suite_compile(log):
    """That asan, fuzz and tsan would build, for a fraction of the cost of building them."""
    # One small target is linked too, which takes clang's runtime libraries.
    if not build(log, ASAN_BUILD, ["mqtt_topic_fuzz"], ASAN_OPTIONS):
        return Tally(failed=1, note="does not build")
    if not configure(log, TSAN_BUILD, TSAN_OPTIONS):
        return Tally(failed=1, note="does not configure")
    syntax = ["/usr/bin/python3", "tests/lint/syntax.py", "-j", JOBS]
    tally = reported(log, [*syntax, ASAN_BUILD])
    # The rest of the tsan configuration is what the release build compiles with the same compiler.
    tally.add(reported(log, [*syntax, "--containing", "__SANITIZE_THREAD__|DASSERT", TSAN_BUILD]))
    return tally


def suite_unit(log):
    if not build_release(log):
        return Tally(failed=1, note="does not build")
    return none_if_empty(run_programs(log, BUILD, ["tests/unit", "bench"]))


def suite_sim(log):
    if not build_release(log):
        return Tally(failed=1, note="does not build")
    tally = none_if_empty(run_programs(log, BUILD, ["tests/sim"], at_once=int(JOBS)))
    tally.add(simulate(log, ["--layer", "s1", "--shrink"], SIM_SEEDS))
    tally.add(simulate(log, ["--layer", "s2", "--shrink"], SIM_REPLICATED_SEEDS))
    tally.add(simulate(log, ["--layer", "s3", "--seconds", "20"], SIM_WHOLE_SEEDS))
    return tally


def suite_search(log):
    """The wider scopes of the search through every state of small Raft groups."""
    if not build(log, BUILD, ["raft_search_test"], RELEASE_OPTIONS):
        return Tally(failed=1, note="does not build")
    code, text = log.run([os.path.join(BUILD, "bin", "raft_search_test")], SEARCH_SECONDS_MAX,
                         {"QUORATE_SEARCH_WIDE": "1"})
    return catch_tally(text, code)


def simulate(log, layer, seeds):
    """A layer of the simulator: the seeds split over processes, the first of which repeats those
    that once failed. A process is one test."""
    processes = min(seeds, max(2, int(JOBS)))
    commands = []
    for i in range(processes):
        first, end = seeds * i // processes, seeds * (i + 1) // processes
        command = [os.path.join(BUILD, "bin", "quorate-sim"), *layer,
                   "--seed", str(first + 1), "--seeds", str(end - first)]
        if end - first >= SIM_SEEDS_COUNTED:
            command += ["--count", "1"]
        if i == 0:
            command += ["--regressions", "tests/sim/regressions.txt"]
        commands.append(command)
    with concurrent.futures.ThreadPoolExecutor(processes) as pool:
        codes = [code for code, _ in pool.map(log.run, commands)]
    return Tally(passed=codes.count(0), failed=processes - codes.count(0))


def suite_asan(log):
    if not build_asan(log):
        return Tally(failed=1, note="does not build")
    env = {**symbolizer(),
           "LSAN_OPTIONS": f"print_suppressions=0 suppressions={ROOT}/tests/lsan.supp"}
    tally = none_if_empty(run_programs(log, ASAN_BUILD, ["tests/unit", "tests/sim"], env))
    tally.add(system_against(log, ASAN_BUILD, PARSING_SYSTEM, env))
    return tally


def suite_tsan(log):
    folders = [f"tests/unit/{each}" for each in THREADED
               if os.path.exists(f"{ROOT}/tests/unit/{each}/CMakeLists.txt")]
    if not build(log, TSAN_BUILD, ["quorate", "quoratectl", *(f"{each}/all" for each in folders)],
                 TSAN_OPTIONS):
        return Tally(failed=1, note="does not build")
    env = {"TSAN_OPTIONS":
           # gRPC is not instrumented: what it orders by atomics looks unordered.
           "halt_on_error=1 ignore_noninstrumented_modules=1 suppressions="
           + os.path.join(ROOT, "tests/tsan.supp")}
    tally = none_if_empty(run_programs(log, TSAN_BUILD, folders, env))
    tally.add(system_against(log, TSAN_BUILD, THREADED_SYSTEM, env))
    return tally


def suite_system(log):
    if not build_release(log):
        return Tally(failed=1, note="does not build")
    return reported(log, ["/usr/bin/python3", "tests/system/run.py", "--without", "test_cluster"])


def suite_attacks(log):
    """Each attack for a minute, with bounds of latency: so one at a time."""
    if not build_release(log):
        return Tally(failed=1, note="does not build")
    return reported(log, ["/usr/bin/python3", "tests/system/run.py", "-j", "1", "test_hostile"],
                    {"QUORATE_ATTACK_SECONDS": "60"}, ATTACKS_SECONDS_MAX)


# One cluster at a time: each has three servers that expect to be heard within a second.
def suite_cluster(log):
    if not build_release(log):
        return Tally(failed=1, note="does not build")
    return reported(log, ["/usr/bin/python3", "tests/system/run.py", "-j", "1", "test_cluster"])


def suite_cluster_conformance(log):
    if not build_release(log):
        return Tally(failed=1, note="does not build")
    return reported(log, ["/usr/bin/python3", "tests/system/run.py", "-j", "1", "test_conformance"],
                    {"QUORATE_TEST_NODES": "3"})


def suite_quic_conformance(log):
    """Without the tests of the WebSocket binding, which is defined over TCP only."""
    if not build_release(log):
        return Tally(failed=1, note="does not build")
    return reported(log, ["/usr/bin/python3", "tests/system/run.py", "--without", "websocket",
                          "test_conformance"], {"QUORATE_TEST_TRANSPORT": "quic"})


def suite_chaos(log):
    if not build_release(log):
        return Tally(failed=1, note="does not build")
    tally = reported(log, ["/usr/bin/python3", "tests/chaos/selftest.py"])
    tally.add(reported(log, ["/usr/bin/python3", "tests/chaos/run.py"], seconds=CHAOS_SECONDS_MAX))
    return tally


def suite_helm(log):
    if not build(log, BUILD, ["quorate", "quoratectl", "quorate-bench"], RELEASE_OPTIONS):
        return Tally(failed=1, note="does not build")
    if log.run(["bash", "-c", "cd tests/helm && { [ node_modules/.package-lock.json -nt "
                "package-lock.json ] || npm ci --ignore-scripts; }"])[0]:
        return Tally(skipped=1, note="npm ci failed; the types of the Kubernetes API are not here")
    helm = helm_binary(log)
    if helm is None:
        return Tally(skipped=1, note="no helm on PATH, and no micromamba that could bring it")
    return reported(log, ["env", f"HELM={helm}", "/usr/bin/python3", "tests/system/run.py",
                          "--folder", "tests/helm"])


def suite_kubernetes(log):
    """The chart on a real Kubernetes. QUORATE_BIN names programs to use instead of building."""
    if "QUORATE_BIN" not in os.environ and not build(log, BUILD, ["quorate", "quoratectl"],
                                                     RELEASE_OPTIONS):
        return Tally(failed=1, note="does not build")
    tally = reported(log, ["/usr/bin/python3", "tests/helm/scenarios/run.py"],
                     seconds=KUBERNETES_SECONDS_MAX)
    with open(log.path, encoding="utf-8", errors="replace") as text:
        reasons = re.findall(r"^SKIPPED (.*)$", text.read(), re.MULTILINE)
    tally.note = tally.note or "; ".join(reasons)
    return tally


def helm_binary(log):
    """That of the machine, or else conda-forge's, which Debian has none of; None without either."""
    found = shutil.which("helm")
    if found or not shutil.which("micromamba"):
        return found
    tools = os.path.join(BUILD, "tools", HELM_PACKAGE)
    made = os.path.join(tools, "bin", "helm")
    if not os.path.exists(made) and log.run(["micromamba", "create", "-y", "-q", "-p", tools,
                                             "--override-channels", "-c", "conda-forge",
                                             HELM_PACKAGE])[0]:
        return None
    return made


def suite_interop(log):
    if not build_release(log):
        return Tally(failed=1, note="does not build")
    return reported(log, ["/usr/bin/python3", "tests/interop/run.py"])


def fuzz_targets(directory):
    return {each.removesuffix("_fuzz") for each in os.listdir(os.path.join(directory, "bin"))
            if each.endswith("_fuzz")}


def suite_seeds(log):
    """The seeds of each fuzz target through its replay program. A target is one test."""
    if not build_release(log):
        return Tally(failed=1, note="does not build")
    seeded = set(os.listdir(SEEDS))
    unseeded = sorted(fuzz_targets(BUILD) - seeded)
    total = Tally(skipped=len(unseeded), note=f"no seeds: {' '.join(unseeded)}" if unseeded else "")
    for name in sorted(seeded):
        # Through env, so that seeds without a program are a failure in the log.
        code, _ = log.run(["env", os.path.join(BUILD, "bin", f"{name}_fuzz"),
                           os.path.join(SEEDS, name)], 600)
        total.add(Tally(passed=1) if code == 0 else Tally(failed=1))
    return none_if_empty(total)


def suite_fuzz(log):
    if not build_asan(log):
        return Tally(failed=1, note="does not build")
    total = Tally()
    for name in sorted(fuzz_targets(ASAN_BUILD)):
        total.add(fuzz_one(log, os.path.join(ASAN_BUILD, "bin", f"{name}_fuzz"), name))
    return none_if_empty(total)


def fuzz_one(log, program, name):
    """One target for FUZZ_SECONDS. New inputs stay in the build directory; seeds are only read."""
    found = os.path.join(ASAN_BUILD, "corpus", name)
    os.makedirs(found, exist_ok=True)
    command = [program, f"-max_total_time={FUZZ_SECONDS}", "-timeout=10", "-rss_limit_mb=2048",
               "-print_final_stats=1", f"-artifact_prefix={LOGS}/{name}-", found]
    seeds = os.path.join(SEEDS, name)
    if os.path.isdir(seeds):
        command.append(seeds)
    dictionary = os.path.join(ROOT, f"tests/fuzz/{name}.dict")
    if os.path.exists(dictionary):
        command.insert(1, f"-dict={dictionary}")
    code, _ = log.run(command, FUZZ_SECONDS * 10 + 120, symbolizer())
    return Tally(passed=1) if code == 0 else Tally(failed=1)


def suite_clean_root(log):
    code, text = log.run(["bash", "tests/install/clean_root.sh"], CLEAN_ROOT_SECONDS_MAX)
    if code == 77:
        return Tally(skipped=1, note=text.strip().splitlines()[-1] if text.strip() else "")
    return Tally(passed=1) if code == 0 else Tally(failed=1)


SUITES = {
    "style": suite_style,
    "lint": suite_lint,
    "unit": suite_unit,
    "seeds": suite_seeds,
    "sim": suite_sim,
    "search": suite_search,
    "compile": suite_compile,
    "asan": suite_asan,
    "tsan": suite_tsan,
    "system": suite_system,
    "cluster": suite_cluster,
    "cluster-conformance": suite_cluster_conformance,
    "quic-conformance": suite_quic_conformance,
    "attacks": suite_attacks,
    "interop": suite_interop,
    "helm": suite_helm,
    "kubernetes": suite_kubernetes,
    "chaos": suite_chaos,
    "fuzz": suite_fuzz,
    "clean-root": suite_clean_root,
}
# Run by name only: one downloads a distribution, the others take ten minutes and more.
BY_NAME_ONLY = {"attacks", "clean-root", "search"}
# A default run starts these two groups together: the first mostly waits, and the second has no
# test that depends on time.
WAITING = ("cluster", "cluster-conformance", "quic-conformance")
COMPUTING = ("lint", "sim", "compile")
LEFT_OUT = set(os.environ.get("QUORATE_SKIP", "").split())


def run_suite(name):
    started, used = time.monotonic(), processor_seconds()
    log = Log(name)
    tally = SUITES[name](log)
    note = f" ({tally.note})" if tally.note else ""
    where = f", see {os.path.relpath(log.path, ROOT)}" if tally.failed else ""
    took = (f"{time.monotonic() - started:.0f} s, {log.build_seconds:.0f} of them to build, "
            f"{processor_seconds() - used:.0f} of processor")
    print(f"{name}: {tally}{note}, {took}{where}", flush=True)
    return log, tally


def run_together(waiting, computing):
    """Runs the suites `computing` on the processor time that the suites `waiting` leave."""
    def compute():
        os.setpriority(os.PRIO_PROCESS, threading.get_native_id(), 19)  # children inherit it
        return [run_suite(name) for name in computing]

    if not waiting or not build_release(Log(waiting[0])):
        return [run_suite(name) for name in (*computing, *waiting)]
    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        computed = pool.submit(compute)
        return [run_suite(name) for name in waiting] + computed.result()


def run_default(names):
    waiting, computing = ([name for name in kind if name in names] for kind in (WAITING, COMPUTING))
    results = [run_suite(name) for name in names if name not in waiting + computing]
    return results + run_together(waiting, computing)


def main():
    names = sys.argv[1:] or list(SUITES)
    unknown = [name for name in [*names, *sorted(LEFT_OUT)] if name not in SUITES]
    if unknown:
        print(f"unknown suite {unknown[0]}; expected some of: {' '.join(SUITES)}", file=sys.stderr)
        return 2
    total = Tally()
    if sys.argv[1:]:
        results = [run_suite(name) for name in names]
    else:
        for name in (each for each in names if each in BY_NAME_ONLY | LEFT_OUT):
            why = "runs by name only" if name in BY_NAME_ONLY else "left out by QUORATE_SKIP"
            print(f"{name}: {Tally(skipped=1)} ({why}: tests/run.sh {name})", flush=True)
            total.skipped += 1
        results = run_default([name for name in names if name not in BY_NAME_ONLY | LEFT_OUT])
    for _, tally in results:
        total.add(tally)
    for log in (log for log, tally in results if tally.failed):
        print("\n".join([f"{os.path.basename(log.path)}:", *failures(log.path)]), flush=True)
    print(total, flush=True)
    return 1 if total.failed else 0


if __name__ == "__main__":
    sys.exit(main())
