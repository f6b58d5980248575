"""What the PostgreSQL connector does about refusals and upserts, on one node and on three."""

import datetime
import json

from lib import sparkplug_wire as sp
from lib.connectors import ConnectorCase
from lib.postgres import Postgres
from lib.wait import DEADLINE, wait_until

TIMED = {"t": "${json:/t}", "v": "${json:/v}"}


def in_days(days):
    return (datetime.datetime.now(datetime.timezone.utc) + datetime.timedelta(days)).isoformat()


def timed(value, days):
    return json.dumps({"v": value, "t": in_days(days)})


class PostgresCase(ConnectorCase):
    """The tests of a class share a server. The connector `pg` writes in/# to the table `t`."""

    programs = None  # see Postgres
    port = None  # of a pooler

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.db = Postgres({"synchronous_commit": "off"}, cls.programs)
        cls.addClassCleanup(cls.db.close)

    def setUp(self):
        super().setUp()
        self.db.sql("DROP TABLE IF EXISTS t; ALTER ROLE quorate RESET ALL")
        self.publisher = self.client("publisher")

    def create(self, columns, table="t", options=""):
        self.db.sql(f"CREATE TABLE {table} ({columns}) {options};"
                    f"GRANT INSERT ON {table} TO quorate")

    def create_partitioned(self, columns="t timestamptz, v int"):
        self.create(columns, options="PARTITION BY RANGE (t)")

    def add_partition(self, first_day, end_day):
        self.db.sql(f'CREATE TABLE "t{first_day}" PARTITION OF t '
                    f"FOR VALUES FROM ('{in_days(first_day)}') TO ('{in_days(end_day)}')")

    def add_trigger(self, body, table="t", when="BEFORE INSERT"):
        self.db.sql(f"""CREATE OR REPLACE FUNCTION on_{table}() RETURNS trigger SECURITY DEFINER
                          LANGUAGE plpgsql AS $$ BEGIN {body}; RETURN NEW; END $$;
                        CREATE TRIGGER on_{table} {when} ON {table}
                          FOR EACH ROW EXECUTE FUNCTION on_{table}()""")

    def definition(self, columns=None, dsn=None, common=None, **keys):
        return {"from": ["in/#"], "queue": {"bytes": "64MiB"}, "dead_letter": "dead",
                "retry": {"min": "20ms", "max": "100ms"}, **(common or {}),
                "postgres": {"dsn_file": self.file("pg.dsn", dsn or self.db.dsn(port=self.port)),
                             "table": "t", "columns": columns or {"v": "${payload}"}, **keys}}

    def define(self, *arguments, **keys):
        self.put({"pg": self.definition(*arguments, **keys)})

    def publish(self, *payloads, topic="in/a"):
        for payload in payloads:
            data = payload if isinstance(payload, bytes) else str(payload).encode()
            self.assertEqual(self.publisher.publish(topic, data, qos=1).code, 0)

    def publish_backlog(self, *payloads, topic="in/a"):
        """The connector finds all of them in its queue."""
        self.assertEqual(self.ctl("pause", "pg")[0], 0)
        self.publish(*payloads, topic=topic)
        self.assertEqual(self.ctl("resume", "pg")[0], 0)

    def watch_dead_letters(self):
        dead = self.client("dead")
        dead.subscribe("dead", qos=1)
        return dead

    def await_rows(self, count, table="t", name="pg"):
        wait_until(lambda: int(self.db.sql(f"SELECT count(*) FROM {table}")) >= count,
                   lambda: f"{count} rows: {self.show(name)}", 3 * DEADLINE)
        return self.db.rows(f"SELECT * FROM {table}")

    def await_values(self, *values):
        self.assertCountEqual([row["v"] for row in self.await_rows(len(values))], values)

    def await_error(self, text):
        wait_until(lambda: text in self.show("pg"), lambda: f"{text}: {self.show('pg')}")

    def status(self, name="pg"):
        return json.loads(self.ctl("show", name, "-o", "json")[1])["connector"]

    def assert_waits(self, lag, cause):
        """The messages stay in the queue through several attempts."""
        goal = self.metric("retries_total", "pg") + 3
        wait_until(lambda: self.metric("retries_total", "pg") >= goal, self.status)

        def waits():
            status = self.status()
            return (status["state"], status["lag"]) == ("retrying", lag) and (
                cause in status["last_error"])
        wait_until(waits, self.status)

    def await_drained(self, name="pg"):
        def drained():
            status = self.status(name)
            return (status["state"], status["lag"], status["lag_known"]) == ("running", 0, True)
        wait_until(drained, lambda: self.show(name))

    def run_check(self):
        code, out, err = self.ctl("test", "pg")
        return code, out + err

    def assert_test_fails(self, cause):
        code, text = self.run_check()
        self.assertNotEqual(code, 0, text)
        self.assertIn(cause, text)
        return text


class Refusals:
    """Mix it into a PostgresCase."""

    def assert_dead_letters(self, dead, causes):
        """`causes`: by payload, in order."""
        for letter, (payload, cause) in zip(dead.messages(len(causes)), causes.items()):
            self.assertEqual(letter.payload.decode(), payload)
            self.assertIn(cause, dict(letter.props["user_property"])["quorate-error"])

    def test_messages_wait_for_a_partition_that_is_created_late(self):
        self.create_partitioned("t timestamptz, v int, n int GENERATED ALWAYS AS IDENTITY")
        self.add_partition(-60, -30)
        self.define({"t": "${received_at}", "v": "${payload}"})
        for number in range(500):
            self.assertEqual(self.publisher.publish("in/a", b"%d" % number, qos=2).code, 0)
        self.assert_waits(500, "no partition of relation")
        self.assert_test_fails("no partition for the present time")
        self.add_partition(-1, 1)
        rows = sorted(self.await_rows(500), key=lambda row: row["n"])
        self.assertEqual([row["v"] for row in rows], list(range(500)))
        self.await_drained()

    def test_rows_wait_for_a_partition_while_others_exist_but_absurd_times_do_not(self):
        dead = self.watch_dead_letters()
        self.create_partitioned()
        self.add_partition(-9, -2)
        self.define(TIMED)
        absurd = [json.dumps({"v": -1, "t": time}) for time in ("1970-01-01", "2999-01-01", None)]
        self.publish_backlog(timed(0, -3), *absurd, timed(1, 0), timed(2, -3), timed(3, 20),
                             timed(4, -3))
        self.assert_dead_letters(dead, dict.fromkeys(absurd, "no partition of relation"))
        self.assert_waits(4, "a partition for the present")
        self.add_partition(-1, 1)
        self.assert_waits(2, "up to partition_wait")
        self.add_partition(10, 30)
        self.await_values(*range(5))

    def test_the_wait_for_a_partition_that_nobody_makes_ends(self):
        dead = self.watch_dead_letters()
        self.create("k text, v int", options="PARTITION BY LIST (k)")
        self.db.sql("CREATE TABLE known PARTITION OF t FOR VALUES IN ('a')")
        self.define({"k": "${topic[2]}", "v": "${payload}"}, partition_wait="500ms")
        for number in range(3):
            self.publish(-1 - number, topic="in/unknown")
            self.publish(number)
        self.await_values(0, 1, 2)
        self.assert_dead_letters(dead, dict.fromkeys(("-1", "-2", "-3"), "no partition"))

    def test_messages_wait_while_a_migration_refuses_every_row(self):
        self.create("v int")
        self.define()
        self.publish(0)
        self.await_values(0)
        sent = 1
        for migration, cause, remedy in (
                ("ADD site text NOT NULL", "column site is NOT NULL", "DROP site"),
                ("ADD CONSTRAINT none CHECK (v < 0) NOT VALID", "23514", "DROP CONSTRAINT none"),
                ("ALTER v TYPE uuid USING NULL", "22P02", "ALTER v TYPE int USING NULL")):
            self.db.sql(f"DELETE FROM t; ALTER TABLE t {migration}")
            self.publish(*range(sent, sent + 20))
            self.assert_waits(20, cause)
            self.db.sql(f"ALTER TABLE t {remedy}")
            self.await_values(*range(sent, sent + 20))
            sent += 20
        self.await_drained()

    def test_a_trigger_that_raises_kills_or_hangs_for_one_row_blocks_nothing(self):
        dead = self.watch_dead_letters()
        harms = {"raises": ("RAISE EXCEPTION 'not this one'", "not this one"),
                 "misleads": ("RAISE disk_full", "53100"),
                 "kills": ("PERFORM pg_terminate_backend(pg_backend_pid())", "conn"),
                 "hangs": ("PERFORM pg_sleep(3600)", "did not answer in time")}
        for name, (harm, _) in harms.items():
            self.create("v text, n int GENERATED ALWAYS AS IDENTITY", name)
            self.add_trigger(f"IF NEW.v = '{name}' THEN {harm}; END IF", name)
        self.put({name: self.definition(common={"from": [f"in/{name}"]}, table=name,
                                        timeout="1s" if name == "hangs" else "30s")
                  for name in harms})
        for name in harms:
            self.publish("a", name, "b", "c", topic=f"in/{name}")
        for name in harms:
            rows = sorted(self.await_rows(3, name, name), key=lambda row: row["n"])
            self.assertEqual([row["v"] for row in rows], ["a", "b", "c"])
            self.await_drained(name)
        causes = {each.payload.decode(): dict(each.props["user_property"])["quorate-error"]
                  for each in dead.messages(len(harms))}
        for name, (_, cause) in harms.items():
            self.assertIn(cause, causes[name])

    def test_a_slow_trigger_catches_up_in_smaller_batches(self):
        self.create("v int")
        self.add_trigger("PERFORM pg_sleep(0.005)")
        self.db.sql("ALTER ROLE quorate SET statement_timeout = '500ms'")
        self.define()
        self.publish_backlog(*range(400))
        self.await_values(*range(400))
        self.assertIn("due to statement timeout", self.db.log())

    def test_an_upsert_writes_each_message_once_and_the_last_value_wins(self):
        dead = self.watch_dead_letters()
        self.create("k numeric PRIMARY KEY, v varchar(3), kept text DEFAULT 'new'")
        self.db.sql("GRANT SELECT, UPDATE ON t TO quorate; INSERT INTO t VALUES (2, 'x', 'old');"
                    "DROP TABLE IF EXISTS writes; CREATE TABLE writes (n serial, v text)")
        self.add_trigger("INSERT INTO writes (v) VALUES (NEW.v)", when="AFTER INSERT OR UPDATE")
        self.define({"k": "${json:/k}", "v": "${json:/v}"}, upsert_key=["k"])
        # 1 and 1.0 are the same key to the index.
        good = [(1, "a"), (2, "b"), (1.0, None), (3, "\\N\t"), (1, "c"), (2, "")]
        good += [(4, str(number)) for number in range(50)]
        payloads = [json.dumps({"k": key, "v": value}) for key, value in good]
        bad = {'{"k": 1, "v": "too long"}': "22001", '{"v": "z"}': "23502"}
        self.publish_backlog(*payloads[:5], *bad, *payloads[5:])
        writes = sorted(self.await_rows(len(good), "writes"), key=lambda row: row["n"])
        self.assertEqual([row["v"] for row in writes], [value for _, value in good])
        self.assertEqual([tuple(row.values()) for row in self.db.rows("TABLE t ORDER BY k")],
                         [(1, "c", "new"), (2, "", "old"), (3, "\\N\t", "new"), (4, "49", "new")])
        self.assert_dead_letters(dead, bad)

    def test_an_odd_metric_does_not_discard_its_neighbours(self):
        dead = self.watch_dead_letters()
        self.create("v text UNIQUE, number smallint, text varchar(8)")
        self.define({"v": "${json:/name}", "number": "${json:/number}", "text": "${json:/text}"},
                    common={"from": ["spBv1.0/#"], "decode": "sparkplug_metrics"})
        self.publish(sp.payload(sp.metric(1, "a", datatype=sp.INT16),
                                sp.metric(2**40, "too large", datatype=sp.UINT64),
                                sp.metric("PUMP\0\0\0\0", "padded", datatype=sp.STRING),
                                sp.metric("x" * 9, "too long", datatype=sp.STRING),
                                sp.metric(2, "b", datatype=sp.INT16)),
                     sp.payload(*(sp.metric(value, name, datatype=sp.INT16)
                                  for value, name in enumerate(("twice", "twice", "c")))),
                     topic="spBv1.0/plant/NDATA/edge")
        self.assertEqual({row["v"]: row["text"] or row["number"] for row in self.await_rows(5)},
                         {"a": 1, "padded": "PUMP", "b": 2, "twice": 0, "c": 2})
        self.assertEqual([[dict(sp.fields(metric))[1] for number, metric in sp.fields(each.payload)
                           if number == 2] for each in dead.messages(2)],
                         [[b"too large", b"too long"], [b"twice"]])
        self.await_drained()
