#!/usr/bin/python3
"""One node imports a mosquitto.db, two join it, and clients resume on all three."""

import unittest

from lib import mosquitto_db as db
from lib.import_cases import ImportCase
from lib.nodes import Nodes


class GrownFromAnImport(ImportCase):
    def grown(self, data, options):
        nodes = Nodes(1, {"cluster.shards": 4, **self.with_users, **options})
        self.addCleanup(nodes.stop)
        nodes[0].seeds = []
        self.imported(nodes[0], data)
        nodes.start()
        nodes.options["cluster.bootstrap_expect"] = 3
        nodes.add()
        nodes.add()
        nodes.await_ready()
        code, out, _ = nodes[0].ctl("--timeout", "100", "check", "replicas", "--wait")
        self.assertEqual(code, 0, out)
        nodes.await_balance()
        return nodes

    def test_sessions_resume_for_their_owners(self):
        nodes = self.grown(self.data, {"cluster.topic_hash_levels": 1})
        self.assert_refused(nodes[1], "pump", "bob")
        self.check_everything(nodes)
        self.assertEqual(nodes.errors(), [])

    def test_sessions_of_format_5_go_to_who_resumes_them_first(self):
        nodes = self.grown(db.as_format_5(self.data), {})
        self.check_everything(nodes)
        self.assert_refused(nodes[1], "pump", "bob")
        self.assert_refused(nodes[2], "guest1", "bob")
        self.assertEqual(nodes.errors(), [])


if __name__ == "__main__":
    unittest.main()
