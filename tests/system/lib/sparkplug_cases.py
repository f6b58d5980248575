"""What a Sparkplug aware broker does, on one node and on three. A test that is named after a
requirement of Sparkplug 3.0 has its ID, less the prefix `tck-id-conformance-mqtt-`."""

import itertools
import os
import re
import time

from lib import mqtt_wire as wire
from lib import sparkplug_wire as sp
from lib.broker import ROOT
from lib.connectors import ConnectorCase
from lib.wait import wait_until
from lib.webhook import Webhook

NOT_AUTHORIZED = 0x87
_groups = itertools.count(1)


def manual_options():
    with open(os.path.join(ROOT, "docs", "sparkplug.md"), encoding="utf-8") as page:
        block = re.search(r"^```yaml\nsparkplug:\n(.*?)^```", page.read(), re.S | re.M).group(1)
    return {f"sparkplug.{key}": value == "true"
            for key, value in re.findall(r"^  (\w+): (\w+)", block, re.M)}


class SparkplugCase(ConnectorCase):
    """Edge nodes use the first node and hosts the last. Each test has a group of its own."""

    options = {**manual_options(), "mqtt.retained_max_bytes": "64KiB"}

    def setUp(self):
        super().setUp()
        self.group = f"spBv1.0/g{next(_groups)}"
        self.nbirth = f"{self.group}/NBIRTH/edge"
        self.ndata = f"{self.group}/NDATA/edge"
        self.ndeath = f"{self.group}/NDEATH/edge"
        self.dbirth = f"{self.group}/DBIRTH/edge/pump"
        self.ddata = f"{self.group}/DDATA/edge/pump"

    def edge(self, name="edge", **options):
        return self.client(f"{self.group}/{name}", **options)

    def will(self, bd_seq=0):
        return {"topic": self.ndeath, "payload": sp.death(bd_seq), "qos": 1}

    def host(self, prefix="", node=None, **options):
        client = self.client(node=node or self.healthy()[-1], **options)
        self.assertEqual(client.subscribe(f"{prefix}{self.group}/#", qos=2).codes, [2])
        return client

    def send(self, client, topic, payload):
        self.assertLess(client.publish(topic, payload, qos=1).code, 0x80)

    def certify(self, client, topic, payload, **options):
        """Publishes a birth, and returns when its certificate is stored."""
        with self.host(sp.CERTIFICATES) as watcher:
            client.publish(topic, payload, **options)
            watcher.until(payload)

    def certificate(self, topic):
        """What a new subscriber gets."""
        with self.client(node=self.healthy()[-1]) as late:
            late.subscribe(sp.CERTIFICATES + topic)
            packet = late.message()
        self.assertEqual((packet.topic, packet.retain), (sp.CERTIFICATES + topic, True))
        return packet.payload

    def retained_topics(self):
        code, out, err = self.healthy()[0].ctl("retained", "list", "--topic",
                                               f"{sp.CERTIFICATES}{self.group}/#")
        self.assertEqual(code, 0, err)
        return re.findall(r"\$sparkplug/certificates/(\S+)", out)

    def events(self, event):
        return sum(node.metric("quorate_sparkplug_events_total", event=event)
                   for node in self.healthy())

    def await_log(self, text):
        wait_until(lambda: any(text in line and self.group in line
                               for node in self.nodes for line in node.lines), text)

    def webhook(self, **keys):
        """A server, and the connector `sp` that sends this group's messages to it."""
        server = Webhook().start()
        self.addCleanup(server.stop)
        self.put({"sp": {"from": [f"{self.group}/#"], "queue": {"bytes": "16MiB"},
                         "qos0": "persist", "dead_letter": "dead", "retry": {"max": "100ms"},
                         "decode": "sparkplug", "http": {"url": server.url}, **keys}})
        return server


class AwareRules:
    def test_qos0_qos1_and_aware_basic(self):
        host, edge = self.host(), self.edge(version=4)
        for qos in (0, 1):
            edge.publish(self.nbirth, sp.birth(qos), qos=qos)
            packet = host.message()
            self.assertEqual((packet.topic, packet.payload, packet.qos, packet.retain),
                             (self.nbirth, sp.birth(qos), qos, False))

    def test_will_messages_and_retained(self):
        state = f"spBv1.0/STATE/{self.group[8:]}"
        primary = self.client(will={"topic": state, "payload": b"off", "qos": 1, "retain": True})
        primary.publish(state, b"on", qos=1, retain=True)
        edge = self.edge(node=self.nodes[-1])
        edge.subscribe(state, qos=1)
        self.assertEqual(edge.message().payload, b"on")
        primary.abort()
        self.assertEqual(edge.message().payload, b"off")

    def test_aware_nbirth_mqtt_topic_and_aware_nbirth_mqtt_retain(self):
        self.certify(self.edge(), self.nbirth, sp.birth())
        self.assertEqual(self.certificate(self.nbirth), sp.birth())
        self.assertEqual(self.retained_topics(), [self.nbirth])

    def test_aware_dbirth_mqtt_topic_and_aware_dbirth_mqtt_retain(self):
        self.certify(self.edge(), self.dbirth, sp.birth())
        self.assertEqual(self.certificate(self.dbirth), sp.birth())

    def test_aware_store(self):
        host = self.host()
        edge = self.edge(will=self.will(), props={"session_expiry": 60})
        for qos in (2, 1, 0):
            self.certify(edge, self.nbirth, sp.birth(qos), qos=qos)
            self.assertEqual(self.certificate(self.nbirth), sp.birth(qos))
        self.send(edge, self.ndata, sp.payload(seq=1))
        self.send(edge, self.nbirth, b"")
        edge.abort()
        while host.message().topic != self.ndeath:
            pass
        self.assertEqual(self.certificate(self.nbirth), sp.birth(0))
        self.assertEqual(self.retained_topics(), [self.nbirth])

    def test_aware_ndeath_timestamp(self):
        hosts = [self.host(node=self.nodes[0]), self.host(props={"session_expiry": 60})]
        before = self.events("death_time_replaced")
        edge = self.edge(will=self.will(7))
        self.send(edge, self.ndeath, sp.death(6))
        self.assertEqual([host.message().payload for host in hosts], [sp.death(6)] * 2)
        began = int(time.time() * 1000)
        edge.abort()
        first, second = (sp.read(host.message().payload) for host in hosts)
        self.assertEqual((first, first["bdSeq"]), (second, 7))
        self.assertTrue(began <= first["timestamp"] <= time.time() * 1000, first)
        wait_until(lambda: self.events("death_time_replaced") > before, "it is counted")
        self.edge(will={**self.will(), "payload": b"\xff"}).abort()
        self.assertEqual(hosts[0].message().payload, b"\xff")

    def test_an_older_connection_does_not_replace_a_certificate(self):
        older, newer = self.edge("older"), self.edge("newer", node=self.nodes[-1])
        self.certify(older, self.nbirth, sp.birth(1))
        self.certify(newer, self.nbirth, sp.birth(2))
        host, watcher = self.host(), self.host(sp.CERTIFICATES)
        older.publish(self.nbirth, sp.birth(3))
        self.assertEqual(host.message().payload, sp.birth(3))
        self.await_log("a newer connection has written one")
        self.assertEqual(self.certificate(self.nbirth), sp.birth(2))
        self.edge("older").publish(self.nbirth, sp.birth(4))
        self.assertEqual([each.payload for each in watcher.until(sp.birth(4))], [sp.birth(2)])

    def test_a_bridge_is_as_old_as_the_birth_that_it_brings(self):
        bridge = self.edge("bridge", version=4, level=0x84)
        self.certify(self.edge(), self.nbirth, sp.birth(1))
        self.certify(bridge, self.nbirth, sp.birth(2))
        self.assertEqual(self.certificate(self.nbirth), sp.birth(2))

    def test_a_refused_certificate_deletes_the_old_one(self):
        edge, before = self.edge(), self.events("certificate_refused")
        self.certify(edge, self.nbirth, sp.birth(1))
        host, watcher, large = self.host(), self.host(sp.CERTIFICATES), sp.birth(2, "x" * 70_000)
        edge.publish(self.nbirth, large)
        self.assertEqual(host.message().payload, large)
        watcher.until(b"")
        self.assertEqual(self.retained_topics(), [])
        self.assertEqual(self.events("certificate_refused"), before + 1)

    def test_only_an_operator_deletes_a_certificate(self):
        edge, topic = self.edge(), sp.CERTIFICATES + self.nbirth
        self.certify(edge, self.nbirth, sp.birth())
        for payload in (b"forged", b""):
            self.assertEqual(edge.publish(topic, payload, qos=1, retain=True).code, NOT_AUTHORIZED)
        with self.nodes[0].client() as client:
            connack = client.connect("", will={"topic": topic, "retain": True})
        self.assertEqual(connack.code, NOT_AUTHORIZED)
        self.assertEqual(self.certificate(self.nbirth), sp.birth())
        code, _, err = self.nodes[0].ctl("retained", "delete", topic, "--yes")
        self.assertEqual((code, self.retained_topics()), (0, []), err)

    def test_births_data_and_deaths_keep_their_order_across_connections(self):
        host, watcher = self.host(), self.host(sp.CERTIFICATES)
        topics = [self.nbirth, *(f"{self.group}/{kind}/edge/d{n}"
                                 for kind in ("DBIRTH", "DDATA") for n in range(4))]
        for bd_seq in range(4):
            edge = self.edge(node=self.nodes[bd_seq % len(self.nodes)], will=self.will(bd_seq))
            edge.send(b"".join(wire.publish(topic, sp.payload(seq=seq))
                               for seq, topic in enumerate(topics)) + wire.disconnect(0x04))
            edge.wait_closed()
        self.assertEqual([each.topic for each in host.messages(4 * (len(topics) + 1))],
                         [*topics, self.ndeath] * 4)
        self.assertEqual({each.topic for each in watcher.messages(5 * 4)},
                         {sp.CERTIFICATES + topic for topic in topics[:5]})

    def test_data_on_a_new_connection_gets_names_and_types_from_the_certificate(self):
        server = self.webhook(decode="sparkplug_metrics", where='${topic[3]} == "DDATA"')
        data = sp.payload(sp.metric(-87, "t"), sp.metric(-88, alias=1))
        for name in ("u", "v"):
            self.certify(self.edge(), self.dbirth, sp.payload(sp.metric(0, "t", 0, sp.INT16),
                                                              sp.metric(0, name, 1, sp.INT16)))
            self.send(self.edge("bridge", node=self.nodes[-1]), self.ddata, data)
        self.send(self.edge(), self.ddata + "-unborn", data)
        self.assertEqual([(each["payload"].get("name"), each["payload"].get("number"))
                          for each in server.await_records(6)],
                         [("t", -87), ("u", -88), ("t", -87), ("v", -88), ("t", None),
                          (None, None)])
        self.assertEqual(self.metric("untyped_values_total", "sp"), 2)


class BacklogRule:
    def aware(self):
        return self.options.get("sparkplug.aware")

    def fill_backlog(self):
        """Alias 1 means something else after each birth. Returns the far side, which is down."""
        server = self.webhook(decode="sparkplug_metrics", where='${topic[3]} == "NDATA"')
        server.stop()
        edge = self.edge()
        for number, name in enumerate(("speed", "level")):
            birth = sp.payload(sp.metric(0, name, 1, sp.UINT64), seq=0)
            (self.certify if self.aware() else self.send)(edge, self.nbirth, birth)
            self.send(edge, self.ndata, sp.payload(sp.metric(number, alias=1), seq=1))
        self.send(self.edge(), self.ndata, sp.payload(sp.metric(2, alias=1), seq=2))
        return server

    def assert_backlog(self, server):
        server.start()
        wait_until(lambda: len(server.records()) >= 3, "the backlog arrives", 60)
        self.assertEqual([(each["payload"].get("name"), each["payload"]["alias"],
                           each["payload"]["value"]) for each in server.records()],
                         [("speed", 1, 0), ("level", 1, 1),
                          ("level" if self.aware() else None, 1, 2)])
