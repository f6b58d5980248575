"""Three nodes are restarted one after the other as the chart does it, under QoS 1 and 2 on every
shard: nothing acknowledged is lost or repeated, and the longest pause of each shard is reported.

A pause is a speed, so it is judged only where somebody says that the machine is quiet:

    QUORATE_GAP_SECONDS=1 /usr/bin/python3 tests/system/test_cluster_rolling.py
"""

import itertools
import json
import os
import sys
import time
import unittest

from lib.cluster_case import ClusterCase
from lib.load import ROOM
from lib.wait import let_pass, wait_until
from lib.workload.driver import Workload
from lib.workload.site import Site
from lib.workload.specs import Source, single

GAP_SECONDS = os.environ.get("QUORATE_GAP_SECONDS")
SHARDS = 8
PACE_SECONDS = 0.02
MIN_READY_SECONDS = 5 if GAP_SECONDS else 0  # as the chart has it: leaders come back meanwhile


def times_of(load):
    """By client: when something new was acknowledged to it, or came."""
    times = {each.name: [message.answered for message in each.acknowledged]
             for each in load.publishers}
    for name, stays in load.history.stays.items():
        deliveries = [each for stay in stays for each in stay.deliveries]
        times[name] = sorted({each.message: each.at for each in reversed(deliveries)}.values())
    return times


class RollingRestart(ClusterCase):
    own = True
    options = {**ROOM, "cluster.shards": SHARDS}

    def topics(self):
        """One of each shard, by its name."""
        found, names = {}, (f"load/{n}" for n in itertools.count())
        while len(found) < SHARDS:
            told = json.loads(self.nodes[0].ctl("-o", "json", "topic", "explain", next(names))[1])
            found[told["shard"]] = told["topic"]
        return found

    def compared(self):
        groups = json.loads(self.nodes[0].ctl("-o", "json", "raft", "hash")[1])["groups"]
        results = {each["result"] for each in groups}
        return None if "unknown" in results else results

    def all_go_on(self, load):
        since = time.monotonic()
        load.wait(lambda: all(each and each[-1] > since for each in times_of(load).values()),
                  "all go on")

    def roll(self, load):
        """(when, what) of each step."""
        steps = [(0, "the load began")]
        for node in reversed(list(self.nodes)):
            self.all_go_on(load)
            load.site.nodes = self.nodes.others(node)
            witness = self.client(node)
            for n in range(SHARDS):  # the copies are compared at the end
                self.assertEqual(witness.publish(f"kept/{n}", "x", 1, True).code & 0x80, 0)
            steps.append((time.monotonic(), f"n{node.number} was told to stop"))
            node.process.terminate()
            self.assertEqual(witness.wait_closed().code, 0x8B)
            self.assertFalse(node.readiness()[0])
            witness.close()
            self.assertEqual(node.process.wait(60), 0)
            node.join()
            steps.append((time.monotonic(), f"n{node.number} was started"))
            self.nodes.await_ready([node.launch()])
            let_pass(MIN_READY_SECONDS)
        self.all_go_on(load)
        return steps

    def test_nothing_is_lost_and_no_shard_pauses_for_longer_than_is_allowed(self):
        load = self.enterContext(Workload(Site(self.nodes)))
        load.expect_faults()
        for n, (shard, topic) in enumerate(sorted(self.topics().items())):
            level = int(topic.removeprefix("load/"))
            load.subscribe(single(f"{shard}-delivered", "load", [level], node=n // 3))
            load.publish(Source(f"{shard}-acknowledged", "load", qos=1 + n % 2, node=n,
                                first_topic=level, rate=1 / PACE_SECONDS))
        steps = self.roll(load)
        load.drain(30, still=0)
        self.assertEqual(load.findings(), [])
        longest = 0
        for name, times in times_of(load).items():
            gap, since = max((b - a, a) for a, b in itertools.pairwise(times))
            when, what = max(step for step in steps if step[0] < since + gap / 2)
            print(f"{name}: {len(times)} messages, longest gap {gap:.2f} s, "
                  f"{since - (when or times[0]):+.2f} s after {what}", file=sys.stderr)
            longest = max(longest, gap)
        self.assertEqual(wait_until(self.compared, "all copies were compared", 60), {"same"})
        if GAP_SECONDS:
            self.assertLessEqual(longest, float(GAP_SECONDS))


if __name__ == "__main__":
    unittest.main()
