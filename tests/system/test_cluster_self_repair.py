"""A node repairs itself as often as it loses its log, and says why when it cannot rejoin."""

import contextlib
import json
import shutil
import signal
import unittest

from lib.client import Closed
from lib.cluster_case import ClusterCase
from lib.nodes import FORM_DEADLINE
from lib.recovery import assert_queued, durable, kill_when_marked, newest_wal, queue_messages
from lib.shards import named_for
from lib.wait import wait_until

DIRECTORY_UNUSABLE = 3


def take_image(node):
    shutil.copytree(node.data_dir, node.data_dir + ".image")


def set_back(node):
    node.kill()
    shutil.rmtree(node.data_dir)
    shutil.copytree(node.data_dir + ".image", node.data_dir)


class SelfRepair(ClusterCase):
    own = True
    options = {"cluster.shards": 2}

    def await_whole(self):
        self.nodes.await_ready()
        for command in (("cluster", "wait", "--for", "settled"), ("check", "replicas", "--wait")):
            code, out, err = self.nodes[0].ctl(*command, "--timeout", "60")
            self.assertEqual(code, 0, out + err + self.nodes.why_not())

    def repeat_loss(self, times, lose):
        first, node, last = self.nodes
        queued = {}
        for time in range(times):
            queued[f"keeper{time}"] = queue_messages(self, first, f"keeper{time}", 40)
            lose(node)
            node.launch()
            wait_until(lambda: any("event=meta_replica_rebuilding" in line
                                   for line in node.lines[node.mark:]),
                       self.nodes.why_not, FORM_DEADLINE)
            self.await_whole()
        first.kill()  # so that the rebuilt replicas are needed
        self.nodes.await_ready([node, last])
        for client_id, payloads in queued.items():
            assert_queued(self, node, client_id, payloads)

    def restart(self, node, meanwhile=lambda node: None):
        """A stop moves the log so far from the write-ahead file into a table."""
        self.assertEqual(node.terminate(), 0)
        meanwhile(node)
        node.launch()
        self.await_whole()

    def test_a_node_that_loses_its_log_twice_repairs_itself_twice(self):
        def lose(node):
            kill_when_marked(node)
            newest_wal(node).write_bytes(b"")
        self.restart(self.nodes[1])
        self.repeat_loss(2, lose)

    def test_the_same_image_of_a_disk_can_be_restored_again_and_again(self):
        self.restart(self.nodes[1], take_image)
        self.repeat_loss(3, set_back)

    def test_a_node_that_the_cluster_does_not_know_says_so_and_exits(self):
        for node in self.nodes:
            node.kill()
        for node in self.nodes:
            take_image(node)
        old = list(self.nodes.start())
        newcomer = self.nodes.add()
        self.await_whole()
        for node in self.nodes:
            node.kill()
        for node in old:
            set_back(node)
        self.nodes.await_ready([node.launch() for node in old])
        newcomer.launch()
        wait_until(lambda: not newcomer.is_running(), self.nodes.why_not, FORM_DEADLINE)
        newcomer.join()
        self.assertEqual(newcomer.exit_status(), DIRECTORY_UNUSABLE, newcomer.output()[-2000:])
        self.assertIn("cannot rejoin", newcomer.output())

    def test_a_node_without_a_majority_goes_on_waiting_and_names_the_others(self):
        for node in self.nodes:
            node.kill()
        first = self.nodes[0].launch()

        def reminders():
            return [line for line in first.lines if "event=startup_still_waiting" in line]
        wait_until(lambda: len(reminders()) >= 2, first.output, FORM_DEADLINE)
        self.assertRegex(reminders()[-1], "disaster-recovery.md.*unreachable=.*n2.*n3")
        self.nodes.await_ready([first, self.nodes[1].launch()])


class LostCommits(ClusterCase):
    """With one replica for each shard, one disk that forgets is a majority that forgets."""
    own = True
    options = {"cluster.shards": 8, "cluster.replication_factor": 1}

    def test_a_node_that_saw_the_lost_entries_rejoins_by_itself(self):
        groups = json.loads(self.nodes[0].ctl("-o", "json", "raft", "groups")[1])["groups"]
        tables = [each["voters"] for each in groups if not each["name"].startswith("shard")]
        shard = next(each for each in groups if each["voters"] not in tables)
        node = next(each for each in self.nodes
                    if [each.listed()[f"n{each.number}"]["id"]] == shard["voters"])
        witness = self.nodes.others(node)[0]
        name = named_for(int(shard["name"].removeprefix("shard-")), 8, "keeper{}")
        node.freeze()
        take_image(node)
        node.process.send_signal(signal.SIGCONT)
        for _ in range(4):  # on each loop
            durable(self, witness, name).disconnect()
        set_back(node)
        self.nodes.await_ready([node.launch()])

        def rejoins():
            with contextlib.suppress(OSError, Closed), witness.client() as client:
                client.connect(name)
            return "event=group_rolled_back" in witness.output()
        wait_until(rejoins, witness.output, FORM_DEADLINE)
        wait_until(lambda: witness.output().count("event=server_ready") > 1, witness.output)
        self.nodes.await_ready()
        assert_queued(self, witness, name, queue_messages(self, witness, name, 5))


if __name__ == "__main__":
    unittest.main()
