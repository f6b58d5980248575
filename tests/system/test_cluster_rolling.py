"""Three nodes are restarted one after the other as the chart does it, under QoS 1 and 2 on every
shard: nothing acknowledged is lost or repeated, and the longest pause of each shard is reported.

A pause is a speed, so it is judged only where somebody says that the machine is quiet:

    QUORATE_GAP_SECONDS=1 /usr/bin/python3 tests/system/test_cluster_rolling.py

With QUORATE_OLD_BIN, the server of an earlier version, they begin as that and it is an upgrade.
"""

import itertools
import json
import os
import random
import sys
import time
import unittest

from lib import mqtt_wire as wire
from lib.broker import BINARY
from lib.cluster_case import ClusterCase
from lib.load import ROOM
from lib.wait import let_pass, wait_until
from lib.workload import Publisher, Subscriber, judge

GAP_SECONDS = os.environ.get("QUORATE_GAP_SECONDS")
SHARDS = 8
PACE_SECONDS = 0.02
MIN_READY_SECONDS = 5 if GAP_SECONDS else 0  # as the chart has it: leaders come back meanwhile


class Service:
    """Any node that is not being restarted, as Kubernetes chooses."""

    def __init__(self, nodes):
        self.ready = list(nodes)

    def stream(self, transport_name):
        return random.choice(self.ready).stream(transport_name)


class TimedPublisher(Publisher):
    """`times`: when something new was acknowledged."""

    def __init__(self, *arguments):
        super().__init__(*arguments, window=1)
        self.times = []

    def take(self, client, packet):
        super().take(client, packet)
        if len(self.acknowledged) > len(self.times):
            self.times.append(time.monotonic())
            let_pass(PACE_SECONDS)


class TimedSubscriber(Subscriber):
    """`times`: when something new came."""

    def __init__(self, *arguments):
        super().__init__(*arguments)
        self.times, self.seen = [], set()

    def take(self, client, packet):
        super().take(client, packet)
        if packet.kind == wire.PUBLISH and packet.payload not in self.seen:
            self.seen.add(packet.payload)
            self.times.append(time.monotonic())


class RollingRestart(ClusterCase):
    own = True
    binary = os.environ.get("QUORATE_OLD_BIN", BINARY)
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

    def all_go_on(self, workers):
        since = time.monotonic()
        wait_until(lambda: all(each.times and each.times[-1] > since for each in workers),
                   lambda: f"all go on: {[each.failure for each in workers]}", 60)

    def roll(self, service, workers):
        """(when, what) of each step."""
        steps = [(0, "the load began")]
        for node in reversed(list(self.nodes)):
            self.all_go_on(workers)
            service.ready = self.nodes.others(node)
            witness = self.client(node)
            for n in range(SHARDS):  # in an upgrade, copies of both versions have to read these
                self.assertEqual(witness.publish(f"kept/{n}", "x", 1, True).code & 0x80, 0)
            steps.append((time.monotonic(), f"n{node.number} was told to stop"))
            node.process.terminate()
            self.assertEqual(witness.wait_closed().code, 0x8B)
            self.assertFalse(node.readiness()[0])
            witness.close()
            self.assertEqual(node.process.wait(60), 0)
            node.join()
            node.binary = BINARY
            steps.append((time.monotonic(), f"n{node.number} was started"))
            self.nodes.await_ready([node.launch()])
            let_pass(MIN_READY_SECONDS)
        self.all_go_on(workers)
        return steps

    def test_nothing_is_lost_and_no_shard_pauses_for_longer_than_is_allowed(self):
        if self.binary != BINARY:  # releases up to 0.4.0 are ready before their leaders spread
            self.nodes.await_spread()
        service = Service(self.nodes)
        pairs = [(TimedSubscriber(service, f"{shard}-delivered", [topic]),
                  TimedPublisher(service, f"{shard}-acknowledged", topic, 1 + n % 2))
                 for n, (shard, topic) in enumerate(sorted(self.topics().items()))]
        workers = list(itertools.chain(*pairs))
        for subscriber, publisher in pairs:
            subscriber.start()
            self.assertTrue(subscriber.subscribed.wait(60), "no SUBACK")
            publisher.start()
        steps = self.roll(service, workers)
        for _, publisher in pairs:
            publisher.stop()
        for subscriber, publisher in pairs:
            publisher.join(60)
            last = f"{publisher.client_id} {max(publisher.acknowledged)}".encode()
            wait_until(lambda: last in subscriber.seen, f"{last} arrives")
            subscriber.stop()
            self.assertEqual(judge([publisher], [subscriber]), [])
        longest = 0
        for each in workers:
            each.join(20)
            self.assertEqual((each.is_alive(), each.failure), (False, None))
            gap, since = max((b - a, a) for a, b in itertools.pairwise(each.times))
            when, what = max(step for step in steps if step[0] < since + gap / 2)
            print(f"{each.client_id}: {len(each.times)} messages, longest gap {gap:.2f} s, "
                  f"{since - (when or each.times[0]):+.2f} s after {what}", file=sys.stderr)
            longest = max(longest, gap)
        self.assertEqual(wait_until(self.compared, "all copies were compared", 60), {"same"})
        if GAP_SECONDS:
            self.assertLessEqual(longest, float(GAP_SECONDS))


if __name__ == "__main__":
    unittest.main()
