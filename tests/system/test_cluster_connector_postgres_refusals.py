"""What the PostgreSQL connector does about refusals, on three nodes."""

from lib.nodes import MOVE_DEADLINE
from lib.postgres_cases import TIMED, PostgresCase, Refusals, timed
from lib.wait import wait_until


class ThreeNodes(Refusals, PostgresCase):
    count = 3


class FailOver(PostgresCase):
    count = 3
    own = True

    def test_rows_that_were_only_tried_are_written_once_by_the_next_node(self):
        self.create_partitioned("t timestamptz, v int, n int GENERATED ALWAYS AS IDENTITY")
        self.add_partition(-9, -2)
        self.define(TIMED)
        self.publish(timed(-1, 9999), *(timed(number, -3 * (number % 2)) for number in range(40)))
        self.assert_waits(40, "a partition for the present")
        self.failed_node = self.await_state("pg", "retrying")
        self.failed_node.kill()
        wait_until(lambda: self.metric("retries_total", "pg"), "the next node", MOVE_DEADLINE)
        self.add_partition(-1, 1)
        rows = sorted(self.await_rows(40), key=lambda row: row["n"])
        self.assertEqual([row["v"] for row in rows], list(range(40)))
