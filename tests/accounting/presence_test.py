"""The check of client events on forged histories."""

import types
import unittest

from history import History
from plan import Reader, Subscription
from presence import PresenceCheck, truth_problems
from receivers import Fleet, Stage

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

    def test_the_devices_of_a_fleet_count_as_connected(self):
        site = types.SimpleNamespace(history=History(), nodes=[None], node=lambda _: None)
        reader = Reader("fleet", True, "slow", 1, 5, 1024, 1, 0)
        fleet = Fleet(reader, Subscription("fleet", "firmware", "fleet", (reader,)), site, Stage())
        fleet.devices[0].client = object()
        site.history.accepted += ["fleet-0", "fleet-1", "bystander"]
        connected = PresenceCheck(site, [fleet]).connections()
        self.assertEqual([connected[each] for each in site.history.accepted], [True, False, False])
