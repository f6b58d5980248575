"""Builds what the chosen tests need, runs them and adds up the results. See tests/run.sh."""

import argparse
import concurrent.futures as futures
import contextlib
import dataclasses
import os
import random
import re
import signal
import subprocess
import sys
import time
from pathlib import Path

import deadline
import plans
import sample
import speed
from builds import ConfigureError, with_builds
from jobs import CORES, HERE, LOCAL_TIMES, LOGS, ROOT, TIMES
from jobs import Cost, Costs, Job, Kind, matches, read_list
from load import LoadMeter
from process import GRACE_SECONDS, Outcome, Process
from report import Report, minutes
from schedule import Schedule
from suites import FIXED_SEED
from tally import Tally

POLL_SECONDS = 0.5
SAMPLE_MINUTES = 45
# For all failed jobs together, so that a run in which everything fails does not take twice as long.
RERUN_SECONDS_MAX = 300
NO_COST = Cost(0, 0)
COMPILER_WARNING = re.compile(r"^\S+:\d+: warning: .*$", re.MULTILINE)


def run(schedule: Schedule, report: Report, logs: Path) -> None:
    processes: dict[futures.Future[Outcome], Process] = {}
    stopped: set[futures.Future[Outcome]] = set()
    load = LoadMeter()
    with futures.ThreadPoolExecutor(max(1, len(schedule.waiting))) as pool:
        try:
            while schedule.waiting or schedule.running:
                free_cores, now = load.free_cores(), time.monotonic()
                if schedule.becomes_crowded(free_cores, now):
                    # Only root could raise the priority of a process that already runs.
                    print("other programs use all processors, so builds and simulations start "
                          "again at the usual priority; the run takes longer", flush=True)
                    stopped = set(processes)
                    for process in processes.values():
                        process.signal(signal.SIGTERM)
                for future, process in processes.items():
                    if schedule.deadline.stops(process.job, now):
                        stopped.add(future)
                        ignored = schedule.deadline.stops(process.job, now - GRACE_SECONDS)
                        process.signal(signal.SIGKILL if ignored else signal.SIGTERM)
                report.not_reached += schedule.expire(now)
                for job in schedule.start(free_cores):
                    process = Process(job, logs, competes=schedule.crowded)
                    processes[pool.submit(process.wait)] = process
                done, _ = futures.wait(processes, POLL_SECONDS, futures.FIRST_COMPLETED)
                for future in done:
                    del processes[future]
                    outcome = future.result()
                    if future in stopped:
                        schedule.put_back(outcome.job)
                        continue
                    report.add(outcome)
                    for job in schedule.finish(outcome.job, not outcome.tally.failed):
                        report.add(Outcome(job, Tally(failed=1), NO_COST, None))
                report.progress(schedule.running, schedule.seconds_left())
        finally:
            for number in (signal.SIGTERM, signal.SIGKILL):
                for process in processes.values():
                    process.signal(number)
                futures.wait(processes, GRACE_SECONDS)


def rerun_alone(outcomes: list[Outcome], logs: Path, until: float) -> dict[str, str]:
    """Labels each failed job that had deadlines and neighbours. It has failed either way."""
    timed = [each for each in outcomes if each.job.kind is Kind.TIMED and each.log]
    labels, left = {}, min(RERUN_SECONDS_MAX, until - time.monotonic())
    for each in timed if len(timed) > 1 else ():
        if each.tally.failed and each.cost.seconds <= left:
            print(f"running {each.job.name} again, alone", flush=True)
            limit = min(each.job.seconds_max, max(0, until - time.monotonic()))
            process = Process(dataclasses.replace(each.job, seconds_max=limit), logs)
            try:
                again = process.wait()
            finally:
                process.signal(signal.SIGTERM)
            left -= again.cost.seconds
            if time.monotonic() < until:
                labels[each.job.name] = "fails alone too" if again.tally.failed else "passes alone"
    return labels


def unlisted_skips(outcomes: list[Outcome], listed: list[str]) -> list[str]:
    """Each as JOB:TEST, the form of skips.txt."""
    names = [f"{each.job.name}:{skip.partition(': ')[0].replace(' ', '_')}"
             for each in outcomes for skip in each.tally.skips]
    return [name for name in names if not matches(name, listed)]


def compiler_warnings(outcomes: list[Outcome]) -> list[str]:
    """-Werror does not see those of an object that a build without it left in the cache."""
    return [line for each in outcomes if each.job.suite == "build" and each.log
            for line in COMPILER_WARNING.findall(each.log.read_text("utf-8", "replace"))]


def record_times(outcomes: list[Outcome], commit: bool) -> None:
    """For this machine and, with `commit`, in times.txt."""
    tests = {each.job.name: each.cost for each in outcomes
             if each.tally.passed and not each.tally.failed}
    local, committed = Costs(LOCAL_TIMES), Costs(TIMES)
    with contextlib.suppress(OSError):  # a home directory may be read-only
        local.record(tests)
    if commit:
        print(f"recording in {TIMES.name}, whose machine takes "
              f"{speed.slowdown(committed.known, local.known):.1f} times as long as this one")
        committed.record(speed.on_reference(tests, committed.known, local.known))


def head_commit() -> str:
    """Empty outside a clone."""
    return subprocess.run(["git", "rev-parse", "HEAD"], cwd=ROOT, capture_output=True, text=True,
                          check=False).stdout.strip()


def announce(title: str, jobs: list[Job], costs: Costs) -> None:
    tests = [job for job in jobs if job.kind is not Kind.BUILD]
    built, cold = (minutes(Schedule(each, costs, CORES).seconds_left()) for each in (tests, jobs))
    print(f"{title}: {len(tests)} jobs on {CORES} cores; this takes about {built}"
          + (f", or up to {cold} if nothing is compiled yet" if cold != built else ""), flush=True)


def run_plan(title: str, plan: plans.Plan, seed: int, options: argparse.Namespace) -> Tally:
    chosen = plans.select(plan, seed)
    if options.minutes:
        # By the committed times, so that a seed draws the same jobs again.
        chosen = sample.draw(chosen, seed, 60 * options.minutes, Costs(TIMES), CORES)
        if not chosen:
            raise plans.UnknownName(f"no job that CI omits matches {' '.join(plan.take)} and fits "
                                    f"into {minutes(60 * options.minutes)}")
    if options.repeat == 1 or options.list:
        return run_jobs(title, chosen, LOGS, options)
    runs = [run_jobs(f"{title}, run {number} of {options.repeat}", chosen, LOGS / f"run-{number}",
                     options) for number in range(1, options.repeat + 1)]
    print(f"{sum(not each.failed for each in runs)} of {options.repeat} runs passed")
    return sum(runs, Tally())


def run_jobs(title: str, chosen: list[Job], logs: Path, options: argparse.Namespace) -> Tally:
    left_out = [job for job in chosen if matches(job.name, os.getenv("QUORATE_SKIP", "").split())]
    for job in chosen:
        if job not in left_out and any(each.name in job.after for each in left_out):
            left_out.append(job)
    jobs = with_builds([job for job in chosen if job not in left_out])
    costs = Costs(TIMES, LOCAL_TIMES)
    announce(title, jobs, costs)
    if options.ci:
        print(f"after minute {deadline.LAST_START_MINUTE}, only the jobs that must finish start: "
              "linters, unit tests and tests of three nodes", flush=True)
    if options.list:
        print(*(f"  {job.name}" for job in jobs), sep="\n")
        return Tally()
    report = Report(jobs + left_out, options.started if options.ci else None)
    for job in left_out:
        report.add(Outcome(job, Tally(skips=("all: left out by QUORATE_SKIP",)), NO_COST, None))
    due = (deadline.for_ci(jobs, head_commit(), options.started) if options.ci
           else deadline.Deadline())
    schedule = Schedule(jobs, costs, CORES, due)
    run(schedule, report, logs)
    report.close(rerun_alone(report.outcomes, logs / "alone", due.stop),
                 "tests/run.sh --ci" if options.ci else "tests/run.sh")
    total = sum((each.tally for each in report.outcomes), Tally())
    if options.strict:
        for name in unlisted_skips(report.outcomes, list(read_list(HERE / "skips.txt"))):
            print(f"FAILED: {name} was skipped, and tests/runner/skips.txt does not list it")
            total += Tally(failed=1)
        if warnings := compiler_warnings(report.outcomes):
            print("FAILED: the compiler printed warnings:", *warnings, sep="\n    ")
            total += Tally(failed=1)
    # Times from a crowded machine would make later runs start too many jobs at once.
    if not schedule.crowded:
        record_times(report.outcomes, options.record_times)
    elif options.record_times:
        print("FAILED: no times were recorded, because other programs used all processors")
        total += Tally(failed=1)
    return total


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="tests/run.sh", add_help=False)
    for flag in ("--list", "--strict", "--ci", "--record-times"):
        parser.add_argument(flag, action="store_true")
    parser.add_argument("--seed", type=int, default=os.environ.get("QUORATE_SEED"))
    parser.add_argument("--repeat", type=int, default=1)
    parser.add_argument("--minutes", type=int)
    parser.add_argument("--elapsed", type=int, default=0)  # the seconds that run.sh has used
    parser.add_argument("names", nargs="*")
    options = parser.parse_intermixed_args()
    options.started = time.monotonic() - options.elapsed
    for flag, value in ("--repeat", options.repeat), ("--minutes", options.minutes):
        if value is not None and value < 1:
            parser.error(f"{flag} is {value}; expected 1 or more")
    if options.names[:1] == ["sample"]:
        options.minutes = options.minutes or SAMPLE_MINUTES
    elif options.minutes:
        parser.error("--minutes applies only to tests/run.sh sample")
    if options.seed is not None and not 0 <= options.seed < 2 ** 32:
        parser.error(f"the seed is {options.seed}; expected 0 to {2 ** 32 - 1}")
    if options.ci and options.names[:1] in (["all"], ["sample"]):
        parser.error(f"--ci does not apply to tests/run.sh {options.names[0]}")
    for part in options.names[1:] if options.names[:1] == ["all"] else ():
        if part not in plans.PARTS:
            parser.error(f"{part} is not a part of all; the parts are {' '.join(plans.PARTS)}")
    return options


def main() -> int:
    options = parse_arguments()
    if options.list:  # ends quietly when its reader does, as in `--list | head`
        signal.signal(signal.SIGPIPE, signal.SIG_DFL)
    # In unit tests the variable means "only this seed", so each job gets the seed in its own way.
    os.environ.pop("QUORATE_SEED", None)
    names, seed = options.names, FIXED_SEED if options.seed is None else options.seed
    if names[:1] in (["all"], ["sample"]):
        if options.seed is None:
            seed = random.SystemRandom().randrange(FIXED_SEED + 1, 10 ** 6)
        print(f"the seed is {seed}; --seed {seed} repeats this run", flush=True)
    if names[:1] == ["all"]:
        chosen = {f"all {name}": plans.PARTS[name] for name in names[1:] or plans.PARTS}
    elif names[:1] == ["sample"]:
        chosen = {"sample": plans.Plan(tuple(names[1:] or ["*"]), beyond_ci=True)}
    elif options.ci and len(names) == 1 and names[0] in plans.CI_PARTS:
        chosen = {f"CI, {names[0]}": plans.CI_PARTS[names[0]]}
    elif names:
        chosen = {"tests": plans.Plan(tuple(names), for_ci=options.ci)}
    else:
        chosen = {"CI": plans.CI} if options.ci else {"tests": plans.QUICK}
    for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
        signal.signal(number, lambda received, _frame: sys.exit(128 + received))
    total = Tally()
    for title, plan in chosen.items():
        try:
            total += run_plan(title, plan, seed, options)
        except plans.UnknownName as error:
            print(error, file=sys.stderr)
            return 2
        except ConfigureError as error:
            print(error)
            total += Tally(failed=1)
    if not options.list:
        print(total, flush=True)
    return 1 if total.failed else 0


if __name__ == "__main__":
    sys.exit(main())
