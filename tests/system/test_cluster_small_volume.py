"""Three nodes with default options, each on a real volume that fills."""

import json
import os
import unittest

from lib.case import quorate_only
from lib.nodes import MOVE_DEADLINE, Nodes
from lib.sick_disks import flip_in
from lib.volume import FULL, STOPPED
from lib.volume_cases import PAYLOAD_BYTES, SIZE, VolumeCase, number_of, payload
from lib.wait import DEADLINE, wait_until, wait_until_still


@quorate_only
class SmallVolumes(VolumeCase):
    def setUp(self):
        self.disks = [self.volume() for _ in range(3)]
        self.nodes = Nodes(3, {"storage.write_buffer": "64MiB"})
        self.addCleanup(self.nodes.stop)
        for node, disk in zip(self.nodes, self.disks):
            node.options = {**node.options, "node.data_dir": disk.data_dir}
        self.nodes.start()
        self.empty = max(disk.used() for disk in self.disks)

    def await_queued(self, node, condition):
        """Until the replicas on that node hold so many queued bytes."""
        def used():
            return node.metric("quorate_queue_budget_used_bytes", budget="disk")
        wait_until(lambda: condition(used()),
                   lambda: f"not {used()} bytes:\n{node.output()[-3000:]}", 3 * MOVE_DEADLINE)

    def voter_counts(self):
        code, out, _ = self.nodes[0].ctl("-o", "json", "raft", "groups")
        return code == 0 and {len(each["voters"]) for each in json.loads(out)["groups"]}

    def purge_and_await_space(self, node):
        def emptied():
            # A purge keeps what is in flight to a reader whose DISCONNECT is not yet committed.
            node.ctl("queue", "purge", "archive", "--yes")
            return not any(each.metric("quorate_queue_budget_used_bytes", budget="disk")
                           for each in self.nodes)
        wait_until(emptied, "the purge")
        wait_until(lambda: all(disk.used() < self.empty + SIZE // 16 for disk in self.disks),
                   lambda: f"space is back: {[disk.used() for disk in self.disks]}\n"
                           + "\n".join(line for each in self.nodes for line in each.lines[-12:]),
                   2 * DEADLINE)

    def test_a_follower_that_was_away_catches_up_without_room_for_two_states(self):
        first, away = self.nodes[0], self.nodes[2]
        count = SIZE // PAYLOAD_BYTES
        self.offline_session(first)
        self.accept(self.client(first, "writer"), count * 6 // 10)
        self.await_queued(away, lambda used: used > SIZE // 3)
        away.kill()
        self.nodes.await_ready(self.nodes.others(away))
        accepted = self.accept(self.client(first, "writer"), count * 6 // 10, first=10**6)
        away.launch()
        self.nodes.await_ready()

        def progress():
            queued = [node.metric("quorate_queue_budget_used_bytes", budget="disk")
                      for node in self.nodes]
            return {"voters": self.voter_counts(),
                    "rebuilt": "event=replica_rebuilding" in away.output(),
                    "behind": max(queued) - queued[2]}
        wait_until(lambda: progress() == {"voters": {3}, "rebuilt": True, "behind": 0},
                   lambda: "\n".join([str(progress()), *(line for node in self.nodes
                                                         for line in node.lines[-12:])]), 40)
        self.assertNotIn("event=disk_stopped", away.output())
        for node in self.nodes:
            self.assert_sound(node)
            node.kill()
        self.nodes.start()
        reader = self.client(away, "archive", durable=True)
        # Topics have no common order, and a change of leader may repeat a message.
        missing = set(accepted[-200:])
        while missing:
            missing.discard(number_of(reader.message()))
        reader.disconnect()
        self.purge_and_await_space(first)

    def test_a_repair_makes_room_before_its_snapshot(self):
        first, damaged = self.nodes[0], self.nodes[2]
        self.offline_session(first)
        accepted = self.accept(self.client(first, "writer"), SIZE * 2 // 5 // PAYLOAD_BYTES)
        queued = first.metric("quorate_queue_budget_used_bytes", budget="disk")
        self.await_queued(damaged, lambda used: used >= queued)
        wait_until(lambda: first.ctl("raft", "snapshot")[0] == 0, "the states are flushed")
        wait_until(lambda: self.disks[2].free() > SIZE // 3, "the log is cut", MOVE_DEADLINE)
        wait_until_still(lambda: sorted(os.listdir(f"{self.disks[2].data_dir}/state")),
                         "the compactions end", 2, MOVE_DEADLINE)
        self.disks[2].fill(leave=SIZE // 4)
        flip_in(self.disks[2], "state/*.sst", payload(accepted[len(accepted) // 2])[64:128])
        damaged.ctl("node", "scrub", "--node", "n3")
        wait_until(lambda: "event=storage_repair_completed" in damaged.output(), damaged.output,
                   3 * MOVE_DEADLINE)
        self.await_queued(damaged, lambda used: used >= queued)
        self.assertIn("event=damaged_files_deleted", damaged.output())
        self.assertEqual([damaged.metric("quorate_raft_snapshot_total", result=result) > 0
                          for result in ("ok", "failed")], [True, False])
        self.assertFalse(os.path.exists(f"{self.disks[2].data_dir}/damaged"))

    def test_growth_is_refused_when_a_majority_is_full_and_a_purge_works(self):
        first = self.nodes[0]
        self.offline_session(first)
        writer = self.client(first, "writer")
        self.accept(writer, SIZE // 3 // PAYLOAD_BYTES)
        for node, disk in list(zip(self.nodes, self.disks))[1:]:
            disk.fill_until(node, FULL, STOPPED)
        self.assertLess(len(self.flood(writer, range(400))), 100)
        self.client(self.nodes[1], "clean")
        wait_until(lambda: first.ctl("queue", "purge", "archive", "--yes")[0] == 0, "the purge")
        self.accept(writer, 10)
        for node in self.nodes:
            self.assertNotIn("event=disk_stopped", node.output())

    def test_a_full_follower_gets_the_purge_and_recovers(self):
        first, full = self.nodes[0], self.nodes[2]
        self.offline_session(first)
        writer = self.client(first, "writer")
        self.accept(writer, SIZE // 4 // PAYLOAD_BYTES)

        def out_of_room():
            self.disks[2].fill()  # also what it has reclaimed
            self.flood(writer, range(16))
            # It takes entries until it stops, unless it falls behind and needs a snapshot first.
            return any(f"event={event}" in full.output()
                       for event in ("disk_stopped", "replica_rebuilding"))
        wait_until(out_of_room, full.output, 2 * MOVE_DEADLINE)
        wait_until(lambda: first.ctl("queue", "purge", "archive", "--yes")[0] == 0, "the purge")
        self.await_queued(full, lambda used: used == 0)
        wait_until(lambda: self.voter_counts() == {3}, full.output, 2 * MOVE_DEADLINE)
        self.nodes.await_ready()

    def test_a_stopped_follower_that_lacks_only_the_purge_gets_it(self):
        first, stopped = self.nodes[0], self.nodes[2]
        self.offline_session(first)
        self.accept(self.client(first, "writer"), SIZE // 4 // PAYLOAD_BYTES)
        queued = first.metric("quorate_queue_budget_used_bytes", budget="disk")
        self.await_queued(stopped, lambda used: used >= queued)
        code, _, err = stopped.ctl("config", "set", "storage.disk_high_water=10",
                                   "storage.disk_stop=10", "--node", "n3")
        self.assertEqual(code, 0, err)
        self.await_event(stopped, "disk_stopped")
        wait_until(lambda: first.ctl("queue", "purge", "archive", "--yes")[0] == 0, "the purge")
        self.await_queued(stopped, lambda used: used == 0)

    def test_all_volumes_are_filled_by_another_program(self):
        first = self.nodes[0]
        self.offline_session(first)
        self.accept(self.client(first, "writer"), SIZE // 3 // PAYLOAD_BYTES)
        for node, disk in zip(self.nodes, self.disks):
            node.kill()
            disk.fill()
        self.nodes.start()
        reader, writer = self.client(self.nodes[1], "reader"), self.client(first, "writer")
        reader.subscribe("state")

        def fill_again():
            """A start frees space, and reclaims more afterwards."""
            for node, disk in zip(self.nodes, self.disks):
                disk.fill_until(node, FULL, STOPPED)
            return all(node.metric("quorate_disk_state") for node in self.nodes)

        def retain():
            writer.publish("state", b"live", retain=True)
            self.assertEqual(reader.message().payload, b"live")
            return any("event=retained_not_stored" in node.output() for node in self.nodes)
        wait_until(lambda: fill_again() and retain(), "it is logged")
        wait_until(lambda: fill_again() and not self.flood(writer, range(10)), "all is refused")
        wait_until(lambda: first.ctl("queue", "purge", "archive", "--yes")[0] == 0, "the purge")
        for node in self.nodes:
            self.await_event(node, "disk_recovered")
            self.assert_sound(node)
        self.accept(writer, 10)


if __name__ == "__main__":
    unittest.main()
