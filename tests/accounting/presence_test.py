"""The check of client events on forged histories."""

import unittest

from presence import truth_problems

VISIT = [{"client_id": "c", "event": "connected"}, {"client_id": "c", "event": "disconnected"}]


class Truth(unittest.TestCase):
    def test_a_connection_whose_connack_was_lost_may_have_events(self):
        self.assertEqual(truth_problems(2 * VISIT, {"c": 1}, {"c": False}), [])

    def test_a_connection_without_an_event_is_found(self):
        self.assertEqual(truth_problems(VISIT, {"c": 2}, {"c": False}),
                         ["c was accepted 2 times and announced 1 times"])

    def test_a_missing_end_and_a_false_one_are_found(self):
        self.assertEqual(len(truth_problems(VISIT[:1], {"c": 1}, {"c": False})), 1)
        self.assertEqual(len(truth_problems(VISIT, {"c": 1}, {"c": True})), 1)
