"""What the PostgreSQL connector does about refusals, on one node."""

from lib.postgres_cases import TIMED, PostgresCase, Refusals, timed


class OneNode(Refusals, PostgresCase):
    def test_a_malformed_value_needs_no_later_message_once_its_column_has_taken_one(self):
        dead = self.watch_dead_letters()
        self.create("v int PRIMARY KEY")
        self.db.sql("GRANT SELECT ON t TO quorate")
        for value, keys in enumerate(({}, {"upsert_key": "v"})):
            self.define(**keys)
            self.publish_backlog(value, "x")
            self.publish(value + 10)
            self.assert_dead_letters(dead, {"x": "22P02"})
            self.await_rows(2 * value + 2)
            self.publish("z")
            self.assert_dead_letters(dead, {"z": "22P02"})
        self.await_values(0, 10, 1, 11)

    def test_a_lone_refused_row_waits_until_a_later_one_is_taken(self):
        dead = self.watch_dead_letters()
        self.create("v int CHECK (v > 0)")
        self.define()
        self.publish(1, -1)
        self.assert_waits(1, "23514")
        self.publish(2)
        self.assert_dead_letters(dead, {"-1": "23514"})
        self.await_values(1, 2)

    def test_an_upsert_waits_for_the_partition_of_a_partition(self):
        self.create("t timestamp, v int, PRIMARY KEY (v, t)", options="PARTITION BY LIST (v)")
        self.db.sql("GRANT SELECT ON t TO quorate;"
                    "CREATE TABLE one PARTITION OF t FOR VALUES IN (1) PARTITION BY RANGE (t);"
                    "CREATE TABLE two PARTITION OF t FOR VALUES IN (2)")
        self.define(TIMED, upsert_key=["t", "v"])
        self.publish(timed(1, 0), timed(2, 0))
        self.assert_waits(2, "up to partition_wait")
        code, text = self.run_check()
        self.assertEqual(code, 0, text)
        self.assertIn("warning: table one: it has no partition", text)
        self.db.sql("CREATE TABLE ever PARTITION OF one DEFAULT")
        self.await_values(1, 2)

    def test_a_branch_without_partitions_does_not_block_the_others_for_good(self):
        dead = self.watch_dead_letters()
        self.create("t timestamp, v int", options="PARTITION BY LIST (v)")
        self.db.sql("CREATE TABLE one PARTITION OF t FOR VALUES IN (1) PARTITION BY RANGE (t);"
                    "CREATE TABLE two PARTITION OF t FOR VALUES IN (2)")
        self.define(TIMED, partition_wait="500ms")
        refused = timed(1, 0)
        self.publish(refused, timed(2, 0))
        self.await_values(2)
        self.assert_dead_letters(dead, {refused: "no partition"})

    def test_a_row_for_an_emptied_branch_of_the_past_blocks_nothing(self):
        dead = self.watch_dead_letters()
        self.create_partitioned()
        self.add_partition(-1, 1)
        self.db.sql("CREATE TABLE past PARTITION OF t "
                    "FOR VALUES FROM ('2020-01-01') TO ('2021-01-01') PARTITION BY RANGE (t)")
        self.define(TIMED)
        old = '{"v": -1, "t": "2020-06-01"}'
        self.publish(old, timed(1, 0))
        self.assert_dead_letters(dead, {old: "no partition"})
        self.await_values(1)

    def test_a_default_may_use_a_sequence_with_the_privileges_of_its_function(self):
        self.db.sql("CREATE SEQUENCE ids; CREATE FUNCTION next_id(regclass) RETURNS bigint "
                    "SECURITY DEFINER LANGUAGE sql AS 'SELECT nextval($1)'")
        self.create("v int, id bigint DEFAULT next_id('ids')")
        self.define()
        code, text = self.run_check()
        self.assertEqual(code, 0, text)
        self.publish(7)
        self.assertEqual(self.await_rows(1), [{"v": 7, "id": 1}])
