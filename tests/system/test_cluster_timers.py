#!/usr/bin/python3
"""Expiry and will delay go on when the leader of their shard is killed (G6, G8)."""

import time
import unittest

from lib.ctl_case import CtlCase
from lib.wait import let_pass, wait_until

DELAY = 7  # seconds, of the will, the short session and the short message
KILL_AFTER = 4
# Less than KILL_AFTER, so that a timer which began anew is late.
LATE_MAX = 3
LONG = 600


class Timers(CtlCase):
    own = True
    options = {"cluster.shards": 1}

    def test_timers_neither_end_early_nor_begin_anew_with_the_next_leader(self):
        leads = next(each["leader"] for each in self.asked("raft", "groups")["groups"]
                     if each["name"] == "shard-0")
        leader = self.nodes[leads - 1]
        node, other = self.nodes.others(leader)
        witness, writer = self.durable(other), self.client(other)
        witness.subscribe(self.topic("will"), qos=2)
        short, long = self.durable(node, expiry=DELAY), self.durable(node, expiry=LONG)
        long.subscribe(self.topic(), qos=1)
        long.disconnect()
        testator = self.durable(node, will={"topic": self.topic("will"), "payload": b"lost",
                                            "qos": 2, "props": {"will_delay": DELAY}})
        # The will's timer is the last of the three to begin, so it tells when all have ended.
        short.disconnect()
        written = time.monotonic()
        for payload, expiry in (("short", DELAY - 1), ("long", LONG)):
            answer = writer.publish(self.topic(), payload, 1, props={"message_expiry": expiry})
            self.assertEqual(answer.code, 0)
        lost = time.monotonic()
        testator.abort()
        # The timer begins between `lost` and `stored`, however long the cluster takes to store it.
        wait_until(lambda: not self.asked("session", "show", testator.client_id)["node"],
                   "the session is offline")
        stored = time.monotonic()
        let_pass(KILL_AFTER)

        killed = time.monotonic()
        leader.kill()
        self.connect_when_possible(other, self.new_id())
        leaderless = time.monotonic() - killed
        self.assertEqual(witness.message().payload, b"lost")
        came = time.monotonic()
        self.assertGreaterEqual(came - lost, DELAY)
        self.assertLess(came - stored, DELAY + leaderless + LATE_MAX)

        self.assertFalse(self.durable(other, short.client_id).connack.session_present)
        kept = self.durable(other, long.client_id).message()
        self.assertEqual(kept.payload, b"long")
        self.assertLessEqual(kept.props["message_expiry"], LONG - DELAY + 1)
        self.assertGreaterEqual(kept.props["message_expiry"],
                                LONG - (time.monotonic() - written) - 1)
        writer.publish(self.topic("will"), "end", 2)
        self.assertEqual(witness.until("end"), [], "the will comes once")


if __name__ == "__main__":
    unittest.main()
