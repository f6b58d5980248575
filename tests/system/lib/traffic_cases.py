"""The traffic of clients and the top lists, for one node and for three."""

import csv
import json
import os
import ssl
import tempfile

from lib import mqtt_wire as wire
from lib.ctl_case import OK, USAGE
from lib.users import ctl
from lib.wait import wait_until

OPTIONS = {"cluster.shards": 4, "node.loops": 2}
TRANSPORTS = ("tcp", "ws", "tls", "wss", "unix")
LISTENERS = {"tls_options": {"verify_client": "optional"}}
TOTALS = ("messages_in", "bytes_in", "messages_out", "bytes_out")


class CountedStream:
    def __init__(self, stream):
        self.stream, self.sent, self.received = stream, 0, 0
        self.close = stream.close

    def send(self, data):
        self.sent += len(data)
        self.stream.send(data)

    def recv(self, deadline):
        data = self.stream.recv(deadline)
        self.received += len(data)
        return data


class TrafficCases:
    """For a TestCase with `nodes` that have TRANSPORTS. quoratectl asks the first."""

    maxDiff = None

    def node(self, number):
        return self.nodes[number % len(self.nodes)]

    def join(self, client_id, node=1, transport="tcp", stream=None, **options):
        client = self.node(node).client(5, transport, **(stream or {}))
        self.addCleanup(client.close)
        client.stream = CountedStream(client.stream)
        self.assertEqual(client.connect(client_id, **options).code, 0)
        return client

    def text(self, *words):
        code, out, err = ctl(self.nodes[0], *words)
        self.assertEqual(code, OK, err)
        return out

    def ask(self, *words):
        return json.loads(self.text("-o", "json", *words))

    def show(self, client_id):
        return self.ask("client", "show", client_id)["client"]

    def test_totals_are_those_that_the_client_counts_on_every_transport(self):
        for transport in TRANSPORTS:
            name = "count-" + transport
            durable = {"props": {"session_expiry": 60}} if transport == "ws" else {}
            client = self.join(name, transport=transport, **durable)
            client.subscribe(name, qos=2)
            for qos, size in ((0, 1), (1, 200), (2, 3), (1, 70_000)):
                client.publish(name, bytes(size), qos=qos)
                client.message()
            client.publish(name + "/unheard", b"x", qos=1)
            client.ping()
            shown = self.show(name)
            self.assertEqual([shown["traffic"][key] for key in TOTALS],
                             [5, client.stream.sent, 4, client.stream.received], transport)
            self.assertEqual(shown["tls"] is not None, transport in ("tls", "wss"), transport)

    def test_keep_alive_will_and_tls_are_shown(self):
        context = self.node(1).certificates.client_context(True, ssl.TLSVersion.TLSv1_2)
        context.set_ciphers("ECDHE-ECDSA-AES256-GCM-SHA384")
        client = self.join("detail", transport="tls", stream={"context": context}, keep_alive=450,
                           will={"topic": "state/detail", "payload": b"gone"},
                           props={"session_expiry": 60})
        shown = self.show("detail")
        self.assertEqual((shown["keep_alive_seconds"], shown["will_topic"]), (450, "state/detail"))
        tls = shown["tls"]
        self.assertEqual((tls["version"], tls["cipher"], tls["verified"], len(tls["sha256"])),
                         ("TLS 1.2", "TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384", True, 64))
        self.assertRegex(self.text("client", "show", "detail"),
                         r"keep-alive +450 s\nwill topic +state/detail\ntls +TLS 1.2, TLS_ECDHE"
                         r".*\ncertificate +CN=.*\n.*\nlast active .* ago\)\ntotal in +0 messages")
        self.assertRegex(self.text("-o", "wide", "client", "list", "--client", "detail"),
                         r"MESSAGES IN .* TLS VERSION .*\n.* TLS 1.2 ")
        wait_until(lambda: self.show("detail")["traffic"]["idle_seconds"] > 0, "it is idle")
        client.ping()
        self.assertGreater(self.show("detail")["traffic"]["last_active_at"],
                           shown["traffic"]["last_active_at"])
        client.disconnect()
        wait_until(lambda: self.show("detail")["traffic"] is None, "an offline session has none")
        self.assertRegex(self.text("client", "search", "detail", "--sort", "rate"), r"- +- +-\n$")

    def test_the_client_that_floods_is_found_everywhere(self):
        pumps = [self.join(f"pump-{number}", number) for number in range(3)]
        reader = self.join("pump-reader", 0)
        reader.subscribe("plant/+")

        def under_load(words, condition):
            """pump-2 sends most, but plant/all is the busiest topic in the sum."""
            def holds():
                for pump, own in zip(pumps, (0, 10, 60)):
                    pump.send(wire.publish("plant/all", b"1") * 40 +
                              wire.publish(f"plant/{pump.client_id}", b"1") * own)
                pumps[0].publish("other/large", bytes(20_000))
                last[:] = [self.text(*words)]
                return condition(last[0])
            last = []
            wait_until(holds, lambda: f"{words}: {last}")
            return last[0]

        def ranked(expected, *words):
            under_load(("-o", "name", "client", "search", "pump-", *words),
                       lambda out: out.split()[:len(expected)] == expected)

        ranked(["pump-2", "pump-1", "pump-0", "pump-reader"], "--sort", "rate")
        ranked(["pump-reader", "pump-0", "pump-1", "pump-2"], "--sort", "rate", "--ascending")
        ranked(["pump-reader"], "--sort", "rate_out")
        ranked(["pump-0"], "--sort", "byte_rate")
        ranked(["pump-reader"], "--sort", "byte_rate_out")

        def lists(out):
            reply = json.loads(out)
            return ([each["client_id"] for each in reply["top_publishers"][:3]] ==
                    ["pump-2", "pump-1", "pump-0"] and not reply["top_missing"] and
                    [each["topic"] for each in reply["top_topics"][:2]] ==
                    ["plant/all", "plant/pump-2"])
        top = json.loads(under_load(("-o", "json", "cluster", "overview"), lists))
        self.assertEqual(top["top_publishers"][0]["node"], self.show("pump-2")["node"])
        token = self.ask("token", "issue", "viewer", "--role", "read")["token"]
        wait_until(lambda: ctl(self.nodes[0], "role", "show", token=token)[0] == OK, "the token")
        path = os.path.join(self.enterContext(tempfile.TemporaryDirectory()), "token")
        with open(os.open(path, os.O_WRONLY | os.O_CREAT, 0o600), "w", encoding="ascii") as out:
            out.write(token)
        for words in (("cluster", "overview"), ("top", "--once", "--watch", "0.1")):
            under_load(("--token-file", path, *words),
                       lambda out: "\npump-2 " in out and "\nplant/all " in out)
        under_load(("-o", "json", "top", "--once", "--watch", "0.1", "--sort", "rate_out"),
                   lambda out: json.loads(out)["top_clients"][0]["client_id"] == "pump-reader")

    def test_csv_keeps_its_columns_and_contrary_orders_are_refused(self):
        def titles(*words):
            return next(csv.reader(self.text("-o", "csv", *words).splitlines()))
        self.assertEqual(titles("client", "search")[-2:], ["QUEUED", "DROPPED"])
        self.assertEqual(titles("client", "search", "--sort", "rate")[8:10], ["IN/S", "OUT/S"])
        self.assertEqual(ctl(self.nodes[0], "client", "search", "--ascending", "--descending")[0],
                         USAGE)
