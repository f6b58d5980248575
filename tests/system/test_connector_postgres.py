"""The PostgreSQL connector on one node, against Debian's server and servers that misbehave."""

import contextlib
import datetime
import json
import os
import socket
import struct
import tempfile
import threading
import time

from lib import certs
from lib.connectors import manual_example
from lib.manual import example
from lib.postgres import PASSWORD
from lib.postgres_cases import PostgresCase
from lib.wait import wait_until

PAGE = "connectors/postgresql.md"
TAGS = ["NULL", "", "a,b", "{\"}", "\\", "\t\n"]


class Server:
    """Runs `serve(socket)` in a thread for each connection, and keeps it open until `close`."""

    def __init__(self, serve, folder=None):
        if folder:
            self.listener = socket.create_server(f"{folder}/.s.PGSQL.1", family=socket.AF_UNIX)
        else:
            self.listener = socket.create_server(("127.0.0.1", 0))
        self.port, self.sockets = 1 if folder else self.listener.getsockname()[1], []
        self.spawn(self.accept, serve)

    @staticmethod
    def spawn(function, *arguments):
        def run():
            with contextlib.suppress(OSError):
                function(*arguments)
        threading.Thread(target=run, daemon=True).start()

    def accept(self, serve):
        while True:
            self.sockets.append(self.listener.accept()[0])
            self.spawn(serve, self.sockets[-1])

    def close(self):
        for each in [self.listener, *self.sockets]:
            with contextlib.suppress(OSError):
                each.shutdown(socket.SHUT_RDWR)
            each.close()


class Relay(Server):
    """Passes everything on, except once: it withholds the rows of a batch, as a paused node would,
    or it breaks the connection in place of the answer to their COMMIT."""

    def __init__(self, port, withhold_rows):
        self.target, self.withhold_rows, self.struck = port, withhold_rows, False
        self.sent_rows = False
        super().__init__(self.upward)

    def upward(self, client):
        server = socket.create_connection(("127.0.0.1", self.target))
        self.sockets.append(server)
        self.spawn(self.downward, server, client)
        while data := client.recv(65536):
            self.sent_rows |= b"FROM STDIN" in data or b"excluded." in data
            server.sendall(data)
            if self.withhold_rows and not self.struck and b"FROM STDIN" in data:
                self.struck = True
                return
        server.shutdown(socket.SHUT_RDWR)

    def downward(self, server, client):
        while data := server.recv(65536):
            if not self.withhold_rows and not self.struck and self.sent_rows and (
                    b"COMMIT\0" in data):
                self.struck = True
                break
            client.sendall(data)
        client.shutdown(socket.SHUT_RDWR)


def frame(kind, body):
    return kind + struct.pack("!I", len(body) + 4) + body


def greet(peer):
    """Accepts the login, and reads the first query."""
    peer.recv(65536)
    peer.sendall(frame(b"R", bytes(4)) + b"".join(
        frame(b"S", setting) for setting in (b"server_version\x0015.0\0", b"in_hot_standby\0off\0",
                                             b"default_transaction_read_only\0off\0"))
                 + frame(b"Z", b"I"))
    peer.recv(65536)


def answer_with_garbage(peer):
    greet(peer)
    peer.sendall(b"\xff" * 100)


def send_endless_notices(peer):
    greet(peer)
    while True:
        peer.sendall(frame(b"N", b"SNOTICE\0Mchatter of the server\0\0") * 1000)


def send_huge(peer, kind):
    peer.sendall(kind + struct.pack("!I", 1 << 30))
    for _ in range(512):
        peer.sendall(bytes(1 << 20))


def send_a_huge_row(peer):
    greet(peer)
    send_huge(peer, b"D")


def send_a_huge_notice_at_login(peer):
    peer.recv(65536)
    peer.sendall(frame(b"R", bytes(4)))
    send_huge(peer, b"N")


def ask_for_passwords_and_read_none(peer):
    peer.recv(65536)
    peer.sendall(frame(b"R", struct.pack("!I", 3)) * 100_000)


class PostgresConnector(PostgresCase):
    def serve(self, server):
        self.addCleanup(server.close)
        return self.db.dsn(port=server.port) + "?sslmode=disable"

    def test_the_example_of_the_manual(self):
        self.db.sql(example(f"docs/{PAGE}", "TABLE readings"))
        self.put(manual_example(PAGE).replace("pg.dsn", self.file("pg.dsn", self.db.dsn())))
        self.publisher.publish("plant/press/state", b'{"t": 21.5}', qos=0)
        [row] = self.await_rows(1, "readings", "archive")
        received = datetime.datetime.fromisoformat(row.pop("time"))
        self.assertAlmostEqual(received.timestamp(), time.time(), delta=300)
        self.assertEqual(row, {"device": "press", "value": 21.5, "state": {"t": 21.5}})

    def test_values_fit_the_types_of_their_columns(self):
        self.db.sql("CREATE DOMAIN document AS jsonb")
        cases = {  # column: type, JSON, as it reads back
            "iso": ("timestamptz", '"2024-02-29T12:00:00+01:00"', "2024-02-29T11:00:00+00:00"),
            "ms": ("timestamptz", "1700000000123", "2023-11-14T22:13:20.123+00:00"),
            "big": ("bigint", "9007199254740993", 9007199254740993),
            "whole": ("integer", "21.0", 21),
            "exact": ("numeric", '"1.25"', 1.25),
            "flag": ("boolean", "true", True),
            "level": ("real", "true", 1),
            "words": ("text", '"gr\\u00fcn"', "grün"),
            "tree": ("jsonb", '{"a": [1, "\\\\"]}', {"a": [1, "\\"]}),
            "string": ("document", '"[1]"', "[1]"),
            "bytes": ("bytea", '"\\\\x\\u0000"', "\\x5c7800"),
            "digits": ("timestamptz", '"1700000000"', "2023-11-14T22:13:20+00:00"),
            "basic": ("timestamptz", '"20240229T120000,5Z"', "2024-02-29T12:00:00.5+00:00"),
            "day": ("date", '"20240229"', "2024-02-29"),
            "switch": ("boolean", '"ON"', True),
            "one": ("boolean", "1.0", True),
            "samples": ("float8[]", "[1.5, null, true]", [1.5, None, 1]),
            "grid": ("int[]", "[[1, 2.0], [3, 4]]", [[1, 2], [3, 4]]),
            "empty": ("int[]", "[]", []),
            "literal": ("int[]", '"{1,2}"', [1, 2]),
            "tags": ("text[]", json.dumps(TAGS), TAGS),
            "times": ("timestamptz[]", "[1700000000]", ["2023-11-14T22:13:20+00:00"]),
            "trees": ("jsonb[]", '[{"a": "],"}, [1], "b"]', [{"a": "],"}, [1], "b"]),
            "nothing": ("text DEFAULT 'default'", "null", None),
        }
        self.create(", ".join(f"{name} {case[0]}" for name, case in cases.items()) + ", absent int")
        self.define({name: f"${{json:/{name}}}" for name in [*cases, "absent"]})
        self.publish("{" + ", ".join(f'"{name}": {case[1]}' for name, case in cases.items()) + "}")
        self.assertEqual(self.await_rows(1),
                         [{"absent": None, **{name: case[2] for name, case in cases.items()}}])

    def test_any_payload_fits_bytea(self):
        self.create("v bytea")
        self.define()
        payloads = [bytes(range(256)) * 2000, b""]
        self.publish(*payloads)
        self.await_values(*("\\x" + each.hex() for each in payloads))

    def test_hostile_text_stays_a_value_and_names_are_quoted(self):
        table = '"Odd ""schema"."t; --"'
        self.db.sql(f'CREATE SCHEMA "Odd ""schema" AUTHORIZATION quorate; CREATE TABLE {table} '
                    f'("to""pic" text, "Select" text, who jsonb);'
                    f'GRANT INSERT ON {table} TO quorate')
        self.define({'to"pic': "${topic}", "Select": "${payload}", "who": "${client_id}"},
                    table='Odd "schema.t; --', cursor_table="Odd \"schema.it's")
        names = ["'); DROP TABLE t; --", "\\N", "\\.", '{"admin": true}', "$1 %s {} ${topic} \\"]
        expected = []
        for name in names:
            payload = f"{name}\n\\.\r\n\t{name}"
            self.client(name).publish(f"in/{name}", payload.encode(), qos=1)
            expected.append({'to"pic': f"in/{name}", "Select": payload, "who": name})
        self.assertCountEqual(self.await_rows(len(names), table), expected)

    def test_bad_rows_go_to_the_dead_letter_topic_and_block_nothing(self):
        dead = self.client("dead")
        dead.subscribe("dead", qos=1)
        self.define({"v": "${json:/v}", "doc": "${payload}"})
        causes = {'{"v": "x"}': "22P02", '{"v": -1}': "23514", "{}": "23502", '{"v": 0}': "23505",
                  '{"v": 99, "s": "\\u0000"}': "22P05", "no JSON": "column v"}
        for number, payload in enumerate(causes):
            self.publish(json.dumps({"v": number}), payload)
        self.publish('{"v": 6}')
        # Only now, so that they are in one batch. The unique constraint fails at COMMIT.
        self.create("v int NOT NULL CHECK (v >= 0) UNIQUE DEFERRABLE INITIALLY DEFERRED, doc jsonb")
        self.await_values(*range(7))
        letters = {each.payload.decode(): dict(each.props["user_property"])
                   for each in dead.messages(len(causes))}
        for payload, cause in causes.items():
            self.assertIn(cause, letters[payload]["quorate-error"])
            self.assertEqual(letters[payload]["quorate-topic"], "in/a")

    def test_a_value_that_is_a_syntax_error_for_its_type_blocks_nothing(self):
        self.create("v tsvector")
        self.define()
        self.publish("a:", "word")
        self.await_values("'word'")

    def test_a_missing_table_or_permission_is_retried(self):
        self.define()
        self.publish("first")
        self.await_error("table t: it does not exist")
        self.create("v text")
        self.await_values("first")
        self.db.sql("REVOKE INSERT ON t FROM quorate")
        self.publish("second")
        self.await_error("lacks INSERT")
        self.db.sql("GRANT INSERT ON t TO quorate")
        self.await_values("first", "second")

    def test_a_column_that_changes_its_type_rejects_nothing(self):
        self.create("v text")
        self.define({"v": "${topic}"})
        self.await_state("pg")
        self.db.sql("ALTER TABLE t ALTER v TYPE jsonb USING to_jsonb(v)")
        self.publish("")
        self.await_values("in/a")

    def test_commits_are_synchronous_and_notices_stay_out_of_the_log(self):
        self.create("v text")
        self.db.sql("""CREATE FUNCTION note() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
                         RAISE INFO 'chatter of a trigger';
                         NEW.v = current_setting('synchronous_commit'); RETURN NEW; END $$;
                       CREATE TRIGGER note BEFORE INSERT ON t
                         FOR EACH ROW EXECUTE FUNCTION note()""")
        self.define()
        self.publish("")
        self.await_values("on")
        self.assertNotIn("chatter", self.nodes[0].output())
        self.db.sql("ALTER ROLE quorate SET synchronous_commit = remote_apply")
        self.publish_backlog("")
        self.await_values("on", "remote_apply")

    def test_partitions_have_a_cursor_each(self):
        self.create("v text")
        self.define(common={"partitions": 4}, cursor_table="cursors")
        for number in range(20):
            self.publish(str(number), topic=f"in/{number}")
        self.await_values(*map(str, range(20)))
        self.assertEqual(self.db.sql("SELECT count(*), sum(last) FROM cursors"), "4|20")

    def test_a_commit_whose_answer_is_lost_is_not_repeated(self):
        self.create("v text")
        relay = Relay(self.db.port, withhold_rows=False)
        self.define(dsn=self.serve(relay))
        self.publish("first")
        wait_until(lambda: relay.struck, "the answer is lost")
        self.publish("second")
        wait_until(lambda: "second" in self.db.sql("SELECT v FROM t"), "the next row")
        self.await_values("first", "second")

    def test_an_upsert_whose_answer_is_lost_is_not_repeated(self):
        self.create("k int PRIMARY KEY, v text")
        self.db.sql("GRANT SELECT, UPDATE ON t TO quorate")
        self.add_trigger("NEW.v = OLD.v || NEW.v", when="BEFORE UPDATE")
        relay = Relay(self.db.port, withhold_rows=False)
        self.define({"k": "1", "v": "${payload}"}, self.serve(relay), upsert_key="k")
        self.publish("a")
        wait_until(lambda: relay.struck, "the answer is lost")
        self.publish("b" * 300_000)
        wait_until(lambda: "b" in self.db.sql("SELECT v FROM t"), "the update")
        self.await_values("a" + "b" * 300_000)

    def test_the_upsert_of_the_manual(self):
        self.db.sql(example(f"docs/{PAGE}", "TABLE latest"))
        self.put(manual_example(PAGE, 1).replace("pg.dsn", self.file("pg.dsn", self.db.dsn())))
        self.publish('{"t": 1}', '{"t": 2}', topic="plant/press/state")
        wait_until(lambda: self.db.sql("SELECT device, value FROM latest") == "press|2",
                   lambda: self.show("latest"))

    def test_a_placeholder_in_a_name_gets_a_warning(self):
        self.addCleanup(self.remove_all)
        code, out, err = self.try_put({"pg": self.definition(table="t_${topic[2]}")})
        self.assertEqual(code, 0, err)
        self.assertIn("postgres.table", out + err)
        self.assertNotIn("postgres.columns", out + err)

    def test_a_successor_ends_the_transaction_that_its_predecessor_left_open(self):
        self.create("v text UNIQUE")
        self.define(dsn=self.serve(Relay(self.db.port, withhold_rows=True)), timeout="1h")
        self.publish("first")
        wait_until(lambda: self.db.sql("SELECT count(*) FROM pg_stat_progress_copy") == "1",
                   "the transaction holds the cursor and waits for rows")
        self.assertEqual(self.run_check()[0], 0)
        self.assertEqual(self.db.sql("SELECT count(*) FROM pg_stat_progress_copy"), "1")
        for command in ("pause", "resume"):
            self.assertEqual(self.ctl(command, "pg")[0], 0)
        self.await_values("first")

    def test_a_server_that_is_silent_or_answers_nonsense_is_given_up(self):
        self.create("v text")
        peak = self.nodes[0].peak_bytes()
        self.define(dsn="host=127.0.0.1 port=no", timeout="1s")
        self.publish("kept")
        for serve, cause in (
                (lambda peer: None, "did not answer in time"),
                (lambda peer: peer.sendall(b"HTTP/1.1 400 Bad Request\r\n\r\n"), "expected auth"),
                (send_endless_notices, "too much data"),
                (answer_with_garbage, "lost synchronization"),
                (send_a_huge_row, "too much data")):
            self.file("pg.dsn", self.serve(Server(serve)))
            self.await_error(cause)
        self.assertLess(self.nodes[0].peak_bytes() - peak, 200 << 20)
        self.assertNotIn("chatter", self.nodes[0].output())
        self.file("pg.dsn", self.db.dsn())
        self.await_values("kept")

    def test_the_limits_hold_on_a_unix_socket_and_during_the_login(self):
        self.create("v text")
        peak = self.nodes[0].peak_bytes()
        self.define(dsn="host=127.0.0.1 port=no", timeout="5s")
        self.publish("kept")
        for serve, cause in ((send_a_huge_row, "too much data"),
                             (ask_for_passwords_and_read_none, "error sending password"),
                             (send_a_huge_notice_at_login, "too much data")):
            folder = self.enterContext(tempfile.TemporaryDirectory())
            self.addCleanup(Server(serve, folder).close)
            self.file("pg.dsn", f"host={folder} port=1 user=quorate password={PASSWORD}")
            self.await_error(cause)
        self.assertLess(self.nodes[0].peak_bytes() - peak, 200 << 20)
        self.file("pg.dsn", self.db.dsn())
        self.await_values("kept")

    def test_a_wait_for_the_server_ends_when_the_connector_is_paused(self):
        asked = threading.Event()
        self.define(dsn=self.serve(Server(lambda peer: (greet(peer), asked.set()))), timeout="1h")
        wait_until(asked.is_set, "the first query")
        self.assertEqual(self.ctl("pause", "pg")[0], 0)
        self.await_state("pg", "paused")

    def test_the_next_host_is_tried_and_a_host_may_be_a_name_or_a_socket(self):
        self.create("v text")
        closing = Server(lambda peer: peer.close())
        self.addCleanup(closing.close)
        login = f"user=quorate password={PASSWORD} dbname=postgres"
        self.define(dsn=f"host=127.0.0.1,localhost port={closing.port},{self.db.port} {login}")
        self.publish("first")
        self.await_values("first")
        self.file("pg.dsn", f"host={self.db.folder} port={self.db.port} {login}")
        self.assertEqual(self.run_check()[0], 0)

    def serve_tls(self):
        """Returns the authority of the server and of its clients."""
        authority = certs.make_authority(self.folder)
        for setting, path in zip(("ssl_cert_file", "ssl_key_file", "ssl_ca_file"),
                                 (*certs.make_leaf(self.folder, "db", authority), authority[0])):
            with open(path, encoding="utf-8") as text:
                copy = self.db.add_file(setting, text.read())
            self.db.sql(f"ALTER SYSTEM SET {setting} = '{copy}'")
        self.db.sql("ALTER SYSTEM SET ssl = on; SELECT pg_reload_conf()")
        return authority

    def test_utf16_tls_files_work_and_bad_ones_are_named(self):
        authority = self.serve_tls()
        cert, key = certs.make_leaf(self.folder, "client", authority)
        certs.run("pkey", "-in", key, "-out", key + ".aes", "-aes128", "-passout", "pass:hunter2")
        certs.run("pkey", "-in", key, "-out", key + ".der", "-outform", "DER")
        files = {name: certs.save_as_utf16(path, path + ".utf16") for name, path in (
            ("sslrootcert", authority[0]), ("sslcert", cert), ("sslkey", key + ".aes"))}

        def dsn(**changes):
            options = {"sslmode": "verify-full", "sslpassword": "hunter2", **files, **changes}
            return self.db.dsn() + "?" + "&".join(map("=".join, options.items()))

        self.create("v text")
        os.chmod(files["sslkey"], 0o644)
        self.define(dsn=dsn())
        self.await_error("has group or world access")
        self.assert_test_fails(files["sslkey"])
        os.chmod(files["sslkey"], 0o600)
        self.publish("x")
        self.await_values("x")
        self.assertIn("/CN=client", self.db.sql("SELECT client_dn FROM pg_stat_ssl"))
        empty = self.file("empty.crt", "")
        for changes, cause in (({"sslrootcert": empty}, f'"{empty}": the file is empty'),
                               ({"sslpassword": ""}, files["sslkey"])):
            self.file("pg.dsn", dsn(**changes))
            self.assert_test_fails(cause)
        for changes in ({"sslkey": key + ".der"}, {"sslcert": cert + ".absent"},
                        {"sslmode": "disable", "sslrootcert": empty}):
            self.file("pg.dsn", dsn(**changes))
            self.assertEqual(self.run_check()[0], 0, changes)

    def test_tls_verifies_the_server(self):
        authority = self.serve_tls()
        other = certs.make_authority(self.folder, "other")
        self.create("v text")
        dsn = self.db.dsn() + "?sslmode=verify-full&sslrootcert="
        self.define(dsn=dsn + other[0])
        self.publish("x" * 200_000)
        self.await_error("certificate verify failed")
        self.file("pg.dsn", dsn + authority[0])
        self.await_values("x" * 200_000)

    def test_errors_do_not_quote_the_connection_string(self):
        self.define()
        port = self.db.port
        for dsn, cause in (
                (f"postgresql://quorate:hunter2@127.0.0.1:{port}/postgres",
                 "authentication failed"),
                (f"host=127.0.0.1 port={port} password=x hunter2", "expected a postgresql://"),
                ("postgresql://127.0.0.1:hunter2/x@127.0.0.1/postgres", "invalid integer")):
            self.file("pg.dsn", dsn)
            self.await_error(cause)
            seen = self.assert_test_fails(cause) + self.show("pg") + self.nodes[0].output()
            self.assertNotIn("hunter2", seen)

    def test_errors_name_what_is_no_secret(self):
        self.serve_tls()
        self.define()
        self.file("pg.dsn", self.db.dsn() + "_absent")
        self.assert_test_fails('database "postgres_absent" does not exist')
        absent = os.path.join(self.folder, "absent.crt")
        self.file("pg.dsn", f"{self.db.dsn()}?sslmode=verify-ca&sslrootcert={absent}")
        self.assert_test_fails(f'root certificate file "{absent}" does not exist')

    def test_connector_test_fails_for_what_would_refuse_every_row(self):
        self.create("k int, t timestamptz, v text, site varchar(2), id smallserial",
                    options="PARTITION BY RANGE (t)")
        self.define({"k": "${json:/k}", "t": "${received_at}", "v": "${payload}", "site": "north"},
                    upsert_key=["k", "t"])
        self.assertEqual(self.ctl("pause", "pg")[0], 0)
        self.file("pg.dsn", self.db.dsn() + "?target_session_attrs=any")
        self.db.sql("ALTER ROLE quorate SET default_transaction_read_only = on")
        hashed = "CREATE TABLE h{0} PARTITION OF rest FOR VALUES WITH (MODULUS 2, REMAINDER {0})"
        for cause, remedy in (
                ("read-only", "ALTER ROLE quorate RESET ALL"),
                ("lacks SELECT on column k", "GRANT SELECT ON t TO quorate"),
                ("lacks UPDATE on column v", "GRANT UPDATE (v, site) ON t TO quorate"),
                ("unique index on exactly (k, t)",
                 "CREATE UNIQUE INDEX ON t (k, t) WHERE k > 0; ALTER TABLE t ADD UNIQUE (k, t, v)"),
                ("unique index on exactly (k, t)", "ALTER TABLE t ADD UNIQUE (t, k)"),
                ("GRANT USAGE ON SEQUENCE t_id_seq",
                 "GRANT USAGE ON SEQUENCE t_id_seq TO quorate; SELECT setval('t_id_seq', 32767)"),
                ("it has no partition", "CREATE TABLE old PARTITION OF t "
                                        "FOR VALUES FROM (MINVALUE) TO ('2020-01-01')"),
                ("no partition for the present time",
                 "CREATE TABLE rest PARTITION OF t DEFAULT PARTITION BY HASH (k);"
                 + hashed.format(0)),
                ("lacks some of its hash partitions", hashed.format(1)),
                ("too long for type character varying(2)", "ALTER TABLE t ALTER site TYPE text"),
                ("t_id_seq of column id is exhausted", "SELECT setval('t_id_seq', 7);"
                                                       "ALTER TABLE t ADD filled int NOT NULL")):
            self.assert_test_fails(cause)
            self.db.sql(remedy)
        self.assert_test_fails("column filled is NOT NULL")
        self.add_trigger("NEW.filled = nextval('t_id_seq')")
        code, text = self.run_check()
        self.assertEqual(code, 0, text)
        self.assertIn("column filled is NOT NULL, and a trigger must fill it", text)
        self.assertIn("not checked: duplicate keys, triggers, a partition for each row", text)
        self.assertEqual(self.db.sql("SELECT last_value FROM t_id_seq"), "7")
        self.assertEqual(self.ctl("resume", "pg")[0], 0)
        self.publish('{"k": 1}')
        self.await_values('{"k": 1}')

    def test_connector_test_names_what_is_missing_and_writes_nothing(self):
        self.db.add_role("guest")
        self.define(dsn="host=127.0.0.1 port=no", cursor_table="own_cursor")
        self.assertEqual(self.ctl("pause", "pg")[0], 0)
        self.await_state("pg", "paused")
        self.file("pg.dsn", self.db.dsn("guest"))
        for cause, remedy in (
                ("table t: it does not exist", "CREATE VIEW t AS SELECT 1"),
                ("it is not a table", "DROP VIEW t; CREATE TABLE t (id int NOT NULL);"
                                      "ALTER TABLE t ENABLE ROW LEVEL SECURITY"),
                ("row-level security", "ALTER TABLE t DISABLE ROW LEVEL SECURITY"),
                ("has no column v", "ALTER TABLE t ADD v text"),
                ("lacks INSERT on column v", "GRANT INSERT (v) ON t TO guest"),
                ("column id is NOT NULL", "ALTER TABLE t DROP id"),
                ("may not create it", "GRANT CREATE ON SCHEMA public TO guest")):
            self.assert_test_fails(cause)
            self.db.sql(remedy)
        code, text = self.run_check()
        self.assertEqual(code, 0, text)
        self.assertIn("own_cursor will be created", text)
        self.assertIn("not checked: the values of messages", text)
        self.db.sql("REVOKE CREATE ON SCHEMA public FROM guest")
        self.db.sql(example(f"docs/{PAGE}", "TABLE quorate_cursor").split(";")[0]
                    .replace("quorate_cursor", "own_cursor"))
        self.assert_test_fails("needs SELECT, INSERT and UPDATE")
        self.db.sql("GRANT SELECT, INSERT, UPDATE ON own_cursor TO guest")
        self.assertEqual(self.run_check()[0], 0)
        self.assertEqual(self.db.rows("SELECT v FROM t UNION SELECT stream FROM own_cursor"), [])
        self.assertEqual(self.ctl("resume", "pg")[0], 0)
        self.publish("first")
        self.await_values("first")
