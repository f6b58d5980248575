#!/usr/bin/python3
"""The rules of bench/rehearsal.py, and its fleet on a small scale. A whole run needs a release."""

import os
import sys
import unittest

from lib.broker import ROOT, Broker
from lib.case import quorate_only
from lib.workload.driver import Workload
from lib.workload.meters import Census, Meters
from lib.workload.site import Site
from lib.workload.specs import Reader, Source, single

sys.path.append(os.path.join(ROOT, "bench"))
from rehearsal_record import QUIET, Fault, Phase, Record, Sample, findings  # noqa: E402

MIB = 1 << 20


class Rules(unittest.TestCase):
    def setUp(self):
        """A node is down from 30 to 60 s, and an alert reports that until the end."""
        self.record = Record(
            phases=[Phase(QUIET, 0, 29, []), Phase("kill", 30, 60, ["Restarts"]),
                    Phase(QUIET, 61, 90, [])],
            faults=[Fault(["node_down", "node_unreachable"], 30, 60)],
            samples=[Sample(at, ["node_down"] * (35 <= at < 58), ["Restarts"] * (at > 50), 1,
                            {"n1": 400 * MIB}, {"n1": 400 * MIB}) for at in range(91)])
        self.samples = self.record.samples

    def test_a_sound_run_has_no_findings(self):
        self.samples[45].problems = ["node_unreachable"]
        self.samples[45].alerts = ["NodeDown"]
        self.assertEqual(findings(self.record), [])

    def test_the_overview_has_to_name_a_fault_while_it_lasts(self):
        self.samples[45].problems = ["disk_slow"]
        self.samples[46].problems = None
        self.assertEqual(findings(self.record),
                         ["overview: it did not show node_down at [45, 46] s"])

    def test_a_consequence_alone_does_not_name_a_fault(self):
        for each in self.samples:
            each.problems = ["node_unreachable"]
        self.assertEqual(findings(self.record), ["overview: it never showed node_down"])

    def test_a_quiet_phase_has_only_the_reports_of_earlier_events(self):
        self.samples[10].alerts = ["Restarts"]
        self.samples[80].alerts = ["NodeDown", "Restarts"]
        self.assertEqual(findings(self.record), ["alert: Restarts in the quiet phase at 0 s",
                                                 "alert: NodeDown in the quiet phase at 61 s"])

    def test_memory_and_disk_have_to_level_off(self):
        for each in self.samples:
            each.memory["n1"] = each.disk["n1"] = (100 + 5 * each.at) * MIB
        self.assertEqual(findings(self.record), ["memory: a node's share grew from 245 to 550 MiB",
                                                 "disk: a node's share grew from 245 to 550 MiB"])

    def test_neither_a_peak_nor_a_restart_hides_a_leak(self):
        self.record.phases[2:] = [Phase(QUIET, 61, 70, []), Phase("rolling", 71, 75, [], True),
                                  Phase(QUIET, 76, 90, [])]
        for each in self.samples:
            each.memory["n1"] = (400 + 3 * (each.at % 71)) * MIB
        self.samples[40].memory["n1"] = 2000 * MIB
        self.assertEqual(findings(self.record), ["memory: a node's share grew from 469 to 610 MiB"])

    def test_only_an_event_that_expects_errors_may_log_them(self):
        self.record.phases[1].reports.append("QuorateErrorsLogged")
        self.record.phases[1].errors, self.record.phases[2].errors = ["damage"], ["other"]
        self.assertEqual(findings(self.record), ["log: 1 errors in quiet, such as other"])


@quorate_only
class Fleet(unittest.TestCase):
    def setUp(self):
        self.node = Broker(transports=("tcp", "tls"))
        self.addCleanup(self.node.stop)
        self.node.start()
        self.node.number, self.node.address = 1, ("127.0.0.1", self.node.ports["tls"])
        site = Site([self.node])
        site.tls = self.node.certificates.client_context()
        self.load = self.enterContext(Workload(site))
        self.load.subscribe(single("all", "plant", qos=1))
        self.fleet = Meters(Source("fleet", "plant"), site, [f"m{n}" for n in range(20)], 2)
        self.load.add(self.fleet)
        self.await_reports()

    def await_reports(self):
        known = len(self.fleet.acknowledged)
        self.load.wait(lambda: len({each.source for each in self.fleet.acknowledged[known:]}) == 20,
                       "every meter reports")

    def finish(self):
        self.load.drain(30, still=0.5)
        self.load.add(Census(Reader("census"), self.load.site, self.fleet))[0].join()
        return self.load.findings()

    def test_messages_wills_and_states_are_accounted_for_through_a_kill(self):
        self.load.expect_faults()
        self.node.restart_after_kill()
        self.await_reports()
        self.assertEqual(self.finish(), [])
        wills = {each.source for each in self.load.history.arrived() if each.is_will()}
        self.assertEqual(len(wills), 20)
        self.assertEqual(sum(bool(each.value) for each in self.load.history.requests), 20)

    def test_a_lost_connection_outside_an_outage_is_a_finding(self):
        self.node.restart_after_kill()
        self.await_reports()
        self.assertIn("unserved", {each.partition(":")[0] for each in self.finish()})


if __name__ == "__main__":
    unittest.main()
