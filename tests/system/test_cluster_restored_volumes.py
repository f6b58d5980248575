"""The volumes of a cluster are copied one after the other under traffic, and restored."""

import os
import shutil
import signal
import subprocess
import unittest

from lib.nodes import FORM_DEADLINE
from lib.recovery import assert_queued, fingerprint, newest_wal, offline_ctl, queue_messages
from lib.sick_disks import DefaultNodes
from lib.wait import wait_until
from test_snapshot_return import SnapshotCase, database


class RestoredVolumes(SnapshotCase):
    @classmethod
    def make_nodes(cls, clean_up):
        nodes = DefaultNodes()
        clean_up(nodes.stop)
        return nodes.start(), None

    def copy_volume(self, node):
        self.nodes.await_ctl("raft", "hash")
        node.freeze()
        subprocess.run(["cp", "-a", node.data_dir, f"{node.home}/copy"], check=True)
        node.process.send_signal(signal.SIGCONT)

    def restore_volume(self, node):
        shutil.rmtree(node.data_dir)
        os.rename(f"{node.home}/copy", node.data_dir)

    def restore_all(self):
        """The last node has the newest copy. Returns the queue that only it has."""
        self.define_postgres()
        for node in self.nodes:
            self.publish(f"before{node.number}-", 40)
            queued = queue_messages(self, self.node, f"kept{node.number}", 40)
            self.copy_volume(node)
        self.publish("undone", 100)
        self.assert_written_once()
        for node in self.nodes:
            node.kill()
        for node in self.nodes:
            self.restore_volume(node)
        return queued

    def assert_new_rows_arrive(self):
        self.publish("after", 50)
        wait_until(lambda: len(database().rows("TABLE t")) >= len(self.sent),
                   lambda: self.show("sink"), FORM_DEADLINE)
        self.assert_written_once()

    def assert_stops(self, node):
        wait_until(lambda: not node.is_running(), self.nodes.why_not, FORM_DEADLINE)
        node.join()
        self.assertEqual(node.process.returncode, 3, node.output()[-2000:])
        self.assertTrue(node.lines_since(node.mark, "backup salvage"))

    def test_older_copies_catch_up_if_the_newest_is_there(self):
        queued = self.restore_all()
        self.nodes.await_ready([node.launch() for node in self.nodes[1:]])
        self.nodes.await_ready([self.node.launch()])
        self.nodes.await_ctl("raft", "hash")
        self.nodes.await_ctl("node", "restart-safe", "n3")
        self.nodes[2].kill()
        assert_queued(self, self.node, "kept3", queued)
        self.assert_new_rows_arrive()

    def test_the_newest_copy_wins_although_its_last_write_is_torn(self):
        queued = self.restore_all()
        with newest_wal(self.nodes[2]).open("ab") as wal:
            wal.write(b"half a write")
        self.nodes.await_ready([node.launch() for node in reversed(self.nodes.nodes)])
        self.nodes.await_ctl("raft", "hash")
        assert_queued(self, self.node, "kept3", queued)

    def test_the_newest_copy_that_comes_late_is_kept_for_a_salvage(self):
        queued = self.restore_all()
        self.nodes.await_ready([node.launch() for node in self.nodes[:2]])
        newest = self.nodes[2]
        self.assert_stops(newest.launch())
        before = fingerprint(newest.data_dir)
        self.assert_stops(newest.launch())
        self.assertEqual(fingerprint(newest.data_dir), before)
        self.assert_new_rows_arrive()
        for node in self.nodes:
            node.kill()
        _, report, said = offline_ctl(newest, "backup", "salvage", "--to", newest.home,
                                      "--also", self.node.data_dir)
        self.assertIn("conflicting entries", said)
        shutil.rmtree(newest.data_dir)
        newest.seeds = []
        self.assertEqual(offline_ctl(newest, "backup", "restore", report["file"])[0], 0)
        assert_queued(self, newest.start(), "kept3", queued)


if __name__ == "__main__":
    unittest.main()
