"""The check of jobs, commands and delayed messages on forged histories."""

import collections
import unittest

from lib.workload.checker import forbidden_drops
from lib.workload.editors import edit_problems
from lib.workload.hands import job_problems
from lib.workload.overflow import overflow_problems
from lib.workload.waiting import Sent, waiting_problems

SENT = {number: Sent(0, True) for number in range(1, 6)} | {6: Sent(0), 7: Sent(0), 8: Sent(0)}
DONE = {1, 3}
ARRIVED = [(1, 0, "delivered"), (4, 0, "dropped"), (2, 2, None), (5, 2, None)]


class Waiting(unittest.TestCase):
    def test_what_was_not_accepted_may_be_missing(self):
        self.assertEqual(waiting_problems(SENT, DONE, ARRIVED), [])

    def test_each_fault_is_found(self):
        for done, arrived, finding in (
                ({1}, ARRIVED, "job 3 is lost"), ({3}, ARRIVED, "delivered command 1"),
                (DONE, ARRIVED[1:], "1 has 0"), (DONE, ARRIVED + ARRIVED[:1], "1 has 2"),
                (DONE, ARRIVED[:3], "5 has 0"), (DONE, ARRIVED[::-1], "2 came after 5"),
                (DONE, ARRIVED + [(8, 1.9, None)], "8 is early")):
            found, = waiting_problems(SENT, done, arrived)
            self.assertIn(finding, found)


class Jobs(unittest.TestCase):
    def test_jobs_that_always_fail_may_be_dead_and_a_publish_at_qos_1_may_make_two_jobs(self):
        self.assertEqual(job_problems({(3, "a"), (6, "b"), (6, "c")}, {45, 135}), [])

    def test_each_fault_is_found(self):
        for ids, dead, finding in (({(3, "a"), (3, "b")}, set(), "job 3 has the IDs a, b"),
                                   ({(3, "a"), (6, "a")}, set(), "3 and 6 share"),
                                   ({(6, "")}, set(), "job 6 has no ID"),
                                   (set(), {6}, "job 6 is a dead letter"),
                                   (set(), {15}, "job 15 is a dead letter")):
            found, = job_problems(ids, dead)
            self.assertIn(finding, found)


class Edits(unittest.TestCase):
    def test_a_write_without_an_answer_may_have_happened(self):
        self.assertEqual(edit_problems([(1, 2), (5, 4)], 6), [])

    def test_two_winners_and_a_lost_write_are_found(self):
        self.assertEqual(edit_problems([(1, 2), (1, 3)], 2),
                         ["2 writes succeeded on revision 1", "the write of 3 is lost"])


class Overflow(unittest.TestCase):
    def test_only_an_accepted_message_has_to_arrive(self):
        found, = overflow_problems(SENT, {1, 2, 3, 5})
        self.assertIn("4 to", found)

    def test_a_drop_outside_the_rule_is_found_although_it_is_counted(self):
        dropped = collections.Counter(expired=5, queue_budget=3)
        self.assertEqual(forbidden_drops(dropped, hoards=True), [])
        found, = forbidden_drops(dropped, hoards=False)
        self.assertIn("queue_budget", found)
        self.assertEqual(len(forbidden_drops(collections.Counter(refused=1), hoards=True)), 1)
