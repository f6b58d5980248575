"""What the PostgreSQL connector does when its server changes under it."""

import json

from lib.ports import free_port
from lib.postgres import PASSWORD
from lib.wait import wait_until


class Changes:
    """Mix it into a PostgresCase."""

    def test_values_fit_a_column_whose_type_has_just_changed(self):
        for keys in {}, {"upsert_key": ["k"]}:
            self.db.sql("DROP TABLE IF EXISTS t")
            self.create("k int PRIMARY KEY, at text, data bytea, word jsonb")
            self.db.sql("GRANT SELECT, UPDATE ON t TO quorate")
            self.define({"k": "${payload}", "at": "2023-01-10 12:00:00 GMT+8", "data": "hello",
                         "word": "${topic[2]}"}, **keys)
            self.publish(1, topic="in/press")
            self.await_rows(1)
            self.db.sql("TRUNCATE t; ALTER TABLE t ALTER at TYPE timestamptz USING NULL,"
                        "ALTER data TYPE text, ALTER word TYPE text")
            self.publish(2, topic="in/press")
            self.assertEqual(self.await_rows(1), [
                {"k": 2, "at": "2023-01-10T04:00:00+00:00", "data": "hello", "word": "press"}])
            self.await_error("data from bytea to text; word from jsonb to text")
            self.remove_all()

    def test_a_trigger_may_change_the_search_path(self):
        for keys in {}, {"upsert_key": ["v"]}:
            self.db.sql("DROP TABLE IF EXISTS t")
            self.create("v int PRIMARY KEY")
            self.db.sql("GRANT SELECT ON t TO quorate")
            self.add_trigger("SET LOCAL search_path TO tenant")
            self.define(**keys)
            self.publish(1)
            self.await_values(1)
            self.remove_all()

    def test_a_limit_of_one_statement_makes_the_batches_smaller(self):
        self.create("v text")
        # The rows of a statement are kept for its trigger, in a file that the role may not have.
        self.db.sql("""CREATE OR REPLACE FUNCTION nothing() RETURNS trigger LANGUAGE plpgsql
                         AS 'BEGIN RETURN NULL; END';
                       CREATE TRIGGER keeps AFTER INSERT ON t REFERENCING NEW TABLE AS added
                         EXECUTE FUNCTION nothing();
                       ALTER ROLE quorate SET work_mem = '64kB';
                       ALTER ROLE quorate SET temp_file_limit = 0""")
        self.define()
        values = [f"{number:01500}" for number in range(200)]
        self.publish_backlog(*values)
        self.await_values(*values)
        self.assertIn("temp_file_limit", self.db.log())
        self.assertEqual(self.status()["dead_letters"], 0)

    def test_a_locked_row_waits_and_the_rows_before_it_are_written(self):
        self.create("k text PRIMARY KEY, v int")
        self.db.sql("GRANT SELECT, UPDATE ON t TO quorate; INSERT INTO t VALUES ('locked', 0);"
                    "ALTER ROLE quorate SET statement_timeout = '400ms'")
        self.define({"k": "${json:/k}", "v": "${json:/v}"}, upsert_key=["k"])
        with self.db.transaction("UPDATE t SET v = -1"):
            self.publish_backlog(*(json.dumps({"k": key, "v": 1})
                                   for key in ("a", "b", "locked", "c")))
            self.assert_waits(2, "55P03")
        self.await_drained()
        self.assertEqual({row["k"]: row["v"] for row in self.db.rows("TABLE t")},
                         dict.fromkeys(("a", "b", "locked", "c"), 1))

    def test_an_error_names_each_host(self):
        self.create("v int")
        closed = free_port()
        self.define(dsn=f"host=127.0.0.1,127.0.0.1 port={self.db.port},{closed} dbname=postgres "
                        f"user=quorate password=not-{PASSWORD}")
        self.assertRegex(self.assert_test_fails("password authentication failed"),
                         f"port {self.db.port}: .*password.*; 127.0.0.1 port {closed}: .*refused")

    def test_a_redrive_leaves_a_newer_row_of_an_upsert_alone(self):
        def rows():
            return {row["k"]: row["v"] for row in self.db.rows("TABLE t")}

        def define(pointer):
            self.define({"k": "${json:/k}", "v": f"${{json:{pointer}}}"}, upsert_key=["k"])
        self.create("k text PRIMARY KEY, v int")
        self.db.sql("GRANT SELECT, UPDATE ON t TO quorate")
        define("/old")
        sent = (("overtaken", False), ("overtaken", True), ("newest", True), ("newest", False),
                ("alone", False), ("alone", False))
        self.publish(*(json.dumps({"k": key, "old": n if fits else "none", "new": n})
                       for n, (key, fits) in enumerate(sent)))
        self.await_drained()
        self.assertEqual(rows(), {"overtaken": 1, "newest": 2})
        define("/new")
        self.assertEqual(self.ctl("dead-letters", "redrive", "pg")[0], 0)
        self.await_drained()
        self.assertEqual(rows(), {"overtaken": 1, "newest": 3, "alone": 5})

    def test_rows_that_a_failover_loses_are_reported_and_a_history_has_them(self):
        def lost():
            return self.metric("remote_messages_lost_total", "pg")

        def logged():
            return sum(node.output().count("connector_remote_loss") for node in self.nodes)
        before = logged()
        self.create("v int, at timestamptz")
        self.put({"kept": {"from": ["in/#"], "history": {"age": "1h", "bytes": "16MiB"}}})
        self.define({"v": "${payload}", "at": "${received_at}"})
        self.publish(*range(10))
        self.await_rows(10)
        self.db.fail_over()
        self.publish(10)
        self.await_rows(11)
        self.assertEqual((lost(), logged()), (0, before))

        self.db.copy_to_standby()
        self.publish(*range(11, 31))
        self.await_rows(31)
        self.await_drained()
        # An operator would pause the connector for a restore, and the loss must outlast that.
        self.assertEqual(self.ctl("pause", "pg")[0], 0)
        self.await_state("pg", "paused")
        self.db.fail_over()
        self.publish(31)
        self.assertEqual(self.ctl("resume", "pg")[0], 0)
        self.await_values(*range(11), 31)
        wait_until(lambda: (lost(), logged()) == (20, before + 1), lambda: self.show("pg"))
        self.assertEqual(self.status()["remote_messages_lost"], 20)
        self.assertIn("history replay", self.status()["last_error"])

        hole, = self.db.rows("SELECT max(at) FILTER (WHERE v < 31) - interval '1s' AS since,"
                             "max(at) + interval '1s' AS until FROM t")
        code, out, err = self.nodes[0].ctl("history", "replay", "kept", "--to-connector", "pg",
                                           "--since", hole["since"], "--until", hole["until"],
                                           "--yes")
        self.assertEqual(code, 0, out + err)
        wait_until(lambda: len(self.db.rows("SELECT DISTINCT v FROM t")) == 32, "all rows")
        self.assertEqual(len(self.db.rows("SELECT DISTINCT v, at FROM t")), 32)
