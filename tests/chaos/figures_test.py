#!/usr/bin/python3
"""The judge on forged histories of faults: minorities, gaps, the rate, the end."""

import unittest

from forged_test import Forged, Forger, check, reading


class Figures(Forged):
    def cut(self, minority=(), **details):
        self.forger.note("fault", "begin", name="cut", nodes=[1], hit=[0], minority=list(minority),
                         **details)
        self.forger.now += 10

    def heal(self, **details):
        self.forger.note("fault", "end", **details)
        self.forger.note("fault", "recovered")

    def test_success_in_a_minority_is_found_and_in_the_majority_is_not(self):
        for node, count in ((1, 1), (2, 0)):
            self.forger = forger = Forger()
            forger.connect("gap0", node=node)
            self.cut(minority=[1])
            forger.publish("gap0", "gap0 1")
            self.heal()
            problems = [each for each in forger.problems() if each.startswith("M10")]
            self.assertEqual(bool(problems), bool(count), problems)

    def test_two_nodes_may_grant_a_route_only_in_a_shard_whose_quorum_they_hold(self):
        for route, held, count in (("b/gate0/7", [6], 0), ("b/gate0/7", [0, 3], 1),
                                   ("b/gate0/#", list(range(8)), 1)):
            self.forger = forger = Forger()
            forger.connect("gap0", node=1)
            self.cut(minority=[1, 2], held=held, shards=8)
            forger.subscribe("gap0", route)
            self.heal()
            problems = [each for each in forger.problems() if each.startswith("M10")]
            self.assertEqual(len(problems), count, problems)

    def test_ready_in_a_minority_is_found(self):
        self.forger.connect("gap0", node=2)
        self.cut(minority=[1])
        self.forger.publish("gap0", "gap0 1")
        self.heal(ready_in_minority=[1])
        problems = self.forger.problems()
        self.assertEqual(len([each for each in problems if "M10: ready" in each]), 1, problems)

    def test_a_gap_is_measured_where_the_fault_hit_and_where_it_did_not(self):
        self.forger.connect("gap0")
        self.forger.connect("gap1")
        self.cut()
        for n in range(12):
            self.forger.publish("gap1", f"gap1 {n}")
        self.forger.publish("gap0", "gap0 1")
        self.heal()
        problems, figures = check.judge(reading.Run(self.forger.lines))
        self.assertEqual(figures["hit"], 36.0)
        self.assertEqual(figures["spared"], 12.0)
        self.assertEqual(len([each for each in problems if each.startswith("gap")]), 2, problems)

    def waited(self, strict, **seconds):
        """Which kinds of gaps are too long when each probe once waits so long on a busy machine.
        That is after the nodes are back, and before the load ends."""
        forger = self.forger = Forger(step=0.0)
        forger.note("fault", "begin", name="kill", nodes=[1], hit=[0],
                    promised={"hit": 3.0, "spared": 0.2})
        forger.note("fault", "end")
        forger.note("fault", "recovered", pressure=0.9)
        for probe, gap in seconds.items():
            forger.connect(probe)
            for tenth in range(round(10 * gap), 100):
                forger.now = tenth / 10
                forger.publish(probe, f"{probe} {tenth}")
        forger.note("load", "drain")
        return [each.split(": ")[1] for each in forger.problems(strict)]

    def test_a_strict_run_is_held_to_the_promise_however_busy_the_machine_was(self):
        self.assertEqual(self.waited(True, gap0=2.9, gap1=0.1), [])
        self.assertEqual(self.waited(True, gap0=3.1, gap1=0.3), ["hit", "spared"])
        self.assertEqual(self.waited(False, gap0=3.1, gap1=0.3), [])

    def test_a_spared_shard_does_not_pass_for_hit_because_its_gap_is_the_longest(self):
        self.assertEqual(self.waited(True, gap0=0.1, gap1=2.0), ["spared"])

    def test_a_probe_that_was_never_answered_has_a_gap(self):
        self.assertEqual(self.waited(True, gap0=0.1, gap1=10.0), ["spared"])

    def test_the_wait_for_a_session_in_memory_is_a_figure_of_its_own(self):
        self.assertEqual(self.waited(True, gap0=1.0, stranded=2.8), [])
        self.assertEqual(self.waited(True, gap0=1.0, stranded=3.3), ["stranded"])

    def test_the_wait_for_a_busy_group_is_held_to_the_promise_for_a_hit_shard(self):
        self.assertEqual(self.waited(True, gap0=1.0, group=2.8), [])
        self.assertEqual(self.waited(True, gap0=1.0, group=3.3), ["group"])

    def test_a_strict_run_with_less_load_than_was_asked_for_is_unknown(self):
        self.forger.note("load", "begin", rate=2000)
        self.cut()
        self.heal()
        slow = "unknown: 0 publishes a second, 2000 were asked for"
        self.assertIn(slow, self.forger.problems(strict=True))
        self.assertNotIn(slow, self.forger.problems())

    def test_each_fault_of_a_pair_has_its_own_end(self):
        self.cut()
        self.forger.note("fault", "begin", name="kill", nodes=[2], hit=[1])
        self.heal(name="cut")
        self.assertEqual([each for each in self.forger.problems() if "no end" in each],
                         ["unknown: the fault kill has no end"])

    def test_a_history_without_an_end_is_unknown(self):
        problems, _ = check.judge(reading.Run(self.sound().lines))
        self.assertEqual([each.split(":")[0] for each in problems], ["unknown"])

    def test_what_is_still_owed_at_the_end_is_told(self):
        forger = self.sound()
        forger.note("load", "end", owed=["p0: 3 open"])
        problems, _ = check.judge(reading.Run(forger.lines))
        self.assertEqual(problems, ["never settled: p0: 3 open"])


if __name__ == "__main__":
    unittest.main()
