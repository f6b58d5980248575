"""Flipped bits in real files: a cluster mends itself, and a single node is salvaged."""

import contextlib
import json
import os
import pathlib
import random
import shutil
import unittest

from lib.broker import command_line
from lib.case import quorate_only
from lib.client import Closed
from lib.history import history
from lib.nodes import FORM_DEADLINE
from lib.recovery import (assert_queued, durable, kill_when_marked, newest_wal, offline_ctl,
                          queue_messages)
from lib.shards import named_for
from lib.sick_disks import DefaultNodes, flip_bit, flip_in
from lib.wait import wait_until

FAILURE, PARTIAL = 1, 7
FIRST, SECOND = named_for(10, 64, "first{}"), named_for(50, 64, "second{}")


@quorate_only
class DamageCase(unittest.TestCase):
    count = 3

    def setUp(self):
        self.nodes = DefaultNodes(self.count)
        self.addCleanup(self.nodes.stop)
        self.nodes.start()
        self.queued = {name: queue_messages(self, self.nodes[0], name, 300)
                       for name in (FIRST, SECOND)}
        self.flush()

    def flush(self):
        self.nodes.await_ctl("raft", "hash")
        self.nodes.await_ctl("raft", "snapshot")

    def flip(self, node, name, pattern="state/*.sst"):
        return flip_in(node, pattern, self.queued[name][150])

    def await_repair(self, *nodes):
        def repaired(node):
            self.assertTrue(node.is_running(), node.output()[-3000:])
            return any("storage_repair_completed" in line for line in node.lines[node.mark:])
        wait_until(lambda: all(map(repaired, nodes)), self.nodes.why_not, FORM_DEADLINE)
        for command in (("cluster", "health"), ("raft", "hash"), ("node", "scrub")):
            self.nodes.await_ctl(*command)
        for node in nodes:
            self.assertFalse(os.path.exists(f"{node.data_dir}/damaged"))

    def assert_all_there(self, without):
        self.nodes.await_ctl("node", "restart-safe", f"n{without.number}")
        without.kill()
        for name, payloads in self.queued.items():
            assert_queued(self, self.nodes.others(without)[0], name, payloads)

    def salvage(self, node, *more, expected=PARTIAL):
        """The report; the node then runs alone on the result."""
        code, report, said = offline_ctl(node, "backup", "salvage", "--to", node.home, *more)
        self.assertEqual(code, expected, said)
        self.assertEqual(report["missing"], [])
        shutil.rmtree(node.data_dir)
        node.seeds = []
        self.assertEqual(offline_ctl(node, "backup", "restore", report["file"])[0], 0)
        node.start()
        return report


class Cluster(DamageCase):
    def test_a_bit_on_each_of_two_stopped_nodes(self):
        for node in self.nodes:
            node.kill()
        self.flip(self.nodes[0], FIRST)
        self.flip(self.nodes[1], SECOND)
        self.nodes.start()
        self.await_repair(self.nodes[0], self.nodes[1])
        self.assert_all_there(without=self.nodes[2])

    def test_a_command_finds_cold_damage_and_the_nodes_take_turns(self):
        for node in self.nodes[:2]:
            self.flip(node, FIRST)
        code, out, _ = self.nodes[2].ctl("-o", "json", "node", "scrub")
        self.assertEqual(code, FAILURE)
        self.assertEqual(sorted(len(each["damaged"]) for each in json.loads(out)["nodes"]),
                         [0, 1, 1])
        self.await_repair(*self.nodes[:2])
        self.assertEqual(self.nodes[0].metric("quorate_storage_repairs_total"), 1)
        self.assert_all_there(without=self.nodes[2])

    def test_the_background_scan_finds_it(self):
        self.flip(self.nodes[1], FIRST)
        self.await_repair(self.nodes[1])
        self.assert_all_there(without=self.nodes[2])

    def test_a_compaction_finds_it(self):
        self.flip(self.nodes[1], FIRST)
        for number in range(4):
            name = named_for(10, 64, f"more{number}-{{}}")
            self.queued[name] = queue_messages(self, self.nodes[0], name, 1)
            self.flush()
        self.await_repair(self.nodes[1])
        self.assert_all_there(without=self.nodes[2])

    def test_a_bit_in_the_wal_of_each_of_two_nodes(self):
        def in_wal(node, name):
            return any(self.queued[name][150] in path.read_bytes()
                       for path in pathlib.Path(node.data_dir).glob("log/*.log"))
        # A flush may have taken a message out of the WAL, or the end of a block may divide it.
        for attempt in range(3):
            late = [named_for(shard, 64, f"late{attempt}-{{}}") for shard in (20, 40)]
            for name in late:
                self.queued[name] = queue_messages(self, self.nodes[0], name, 300)
            kill_when_marked(*self.nodes[:2])
            if all(map(in_wal, self.nodes, late)):
                break
            self.nodes.await_ready([node.launch() for node in self.nodes[:2]])
        for node, name in zip(self.nodes, late):
            self.flip(node, name, "log/*.log")
        for node in self.nodes[:2]:
            node.launch()
        self.await_repair(*self.nodes[:2])
        self.assert_all_there(without=self.nodes[2])

    def test_a_store_that_is_lost_whole_on_a_node_without_seeds(self):
        node, rng = self.nodes[1], random.Random(os.environ.get("QUORATE_SEED", "1"))
        node.seeds = [f"127.0.0.1:{node.link_port}"]
        for pattern in ("state/MANIFEST-*", "log/MANIFEST-*", "DURABLE"):
            with self.subTest(pattern):
                node.kill()
                path = max(pathlib.Path(node.data_dir).glob(pattern))
                flip_bit(path, rng.randrange(7, 30), mask=0xFF)
                self.await_repair(node.launch())
        self.assert_all_there(without=self.nodes[2])

    def test_a_bit_in_a_manifest_of_every_node(self):
        for node, store in zip(self.nodes, ("log", "state", "state")):
            node.kill()
            flip_bit(max(pathlib.Path(node.data_dir, store).glob("MANIFEST-*")), 20)
        self.await_repair(*self.nodes.start())
        self.assert_all_there(without=self.nodes[2])

    def test_a_salvage_joins_a_sound_state_and_the_later_log_of_a_damaged_disk(self):
        damaged, sound, _ = self.nodes
        sound.kill()
        self.nodes.await_ctl("check", "leader")
        late = named_for(10, 64, "late{}")
        self.queued[late] = queue_messages(self, damaged, late, 5)
        for node in self.nodes:
            node.kill()
        self.flip(damaged, FIRST)
        self.salvage(damaged, "--also", sound.data_dir, expected=0)
        for name, payloads in self.queued.items():
            assert_queued(self, damaged, name, payloads)

    def test_a_bit_in_the_footer_of_a_table(self):
        node = self.nodes[1]
        for field, back in {"checksum type": 53, "handle": 51, "format": 9, "magic": 1}.items():
            with self.subTest(field):
                node.kill()
                path = max(pathlib.Path(node.data_dir).glob("state/*.sst"))
                flip_bit(path, path.stat().st_size - back, mask=2)
                self.await_repair(node.launch())
        self.assert_all_there(without=self.nodes[2])

    def test_an_empty_wal(self):
        node = self.nodes[1]
        kill_when_marked(node)
        newest_wal(node).write_bytes(b"")
        self.await_repair(node.launch())
        self.assert_all_there(without=self.nodes[2])

    def test_an_empty_and_a_missing_current(self):
        for node in self.nodes:
            node.kill()
        pathlib.Path(self.nodes[0].data_dir, "log/CURRENT").write_bytes(b"")
        pathlib.Path(self.nodes[1].data_dir, "state/CURRENT").unlink()
        self.nodes.start()
        self.await_repair(*self.nodes[:2])
        self.assert_all_there(without=self.nodes[2])

    def test_without_a_sound_majority_nothing_is_discarded(self):
        for node in self.nodes:
            node.kill()
            self.flip(node, FIRST)
        for node in self.nodes:
            node.launch()
        self.nodes.await_ctl("check", "quorum", code=2, text="shard-10 has lost its quorum")
        assert_queued(self, self.nodes[0], SECOND, self.queued[SECOND])
        for node in self.nodes:
            node.kill()
        self.assertEqual(self.salvage(self.nodes[0])["unreadable_messages"], 1)
        del self.queued[FIRST][150]
        assert_queued(self, self.nodes[0], FIRST, self.queued[FIRST])


class Alone(DamageCase):
    count = 1

    def test_a_scan_reports_it_and_a_salvage_skips_only_the_unreadable_messages(self):
        node = self.nodes[0]
        definition = pathlib.Path(node.home, "history.yaml")
        definition.write_text(json.dumps({"connectors": {"h": history("recorded")}}), "utf-8")
        self.nodes.await_ctl("connector", "put", "-f", str(definition))
        twins = [named_for(30, 64, name + "{}") for name in "ab"]
        for name in twins:
            client = durable(self, node, name)
            client.subscribe("both", qos=1)
            client.disconnect()
            self.queued[name] = [b"both %d." % number for number in range(300)]
        writer = durable(self, node, "writer")
        for number in range(300):
            for topic in ("both", "recorded"):
                writer.publish(topic, f"{topic} {number}.", qos=1)
        self.flush()
        for name in (FIRST, twins[0]):
            self.flip(node, name)
        flip_in(node, "state/*.sst", b"recorded 150.")
        self.assertEqual(node.ctl("node", "scrub")[0], FAILURE)
        self.nodes.await_ctl("-o", "json", "cluster", "overview", text="storage_damaged")
        self.assertTrue(node.readiness()[0])
        node.kill()
        self.assertEqual(self.salvage(node)["unreadable_messages"], 4)
        for name, payloads in self.queued.items():
            assert_queued(self, node, name,
                          payloads if name == SECOND else payloads[:150] + payloads[151:])
        reader = node.client()
        self.addCleanup(reader.close)
        reader.connect("reader")
        reader.subscribe("$history/h/earliest/#", qos=1)
        self.assertEqual([each.payload for each in reader.messages(299)],
                         [b"recorded %d." % number for number in range(300) if number != 150])

    def test_a_deleted_wal_costs_nothing_while_it_runs_or_after_an_orderly_stop(self):
        node = self.nodes[0]
        wal = newest_wal(node)
        wal.unlink()
        wait_until(lambda: any(wal.parent.glob("*.log")), "it begins another")
        self.queued["late"] = queue_messages(self, node, "late", 5)
        self.assertEqual(node.ctl("node", "scrub")[0], 0)
        self.assertEqual(node.terminate(), 0)
        newest_wal(node).unlink()
        node.start()
        for name, payloads in self.queued.items():
            assert_queued(self, node, name, payloads)

    def test_a_salvage_reads_around_a_table_that_does_not_open(self):
        node = self.nodes[0]
        assert_queued(self, node, SECOND, self.queued.pop(SECOND))  # leaves range deletions
        late = named_for(20, 64, "late{}")
        payloads = queue_messages(self, node, late, 5)
        self.flush()
        node.kill()
        path = self.flip(node, FIRST)
        path.write_bytes(path.read_bytes()[:-4096] + bytes(4096))
        self.assertEqual(command_line(*node.command()[1:], cwd=node.home).returncode, 3)
        code, report, said = offline_ctl(node, "backup", "salvage", "--to", node.home)
        self.assertIn(code, (0, PARTIAL), said)
        self.assertIn(path.name, said)
        shutil.rmtree(node.data_dir)
        self.assertEqual(offline_ctl(node, "backup", "restore", report["file"])[0], 0)
        assert_queued(self, node.start(), late, payloads)

    def test_a_compaction_that_cannot_go_on_ends_the_node_and_names_the_salvage(self):
        node = self.nodes[0]
        path = self.flip(node, FIRST)
        # The compaction may begin, and end the node, before the last of these flushes.
        with contextlib.suppress(OSError, Closed):
            for number in range(4):
                queue_messages(self, node, named_for(10, 64, f"more{number}-{{}}"), 1)
                node.ctl("raft", "snapshot")
        wait_until(lambda: not node.is_running(), "it exits", FORM_DEADLINE)
        node.join()
        self.assertEqual(node.process.returncode, 3)
        self.assertIn("backup salvage", node.output())
        self.assertTrue(path.exists())


if __name__ == "__main__":
    unittest.main()
