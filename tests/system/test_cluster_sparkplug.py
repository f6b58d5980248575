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


class BelowLevel8(SparkplugCase):
    count = 3
    options = {**SparkplugCase.options, "cluster.feature_level": 7}

    def test_certificates_name_no_writer_and_connectors_cannot_decode(self):
        older, newer = self.edge("older"), self.edge("newer")
        self.certify(newer, self.nbirth, sp.birth(2))
        self.certify(older, self.nbirth, sp.birth(1))
        self.assertEqual(self.certificate(self.nbirth), sp.birth(1))
        code, _, err = self.try_put({"sp": {
            "from": "a", "queue": {"bytes": "1MiB"}, "decode": "sparkplug",
            "http": {"url": "http://127.0.0.1:1/"}}})
        self.assertEqual(code, 6, err)
        self.assertIn("decode needs feature level 8", err)


if __name__ == "__main__":
    unittest.main()
