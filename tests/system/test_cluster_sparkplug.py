"""The Sparkplug aware broker on three nodes."""

import unittest

from lib import sparkplug_wire as sp
from lib.sparkplug_cases import AwareRules, BacklogRule, SparkplugCase


class Aware(AwareRules, SparkplugCase):
    count = 3


class FailOver(BacklogRule, SparkplugCase):
    count = 3
    own = True

    def test_certificates_and_the_names_of_a_backlog_outlive_a_node(self):
        server = self.fill_backlog()
        self.certify(self.edge(), self.dbirth, sp.birth(1))
        self.failed_node = self.await_state("sp", "retrying")
        self.failed_node.kill()
        self.assert_backlog(server)
        self.nodes.await_ready(self.healthy())
        self.assertEqual(self.certificate(self.dbirth), sp.birth(1))


if __name__ == "__main__":
    unittest.main()
