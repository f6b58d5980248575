"""Client events when nodes fail. QUORATE_TAKEOVERS sets the size of the storm."""

import os
import signal
import threading
import unittest
from collections.abc import Callable

from lib.nodes import FORM_DEADLINE, Node
from lib.presence_cases import DURABLE, PresenceCase
from lib.wait import let_pass, wait_until
from lib.workload.actor import BROKEN

TAKEOVERS = int(os.environ.get("QUORATE_TAKEOVERS", "60"))
RETRY_SECONDS = 0.02


class Failures(PresenceCase):
    count = 3
    own = True

    def healthy(self) -> list[Node]:
        """The monitor keeps away from the node that is going to fail."""
        return list(self.nodes)[:2]

    def check_loss_of_node(self, fail: Callable[[Node], None]) -> None:
        """One client comes back through another node, and the others do not."""
        victim, lost = self.nodes[2], [f"lost{n}" for n in range(8)]
        for name in lost:
            self.client(name, victim)
        self.client("mover", victim, **DURABLE)
        self.client("bystander")
        self.await_online("bystander", "mover", *lost)
        fail(victim)

        def moved() -> bool:
            client = self.nodes[0].client()
            self.addCleanup(client.close)
            return bool(client.connect("mover", **DURABLE).code == 0)
        wait_until(moved, "the client has moved", FORM_DEADLINE)
        for name in lost:
            self.assert_ended(name, "node_down")
        # An attempt that was refused after its commit has events too.
        self.assertEqual(self.monitor.await_events("mover", 3)[1]["reason"], "node_down")
        self.await_online("bystander", "mover")

    def check_return(self) -> None:
        """What the node still knew of its clients must cause no further event."""
        self.nodes.await_ready()
        self.client("lost0", self.nodes[2])
        self.assert_outline("lost0", "connected", "disconnected node_down", "connected")

    def test_the_clients_of_a_killed_node_end_once(self) -> None:
        self.check_loss_of_node(Node.kill)
        self.nodes[2].launch()
        self.check_return()

    def test_the_clients_of_a_frozen_node_end_once(self) -> None:
        self.check_loss_of_node(Node.freeze)
        self.nodes[2].process.send_signal(signal.SIGCONT)
        self.await_rejoin()

    def test_the_clients_of_a_node_that_is_cut_off_end_once(self) -> None:
        self.check_loss_of_node(self.partition.isolate)
        self.partition.heal()
        self.await_rejoin()

    def await_rejoin(self) -> None:
        wait_until(lambda: self.nodes[2].output().count("server_ready") > 1, "it rejoins",
                   FORM_DEADLINE)
        self.check_return()

    def test_a_drain_ends_connections_in_order(self) -> None:
        self.client("device", self.nodes[2])
        self.command("node", "drain", "n3", "--wait")
        self.assert_ended("device", "server")

    def test_two_nodes_take_one_client_id_from_each_other_while_its_leaders_die(self) -> None:
        accepted: list[int] = []
        done = threading.Event()

        def fight(node: Node) -> None:
            while not done.is_set():
                try:
                    with node.client() as client:
                        if client.connect("twin", **DURABLE).code == 0:
                            accepted.append(node.number)
                            client.wait_closed(0.5)
                            continue
                except BROKEN:
                    pass
                let_pass(RETRY_SECONDS)

        def await_takeovers() -> None:
            goal = len(accepted) + TAKEOVERS // 2
            wait_until(lambda: len(accepted) >= goal, "more takeovers", FORM_DEADLINE + TAKEOVERS)
        fighters = [threading.Thread(target=fight, args=(node,)) for node in self.healthy()]
        for each in fighters:
            each.start()
        try:
            await_takeovers()
            self.lead_everything(self.nodes[2])
            self.nodes[2].kill()
            await_takeovers()
        finally:
            done.set()
            for each in fighters:
                each.join()
        self.monitor.await_events("twin", 2 * len(accepted))

    def lead_everything(self, node: Node) -> None:
        """As far as the balancer lets it."""
        for shard in range(4):
            node.ctl("raft", "transfer-leader", f"shard-{shard}", f"n{node.number}")


if __name__ == "__main__":
    unittest.main()
