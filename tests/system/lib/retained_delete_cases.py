"""`quoratectl retained delete FILTER`, for one node and for three."""

import json

from lib import mqtt_wire as wire
from lib.ctl_case import OK
from lib.message_cases import audit_lines
from lib.users import ctl
from lib.wait import wait_until

OPTIONS = {"cluster.shards": 4, "node.loops": 1, "node.workers": 1}


class Retaining:
    """For a TestCase with `nodes`. Clients use the last node, and quoratectl the first."""

    def retain(self, topics, payload=b"v"):
        """Returns the client that has published them."""
        client = self.nodes[-1].client()
        client.deadline = 60
        self.addCleanup(client.close)
        client.connect("")
        for first in range(0, len(topics), 100):
            batch = topics[first:first + 100]
            client.send(b"".join(wire.publish(topic, payload, qos=1, packet_id=at + 1, retain=True)
                                 for at, topic in enumerate(batch)))
            for _ in batch:
                self.assertLess(client.expect(wire.PUBACK).code, 0x80)
        return client

    def delete(self, *words):
        code, out, err = ctl(self.nodes[0], "-o", "json", "retained", "delete", *words)
        self.assertEqual(code, OK, err)
        return json.loads(out)["removed"]

    def left(self, wanted):
        code, out, err = ctl(self.nodes[-1], "-o", "name", "retained", "list", "--topic", wanted)
        self.assertEqual(code, OK, err)
        return sorted(out.split())


class RetainedDeleteCases(Retaining):
    def test_a_filter_deletes_its_matches_alone_silently_and_with_one_audit_line_per_call(self):
        doomed = ["plant/old"] + [f"plant/old/{at}/state" for at in range(2500)]
        kept = ["plant/new/1/state", "plant/older"]
        client = self.retain(doomed + kept)
        client.subscribe("plant/old", qos=1)
        client.message()
        self.assertEqual(self.delete("plant/+/1/state", "--dry-run"), 2)
        self.assertRegex(ctl(self.nodes[0], "retained", "delete", "plant/old/#", "--dry-run")[1],
                         r"^would remove 2,?501 messages, such as plant/old")
        self.assertEqual(self.delete("plant/old/#", "--yes"), len(doomed))
        self.assertEqual(self.left("plant/#"), kept)
        client.publish("plant/old", "next", qos=1)
        self.assertEqual(client.message().payload, b"next")

        def audited():
            """A slow machine needs several requests, of which only the last reaches the end."""
            lines = [line["after"] for line in audit_lines(self.nodes[0], "retained delete")
                     if line["on"] == "plant/old/#"]
            return any(line.endswith("removed") for line in lines) and lines
        lines = wait_until(audited, "it is audited")
        self.assertEqual(sum(int(line.split()[0]) for line in lines), len(doomed))
        self.assertEqual([line for line in lines if "stopped before" not in line], lines[-1:])
        self.assertEqual(self.delete("plant/old/#", "--yes"), 0)

    def test_a_leading_wildcard_spares_topics_that_start_with_a_dollar(self):
        self.retain(["$own/a", "$events/a", "b/a", "/"])
        self.assertEqual(self.delete("+/a", "--yes"), 1)
        self.delete("#", "--yes")
        self.assertEqual((self.left("#"), self.left("$own/#")), ([], ["$own/a"]))
        self.assertEqual([self.delete(each, "--yes") for each in ("$own/#", "$events/#")], [1, 1])
