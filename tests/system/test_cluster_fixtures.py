#!/usr/bin/python3
"""The data directories of a release's cluster open whole, at new link addresses."""

import unittest

from lib import fixture_case
from lib.case import quorate_only
from lib.feature_level import CURRENT_LEVEL, FLOOR_LEVEL, level_of_cluster
from lib.fixture_levels import add_levels
from lib.fixture_state import OPTIONS, ask
from lib.nodes import CTL, FORM_DEADLINE, Nodes
from lib.wait import wait_until


@quorate_only
class ThreeNodes(fixture_case.FixtureCase):
    release = "cdd5ea1"
    running = 3

    @classmethod
    def setUpClass(cls) -> None:
        folder, nodes = cls.unpack(f"{cls.release}/three-nodes.tar.xz"), Nodes(3, OPTIONS)
        cls.addClassCleanup(nodes.stop)
        for node in nodes:
            node.data_dir = str(folder / f"n{node.number}")
            cls.configure(node)
        cls.cluster, cls.nodes = nodes, nodes[:cls.running]
        cls.before_start(cls.nodes)
        nodes.await_ready([node if node.is_running() else node.launch() for node in cls.nodes])
        level = CURRENT_LEVEL if cls.running == len(nodes) else FLOOR_LEVEL
        wait_until(lambda: level_of_cluster(CTL, nodes[0]) == level,
                   f"the cluster has feature level {level}", FORM_DEADLINE)
        wait_until(cls.leaders_rest, "each shard has its preferred leader", FORM_DEADLINE)

    @classmethod
    def leaders_rest(cls) -> bool:
        """A leader that moves may repeat a message in flight, and these tests count messages."""
        groups = ask(CTL, cls.nodes[0], "cluster", "topology")["groups"]
        missing = range(cls.running + 1, 4)
        return all(group["leader"] == group["wanted"][0] for group in groups
                   if group["name"].startswith("shard") and group["wanted"][0] not in missing)

    def test_the_replicas_of_every_group_are_equal(self) -> None:
        def compared() -> set[str]:
            results = {group["result"] for group in self.ask("raft", "hash")["groups"]}
            return set() if "unknown" in results else results
        self.assertEqual(wait_until(compared, "all replicas are compared", 60), {"same"})


add_levels(globals(), ThreeNodes, 8, 12, 15, 16, 17)

if __name__ == "__main__":
    unittest.main()
