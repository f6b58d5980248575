"""Base class of the tests of spread shared groups."""

from lib.cluster_case import ClusterCase
from lib.shared_group import Group
from lib.wait import wait_until

# A group spreads after two seconds of any traffic.
EAGER = {"shared.spread_rate": 1}


class SpreadCase(ClusterCase):
    options = EAGER

    def group(self):
        group = Group(self.nodes, self.new_id("g"))
        self.addCleanup(group.stop)
        return group

    def total(self, metric, **labels):
        return sum(node.metric(metric, **labels) for node in self.nodes)

    def dropped(self, reason):
        return self.total("quorate_publish_dropped_total", reason=reason)

    def await_dropped(self, reason, count):
        wait_until(lambda: self.dropped(reason) == count,
                   lambda: f"{count} drops as {reason}, not {self.dropped(reason)}")

    def build_backlog(self, group, count, **options):
        """All members leave, and `count` messages by each of three publishers go to the parts.

        The first window may go to the home, because its sender does not know yet that every part
        has stalled. So the window must be well below `count`."""
        options.setdefault("window", min(100, count // 4))
        group.await_delivery()
        group.leave(group.members)
        group.publish(count, **options)
        self.assertEqual(group.refused(), 0)
        parts = group.in_parts()
        self.assertGreater(sum(parts), count, parts)
        self.assertNotIn(0, parts)

    def end_session(self, member):
        member.stop()
        member.join()
        self.client(self.nodes[0], member.client_id).disconnect()

    def assert_nobody_suffered(self, group):
        self.assertEqual(group.refused(), 0)
        self.assertEqual(self.total("quorate_evictions_total"), 0)
        self.assertEqual([each.reconnects for each in group.members], [0] * len(group.members))
