"""SIGKILL at random moments under load, and SIGTERM: nothing acknowledged is lost, QoS 2 is never
repeated.

QUORATE_KILLS sets how often (default 5), QUORATE_SEED the moments. The seed is printed. A moment is
a time after the restart and not a count of messages, so that it also falls into what comes before
the first of them: sessions that are resumed, messages that are sent again.
"""

import os
import random
import unittest

from lib import load
from lib.broker import Broker
from lib.case import quorate_only
from lib.wait import let_pass

KILLS = int(os.environ.get("QUORATE_KILLS", "5"))


@quorate_only
class RandomKills(load.LoadCase):
    broker_type = Broker

    def test_nothing_acknowledged_is_lost_and_qos_2_is_never_repeated(self):
        self.run_load(lambda broker: broker.kill())

    def test_the_same_holds_for_a_broker_that_is_asked_to_stop(self):
        self.run_load(lambda broker: self.assertEqual(broker.terminate(), 0, broker.output()))

    def test_what_a_shard_owes_at_the_start_reaches_the_shards_of_workers_that_start_later(self):
        self.run_load(lambda broker: broker.kill(), {"node.workers": 32, "node.loops": 1})

    def run_load(self, end, options=None):
        rng = random.Random(load.SEED)
        # Nothing is refused, however long a busy disk takes.
        broker = self.broker_type({**load.ROOM, "mqtt.publish_timeout": "10m", **(options or {})})
        self.addCleanup(broker.stop)
        broker.start()
        self.begin([broker], rng, KILLS)
        for _ in range(KILLS):
            let_pass(rng.uniform(0.05, 1.2))
            end(broker)
            broker.start()
        self.finish()
        self.assertEqual(self.load.refused(), 0)


if __name__ == "__main__":
    unittest.main()
