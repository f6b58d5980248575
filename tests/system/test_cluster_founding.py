"""A new cluster is ready only when each shard is led by its preferred node."""

import signal
import unittest
from typing import Any

from lib.case import quorate_only
from lib.fixture_state import ask
from lib.nodes import CTL, Nodes
from lib.wait import let_pass, wait_until

# A transfer can be put off for 5 s of doubt in its target and 3 s after an election.
TRANSFER_DELAY_SECONDS = 8


@quorate_only
class Founding(unittest.TestCase):
    def cluster(self, count: int, shards: int) -> Nodes:
        nodes = Nodes(count, {"cluster.shards": shards})
        self.addCleanup(nodes.stop)
        return nodes

    def assert_balanced(self, nodes: Nodes) -> None:
        def shards() -> list[dict[str, Any]]:
            groups = ask(CTL, nodes[-1], "cluster", "topology")["groups"]
            return [each for each in groups if each["name"].startswith("shard")]

        def terms() -> dict[str, int]:
            """They also show a leadership that has moved away and back."""
            return {each["group"]: each["term"]
                    for each in ask(CTL, nodes[-1], "raft", "status")["replicas"]
                    if each["role"] == "leader" and each["group"].startswith("shard")}

        at_ready, terms_at_ready = shards(), terms()
        self.assertEqual([each for each in at_ready if each["leader"] != each["wanted"][0]], [])
        self.assertEqual(len({each["leader"] for each in at_ready}), len(nodes))
        self.assertEqual(len(terms_at_ready), len(at_ready))
        let_pass(TRANSFER_DELAY_SECONDS)
        self.assertEqual(shards(), at_ready)
        self.assertEqual(terms(), terms_at_ready)

    def test_three_nodes_with_default_options_are_balanced(self) -> None:
        nodes = self.cluster(3, 64)
        for node in nodes:
            node.options = {"cluster.bootstrap_expect": 3}
        self.assert_balanced(nodes.start())

    def test_512_shards_are_balanced(self) -> None:
        self.assert_balanced(self.cluster(3, 512).start())

    def test_five_nodes_have_also_moved_their_replicas(self) -> None:
        self.assert_balanced(self.cluster(5, 64).start())

    def test_the_others_are_ready_without_a_late_founder_which_then_gets_its_shards(self) -> None:
        nodes = self.cluster(3, 16)
        early, late = nodes[:2], nodes[2]
        for node in early:
            node.launch()
        wait_until(lambda: all("startup_waiting" in node.output() for node in early), nodes.why_not)
        late.launch()
        wait_until(lambda: all("cluster_founding" in node.output() for node in nodes),
                   nodes.why_not)
        late.process.send_signal(signal.SIGSTOP)
        nodes.await_ready(early, deadline=20)
        for node in early:
            wait_until(lambda: "quorate ready" in node.output(), nodes.why_not)
            self.assertNotIn("startup_balance", node.output().partition("quorate ready")[2])
        late.process.send_signal(signal.SIGCONT)
        nodes.await_ready()
        if any("node_marked_down" in node.output() for node in early):
            nodes.await_balance()  # the signal came after its start, so it had to rejoin
        self.assert_balanced(nodes.await_ready())
