#!/usr/bin/python3
"""The checker of tests/upgrade finds each kind of fault, and accepts what MQTT allows."""

import os
import sys
import unittest

from lib.broker import ROOT
from lib.workload import Publisher

sys.path.insert(0, os.path.join(ROOT, "tests", "upgrade"))

from upgrade_load import find_problems  # noqa: E402


def publisher(qos: int) -> Publisher:
    """It sent messages 1 to 5; all but 3 were acknowledged."""
    made = Publisher(None, "p", "t", qos)
    made.sequence, made.acknowledged = 5, {1, 2, 4, 5}
    return made


class UpgradeChecker(unittest.TestCase):
    def test_loss_disorder_and_a_repeat_of_qos_2_are_found(self) -> None:
        for arrived, problem in (([1, 2, 4], "1 acknowledged messages lost: [5]"),
                                 ([1, 4, 2, 5], "messages out of order"),
                                 ([1, 2, 2, 4, 5], "1 QoS 2 messages repeated")):
            self.assertEqual(find_problems(publisher(2), arrived), [f"from p: {problem}"])

    def test_qos_1_may_repeat_and_an_unacknowledged_message_may_be_missing(self) -> None:
        self.assertEqual(find_problems(publisher(1), [1, 2, 1, 2, 4, 5]), [])

    def test_a_short_session_is_owed_what_lies_between_its_suback_and_its_end(self) -> None:
        self.assertEqual(find_problems(publisher(2), [2, 4], after=1, complete=False), [])
        self.assertEqual(find_problems(publisher(2), [4], after=1, complete=False),
                         ["from p: 1 acknowledged messages lost: [2]"])


if __name__ == "__main__":
    unittest.main()
