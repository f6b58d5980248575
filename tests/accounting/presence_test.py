"""The check of client events on forged histories."""

import unittest

from lib.workload.history import Stay
from lib.workload.presence import PresenceCheck, truth_problems
from lib.workload.site import Site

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

    def test_a_client_is_connected_from_its_connack_to_the_end_of_that_connection(self):
        site = Site([None])
        for name, stay in (("a", Stay(1, 0, accepted=1)), ("b", Stay(1, 0, accepted=1, ended=2)),
                           ("b", Stay(1, 3))):
            site.history.open(name, stay)
        self.assertEqual(PresenceCheck(site).truth(), ({"a": 1, "b": 1}, {"a": True, "b": False}))
