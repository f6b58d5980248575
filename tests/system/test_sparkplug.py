"""The Sparkplug aware broker on one node."""

import os
import unittest

from lib import mqtt_wire as wire
from lib import sparkplug_wire as sp
from lib.sparkplug_cases import AwareRules, SparkplugCase
from lib.wait import wait_until

ACL = """rules:
  - {allow: subscribe, topic: ["$sparkplug/#", "spBv1.0/+/NBIRTH/+"], client_id: [half, durable]}
  - {deny: all, client_id: [half, durable]}
  - {deny: publish, topic: "spBv1.0/+/NBIRTH/denied"}
  - {allow: all}
"""


class Aware(AwareRules, SparkplugCase):
    def test_a_flood_of_births_is_forwarded_and_certified_once(self):
        host, before = self.host(), self.events("certificate_written")
        edge, births = self.edge(), [sp.birth(n, "x" * 60_000) for n in range(350)]
        for packet_id, birth in enumerate(births, 1):
            edge.send(wire.publish(self.nbirth, birth, qos=1, packet_id=packet_id))
        self.assertEqual([sp.read(each.payload)["bdSeq"] for each in host.messages(len(births))],
                         list(range(len(births))))
        wait_until(lambda: self.events("certificate_written") == before + len(births),
                   "each is written once")
        self.assertEqual(self.certificate(self.nbirth), births[-1])


class Guarded(SparkplugCase):
    own = True

    @classmethod
    def prepare(cls, node):
        path = os.path.join(node.home, "acl.yaml")
        with open(path, "w", encoding="utf-8") as out:
            out.write(ACL)
        node.options.update({"auth.acl": path, "mqtt.retained_max": 3})

    def test_a_certificate_needs_the_right_to_read_its_birth(self):
        edge = self.edge()
        readers = [self.host(sp.CERTIFICATES, client_id="half"),
                   self.host(sp.CERTIFICATES, client_id="durable", props={"session_expiry": 60})]
        self.certify(edge, self.dbirth, sp.birth(1))
        edge.publish(self.nbirth.replace("edge", "denied"), sp.birth(2))
        self.certify(edge, self.nbirth, sp.birth(3))
        for reader in readers:
            self.assertEqual(reader.until(sp.birth(3)), [])
            reader.subscribe(f"{sp.CERTIFICATES}#")
            self.assertEqual(reader.until(sp.birth(3)), [])
        readers[0].silence()
        readers[1].silence(0.01)
        self.assertEqual(sorted(self.retained_topics()), [self.dbirth, self.nbirth])

    def test_the_certificate_is_not_used_after_a_birth_that_was_refused(self):
        server = self.webhook(decode="sparkplug_metrics", where='${topic[3]} == "NDATA"')
        self.certify(self.edge(), self.nbirth, sp.payload(sp.metric(0, "old", 1, sp.INT16)))
        edge = self.edge()
        large = sp.payload(sp.metric("x" * 70_000, "new", 1, sp.STRING))
        self.assertGreater(edge.publish(self.nbirth, large, qos=1, retain=True).code, 0x7F)
        self.send(edge, self.ndata, sp.payload(sp.metric(5, alias=1)))
        self.assertNotIn("name", server.await_records(1)[0]["payload"])

    def test_a_full_store_refuses_certificates_and_the_rest_survives_a_kill(self):
        edge, host = self.edge(), self.host()
        for number in range(3):
            self.certify(edge, f"{self.dbirth}{number}", sp.birth(number))
        edge.publish(self.nbirth, sp.birth(3))
        host.until(sp.birth(3))
        wait_until(lambda: self.events("certificate_refused") == 1, "the refusal is counted")
        self.nodes[0].restart_after_kill()
        self.assertEqual(self.certificate(f"{self.dbirth}2"), sp.birth(2))
        self.certify(self.edge(), f"{self.dbirth}2", sp.birth(4))
        self.assertEqual(len(self.retained_topics()), 3)


class Unaware(SparkplugCase):
    options = {}

    def test_by_default_sparkplug_topics_are_ordinary(self):
        host, edge = self.host(), self.edge(will=self.will())
        self.send(edge, self.nbirth, sp.birth())
        edge.publish(sp.CERTIFICATES + self.dbirth, b"own", qos=1, retain=True)
        edge.abort()
        self.assertEqual([each.payload for each in host.messages(2)], [sp.birth(), sp.death()])
        self.assertEqual(self.retained_topics(), [self.dbirth])


if __name__ == "__main__":
    unittest.main()
