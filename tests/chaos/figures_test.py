#!/usr/bin/python3
"""The judge on forged histories of faults: minorities, gaps, the rate, the end."""

import unittest

from forged_test import Forged, Forger
from lib.workload.driver import Workload
from lib.workload.publishers import Publisher
from lib.workload.site import Site
from lib.workload.specs import Source


class Figures(Forged):
    def cut(self, minority=(), **details):
        self.forger.begin("cut", minority, **details)
        self.forger.now += 10

    def test_success_in_a_minority_is_found_and_in_the_majority_is_not(self):
        for node, count in ((1, 1), (2, 0)):
            self.forger = forger = Forger()
            forger.connect("gap0", node=node)
            self.cut(minority=[1])
            forger.publish("gap0", "gap0 1")
            self.forger.heal()
            problems = [each for each in forger.problems() if each.startswith("M10")]
            self.assertEqual(bool(problems), bool(count), problems)

    def test_an_overview_or_restart_check_that_hides_an_outage_is_found(self):
        for status, killed, count in (("ok", [], 1), ("warning", [], 0), ("warning", [2], 1)):
            self.forger = forger = Forger()
            forger.connect("gap0")
            forger.publish("gap0", "gap0 1")
            forger.now += 1
            self.cut()
            forger.run.safe_kills += [(forger.now, node) for node in killed]
            forger.now += 25
            forger.run.overviews.append((forger.now, status))
            forger.heal()
            self.assertEqual(sum(each.startswith("health") for each in forger.problems()), count)

    def test_two_nodes_may_grant_a_route_only_in_a_shard_whose_quorum_they_hold(self):
        for route, held, count in (("b/gate0/7", [6], 0), ("b/gate0/7", [0, 3], 1),
                                   ("b/gate0/#", list(range(8)), 1)):
            self.forger = forger = Forger()
            forger.connect("gap0", node=1)
            self.cut(minority=[1, 2], held=held, shards=8)
            forger.subscribe("gap0", route)
            self.forger.heal()
            problems = [each for each in forger.problems() if each.startswith("M10")]
            self.assertEqual(len(problems), count, problems)

    def test_ready_in_a_minority_is_found(self):
        self.forger.connect("gap0", node=2)
        self.cut(minority=[1])
        self.forger.publish("gap0", "gap0 1")
        self.forger.heal(ready_in_minority=[1])
        problems = self.forger.problems()
        self.assertEqual(len([each for each in problems if "M10: ready" in each]), 1, problems)

    def test_a_gap_is_measured_where_the_fault_hit_and_where_it_did_not(self):
        self.forger.connect("gap0")
        self.forger.connect("gap1")
        self.cut()
        for n in range(12):
            self.forger.publish("gap1", f"gap1 {n}")
        self.forger.publish("gap0", "gap0 1")
        self.forger.heal()
        problems, figures = self.forger.judge()
        self.assertEqual(figures["hit"], 36.0)
        self.assertEqual(figures["spared"], 12.0)
        self.assertEqual(len([each for each in problems if each.startswith("gap")]), 2, problems)

    def waited(self, strict, **seconds):
        """Which kinds of gaps are too long when each probe once waits so long on a busy machine.
        That is after the nodes are back, and before the load ends."""
        forger = self.forger = Forger(step=0.0)
        forger.begin("kill", promised={"hit": 3.0, "spared": 0.2})
        forger.heal()
        forger.run.pressure = 0.9
        for probe, gap in seconds.items():
            forger.connect(probe)
            for tenth in range(round(10 * gap), 100):
                forger.now = tenth / 10
                forger.publish(probe, f"{probe} {tenth}")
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
        self.forger.run.began, self.forger.run.rate = 0, 2000
        self.cut()
        self.forger.heal()
        slow = "unknown: 0 publishes a second, 2000 were asked for"
        self.assertIn(slow, self.forger.problems(strict=True))
        self.assertNotIn(slow, self.forger.problems())

    def test_each_fault_of_a_pair_has_its_own_end(self):
        self.cut()
        self.forger.begin("kill")
        self.forger.heal()
        self.assertEqual([each for each in self.forger.problems() if "no end" in each],
                         ["unknown: the fault kill has no end"])

    def test_a_history_without_an_end_is_unknown(self):
        problems, _ = self.sound().judge()
        self.assertEqual([each.split(":")[0] for each in problems], ["unknown"])

    def test_what_is_still_owed_at_the_end_is_told(self):
        load = Workload(Site([None]), patience=0)
        load.actors.append(publisher := Publisher(Source("p0", "c"), load.site))
        publisher.quiet = True
        load.settle()
        publisher.make()
        self.assertRaisesRegex(AssertionError, "p0.* settle", load.settle)


if __name__ == "__main__":
    unittest.main()
