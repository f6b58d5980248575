"""Dead letters and `connector skip` on three nodes."""

import json
import subprocess
import unittest

from lib.dead_letter_cases import LetterCase, QueueCases, SkipCases
from lib.nodes import BARE_ENVIRONMENT, CTL, MOVE_DEADLINE
from lib.postgres import Postgres
from lib.wait import wait_until


class ThreeNodes(QueueCases, SkipCases, LetterCase):
    count = 3


class ExactlyOnce(LetterCase):
    count = 3
    own = True
    kind = "postgres"

    def test_a_redrive_stores_each_row_once_although_the_leader_of_its_shard_is_killed(self):
        db = Postgres()
        self.addCleanup(db.close)
        db.sql("CREATE TABLE t (id bigint GENERATED ALWAYS AS IDENTITY, n int, who text);"
               "GRANT INSERT ON t TO quorate")

        def define(pointer, messages):
            self.define({"dsn_file": self.file("pg.dsn", db.dsn()), "table": "t",
                         "columns": {"n": f"${{json:{pointer}}}", "who": "${client_id}"}},
                        queue={"bytes": "1MiB", "messages": messages})

        def rows():
            return [(row["n"], row["who"]) for row in db.rows("SELECT * FROM t ORDER BY id")]
        define("/v", 1000)
        odd, even = list(range(1, 200, 2)), list(range(0, 201, 2))
        self.publish("in/a", *(json.dumps({"n": n, "v": "none" if n % 2 else n}).encode()
                               for n in range(201)))
        self.await_status(dead_letters_kept=100, lag=0)
        # A small queue makes the redrive take many steps.
        define("/n", 4)
        leader = wait_until(lambda: next((node for node in self.nodes if node.metric(
            "quorate_connector_dead_letter_queue_messages", connector=self.name)), None),
            "the leader of the connector's shard reports its dead letters")
        self.failed_node = leader
        with subprocess.Popen([CTL, "--server", f"127.0.0.1:{self.healthy()[0].admin_port}",
                               "connector", "dead-letters", "redrive", self.name],
                              env=BARE_ENVIRONMENT, stdout=subprocess.DEVNULL,
                              stderr=subprocess.DEVNULL):
            wait_until(lambda: len(rows()) > len(even), "the redrive has begun")
            leader.kill()
        wait_until(lambda: self.ctl("dead-letters", "redrive", self.name)[0] == 0,
                   "the rest is redriven", MOVE_DEADLINE)
        wait_until(lambda: len(rows()) >= 201, lambda: self.show(self.name), MOVE_DEADLINE)
        self.assertEqual(rows(), [(n, "sensor") for n in even + odd])


if __name__ == "__main__":
    unittest.main()
