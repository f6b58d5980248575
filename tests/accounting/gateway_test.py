"""The check of a gateway's writes on forged histories."""

import unittest

from lib.workload.gateway import write_problems


def result(name, value):
    return {"result": name, "id": value, "value": value}


class Writes(unittest.TestCase):
    def test_lost_commands_and_missing_unknown_or_repeated_results_are_allowed(self):
        results = [result("written", 1), result("written", 1), result("unknown", 2),
                   result("unknown", 3), result("expired", 4)]
        self.assertEqual(write_problems(6, [1.0, 2.0, 5.0], results), [])

    def test_a_second_write_and_one_without_a_command_are_found(self):
        self.assertEqual(write_problems(1, [1, 1, 2], []),
                         ["command 1 was written 2 times", "2 was written and never commanded"])

    def test_an_untrue_result_is_found(self):
        for writes, untrue in (([], result("written", 1)), ([1], result("expired", 1)),
                               ([1], result("failed", 1)),
                               ([1], {**result("written", 1), "value": 2})):
            self.assertEqual(len(write_problems(2, writes, [untrue])), 1, untrue)
