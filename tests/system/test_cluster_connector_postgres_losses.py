"""Rows that PostgreSQL loses are reported by a node that has not written them."""

import unittest

from lib.nodes import MOVE_DEADLINE
from lib.postgres_cases import PostgresCase
from lib.wait import wait_until


class OneNode(PostgresCase):
    own = True

    def await_note(self, last):
        """The session has stored how far the database has confirmed."""
        wait_until(lambda: f",{last}," in self.nodes[0].ctl("subscription", "list")[1],
                   "the cursor is noted", MOVE_DEADLINE)

    def restart(self):
        for node in self.nodes:
            node.kill()
        for node in self.nodes:
            node.launch()
        wait_until(lambda: all(node.readiness()[0] for node in self.nodes), "ready", 60)

    def test_a_loss_during_a_restart_is_reported_once(self):
        self.create("v int")
        self.define()
        self.publish(*range(10))
        self.await_rows(10)
        self.db.copy_to_standby()
        self.publish(*range(10, 30))
        self.await_drained()
        self.await_note(30)
        self.assertEqual(self.ctl("pause", "pg")[0], 0)
        self.db.fail_over()
        self.restart()
        wait_until(lambda: self.ctl("resume", "pg")[0] == 0, "it resumes", 60)
        wait_until(lambda: self.metric("remote_messages_lost_total", "pg") == 20,
                   lambda: self.show("pg"), MOVE_DEADLINE)
        self.await_note(10)
        self.restart()
        self.await_state("pg")
        self.assertEqual(self.metric("remote_messages_lost_total", "pg"), 0)


class ThreeNodes(OneNode):
    count = 3


if __name__ == "__main__":
    unittest.main()
