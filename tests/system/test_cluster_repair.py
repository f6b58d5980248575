"""A repair beside a second fault: it costs no vote, and waits until the cluster is safe."""

import json
import os
import pathlib
import unittest

from lib.nodes import FORM_DEADLINE
from lib.recovery import assert_queued, queue_messages
from lib.repair_case import FIRST, NEW_ID, SHARDS, RepairCase, logged
from lib.shards import named_for
from lib.sick_disks import flip_in


class Cluster(RepairCase):
    def test_a_repair_waits_for_a_node_that_hangs_and_keeps_the_replica_id(self):
        self.wait_beside_a_hung_node()
        self.assert_healed(self.nodes[0], without=self.nodes[1])
        self.assertEqual(logged(self.nodes[0], NEW_ID), 0)

    def test_two_nodes_without_any_state_vote_and_get_that_of_the_third(self):
        for node in self.nodes:
            node.kill()
        for node in self.nodes[:2]:
            for path in pathlib.Path(node.data_dir).glob("state/*.sst"):
                os.truncate(path, path.stat().st_size // 2)
        self.nodes.start()
        self.assert_healed(*self.nodes[:2], without=self.nodes[2])
        self.assertEqual([logged(node, NEW_ID) for node in self.nodes], [0, 0, 0])

    def test_a_lost_log_is_replaced_only_when_its_shard_is_safe(self):
        lost, other, away = self.nodes
        late = named_for(3, SHARDS, "late{}")
        self.queued[late] = queue_messages(self, lost, late, 100)
        self.nodes.await_ctl("raft", "hash")
        # A start moves the log into a table.
        for _ in range(2):
            lost.kill()
            self.nodes.await_ready([lost.launch()])
        lost.kill()
        away.kill()
        flip_in(lost, "log/*.sst", self.queued[late][50])
        lost.launch()
        self.await_event(lost, "storage_repair_waiting")
        self.assertEqual(logged(lost, "replica_id_requested"), 0)
        away.launch()
        self.assert_healed(lost, without=other)
        self.assertGreater(logged(lost, NEW_ID), 0)

    def test_two_nodes_that_cannot_read_their_wal_for_a_while_discard_nothing(self):
        for node in self.nodes[:2]:
            node.kill()
            node.fail_reads("log/*.log")
            node.launch()
        for node in self.nodes[:2]:
            self.await_event(node, "storage_unreadable", times=3)
            node.heal_reads()
        self.nodes.await_ready()
        self.assert_healed(without=self.nodes[2])
        for node in self.nodes[:2]:
            self.assertEqual(logged(node, "storage_repaired") + logged(node, NEW_ID), 0)
            self.assertEqual(node.metric("quorate_node_rejoins_total"), 0)


class LastingErrors(RepairCase):
    def test_a_node_that_cannot_open_its_stores_gets_a_grant_through_another(self):
        node, other, away = self.nodes
        node.kill()
        away.kill()
        tables = list(pathlib.Path(node.data_dir).glob("state/*.sst"))
        # Also through the hard links that a repair makes.
        node.fail_reads(*(f"*state/{each.name}" for each in tables))
        node.launch()
        self.await_event(node, "it is not repaired because", deadline=2 * FORM_DEADLINE)
        self.assertTrue(all(each.exists() for each in tables))
        self.assertFalse(os.path.exists(f"{node.data_dir}/damaged"))
        away.launch()
        self.await_event(node, "storage_repaired")
        self.assert_healed(node, without=other)


class LastingErrorsAlone(RepairCase):
    count = 1

    def test_a_start_goes_on_waiting_for_a_manifest(self):
        node = self.nodes[0]
        node.kill()
        manifest = max(pathlib.Path(node.data_dir).glob("state/MANIFEST-*"))
        node.fail_reads(f"*state/{manifest.name}")
        node.launch()
        self.await_event(node, "it is not repaired because", deadline=2 * FORM_DEADLINE)
        node.heal_reads()
        self.nodes.await_ready()
        assert_queued(self, node, FIRST, self.queued[FIRST])


class Alone(RepairCase):
    count = 1

    def test_a_start_waits_until_the_files_can_be_read(self):
        node = self.nodes[0]
        for pattern in ("log/*.log", "state/*.sst", "*/MANIFEST-*", "*"):
            with self.subTest(pattern):
                node.kill()
                node.fail_reads(pattern)
                before = logged(node, "storage_unreadable")
                node.launch()
                self.await_event(node, "storage_unreadable", times=before + 2)
                node.heal_reads()
                self.nodes.await_ready()
        self.assertEqual(logged(node, "storage_repaired"), 0)
        replicas = json.loads(node.ctl("-o", "json", "raft", "status")[1])["replicas"]
        self.assertEqual({each["role"] for each in replicas}, {"leader"})
        for name, payloads in self.queued.items():
            assert_queued(self, node, name, payloads)


if __name__ == "__main__":
    unittest.main()
