#!/usr/bin/python3
"""`quoratectl history read --follow` through the loss of the node that it asks."""

import json
import subprocess
import unittest

from lib.history import HistoryCase, history_shard
from lib.nodes import CTL
from lib.wait import wait_until


class Follow(HistoryCase):
    count = 3
    own = True

    def test_no_position_is_skipped_or_repeated_when_the_leader_dies(self):
        self.put_history("plant", "plant/#")
        groups = json.loads(self.nodes[0].ctl("-o", "json", "raft", "groups")[1])["groups"]
        led_by = next(each["leader"] for each in groups
                      if each["name"] == f"shard-{history_shard('plant')}")
        listed = self.nodes[0].listed()
        leader = next(node for node in self.nodes if listed[f"n{node.number}"]["id"] == led_by)
        others = self.nodes.others(leader)
        servers = ",".join(f"127.0.0.1:{node.admin_port}" for node in (leader, *others))
        writer = self.client("writer", others[0], clean=False, props={"session_expiry": 600})
        with open(self.file("positions", ""), "r+", encoding="ascii") as out:
            follower = self.enterContext(subprocess.Popen(
                [CTL, "--server", servers, "history", "read", "plant", "--follow", "-o", "name"],
                stdout=out, stderr=subprocess.DEVNULL))
        self.addCleanup(follower.terminate)

        def printed():
            with open(out.name, encoding="ascii") as text:
                return text.read().split()
        for number in range(40):
            if number == 20:
                wait_until(printed, "the read has begun")
                leader.kill()
                self.failed_node = leader
            writer.publish("plant/a", str(number), qos=2)
        recorded = [each["position"] for each in self.await_recorded("plant", 40)]
        wait_until(lambda: len(printed()) >= 40, "the read continues")
        self.assertEqual((printed(), follower.poll()), (recorded, None))


if __name__ == "__main__":
    unittest.main()
