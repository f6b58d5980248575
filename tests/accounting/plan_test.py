"""A new choice changes what seeds mean. These tests notice when CI's seeds lose their purpose."""

import itertools
import unittest
from pathlib import Path

import plan as plans


def groups(plan, kind):
    """(readers, sources) of each such subscription above QoS 0."""
    return [(each.readers, [source for source in plan.sources if source.flow == each.flow])
            for each in plan.subscriptions if each.kind == kind and each.readers[0].qos]


def backlog(sources, *levels):
    return sum(each.burst for each in sources if each.qos in levels)


def busy_clean_group(plan, event):
    """Two of them, because one may be led by the node that is spared."""
    touched = {node for each in plan.events for node in each.nodes}
    return plan.events[0].kind == event and 2 <= sum(
        backlog(sources, 1) >= plans.JOBS and all(
            each.habit == "slow" and each.window <= 100 and each.node not in touched
            for each in readers) for readers, sources in groups(plan, "shared-clean"))


def mixed_groups(plan, habit):
    """Those whose durable member is away and whose clean members have this habit."""
    return [(clean, sources) for (durable, *clean), sources in groups(plan, "shared-mixed")
            if durable.habit == "away" and all(each.habit == habit for each in clean)]


def drained_group(plan):
    return busy_clean_group(plan, "drain")


def restarted_group(plan):
    return busy_clean_group(plan, "restart")


def killed_group(plan):
    return plan.nodes == 1 and plan.events[0].kind == "kill" and any(
        backlog(sources, 2) >= 600 and all(each.qos == 2 and each.window <= 100 for each in clean)
        for clean, sources in mixed_groups(plan, "slow"))


def open_message(plan):
    return any(backlog(sources, 1, 2) >= 1500 for _, sources in mixed_groups(plan, "skipping"))


def flooded_group(plan):
    return any(backlog(sources, 1) >= plans.FLOOD and all(each.job_seconds >= 1 for each in clean)
               for clean, sources in mixed_groups(plan, "slow"))


def killed_publisher(plan):
    event = plan.events[0]
    return plan.nodes > 1 and event.kind == "kill" and any(
        each.retained and each.durable and each.qos == 1 and each.node in event.nodes
        and min(each.window, each.surge) >= 200
        for _, sources in groups(plan, "durable") for each in sources)


def spread_group(plan):
    return any(each.spreads for each in plan.sources)


def filled_volume(plan):
    return any(each.kind == "fill" for each in plan.events)


def limited_memory(plan):
    return plan.memory > 0


SITUATIONS = {each.__name__: each for each in (
    drained_group, restarted_group, killed_group, open_message, flooded_group, killed_publisher,
    spread_group, filled_volume, limited_memory)}


def fixed_seeds():
    """(plan, names of its situations)"""
    lines = Path(__file__).with_name("seeds.txt").read_text("utf-8").splitlines()
    rows = [line.split() for line in lines if not line.startswith("#")]
    return [(plans.draw(int(seed)), names) for seed, *names in rows]


class Plans(unittest.TestCase):
    def test_each_fixed_seed_draws_its_situations(self):
        for plan, names in fixed_seeds():
            for name in names:
                if not SITUATIONS[name](plan):
                    fitting = filter(SITUATIONS[name], map(plans.draw, range(20_000)))
                    self.fail(f"seed {plan.seed} does not draw {name}; these do: "
                              f"{[each.seed for each in itertools.islice(fitting, 5)]}")

    def test_the_fixed_seeds_have_every_size_situation_and_receiver(self):
        drawn, names = zip(*fixed_seeds())
        self.assertEqual({each.nodes for each in drawn}, {1, 3, 5})
        self.assertEqual(set().union(*names), set(SITUATIONS))
        self.assertEqual({each.kind for plan in drawn for each in plan.subscriptions},
                         {*plans.RECEIVERS, "hoard", "fleet", "rule", "history", "dead-letters",
                          "copies", "back-end"})

    def test_a_fixed_seed_kills_a_node_and_one_drains_a_node_beside_a_gateway(self):
        self.assertLessEqual({"kill", "drain"}, {each.kind for plan, _ in fixed_seeds()
                                                 if plan.operator for each in plan.events})

    def test_about_half_of_the_clusters_have_a_spread_group_and_no_single_node(self):
        for nodes, expected in ((1, range(1)), (3, range(80, 121)), (5, range(80, 121))):
            self.assertIn(sum(spread_group(plans.draw(seed, nodes)) for seed in range(200)),
                          expected)

    def test_every_value_of_every_option_is_drawn(self):
        drawn = [each.options for each in map(plans.draw, range(1000))]
        for name, values in {**plans.OPTIONS, "cluster.replication_factor": (1, 3, 5)}.items():
            self.assertEqual({each.get(name) for each in drawn}, {None, *values}, name)

    def test_the_costly_parts_are_drawn_at_every_size_and_by_no_fixed_seed(self):
        def flows(drawn):
            return {each.flow for plan in drawn for each in plan.sources}
        costly = {"edited", "rights", "restored", "stored"}
        for nodes in 1, 3, 5:
            self.assertLessEqual(costly, flows(plans.draw(seed, nodes) for seed in range(40)))
        self.assertFalse(costly & flows(plan for plan, _ in fixed_seeds()))

    def test_a_seed_fixes_its_plan(self):
        self.assertEqual(plans.draw(7), plans.draw(7, nodes=3))
        self.assertNotEqual(plans.draw(7).sources, plans.draw(10).sources)
