"""The load under which brokers are killed: six publishers, three durable subscribers that get
everything, three that share it. Nothing acknowledged is lost, repeated or out of order.
"""

import os
import random
import sys
import unittest

from lib.wait import wait_until
from lib.workload.driver import Workload
from lib.workload.site import Site
from lib.workload.specs import UNPACED, Reader, Source, shared, single

SEED = int(os.environ.get("QUORATE_SEED", random.SystemRandom().randrange(10 ** 6)))
PUBLISHERS = 6
SHARE = 3
# Queues that drop nothing.
ROOM = {"mqtt.max_queued_messages": 1000000, "mqtt.max_queued_bytes": "1GiB"}


class LoadCase(unittest.TestCase):
    """`begin` starts the load, `finish` ends and judges it."""

    def begin(self, nodes, rng, faults):
        """Clients connect to any of `nodes`; `faults` is how many will be made."""
        print(f"QUORATE_SEED={SEED} QUORATE_KILLS={faults}", file=sys.stderr, flush=True)
        self.faults, self.load = faults, self.enterContext(Workload(Site(nodes)))
        self.load.expect_faults()
        self.load.subscribe(
            single("all", "load"), single("exact", "load", range(PUBLISHERS), version=4, node=2),
            single("plus", "load", "+", node=3),
            shared("g", "load", [Reader(f"member{n}", True, node=n) for n in range(SHARE)], "+"))
        self.load.publish(*(
            Source(f"p{n}", "load", qos=1 + n % 2, version=5 if n < 4 else 4, first_topic=n,
                   window=rng.choice((1, 4, 20)), node=rng.randint(1, len(nodes)), rate=UNPACED)
            for n in range(PUBLISHERS)))

    def finish(self):
        load = self.load
        load.await_progress()
        # As much as proves something, also where all is slow.
        wait_until(lambda: load.acknowledged() > 50 * self.faults, "enough is acknowledged", 120)
        load.drain(120)
        self.assertEqual(load.findings(), [], f"seed {SEED}")
        load.stop()
        print(f"{load.acknowledged()} acknowledged messages through {self.faults} faults, "
              f"{load.refused()} refused", file=sys.stderr)
