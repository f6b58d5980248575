"""Connectors that decode Sparkplug payloads, on a node that is not aware."""

import os
import re
import unittest

from lib import influxdb
from lib import sparkplug_wire as sp
from lib.broker import ROOT
from lib.connectors import manual_example
from lib.postgres import Postgres
from lib.sink_case import user_properties
from lib.sparkplug_cases import BacklogRule, SparkplugCase
from lib.wait import wait_until
from lib.webhook import Webhook

PAGE = "sparkplug.md"


class Decoding(BacklogRule, SparkplugCase):
    options = {}

    def run_pump(self):
        """A device with metrics of several types reports them by alias."""
        edge = self.edge()
        declared = (("t", sp.INT16), ("on", sp.BOOLEAN), ("mode", sp.STRING), ("p", sp.DOUBLE))
        edge.publish(self.dbirth, sp.payload(*(
            sp.metric(None, name, alias, datatype)
            for alias, (name, datatype) in enumerate(declared)), seq=1))
        edge.publish(self.ddata, sp.payload(*(
            sp.metric(value, alias=alias) for alias, value in enumerate((-4, True, "eco", 1.5))),
            seq=2, timestamp=1_700_000_001_250))
        return edge

    def test_a_message_becomes_json_with_its_aliases_resolved(self):
        server = self.webhook()
        edge = self.run_pump()
        edge.publish(self.ddata, sp.payload(sp.metric(5, alias=9), seq=3))
        edge.publish(self.nbirth, sp.birth())
        edge.publish(self.ddata, sp.payload(sp.metric(2.5, alias=3), seq=1))
        _, data, unknown, _, unborn = (each["payload"] for each in server.await_records(5))
        self.assertEqual(data["metrics"][0],
                         {"name": "t", "alias": 0, "datatype": "Int16", "value": -4})
        self.assertEqual([(each["name"], each["value"]) for each in data["metrics"][1:]],
                         [("on", True), ("mode", "eco"), ("p", 1.5)])
        self.assertEqual(unknown["metrics"], [{"alias": 9, "value": 5}])
        self.assertEqual(unborn["metrics"], [{"alias": 3, "value": 2.5}])

    def test_a_redriven_message_still_has_the_names_of_its_birth(self):
        self.webhook(http={"url": self.webhook().url + "/${json:/absent}"})
        self.run_pump().publish(self.nbirth, sp.birth())
        wait_until(lambda: self.metric("dead_letters_total", "sp") == 3, "all are rejected")
        server = self.webhook()
        self.assertEqual(self.ctl("dead-letters", "redrive", "sp")[0], 0)
        data = server.await_records(3)[1]["payload"]
        self.assertEqual([each["name"] for each in data["metrics"]], ["t", "on", "mode", "p"])

    def test_an_undecodable_payload_is_a_dead_letter(self):
        server = self.webhook(decode="sparkplug_metrics", **{"from": ["spBv1.0/#"]})
        edge, dead = self.edge(), self.client()
        dead.subscribe("dead", qos=1)
        compressed = sp.field(4, "SPBV1.0_COMPRESSED") + sp.field(5, b"x")
        self.send(edge, "spBv1.0/STATE/scada", b'{"online": true}')
        for payload in (sp.payload(sp.metric(1, "a")), b"\xff", compressed,
                        sp.payload(sp.metric(2, "a"))):
            self.send(edge, self.ndata, payload)
        letters = dead.messages(2)
        self.assertEqual([each.payload for each in letters], [b"\xff", compressed])
        self.assertIn("cannot decode", user_properties(letters[0])["quorate-error"])
        self.assertEqual([each["payload"]["number"] for each in server.await_records(2)], [1, 2])

    def test_samples_of_one_metric_get_different_times(self):
        server = Webhook().start()
        self.addCleanup(server.stop)
        self.webhook(decode="sparkplug_metrics", http={
            "url": server.url, "format": "influx", "measurement": "m",
            "tags": {"metric": "${json:/name}"}, "fields": {"value": "${json:/number}"}})
        names = ("a b", "a c", "a b", "a b")
        self.send(self.edge(), self.ndata, sp.payload(*(sp.metric(1, name) for name in names)))
        lines = wait_until(lambda: server.requests, "a request")[0].body.splitlines()
        times = [int(line.split()[-1]) for line in lines]
        self.assertEqual([each - times[0] for each in times], [0, 0, 1000, 2000])

    def test_a_backlog_keeps_the_names_of_its_own_birth_through_a_kill(self):
        server = self.fill_backlog()
        self.nodes[0].restart_after_kill()
        self.assert_backlog(server)

    def test_single_metrics_need_a_sink_that_writes_them_together(self):
        common = {"from": "a", "queue": {"bytes": "1MiB"}, "decode": "sparkplug_metrics"}
        for section in ({"http": {"url": "http://127.0.0.1:1/", "format": "raw"}},
                        {"kafka": {"brokers": "127.0.0.1:1", "topic": "t"}}):
            code, _, err = self.try_put({"x": {**common, **section}})
            self.assertEqual(code, 2, err)
            self.assertIn("decode: ", err)

    def test_the_table_of_the_manual(self):
        database = Postgres({"synchronous_commit": "off"})
        self.addCleanup(database.close)
        with open(os.path.join(ROOT, "docs", PAGE), encoding="utf-8") as page:
            database.sql(re.search(r"^```sql\n(.*?)^```", page.read(), re.S | re.M).group(1))
        self.put(manual_example(PAGE).replace("pg.dsn", self.file("pg.dsn", database.dsn())))
        self.run_pump()
        query = ("SELECT name, number, text, device, extract(epoch FROM time) AS at FROM metrics "
                 "WHERE number IS NOT NULL OR text IS NOT NULL ORDER BY name")
        rows = wait_until(lambda: database.rows(query), lambda: self.show("metrics"))
        self.assertEqual([tuple(row.values()) for row in rows],
                         [(*each, "pump", 1_700_000_001.25) for each in (
                             ("mode", None, "eco"), ("on", 1, None), ("p", 1.5, None),
                             ("t", -4, None))])
        self.send(self.edge(), self.ndata, sp.payload(
            sp.metric("PUMP\0\0", "padded", datatype=sp.STRING), sp.metric(-87, "untyped"),
            sp.template("motor", sp.metric(-3, "rpm", datatype=sp.INT16))))
        query = ("SELECT name, number, text FROM metrics WHERE device IS NULL AND name <> 'motor' "
                 "ORDER BY name")
        rows = wait_until(lambda: database.rows(query), lambda: self.show("metrics"))
        self.assertEqual([tuple(row.values()) for row in rows],
                         [("motor/rpm", -3, None), ("padded", None, "PUMP"),
                          ("untyped", None, "untyped:4294967209")])

    def test_the_points_of_the_manual(self):
        influx = influxdb.InfluxDb()
        self.addCleanup(influx.close)
        influx.await_ready()
        influx.query("CREATE DATABASE plant")
        self.put(manual_example(PAGE, 1).replace("http://db.example.com:8086", influx.url))
        self.run_pump()

        def points(count=3):
            found = influx.query("SELECT * FROM sparkplug", "plant")
            return len(found) >= count and found
        self.assertEqual({(each["metric"], each["value"], each["time"])
                          for each in wait_until(points, lambda: self.show("trends"))},
                         {(*each, 1_700_000_001_250_000_000)
                          for each in (("on", 1), ("p", 1.5), ("t", -4))})
        dead, odd = self.client(), sp.metric(1, "odd\\", datatype=sp.UINT64)
        dead.subscribe("$dead-letter/trends", qos=1)
        self.send(self.edge(), self.ndata, sp.payload(
            odd, sp.metric(2**60 + 1, "large", datatype=sp.UINT64), sp.metric(-87, "untyped"),
            sp.template("motor", sp.metric(-3, "rpm", datatype=sp.INT16)),
            timestamp=1_700_000_002_000_000))
        self.assertEqual({(each["metric"], float(each["value"]), each["time"]) for each in
                          wait_until(lambda: points(5), lambda: self.show("trends"))[3:]},
                         {(*each, 1_700_000_002_000_000_000)
                          for each in (("large", 2.0**60), ("motor/rpm", -3))})
        self.assertEqual(dead.message().payload, sp.payload(odd, timestamp=1_700_000_002_000_000))


if __name__ == "__main__":
    unittest.main()
