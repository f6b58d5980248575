"""A history in a cluster whose nodes have different disk budgets, or volumes that fill."""

import unittest

from lib.case import quorate_only
from lib.fixture_connector import put_definitions
from lib.history import history, history_leader, list_histories, read_history
from lib.nodes import CTL, MOVE_DEADLINE, Nodes
from lib.volume import MIB
from lib.volume_cases import PAYLOAD_BYTES, VolumeCase
from lib.wait import wait_until


@quorate_only
class SmallerBudget(VolumeCase):
    def test_the_node_with_the_smallest_budget_trims_all_replicas(self):
        nodes = Nodes(3, {"cluster.shards": 4, "node.workers": 1})
        self.addCleanup(nodes.stop)
        put_definitions(CTL, nodes.start()[0], {"plant": history("data/#", size="32MiB")})
        leader = history_leader(nodes, "plant")
        small = nodes.others(leader)[0]
        small.kill()
        self.assertEqual(len(self.accept(self.client(leader, "writer"), 60)), 60)
        small.options = {**small.options, "limits.queue_disk_bytes": "8MiB"}
        small.launch()
        nodes.await_ready()
        wait_until(lambda: 0 < int(list_histories(leader)["plant"]["bytes"]) <= 8 * MIB,
                   "the history is trimmed", MOVE_DEADLINE)
        before = read_history(leader, "plant", "--no-payloads")
        self.assertGreater(len(before), 30)
        history_leader(nodes, "plant").kill()
        survivor = next(node for node in nodes if node.is_running())
        wait_until(lambda: survivor.ctl("history", "read", "plant", "--last", "1",
                                        "--no-payloads")[0] == 0, "a new leader", MOVE_DEADLINE)
        self.assertEqual(read_history(survivor, "plant", "--no-payloads"), before)


@quorate_only
class SmallVolumes(VolumeCase):
    def test_a_history_gives_way_before_the_volumes_are_full(self):
        nodes = Nodes(3, {"cluster.shards": 4, "node.workers": 1,
                          "limits.queue_disk_bytes": "1GiB"})
        disks = [self.volume() for _ in nodes]
        self.addCleanup(nodes.stop)
        for node, disk in zip(nodes, disks):
            node.options = {**node.options, "node.data_dir": disk.data_dir}
        put_definitions(CTL, nodes.start()[0], {"plant": history("data/#", size="1GiB")})
        for disk in disks:
            disk.fill(leave=110 * MIB)
        # More than is free. A burst may be refused until the space is back.
        self.accept(self.client(nodes[0], "writer"), 120 * MIB // PAYLOAD_BYTES)
        wait_until(lambda: not any(node.metric("quorate_disk_state") for node in nodes),
                   "the disks have room", MOVE_DEADLINE)
        self.assertLess(int(list_histories(nodes[0])["plant"]["bytes"]), 110 * MIB)


if __name__ == "__main__":
    unittest.main()
