"""The Modbus connector against pymodbus."""

import datetime
import json
import os
import re
import resource
import struct
import time
import unittest
from typing import Any

from lib.broker import ROOT
from lib.connectors import ConnectorCase, manual_example
from lib.modbus_device import ModbusDevice, Watcher
from lib.wait import let_pass, wait_until

WRITE = {"max_age": "60s"}
# By type: its format for struct, and a value that shows a wrong sign, width or word order.
TYPES = {"uint16": ("H", 65534), "int16": ("h", -2), "uint32": ("I", 0x80010002),
         "int32": ("i", -70000), "uint64": ("Q", 2**64 - 2), "int64": ("q", -2**62 - 1),
         "float32": ("f", 12.5), "float64": ("d", -3.141592653589793)}


def words_of(code: str, value: float, order: str = "high_first") -> list[int]:
    packed = struct.pack(">" + code, value)
    words = list(struct.unpack(f">{len(packed) // 2}H", packed))
    return words if order == "high_first" else words[::-1]


class ModbusCase(ConnectorCase):
    def device(self, *tables: Any, **named: Any) -> ModbusDevice:
        device = ModbusDevice(*tables, **named)
        self.addCleanup(device.close)
        return device

    def poll(self, device: ModbusDevice, points: list[Any], **keys: Any) -> Watcher:
        """Defines the connector `d`, with a prefix of this test's own."""
        watcher = Watcher(self.client(), self.id().rsplit(".", 1)[1])
        self.put({"d": {"to": watcher.prefix, "dead_letter": "dead/d",
                        "retry": {"min": "20ms", "max": "100ms"},
                        "modbus": {"address": device.address, "every": "20ms", "timeout": "20s",
                                   "points": points, **keys}}})
        return watcher

    def await_polls(self, device: ModbusDevice) -> None:
        goal = len(device.tables.requests) + 10
        wait_until(lambda: len(device.tables.requests) >= goal, "it polls")


class Polling(ModbusCase):
    def test_every_type_is_read_and_written_in_both_word_orders(self) -> None:
        holding: dict[int, int] = {}
        points: list[Any] = []
        for name, (code, value) in TYPES.items():
            for order in ("high_first", "low_first"):
                words = words_of(code, value, order)
                points.append({"name": f"{name}.{order}", "holding": len(holding), "type": name,
                               "write": WRITE, **({"words": order} if len(words) > 1 else {})})
                holding.update(enumerate(words, len(holding)))
        device = self.device(holding, coils={3: 0, 4: 1})
        watcher = self.poll(device, [*points, {"name": "a", "coil": 3, "write": WRITE},
                                     {"name": "b", "coil": 4}])
        self.assertIs(watcher.next("a")["value"], False)
        self.assertIs(watcher.next("b")["value"], True)
        self.assertEqual(set(device.tables.requests), {(3, 0, len(holding)), (1, 3, 2)})
        for point in points:
            name, (code, value) = point["name"], TYPES[point["type"]]
            self.assertEqual(watcher.next(name)["value"], value, name)
            self.assertEqual(watcher.command(name, value + 1)["result"], "written", name)
            words = words_of(code, value + 1, name.split(".")[1])
            self.assertEqual(device.tables.writes.pop(),
                             (6 if len(words) == 1 else 16, point["holding"], words))
            self.assertEqual(watcher.next(name)["value"], value + 1, name)
        self.assertEqual(watcher.command("a", True, qos=0)["result"], "written")
        self.assertEqual(device.tables.writes, [(5, 3, [1])])

    def test_bits_strings_and_byte_order(self) -> None:
        device = self.device({0: 0x8050, 1: 0x4142, 2: 0x4320, 3: 0x4841, 4: 0}, coils={0: 0})
        watcher = self.poll(device, [
            {"name": "alarm", "holding": 0, "bit": 15, "write": WRITE},
            {"name": "mode", "holding": 0, "bit": 4, "bits": 3, "write": {**WRITE, "function": 6}},
            {"name": "text", "holding": 1, "type": "string", "registers": 2, "write": WRITE},
            {"name": "force", "holding": 3, "type": "float32", "words": "high_first",
             "bytes": "low_first"},
            {"name": "lamp", "coil": 0, "write": {**WRITE, "function": 15}}])
        for name, value in (("alarm", True), ("mode", 5), ("text", "ABC"), ("force", 12.5)):
            self.assertEqual(watcher.next(name)["value"], value)
        watcher.client.publish(f"{watcher.prefix}/lamp/set", b"ON", qos=1)
        self.assertIs(watcher.next("lamp/result")["value"], True)
        for name, value in (("alarm", False), ("mode", 2), ("text", "é")):
            self.assertEqual(watcher.command(name, value).get("value"), value)
            self.assertEqual(watcher.next(name)["value"], value)
        self.assertEqual(watcher.command("text", "ABCDE")["result"], "rejected")
        self.assertEqual(device.tables.writes, [(15, 0, [1]), (22, 0, [0x0050]), (6, 0, [0x0020]),
                                                (16, 1, [0xC3A9, 0])])

    def test_an_exception_concerns_one_point_and_a_deadband_hides_small_changes(self) -> None:
        device = self.device({0: 10, 2: 30})
        watcher = self.poll(device, [{"name": "a", "holding": 0, "deadband": 2},
                                     {"name": "b", "holding": 1}, {"name": "c", "holding": 2}],
                            retain=True)
        self.assertEqual([watcher.next(name)["value"] for name in "abc"], [10, None, 30])
        device.set_holding(0, 12)
        self.await_polls(device)
        device.set_holding(0, 13)
        changed = watcher.next("a")
        self.assertEqual((changed["value"], "gap" in changed), (13, False))
        retained = Watcher(self.client(), watcher.prefix).next("b")
        self.assertEqual((retained["quality"], retained["error"]),
                         ("bad", "exception 2: Illegal data address"))
        code, out, err = self.ctl("test", "d")
        self.assertNotEqual(code, 0)
        self.assertIn("cannot read 1 of 3 points: b (exception 2", out + err)

    def test_a_device_that_stops_is_silent_or_answers_nonsense(self) -> None:
        device = self.device({0: 7})
        watcher = self.poll(device, [{"name": "a", "holding": 0}], timeout="300ms")
        watcher.next_with("a", value=7)
        faults = ((None, "closed the connection|cannot connect"), (b"", "did not answer"),
                  (b"\0\1\0\0\0\5\1\3", "did not answer|invalid answer"),
                  (b"HTTP/1.1 400 Bad Request\r\n\r\n", "invalid answer"))
        for answer, cause in faults:
            if answer is None:
                device.stop()
            device.answer = answer
            # On a busy machine the sound device can miss the timeout before the fault begins.
            while not re.search(cause, error := watcher.next_with("a", quality="bad")["error"]):
                self.assertIn("did not answer", error)
            self.assertIn("error", watcher.next_with("status", state="offline"))
            device.answer = None
            if answer is None:
                device.start()
            self.assertTrue(watcher.next_with("a", value=7)["gap"])
            watcher.next_with("status", state="online")

    def test_a_device_is_found_by_its_host_name(self) -> None:
        device = self.device({0: 1})
        self.poll(device, [{"name": "a", "holding": 0}],
                  address=device.address.replace("127.0.0.1", "localhost"))
        self.await_polls(device)

    def test_a_pause_interrupts_a_request_and_publishes_the_will(self) -> None:
        device = self.device({0: 7})
        watcher = self.poll(device, [{"name": "a", "holding": 0}], timeout="30s")
        self.assertEqual(watcher.next("a")["value"], 7)
        device.answer = b""
        let_pass(0.1)
        self.assertEqual(self.ctl("pause", "d")[0], 0)
        self.await_state("d", "paused")
        self.assertEqual(watcher.next_with("status", state="offline"), {"state": "offline"})
        device.answer = None
        self.assertEqual(self.ctl("resume", "d")[0], 0)
        again = watcher.next("a")
        self.assertEqual((again["value"], again["gap"]), (7, True))
        watcher.next_with("status", state="online")
        self.assertEqual(Watcher(self.client(), watcher.prefix).next("status")["state"], "online")

    def test_it_works_on_a_node_with_more_than_1024_open_files(self) -> None:
        hard = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
        resource.setrlimit(resource.RLIMIT_NOFILE, (hard, hard))
        clients = [self.client(keep_alive=0) for _ in range(1050)]
        device = self.device({0: 7})
        watcher = self.poll(device, [{"name": "a", "holding": 0, "write": WRITE}])
        self.assertEqual(watcher.next("a")["value"], 7)
        self.assertEqual(watcher.command("a", 8)["result"], "written")
        for client in clients[:100]:
            client.ping()


class Writes(ModbusCase):
    def test_invalid_and_retained_commands_are_not_written(self) -> None:
        device = self.device({0: 0, 1: 0})
        dead = self.client()
        dead.subscribe("dead/d", qos=1)
        dead.publish(f"{self.id().rsplit('.', 1)[1]}/a/set", b"1", qos=1, retain=True)
        watcher = self.poll(device, [
            {"name": "a", "holding": 0, "scale": 0.1, "write": {**WRITE, "max": 50}},
            {"name": "fixed", "holding": 1}, {"name": "absent", "holding": 9, "write": WRITE}])
        for point, value, retain, result, cause in (
                ("a", 2, True, "rejected", "retained"), ("a", 51, False, "rejected", "maximum"),
                ("a", -1, False, "rejected", "range"), ("a", "on", False, "rejected", "number"),
                ("fixed", 1, False, "rejected", "read-only"),
                ("absent", 1, False, "failed", "exception 2")):
            answer = watcher.command(point, value, retain=retain)
            self.assertEqual(answer["result"], result)
            self.assertIn(cause, answer["error"])
            self.assertEqual(json.loads(dead.message().payload), value)
        self.assertEqual(watcher.command("a", 1.26, qos=2)["value"], 1.3)
        self.assertEqual(device.tables.writes, [(6, 0, [13])])

    def test_a_write_without_an_answer_is_not_repeated(self) -> None:
        device = self.device({0: 0})
        device.confirms_writes = False
        watcher = self.poll(device, [{"name": "a", "holding": 0, "write": WRITE}], timeout="500ms")
        self.assertEqual(watcher.command("a", 5)["result"], "unknown")
        watcher.next_with("a", value=5)
        self.await_polls(device)
        self.assertEqual(device.tables.writes, [(6, 0, [5])])

    def test_the_age_of_a_command_counts_from_when_the_broker_received_it(self) -> None:
        device = self.device({0: 0, 1: 0})
        watcher = self.poll(device, [{"name": "a", "holding": 0, "write": {"max_age": "300ms"}},
                                     {"name": "b", "holding": 1, "write": WRITE}])
        self.assertEqual(self.ctl("pause", "d")[0], 0)
        self.await_state("d", "paused")
        watcher.send("a", 1)
        watcher.send("b", 2)
        let_pass(0.4)
        self.assertEqual(self.ctl("resume", "d")[0], 0)
        self.assertEqual(watcher.next("a/result")["result"], "expired")
        self.assertEqual(watcher.next("b/result")["result"], "written")
        self.assertEqual(device.tables.writes, [(6, 1, [2])])

    def test_a_connection_that_the_device_closed_while_idle_is_no_outage(self) -> None:
        device = self.device({0: 0})
        watcher = self.poll(device, [{"name": "a", "holding": 0, "write": WRITE}], every="1h")
        watcher.next("a")
        device.drop_connections()
        wait_until(lambda: not device.server.active_connections, "the connection is closed")
        self.assertEqual(watcher.command("a", 5)["result"], "written")
        self.assertEqual([each["state"] for each in watcher.waiting[f"{watcher.prefix}/status"]],
                         ["online"])


class Manual(ModbusCase):
    def test_the_example_and_its_acl(self) -> None:
        device = self.device({100: 0x4148, 101: 0, 102: 0}, inputs={7: 0xFFFB}, discrete={0: 1})
        watcher = Watcher(self.client(), "plant/press")
        # A busy machine can exceed the default timeout of a second.
        self.put(manual_example("connectors/modbus.md").replace("127.0.0.1:5020", device.address)
                 .replace("      points:", "      timeout: 20s\n      points:"))
        force = watcher.next("force")
        read_at = datetime.datetime.fromisoformat(force.pop("time")).timestamp()
        self.assertAlmostEqual(read_at, time.time(), delta=300)
        self.assertEqual(force, {"value": 12.5, "quality": "good", "gap": True})
        self.assertEqual(watcher.next("oil")["value"], -0.5)
        self.assertIs(watcher.next("door")["value"], True)
        self.assertEqual(watcher.next("status")["state"], "online")
        code, out, err = self.ctl("test", "press")
        self.assertEqual(code, 0, err)
        self.assertIn("force = 12.5", out)
        result = watcher.command("speed", {"value": 900, "id": "job-17"})
        del result["time"]
        self.assertEqual(result, {"result": "written", "value": 900, "id": "job-17"})

        with open(os.path.join(ROOT, "docs/connectors/gateways.md"), encoding="utf-8") as page:
            rules = re.findall(r"^```yaml\n(rules:.*?)^```", page.read(), re.S | re.M)[0]
        node = self.nodes[0]
        code, _, err = node.ctl("acl", "put", "press", "-f", self.file("acl.yaml", rules))
        self.assertEqual(code, 0, err)
        command = "plant/press/speed/set"
        wait_until(lambda: node.ctl("acl", "test", "publish", command, "user=guest")[0] == 1,
                   "the rules apply")
        self.assertEqual(node.ctl("acl", "test", "publish", command, "user=operator")[0], 0)
        self.assertEqual(self.client().publish(command, b"1", qos=1).code, 0x87)
        device.set_holding(102, 5)
        watcher.next_with("speed", value=5)
        self.assertEqual(device.tables.writes, [(6, 102, [900])])
        self.assertEqual(self.ctl("pause", "press")[0], 0)
        self.assertEqual(watcher.next_with("status", state="offline"), {"state": "offline"})


if __name__ == "__main__":
    unittest.main()
