"""Subscribers and connectors miss nothing while they are defined, edited or replaced."""

import json
import time
from pathlib import Path

from lib import mqtt_wire as wire
from lib.connectors import Publisher
from lib.history import HistoryCase, history
from lib.modbus_device import ModbusDevice
from lib.nodes import CTL, MOVE_DEADLINE
from lib.shared_group import listed_groups
from lib.wait import wait_until

DURABLE = {"clean": False, "keep_alive": 0, "props": {"session_expiry": 3600}}
HANDOVER_SECONDS = 20
POINTS = 40


def plant(device, name):
    """A gateway, a rule and a history, each before the one that it feeds."""
    points = [{"name": f"p{number}", "holding": number} for number in range(POINTS)]
    # After a time-out the gateway would publish every point again.
    modbus = {"address": device.address, "timeout": "30s", "points": points}
    return {f"{name}-gateway": {"to": name, "modbus": modbus},
            f"{name}-rule": {"from": [f"{name}/{each['name']}" for each in points],
                             "queue": {"bytes": "16MiB"}, "republish": {"topic": "ruled/${topic}"}},
            name: history(f"ruled/{name}/#")}


class OneNode(HistoryCase):
    def test_the_connectors_of_one_file_get_the_first_readings(self):
        device = ModbusDevice(dict.fromkeys(range(POINTS), 7))
        self.addCleanup(device.close)
        self.put(plant(device, "put"))
        self.assertEqual(len(self.await_recorded("put", POINTS)), POINTS)

    def test_editing_from_leaves_no_hole(self):
        self.put_history("h", "load/p")
        publisher = Publisher(self.client("p", **DURABLE), "p")
        publisher.start()
        self.addCleanup(publisher.stopping.set)
        for topic_filter in ("+/p", "load/p") * 10:
            self.assertEqual(self.try_put({"h": history(topic_filter)})[0], 0)
        publisher.finish()
        self.assertIsNone(publisher.error)
        publisher.client.publish("load/p", b"end", 2)
        numbers = [json.loads(each.payload)["n"]
                   for each in self.reader("$history/h/earliest/#").until("end")]
        self.assertEqual(set(range(numbers[0], numbers[-1])) - set(numbers), set())

    def test_a_client_need_not_wait_for_its_unsuback(self):
        client = self.client("hasty", **DURABLE)
        client.subscribe("old", qos=1)
        client.send(wire.subscribe(8, [("new/+", 1)]) + wire.unsubscribe(9, ["old"])
                    + wire.disconnect())
        client.wait_closed()
        self.assertEqual(self.client("hasty", **DURABLE).unsubscribe("old", "new/+").codes,
                         [0x11, 0])

    def test_the_jobs_of_an_absent_worker_move_only_to_a_connected_one(self):
        writer, jobs, held = self.client(), [b"%d" % number for number in range(10)], {}
        for name in "returning", "late", "replaced":
            worker = self.client(name, self.nodes[-1], **DURABLE)
            worker.subscribe(f"$share/pool/{name}", qos=1)
            for job in jobs:
                writer.publish(name, job, qos=1)
            held[name] = [worker.next_publish().packet_id for _ in jobs]
            left = time.monotonic()
            worker.disconnect()
        for name in "replaced", "late":
            successor = self.client(f"{name}-2", **DURABLE)
            successor.subscribe(f"$share/pool/{name}", qos=1)
            got = successor.messages(len(jobs), HANDOVER_SECONDS + MOVE_DEADLINE)
            self.assertEqual([each.payload for each in got], jobs)
            self.assertGreater(time.monotonic() - left, HANDOVER_SECONDS - 1)
        again = self.client("returning", **DURABLE).messages(len(jobs))
        self.assertEqual([each.packet_id for each in again], held["returning"])
        self.client("replaced", **DURABLE).silence()

    def test_qos_2_jobs_that_stay_with_an_absent_worker_are_listed_as_stranded(self):
        group = "$share/pool/once"

        def listed():
            groups = listed_groups(CTL, self.nodes[0], "queue", "list", "--shared")
            return [(each["queued"], each["stranded"]) for each in groups if each["group"] == group]
        writer = self.client("dispatcher", **DURABLE)
        worker = self.client("absent", self.nodes[-1], **DURABLE)
        worker.subscribe(group, "private", qos=2)
        for topic in ["private"] + ["once"] * 5:
            writer.publish(topic, b"job", qos=2)
            worker.next_publish()
        self.assertFalse(any(stranded for _, stranded in listed()))
        worker.disconnect()
        self.client("present", **DURABLE).subscribe(group, qos=2)
        wait_until(lambda: listed() == [(0, 5)], lambda: f"5 are stranded: {listed()}",
                   HANDOVER_SECONDS + MOVE_DEADLINE)
        self.client("absent", **DURABLE).messages(6)
        wait_until(lambda: not listed(), lambda: f"none is stranded: {listed()}")


class ThreeNodes(OneNode):
    count = 3


class NodeDeath(HistoryCase):
    count = 3

    def test_the_survivors_forget_its_routes(self):
        victim, *others = self.nodes

        def routes():
            return sum(node.metric("quorate_routes") for node in others)
        self.client(node=victim).subscribe(*(f"reply/{number}{tail}" for number in range(50)
                                             for tail in ("", "/#")))
        wait_until(lambda: routes() > 100, "the routes are counted")
        victim.kill()
        wait_until(lambda: routes() == 0, lambda: f"{routes()} routes end", MOVE_DEADLINE)


class ConfigurationFile(HistoryCase):
    @classmethod
    def setUpClass(cls):
        cls.device = ModbusDevice(dict.fromkeys(range(POINTS), 7))
        cls.addClassCleanup(cls.device.close)
        super().setUpClass()

    @classmethod
    def prepare(cls, node):
        path = Path(node.home, "quorate.yaml")
        path.write_text(json.dumps({"connectors": plant(cls.device, "file")}), "utf-8")
        node.arguments = ["--config", str(path)]

    def test_its_connectors_get_the_first_readings(self):
        self.await_state("file-gateway")
        wait_until(lambda: len({each["topic"] for each in self.read("file")}) == POINTS,
                   "every point is recorded", MOVE_DEADLINE)


class ConfigurationFileOfThreeNodes(ConfigurationFile):
    count = 3
