"""What operators see of a slow disk. bench/slow_disk.py measures what clients see."""

import itertools
import unittest

from lib.case import quorate_only
from lib.nodes import FORM_DEADLINE
from lib.overview_case import OverviewCase, codes
from lib.recovery import durable
from lib.sick_disks import DefaultNodes, SlowNode
from lib.wait import wait_until

CONFLICT = 6


@quorate_only
class SlowDisk(OverviewCase):
    def setUp(self):
        self.nodes = DefaultNodes(kind=SlowNode)
        self.addCleanup(self.nodes.stop)
        self.nodes.start()
        self.client = durable(self, self.nodes[0], "writer")
        self.client.subscribe("t", qos=1)
        self.numbers = itertools.count()

    def publish_until(self, condition):
        def reached():
            self.assertEqual(self.client.publish("t", str(next(self.numbers)), qos=1).code, 0)
            self.client.message()
            return condition()
        wait_until(reached, lambda: self.nodes[0].ctl("cluster", "overview")[1], FORM_DEADLINE)

    def problems(self):
        return codes(self.ask(self.nodes[0], "cluster", "overview"))

    def test_it_is_named_and_leads_nothing_until_it_recovers_and_goes_on_serving(self):
        slow = self.nodes[2]
        reader = self.connect(slow, "clean")
        reader.subscribe("#", qos=1)
        slow.fault("sync_delay 500")
        self.publish_until(lambda: self.nodes[0].listed()["n3"]["leads"] == 0)
        self.nodes.await_ctl("cluster", "health", code=1, text="n3: the disk is slow")
        self.nodes.await_ctl("node", "restart-safe", "n2", code=CONFLICT, text="too slow")
        self.nodes.await_ctl("node", "restart-safe", "n3")
        self.publish_until(lambda: "disk_slow" in self.problems()
                           and slow.metric("quorate_disk_slow") and slow.readiness()[0])
        slow.fault("sync_delay 0")
        self.nodes.await_balance()
        self.nodes.await_ctl("cluster", "health")
        count = next(self.numbers)
        got = reader.until(str(count - 1))
        self.assertEqual({int(each.payload) for each in got}, set(range(count - 1)))

    def test_equally_slow_disks_move_nothing_and_the_overview_says_what_clients_see(self):
        terms = self.nodes.terms()
        for node in self.nodes:
            node.fault("sync_delay 300")
        self.publish_until(lambda: self.problems() == ["publishes_slow"])
        self.assertEqual(self.nodes.terms(), terms)

    def test_a_follower_that_makes_no_progress_does_not_count(self):
        self.nodes.await_ctl("check", "quorum")
        self.nodes[2].fault("sync_delay 600000")
        self.assertEqual(self.nodes[0].ctl("node", "restart-safe", "n2")[0], CONFLICT)
        self.publish_until(lambda: "followers_stalled" in self.problems())
        self.nodes.await_ctl("check", "quorum", code=1, text="no redundancy")
        self.await_overview(self.nodes[0], failures_tolerated=0)


if __name__ == "__main__":
    unittest.main()
