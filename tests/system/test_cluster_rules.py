"""Each input of a rule gives all its outputs or one dead letter, once, through any fail-over."""

import signal
import unittest

from lib import volatile
from lib.nodes import MOVE_DEADLINE
from lib.rules import RuleCase
from lib.shards import named_for, shard_of
from lib.wait import wait_until

SHARDS = 4
BACKLOG = 120


class FailOver(RuleCase):
    """A kill is a power loss. The outbox is so small that many Forwards are refused."""

    count = 3
    options = {"mqtt.max_outbox_messages": 16}

    @classmethod
    def prepare(cls, node):
        node.binary = volatile.BINARY

    def leader_of(self, shard):
        ids = {each["id"]: name for name, each in self.nodes[0].listed().items()}

        def leader():
            groups = {each["name"]: each for each in self.ask("raft", "groups")["groups"]}
            return ids.get(groups[f"shard-{shard}"]["leader"])
        name = wait_until(leader, f"shard {shard} has a leader", MOVE_DEADLINE)
        return next(node for node in self.nodes if f"n{node.number}" == name)

    def kill(self, node):
        self.failed_node = node
        node.kill()
        self.addCleanup(self.bring_back, node)

    def bring_back(self, node):
        node.launch()
        self.nodes.await_ready()
        self.failed_node = None

    def test_its_holder_is_killed(self):
        tally = self.begin_backlog(BACKLOG)
        self.kill(self.await_state(self.name))
        self.assert_each_once(tally, BACKLOG)

    def test_its_holder_stands_still_and_goes_on_after_another_has_taken_over(self):
        tally = self.begin_backlog(BACKLOG)
        holder = self.failed_node = self.await_state(self.name)
        holder.freeze()
        try:
            self.await_state(self.name)
        finally:
            holder.process.send_signal(signal.SIGCONT)
        wait_until(lambda: "node_fenced" in holder.output(), "the node notices", MOVE_DEADLINE)
        self.nodes.await_ready()
        self.failed_node = None
        self.assert_each_once(tally, BACKLOG)

    def test_the_leader_of_its_full_outbox_is_killed_and_a_will_there_is_published(self):
        shard = shard_of(f"$connector/{self.name}/0", SHARDS)
        leader = self.leader_of(shard)
        other = self.nodes.others(leader)[0]
        mourner = self.client(node=other)
        mourner.subscribe("wills", qos=1)
        device = self.client(named_for(shard, SHARDS, "device{}"), other,
                             will={"topic": "wills", "payload": b"gone", "qos": 1})
        tally = self.begin_backlog(BACKLOG)
        device.close()
        self.assertEqual(mourner.message().payload, b"gone")
        self.kill(leader)
        self.assert_each_once(tally, BACKLOG)

    def test_the_owner_of_an_output_is_killed(self):
        owner = self.leader_of(shard_of(f"{self.name}/out/b", SHARDS))
        tally = self.begin_backlog(BACKLOG)
        self.kill(owner)
        self.assert_each_once(tally, BACKLOG)

    def test_all_nodes_lose_power(self):
        tally = self.begin_backlog(BACKLOG)
        for node in self.nodes:
            node.process.kill()
        for node in self.nodes:
            node.join()
        self.nodes.start()
        self.assert_each_once(tally, BACKLOG)

    def test_its_node_is_drained_with_a_backlog(self):
        tally = self.begin_backlog(BACKLOG)
        holder = self.failed_node = self.await_state(self.name)
        self.ask("node", "drain", f"n{holder.number}")
        self.addCleanup(self.nodes.await_ready)
        self.addCleanup(self.ask, "node", "undrain", f"n{holder.number}")
        self.assert_each_once(tally, BACKLOG)


if __name__ == "__main__":
    unittest.main()
