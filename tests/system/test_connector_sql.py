"""The key `sql` on each kind of sink, and the pages of the manual that describe it."""

import base64
import json
import os
import re
import unittest

from lib import kafka
from lib.broker import ROOT, SANITIZED
from lib.connectors import manual_example
from lib.manual import example, examples
from lib.postgres_cases import PostgresCase
from lib.sink_case import user_properties
from lib.wait import wait_until
from lib.webhook import webhook_for

ELEMENTS = "SELECT value AS v FROM message, json_each(data)"


def page(name):
    with open(os.path.join(ROOT, "docs", "connectors", name), encoding="utf-8") as text:
        return text.read()


def table_rows(text):
    """The cells of the tables in a text, without their headings and the marks of code."""
    bodies = re.findall(r"^\|---.*\n((?:\|.*\n)+)", text, re.M)
    return [[cell.strip().strip("`").replace("\\|", "|")
             for cell in re.split(r"(?<!\\)\|", line)[1:-1]]
            for body in bodies for line in body.splitlines()]


def recipes():
    """(name, YAML, rows of the table) of each rule in the page."""
    for block in examples("docs/connectors/rule-recipes.md", "republish:"):
        yield block.split()[1].rstrip(":"), block, table_rows(block.after)


class Sql(PostgresCase):
    options = {"events.clients": True}

    def sink(self, sql, kind, section, **common):
        return {"s": {"from": "in/#", "queue": {"bytes": "16MiB"}, "dead_letter": "dead",
                      "sql": sql, kind: section, **common}}

    def trial(self, definitions, payload):
        path = self.file("try.yaml", json.dumps({"connectors": definitions}))
        code, out, err = self.ctl("try", *definitions, "-f", path, "--topic", "in/a",
                                  "--payload", payload, "-o", "json")
        self.assertTrue(out, err)
        answer = json.loads(out)
        for each in answer["outputs"]:
            each["payload"] = base64.b64decode(each["payload"]).decode()
        return code, answer

    def assert_dead_letter(self, dead, payload, cause, large=False):
        letter = dead.message()
        self.assertEqual(letter.payload, payload.encode())
        # A sanitizer makes SQLite so slow that the limit of time can come before another one.
        pattern = re.escape(cause) + ("|100 ms of CPU time" if SANITIZED and large else "")
        self.assertRegex(user_properties(letter)["quorate-error"], pattern)

    def test_postgres_gets_a_row_for_each_element(self):
        self.create("gateway text, name text, value float8", "readings")
        self.put(manual_example("connectors/sql.md").replace(
            "pg.dsn", self.file("pg.dsn", self.db.dsn())))
        self.publish('{"readings":[]}', "no JSON",
                     '{"readings":[{"name":"\'); --","value":0.1},{"name":"b","value":"n/a"}]}',
                     topic="gateway/g/batch")
        rows = self.await_rows(2, "readings", "readings")
        self.assertEqual([tuple(row.values()) for row in rows],
                         [("g", "'); --", 0.1), ("g", "b", None)])
        wait_until(lambda: [self.metric(f"{name}_total", "readings") for name in (
            "filtered", "dead_letters", "unreadable")] == [1, 1, 1], "each is counted")

    def test_a_refused_row_takes_its_message_with_it_and_a_redrive_repeats_none(self):
        dead = self.watch_dead_letters()
        self.create("v int CONSTRAINT small CHECK (v < 100)")
        self.define({"v": "${json:/v}"}, common={"sql": ELEMENTS})
        self.publish_backlog([1, 2], [3, 100, 4], [5])
        self.assert_dead_letter(dead, "[3, 100, 4]", "small")
        self.await_values(1, 2, 5)
        self.db.sql("ALTER TABLE t DROP CONSTRAINT small")
        code, out, err = self.ctl("dead-letters", "redrive", "pg")
        self.assertEqual(code, 0, out + err)
        self.await_values(1, 2, 5, 3, 100, 4)

    def test_a_backlog_with_poison_is_written_once_and_in_order_through_a_restart(self):
        self.create("v int, n int GENERATED ALWAYS AS IDENTITY")
        self.define({"v": "${json:/v}"}, common={"sql": ELEMENTS, "batch": {"messages": 2}})
        backlog = [[n, n + 1] for n in range(0, 200, 2)]
        backlog.insert(50, [0] * 1001)
        self.publish_backlog(*backlog)
        self.await_rows(1)
        self.nodes[0].restart_after_kill()
        self.await_rows(200)
        self.await_drained()
        self.assertEqual([row["v"] for row in self.db.rows("SELECT v FROM t ORDER BY n")],
                         list(range(200)))
        self.assertEqual(self.status()["dead_letters_kept"], 1)

    def test_http_gets_the_rows_around_a_poison_message_for_each_limit(self):
        server, dead = webhook_for(self), self.watch_dead_letters()
        self.put(self.sink(
            "SELECT r.value AS v, client_id AS who, "
            "length(replace(data->>'pad', 'a', data->>'pad')) AS n, "
            "(SELECT count(*) FROM json_each(data, '$.join'), json_each(data, '$.join')) AS c, "
            "(SELECT count(DISTINCT (data->>'keep') || key) FROM json_each(data, '$.keys')) AS d, "
            "data->>'copy' AS copy FROM message, json_each(data, '$.rows') AS r",
            "http", {"url": server.url, "fields": {"v": "${json:/v}", "who": "${json:/who}"}}))
        poisons = {"256 KiB": {"x": "a" * 262144},
                   "64 levels": {"x": json.loads("[" * 64 + "]" * 64)},
                   "needs more than the limit of 1": {"join": [0] * 2000},
                   "a value is larger": {"pad": "a" * 2000},
                   "1,000 rows": {"rows": [0] * 1001},
                   "rows are larger": {"rows": [0] * 20, "copy": "a" * 60000},
                   "16 MiB": {"keys": [0] * 200, "keep": "a" * 200000}}
        payloads = {cause: json.dumps({"rows": [0], **keys}) for cause, keys in poisons.items()}
        for number, payload in enumerate(payloads.values()):
            self.publish(payload, json.dumps({"rows": [2 * number, 2 * number + 1]}))
        for cause, payload in payloads.items():
            self.assert_dead_letter(dead, payload, cause, large=True)
        self.assertEqual(server.await_records(2 * len(poisons)),
                         [{"v": v, "who": "publisher"} for v in range(2 * len(poisons))])

    def test_a_raw_request_has_the_bytes_of_one_row(self):
        server, dead = webhook_for(self), self.watch_dead_letters()
        self.put(self.sink("SELECT from_hex(value) AS payload FROM message, json_each(data)",
                           "http", {"url": server.url, "format": "raw"}))
        self.publish('["ff00"]', '["01","02"]', '[""]')
        self.assert_dead_letter(dead, '["01","02"]', "2 rows")
        self.assertEqual([each.body for each in server.await_accepted(2)], [b"\xff\0", b""])

    @unittest.skipUnless(kafka.installed(), kafka.MISSING)
    def test_kafka_takes_one_row_of_a_message(self):
        cluster, dead = kafka.MockKafka(), self.watch_dead_letters()
        self.addCleanup(cluster.close)
        cluster.create_topic("t")
        self.put(self.sink(ELEMENTS, "kafka", {"brokers": cluster.brokers, "topic": "t"}))
        self.publish([1], [], [2, 3], [4])
        self.assert_dead_letter(dead, "[2, 3]", "2 rows")
        self.assertEqual([each.value for each in cluster.await_records("t", 2)],
                         [b'{"v":1}', b'{"v":4}'])

    def test_put_refuses_a_wrong_statement_and_try_shows_the_records(self):
        http = {"url": webhook_for(self).url + "/${json:/v}"}
        code, out, err = self.try_put(self.sink("SELECT nope FROM message", "http", http))
        self.assertEqual(code, 2)
        self.assertIn("sql: no such column: nope", out + err)
        definitions = self.sink(ELEMENTS, "http", http)
        code, answer = self.trial(definitions, "[7,7]")
        self.assertEqual((code, answer["outputs"]),
                         (0, [{"topic": "in/a", "payload": '{"v":7}'}] * 2))
        self.assertEqual(self.trial(definitions, "[]")[1]["outcome"], "filtered")
        for payload, cause in (("[null]", "url: the message has no value"), ("[1,2]", "same URL")):
            code, answer = self.trial(definitions, payload)
            self.assertEqual(code, 1)
            self.assertIn(cause, answer["error"])

    def test_the_traps_of_the_manual_give_what_it_says(self):
        traps = table_rows(page("sql.md").split("\n## Traps\n")[1].split("\n## ")[0])
        self.assertGreater(len(traps), 2)
        for expression, result, _ in traps:
            _, answer = self.trial(self.sink(f"SELECT {expression} AS v", "republish",
                                             {"topic": "out"}), "")
            self.assertEqual([each["payload"] for each in answer["outputs"]],
                             [] if result == "an error" else [f'{{"v":{result}}}'], expression)

    def play(self, action, topic, payload):
        """A row of a recipe's table that is no output."""
        named = re.search(r"client `(.*?)(`|$)", action)
        if action.endswith("loses its connection"):
            self.client(named[1]).abort()
            return
        if named and named[1] not in self.devices:
            self.devices[named[1]] = self.client(named[1])
        data = bytes.fromhex(payload) if action.endswith("as hex") else payload.encode()
        client = self.devices[named[1]] if named else self.publisher
        self.assertEqual(client.publish(topic, data, qos=1).code, 0)

    def test_each_recipe_gives_the_outputs_that_it_shows(self):
        self.devices = {}
        reader, rules = self.client("reader"), list(recipes())
        self.assertEqual(len(rules), 9)
        for name, definition, rows in rules:
            self.put(definition)
            outputs = [(topic, payload.encode()) for kind, topic, payload in rows if kind == "out"]
            for topic in dict(outputs):
                reader.subscribe(topic, qos=1)
            inputs = [row for row in rows if row[0] != "out"]
            for row in inputs:
                self.play(*row)
            self.assertCountEqual([(each.topic, each.payload)
                                   for each in reader.messages(len(outputs))], outputs, name)

            def counts(name=name):
                return [self.metric(f"{each}_total", name)
                        for each in ("sent", "filtered", "outputs")]
            wait_until(lambda: sum(counts()[:2]) >= len(inputs) and counts()[2] == len(outputs),
                       lambda: f"{name} has done all and no more: {counts()}")

    def test_the_online_table_follows_real_clients(self):
        definition = example("docs/connectors/rule-recipes.md", "table: online")
        self.db.sql(example("docs/connectors/rule-recipes.md", "TABLE online"))
        self.put(definition.replace("pg.dsn", self.file("pg.dsn", self.db.dsn())))
        self.client("pump").abort()
        self.client("pump")
        self.client("valve").abort()
        expected = [[name, *map(json.loads, rest)] for name, *rest in table_rows(definition.after)]

        def rows():
            return [list(row.values()) for row in self.db.rows(
                "SELECT client_id, online, reason FROM online WHERE since IS NOT NULL "
                "AND client_id IN ('pump', 'valve') ORDER BY 1")]
        wait_until(lambda: rows() == expected, lambda: f"{rows()}: {self.show('online')}")


if __name__ == "__main__":
    unittest.main()
