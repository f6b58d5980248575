#!/usr/bin/python3
"""Tests of the runner: what it counts, what it starts together, and that no job is forgotten."""

import argparse
import contextlib
import io
import os
import re
import select
import sys
import tempfile
import time
import unittest
from pathlib import Path
from unittest import mock

import builds
import cases
import deadline
import load
import main as runner
import plans
import sample
import schedule
import speed
import suites
import tally
from jobs import HERE, ROOT, Cost, Costs, Job, Kind, matches, read_list
from process import Outcome, Process
from report import Report
from schedule import Schedule
from tally import Tally

PART_SECONDS_MAX = 30 * 60
BUILDS = ("build", "*/build-*")


def shell(name, script, **fields):
    return Job(name, ("sh", "-c", script), **{"read": tally.from_exit_code, **fields})


def kind_of(name):
    if matches(name, ["accounting", "chaos", "kubernetes", "attacks", "release"]):
        return Kind.ALONE
    batch = ["*sim", "*seeds", "search", "mutants", "fuzz", "lint", "compile"]
    return Kind.BATCH if matches(name, batch) else Kind.TIMED


class WithFolder(unittest.TestCase):
    def setUp(self):
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory()))

    def costs(self, text=""):
        (self.folder / "times.txt").write_text(text)
        return Costs(self.folder / "times.txt")


class Counting(unittest.TestCase):
    def test_an_exit_code_overrules_a_closing_line_without_failures(self):
        self.assertEqual(tally.from_closing_line(1, "3 passed, 0 failed, 0 skipped\n"), Tally(3, 1))

    def test_a_program_that_ran_nothing_or_gave_no_result_has_failed(self):
        self.assertEqual(tally.from_closing_line(0, "0 passed, 0 failed, 0 skipped\n").failed, 1)
        for read in (tally.from_closing_line, tally.from_unittest, tally.from_catch):
            self.assertEqual(read(0, "No tests ran\n").failed, 1)

    def test_the_exit_code_of_a_crash_in_libfuzzer_is_no_skip(self):
        self.assertEqual(tally.from_exit_code(77, ""), Tally(failed=1))

    def test_catch_counts_cases(self):
        self.assertEqual(tally.from_catch(0, "All tests passed (9 assertions in 4 test cases)\n"),
                         Tally(4))
        self.assertEqual(tally.from_catch(2, "test cases: 5 | 3 passed | 2 failed\n"), Tally(3, 2))

    def test_every_form_of_skip_is_unlisted_until_its_own_line_lists_it(self):
        read = [tally.from_unittest(0, 'SKIPPED f.C.t: slow\nRESULT {"passed": 1, "failed": 0, '
                                       '"skipped": 1}\n'),
                tally.from_closing_line(0, "0 passed, 0 failed, 1 skipped\n"),
                tally.from_catch(0, "  skipped: no IPv6\nAll tests passed (1 assertion in 1 test "
                                    "case)\n"),
                tally.from_exit_code_or_skip(77, "needs root\n")]
        outcomes = [Outcome(shell(f"s/{n}", ""), each, Cost(0, 0), None)
                    for n, each in enumerate(read)]
        self.assertEqual(runner.unlisted_skips(outcomes, ["s/0:f.C.other"]),
                         ["s/0:f.C.t", "s/1:unnamed", "s/2:case", "s/3:all"])
        self.assertEqual(runner.unlisted_skips(outcomes[:1], ["s/0:f.C.t"]), [])


class Processes(WithFolder):
    def test_a_job_that_takes_too_long_fails_and_its_children_end(self):
        fifo = self.folder / "held"
        os.mkfifo(fifo)
        job = shell("s/late", f"(echo up; exec tail -f /dev/null) > {fifo} & wait", seconds_max=0.1)
        process = Process(job, self.folder)
        with fifo.open("rb", buffering=0) as held:
            self.assertEqual(held.readline(), b"up\n")
            outcome = process.wait()
            self.assertTrue(select.select([held], [], [], 30)[0], "the child still runs")
        self.assertEqual(outcome.tally.failed, 1)
        self.assertIn("took more than 0.1 s", outcome.log.read_text())

    def test_the_first_line_of_a_sanitizer_report_fails_a_job_that_exits_with_0(self):
        script = 'eval "$ASAN_OPTIONS"; echo "==7==ERROR: AddressSanitizer: SEGV" > "$log_path.7"'
        outcome = Process(shell("s/a", script, env={"ASAN_OPTIONS": ""}), self.folder).wait()
        self.assertEqual(outcome.tally.failed, 1)
        self.assertEqual(Process(shell("s/a", "true"), self.folder).wait().tally, Tally(1))

    def test_a_warning_that_the_compiler_cache_repeats_is_found(self):
        warning = "a.cpp:1:5: warning: unused variable [-Wunused-variable]"
        script = f"echo 'ninja: warning: premature end of file'; echo '{warning}' >&2"
        outcomes = [Process(shell(name, script), self.folder).wait() for name in ("build/x", "s/a")]
        self.assertEqual(runner.compiler_warnings(outcomes), [warning])

    def test_a_failed_build_fails_what_needs_it_and_the_rest_runs(self):
        jobs = [shell("build/x", "exit 1", kind=Kind.BUILD, read=tally.from_build),
                shell("s/direct", "true", after=("build/x",)),
                shell("s/indirect", "true", after=("s/direct",)),
                shell("s/free", "true"), Job("s/missing", ("no-such-program",))]
        report = Report(jobs)
        with contextlib.redirect_stdout(io.StringIO()):
            runner.run(Schedule(jobs, self.costs(), 2), report, self.folder)
        self.assertEqual({each.job.name: each.tally.failed for each in report.outcomes},
                         {"build/x": 1, "s/direct": 1, "s/indirect": 1, "s/free": 0,
                          "s/missing": 1})

    def test_a_starved_build_starts_again_at_the_usual_priority_and_counts_once(self):
        script = "chrt -p $$ | grep IDLE && exec tail -f /dev/null; true"
        jobs = [shell("build/x", script, kind=Kind.BUILD), shell("s/a", "true", after=("build/x",))]
        report, printed = Report(jobs), io.StringIO()
        with (mock.patch.object(load.LoadMeter, "free_cores", return_value=0),
              mock.patch.object(schedule, "STARVED_SECONDS", 0),
              contextlib.redirect_stdout(printed)):
            runner.run(Schedule(jobs, self.costs(), 2), report, self.folder)
        self.assertEqual([each.tally for each in report.outcomes], [Tally(1), Tally(1)])
        self.assertEqual(printed.getvalue().count("other programs use all processors"), 1)

    def test_the_summary_repeats_the_cause_of_a_failure_with_a_long_traceback(self):
        script = ("echo 'ERROR: test_a'; for n in $(seq 20); do echo '  File \"a.py\"'; done; "
                  "echo 'lib.client.Closed: by the server'; exit 1")
        jobs = [shell("s/a", script)]
        report, printed = Report(jobs), io.StringIO()
        with contextlib.redirect_stdout(printed):
            runner.run(Schedule(jobs, self.costs(), 2), report, self.folder)
            report.close({})
        self.assertIn("what failed:\n  s/a\n    ERROR: test_a\n    lib.client.Closed: by the",
                      printed.getvalue())


class Runs(WithFolder):
    def run_jobs(self, *jobs, repeat=1, logs=".", elapsed=None):
        """With `elapsed`, as a CI that began so many seconds ago."""
        options = argparse.Namespace(minutes=None, repeat=repeat, list=False, strict=False,
                                     record_times=False, ci=elapsed is not None,
                                     started=time.monotonic() - (elapsed or 0))
        printed = io.StringIO()
        with (mock.patch.multiple(runner, LOGS=self.folder / logs,
                                  LOCAL_TIMES=self.folder / "times.txt"),
              mock.patch.object(plans, "select", return_value=list(jobs)),
              contextlib.redirect_stdout(printed)):
            return runner.run_plan("tests", plans.QUICK, 1, options), printed.getvalue()


class Repeats(Runs):
    def failing_once(self):
        return shell("s/flaky", f"! mkdir -v {self.folder}/once")

    def test_one_failure_in_three_runs_fails_and_keeps_its_log(self):
        total, printed = self.run_jobs(self.failing_once(), repeat=3)
        self.assertEqual(total, Tally(2, 1))
        self.assertIn("2 of 3 runs passed", printed)
        self.assertEqual(len(list(self.folder.glob("run-*/s/flaky.log"))), 3)

    def test_a_run_that_leaves_out_every_job_needs_no_folder_for_logs(self):
        with mock.patch.dict(os.environ, QUORATE_SKIP="s"):
            self.assertEqual(self.run_jobs(shell("s/a", "false"), logs="new")[0].failed, 0)

    def test_a_job_that_passes_alone_is_labelled_and_still_fails(self):
        total, printed = self.run_jobs(self.failing_once(), shell("s/broken", "false"),
                                       shell("s/sound", "true"))
        self.assertEqual(total, Tally(1, 2))
        self.assertIn("s/flaky (passes alone)", printed)
        self.assertIn("s/broken (fails alone too)", printed)
        self.assertEqual(list(read_list(self.folder / "times.txt")), ["s/sound"])


class Deadlines(Runs):
    def test_after_minute_78_only_what_must_finish_runs_and_the_rest_is_listed(self):
        jobs = [shell("build/x", "true", kind=Kind.BUILD), shell("lint/a", "true", kind=Kind.BATCH),
                shell("cluster/a", "true", after=("build/x",)), shell("system/a", "false"),
                shell("sim/a", "false", kind=Kind.BATCH)]
        total, printed = self.run_jobs(*jobs, elapsed=85 * 60)
        self.assertEqual(total, Tally(3))
        self.assertRegex(printed, r"2 jobs were not reached.*: tests/run.sh --ci sim/a system/a\n")
        self.assertRegex(printed, r"done in 85.\d minutes, of which builds and linters took 0.0 ")
        self.assertEqual(self.run_jobs(*jobs, elapsed=70 * 60)[0], Tally(3, 2))

    def test_a_sanitized_build_and_its_tests_need_not_finish(self):
        jobs = [shell("build/asan-x", "true", kind=Kind.BUILD), shell("cluster/a", "true"),
                shell("asan/cluster/a", "true", after=("build/asan-x",))]
        total, printed = self.run_jobs(*jobs, elapsed=85 * 60)
        self.assertEqual(total, Tally(1))
        self.assertRegex(printed, r"2 jobs were not reached.* --ci asan/cluster/a build/asan-x\n")
        self.assertEqual(self.run_jobs(*jobs, elapsed=70 * 60)[0], Tally(3))

    def test_a_job_that_still_runs_at_the_end_is_stopped_even_if_it_ignores_that(self):
        up, fifo = self.folder / "up", self.folder / "fifo"
        os.mkfifo(fifo)
        jobs = [shell("system/a", f"trap '' TERM; touch {up}; exec tail -f /dev/null"),
                shell("cluster/a", f"cat {fifo}")]
        ticks = iter(range(100 * 60, 200 * 60, 4))
        clock = mock.Mock(monotonic=lambda: next(ticks) if up.exists() else 0)
        report, put_back = Report(jobs), Schedule.put_back

        def let_the_other_end(plan, job):
            fifo.write_text("end")
            put_back(plan, job)
        with (mock.patch.object(runner, "time", clock),
              mock.patch.object(load.LoadMeter, "free_cores", return_value=2),
              mock.patch.object(Schedule, "put_back", let_the_other_end),
              contextlib.redirect_stdout(io.StringIO())):
            runner.run(Schedule(jobs, self.costs(), 2, deadline.for_ci(jobs, "", 0)), report,
                       self.folder)
        self.assertEqual(report.not_reached, jobs[:1])
        self.assertEqual([(each.job, each.tally) for each in report.outcomes],
                         [(jobs[1], Tally(1))])

    def test_a_failed_job_is_not_run_again_after_the_deadline(self):
        total, printed = self.run_jobs(shell("cluster/a", "false"), shell("cluster/b", "true"),
                                       elapsed=80 * 60)
        self.assertEqual(total, Tally(1, 1))
        self.assertNotIn("again", printed)
        self.assertIn("to repeat what failed: tests/run.sh --ci cluster/a\n", printed)


class Order(WithFolder):
    def turns(self, jobs, times="", commit=""):
        """The jobs that start together, when those before have all ended."""
        plan, turns = Schedule(jobs, self.costs(times), 2, deadline.for_ci(jobs, commit, 0)), []
        while plan.waiting:
            turns.append([job.name for job in plan.start()])
            self.assertTrue(turns[-1], "no job can start")
            for job in list(plan.running):
                plan.finish(job, True)
        return turns

    def test_the_rest_takes_no_time_from_builds_and_linters(self):
        jobs = [shell("system/a", ""), shell("sim/a", "", kind=Kind.BATCH), shell("cluster/a", ""),
                shell("lint/a", "", kind=Kind.BATCH), shell("build/x", "", kind=Kind.BUILD)]
        self.assertEqual(self.turns(jobs),
                         [["build/x", "cluster/a"], ["lint/a"], ["system/a", "sim/a"]])

    def test_only_idle_work_overtakes_a_test_of_three_nodes(self):
        jobs = [shell(name, "") for name in ("system/a", "cluster/a", "cluster/b")]
        self.assertEqual(self.turns([*jobs, shell("sim/a", "", kind=Kind.BATCH)],
                                    "cluster/a 30 30\ncluster/b 20 20\nsystem/a 90 1"),
                         [["cluster/a", "sim/a"], ["cluster/b", "system/a"]])

    def test_a_job_that_others_need_does_not_wait_behind_them(self):
        jobs = [shell("helm/tools", ""), shell("helm/a", "", after=("helm/tools",))]
        with mock.patch.object(deadline, "ROUND_JOBS", 1):
            for commit in "abcdef":
                self.assertEqual(self.turns(jobs, commit=commit), [["helm/tools"], ["helm/a"]])

    def test_the_commit_decides_the_order_and_each_job_is_first_and_last_for_some(self):
        jobs = [shell("system/exclusive", "", kind=Kind.EXCLUSIVE), shell("system/heavy", ""),
                *(shell(f"{suite}/{name}", "") for suite in ("system", "sim") for name in "ab")]

        def order(commit):
            return sum(self.turns(jobs, "system/heavy 10 20", str(commit)), [])
        with mock.patch.object(deadline, "ROUND_JOBS", 1):
            self.assertEqual(order(7), order(7))
            for place in 0, -1:
                self.assertEqual({order(commit)[place] for commit in range(100)},
                                 {job.name for job in jobs})


class Samples(WithFolder):
    JOBS = [shell("old/build", "", kind=Kind.BUILD), shell("old/run", "", after=("old/build",)),
            *(shell(f"{each.name}/{number}", "", configuration=each) for number in range(10)
              for each in (builds.RELEASE, builds.ASAN, builds.TSAN, builds.FUZZ))]

    def draw(self, seed):
        """Each job takes a minute, and the whole machine."""
        costs = self.costs("".join(f"{job.name} 60 120\n" for job in self.JOBS))
        return [job.name for job in sample.draw(self.JOBS, seed, 6.5 * 60, costs, 2)]

    def test_the_seed_decides_and_every_job_has_its_turn(self):
        self.assertEqual(self.draw(7), self.draw(7))
        self.assertEqual({name for seed in range(150) for name in self.draw(seed)},
                         {job.name for job in self.JOBS})

    def test_a_sample_fills_its_time_and_needs_one_further_build(self):
        for seed in range(20):
            drawn = self.draw(seed)
            self.assertEqual(len(set(drawn) - {"old/build"}), 6)
            self.assertEqual(len({name.split("/")[0] for name in drawn} - {"release", "asan"}), 1)
            self.assertEqual("old/build" in drawn, "old/run" in drawn)

    def test_a_sample_draws_from_what_ci_omits(self):
        names = ["unit/raft", "chaos/kill", "asan/seeds/raft", "tsan/unit/raft", "sim/s1/2"]
        self.assertEqual(list(filter(plans.Plan(("*",), beyond_ci=True).has, names)), names[3:])


class CatchCases(unittest.TestCase):
    FILES = [*ROOT.glob("tests/unit/**/*.cpp"), *ROOT.glob("tests/sim/**/*.cpp")]

    def selected(self, **options):
        return {file for each in cases.by_folder((("p", file) for file in self.FILES), **options)
                for file in each.files}

    def test_every_test_file_is_in_a_job(self):
        self.assertEqual(self.selected(), {f for f in self.FILES if f.stem.endswith("_test")})

    def test_every_test_file_that_sets_a_mutant_is_in_a_job_of_mutants(self):
        setting = {file for file in self.selected() if "_mutant = " in file.read_text()}
        self.assertTrue(setting)
        self.assertLessEqual(setting, self.selected(only_mutants=True))


class Scheduling(WithFolder):
    def started(self, times, *jobs):
        self.schedule = Schedule([shell(name, "", kind=kind) for name, kind in jobs],
                                 self.costs(times), 2)
        return [job.name for job in self.schedule.start()]

    def test_jobs_that_wait_overlap_and_jobs_that_compute_do_not(self):
        jobs = [(name, Kind.TIMED) for name in "abc"]
        self.assertEqual(self.started("a 10 1\nb 30 3\nc 20 2", *jobs), ["b", "c", "a"])
        self.assertEqual(self.started("a 10 10\nb 30 30\nc 20 20", *jobs), ["b"])

    def test_fewer_jobs_overlap_under_a_sanitizer_that_they_were_not_measured_with(self):
        jobs = [(f"tsan/{name}", Kind.TIMED) for name in "abc"]
        self.assertEqual(self.started("a 10 2\nb 30 6\nc 20 4", *jobs), ["tsan/b", "tsan/c"])

    def test_a_busy_machine_gets_one_job_with_deadlines_and_more_when_it_has_room(self):
        busy = Schedule([shell(name, "") for name in "abc"], self.costs(), 2)
        self.assertEqual([len(busy.start(free)) for free in (0, 0.4, 0.6, 2)], [1, 0, 1, 1])

    def test_only_a_lasting_load_of_other_programs_makes_the_schedule_crowded(self):
        self.started("", ("timed", Kind.TIMED), ("build", Kind.BUILD))
        self.assertFalse(any(self.schedule.becomes_crowded(0, now) for now in (0, 100)))
        self.schedule.finish(self.schedule.running[1], True)
        readings = {101: 0, 109: 0, 110: 1, 111: 0, 120: 0, 121: 0, 140: 0}
        self.assertEqual([now for now, free in readings.items()
                          if self.schedule.becomes_crowded(free, now)], [121])

    def test_a_load_that_begins_during_the_run_is_judged_before_the_next_job_with_deadlines(self):
        self.started("a 9 9\nb 8 8", ("a", Kind.TIMED), ("b", Kind.TIMED), ("batch", Kind.BATCH))
        self.schedule.finish(next(job for job in self.schedule.running if job.name == "a"), True)
        self.assertEqual(self.schedule.start(0), [])
        self.assertEqual([self.schedule.becomes_crowded(0, now) for now in (0, 10)], [False, True])

    def test_in_a_crowded_schedule_builds_and_a_few_jobs_with_deadlines_take_turns(self):
        jobs = [shell("build", "", kind=Kind.BUILD), shell("batch", "", kind=Kind.BATCH),
                *(shell(name, "") for name in "abcd")]
        crowded = Schedule(jobs, self.costs("a 40 4\nb 30 3\nc 20 2\nd 10 1\nbatch 1 1"), 2)
        crowded.crowded = True
        turns = []
        while crowded.waiting:
            turns.append([job.name for job in crowded.start(0)])
            for job in list(crowded.running):
                crowded.finish(job, True)
        self.assertEqual(turns, [["build"], ["a", "b", "c"], ["d"], ["batch"]])

    def test_the_load_leaves_out_idle_work_and_other_processors(self):
        stat = "cpu 9 9 9 9 9 9 9 9\ncpu0 100 700 50 900 30 0 25 25\ncpu1 9 9 9 9 9 9 9 9\n"
        self.assertEqual(load.busy_seconds(stat, {0}), 200 / os.sysconf("SC_CLK_TCK"))

    def test_only_idle_work_runs_beside_an_exclusive_job(self):
        self.assertEqual(self.started("", ("timed", Kind.TIMED), ("batch", Kind.BATCH),
                                      ("exclusive", Kind.EXCLUSIVE)), ["exclusive", "batch"])

    def test_builds_run_one_at_a_time_and_before_other_idle_work(self):
        self.assertEqual(self.started("", ("batch", Kind.BATCH), ("one", Kind.BUILD),
                                      ("two", Kind.BUILD)), ["one"])

    def test_a_job_that_must_be_alone_waits_for_all_others(self):
        self.assertEqual(self.started("", ("alone", Kind.ALONE), ("batch", Kind.BATCH)), ["batch"])
        self.schedule.finish(self.schedule.running[0], True)
        self.assertEqual([job.name for job in self.schedule.start()], ["alone"])


class Builds(unittest.TestCase):
    def test_ci_takes_quoratectl_from_the_release_build_and_all_from_the_sanitized_one(self):
        def built(for_ci):
            with (mock.patch.object(builds, "configure"),
                  mock.patch.object(suites, "test_sources", return_value=[])):
                chosen = plans.Plan(("asan/system/test_access",), for_ci=for_ci)
                return {job.name: job.command[5:] for job in builds.with_builds(
                    plans.select(chosen, 1)) if job.suite == "build"}
        self.assertEqual(built(True), {"build/release-programs": ("quoratectl",),
                                       "build/asan-programs": ("quorate", "quorate-volatile")})
        self.assertEqual(built(False), {"build/asan-programs": builds.PROGRAMS})

    def test_no_job_that_must_finish_waits_for_a_build_that_need_not(self):
        unit, simulation = (
            Job(name, (), configuration=builds.RELEASE, targets=(target,))
            for name, target in (("unit/a", "a_test"), ("sim/a", "quorate-sim")))
        with mock.patch.object(builds, "configure"):
            jobs = builds.with_builds([unit, simulation, *suites.Suites(1).system(),
                                       *suites.Suites(1).cluster(), *suites.Suites(1).lint()])
        rounds = deadline.for_ci(jobs, "", 0).rounds
        self.assertIn("build/release-extras", rounds)
        self.assertEqual([job.name for job in jobs if job.name not in rounds and
                          ("quorate-sim" in job.command or rounds.keys() & job.after)], [])

    def test_only_the_tests_of_benchmarks_build_the_benchmarks(self):
        for job in suites.Suites(1).system():
            self.assertEqual("bench_programs" in job.targets, "/test_bench_" in job.name, job.name)


class Speed(unittest.TestCase):
    REFERENCE = {f"system/{number}": Cost(60, 12) for number in range(10)}

    def test_a_fast_machine_records_the_times_of_the_slow_one_and_a_grown_job_shows(self):
        local = dict.fromkeys(self.REFERENCE, Cost(57, 6))
        local |= {"system/0": Cost(70, 30), "build/x": Cost(50, 100)}
        found = speed.on_reference(local, self.REFERENCE, local)
        self.assertEqual([found[name] for name in ("system/1", "system/0", "build/x")],
                         [Cost(60, 12), Cost(85, 60), Cost(100, 200)])

    def test_times_stay_as_they_are_if_too_few_jobs_can_be_compared(self):
        local = {"system/0": Cost(70, 30)}
        self.assertEqual(speed.on_reference(local, self.REFERENCE, local), local)


class Plans(unittest.TestCase):
    """On the names in times.txt and on the files, because listing all jobs takes three builds."""

    def setUp(self):
        self.names = {name for name in read_list(HERE / "times.txt") if not matches(name, BUILDS)}

    def test_each_job_of_each_suite_is_in_one_part_of_all(self):
        new = {f"{suite}/new" for suite in suites.SUITES if suite not in ("asan", "kubernetes")}
        sanitized = {f"{prefix}/{name}" for prefix in ("asan", "tsan") for name in self.names
                     if matches(name, "unit sim seeds system cluster* quic-* interop".split())}
        for name in self.names | new | sanitized:
            self.assertEqual(sum(part.has(name) for part in plans.PARTS.values()), 1, name)

    def test_no_part_takes_more_than_30_minutes_on_two_cores(self):
        costs = Costs(HERE / "times.txt")
        for title, part in plans.PARTS.items():
            jobs = [shell(name, "", kind=kind_of(name)) for name in self.names
                    if part.has(name) and not matches(name, ["clean-root"])]
            self.assertLess(Schedule(jobs, costs, 2).seconds_left(), PART_SECONDS_MAX, title)

    def test_the_two_parts_of_ci_share_no_job_and_omit_none(self):
        for name in self.names:
            self.assertEqual(sum(part.has(name) for part in plans.CI_PARTS.values()),
                             plans.CI.has(name), name)

    def test_ci_runs_every_system_test_and_those_of_three_nodes_must_finish(self):
        """A file that loses a test under ASan must run against the release build too."""
        partial = [re.split("[.:]", entry)[0] for listing in ("sanitizer_exclusions", "skips")
                   for entry in read_list(HERE / f"{listing}.txt") if re.match(".san/", entry)]
        jobs = [*suites.Suites(1).system(), *suites.Suites(1).cluster(), shell("system/new", "")]
        rounds = deadline.for_ci(jobs, "", 0).rounds
        for job in jobs:
            sanitized = f"asan/{job.name}"
            self.assertTrue(plans.CI.has(job.name) or
                            (plans.CI.has(sanitized) and not matches(sanitized, partial)), job.name)
            self.assertTrue(job.suite == "system" or job.name not in rounds, job.name)
        self.assertEqual([f"system/{name}" in rounds for name in ("new", "test_backup")],
                         [True, False])

    def test_each_excuse_names_only_jobs_that_ci_runs(self):
        for name, excuse in read_list(HERE / "all_only.txt").items():
            for job in re.findall(r"\w+/[\w/]+", excuse):
                self.assertTrue(plans.CI.has(job) and any(matches(each, [job])
                                                          for each in self.names), f"{name}: {job}")

    def test_ci_runs_what_the_quick_command_leaves_out_and_nothing_twice(self):
        for name in self.names:
            if matches(name, plans.ALL_ONLY):
                self.assertFalse(plans.QUICK.has(name) or plans.CI.has(name), name)
            elif matches(name, plans.QUICK_SUITES) and not matches(name, plans.MORE_SEEDS):
                runs = [plans.CI.has(name), plans.CI.has(f"asan/{name}")]
                twice = runs[1] and matches(name, read_list(HERE / "ci_twice.txt"))
                self.assertEqual(sum(runs), 1 + twice, name)

    def test_the_lists_name_python_files_that_exist(self):
        for listing in ("all_only", "ci_only", "ci_sanitized", "ci_twice", "exclusive",
                        "sanitizer_exclusions"):
            for entry in read_list(HERE / f"{listing}.txt"):
                name = entry.rpartition("/")[2].partition(".")[0]
                if name.startswith("test_"):
                    self.assertTrue(list(ROOT.glob(f"tests/*/{name}.py")), entry)

    def test_a_new_seed_changes_the_simulations_except_the_counted_range(self):
        def commands(seed):
            return {job.name: job.command for job in suites.simulations(seed)}
        fixed, other = commands(suites.FIXED_SEED), commands(5)
        self.assertEqual(fixed, commands(suites.FIXED_SEED))
        self.assertEqual({name for name in fixed if fixed[name] == other[name]},
                         {name for name in fixed if "--count" in fixed[name]}
                         | {f"sim/regressions/{layer}" for layer in suites.SIMULATIONS})


def main():
    result = unittest.main(exit=False).result
    failed = len(result.failures) + len(result.errors)
    print(f"{result.testsRun - failed} passed, {failed} failed, 0 skipped")
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())
