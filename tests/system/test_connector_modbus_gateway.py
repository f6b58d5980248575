"""The Modbus connector against scripted gateways and devices that misbehave."""

import json
import time
import unittest
from typing import Any

from lib.connectors import ConnectorCase
from lib.modbus_device import Watcher
from lib.modbus_gateway import ModbusGateway, covers, frame
from lib.wait import wait_until

WRITE = {"max_age": "10m"}
TARGET_FAILED = b"\x83\x0b"


class GatewayCase(ConnectorCase):
    def gateway(self, units: dict[int, dict[int, int]], deaf: float = 0.0) -> ModbusGateway:
        gateway = ModbusGateway(units, deaf)
        self.addCleanup(gateway.close)
        return gateway

    def watch(self, name: str) -> Watcher:
        return Watcher(self.client(keep_alive=0), f"{self.id().rsplit('.', 1)[1]}/{name}")

    def poll(self, gateway: ModbusGateway, points: list[Any], **keys: Any) -> Watcher:
        watcher = self.watch("d")
        self.put({"d": {"to": watcher.prefix, "dead_letter": "dead/d",
                        "retry": {"min": "50ms", "max": "200ms"},
                        "modbus": {"address": gateway.address, "every": "50ms", "timeout": "20s",
                                   "points": points, **keys}}})
        return watcher


class Units(GatewayCase):
    def test_connectors_and_their_tests_share_the_only_connection(self) -> None:
        gateway = self.gateway({unit: {0: unit} for unit in (1, 2, 250, 7)})
        watchers = {unit: self.watch(str(unit)) for unit in (1, 2, 250)}

        def definition(unit: int) -> Any:
            return {"to": watchers[unit].prefix if unit in watchers else "other", "modbus": {
                "address": gateway.address, "unit": unit, "every": "50ms", "timeout": "20s",
                "points": [{"name": "a", "holding": 0, "write": WRITE}]}}
        self.put({f"u{unit}": definition(unit) for unit in watchers})
        for unit, watcher in watchers.items():
            self.assertEqual(watcher.next("a")["value"], unit)
            code, out, err = self.ctl("test", f"u{unit}")
            self.assertEqual(code, 0, out + err)
            self.assertIn(f"a = {unit}; not checked: writing a", out)
            self.assertEqual(watcher.command("a", unit + 1)["result"], "written")
        code, out, err = self.ctl("test", "-f", self.file(
            "new.yaml", json.dumps({"connectors": {"new": definition(7)}})))
        self.assertEqual(code, 0, out + err)
        self.assertEqual(self.ctl("remove", "u1", "--yes")[0], 0)
        gateway.units[2][0] = 9
        watchers[2].next_with("a", value=9)
        self.assertEqual((gateway.accepted, gateway.refused, len(gateway.writes())), (1, 0, 3))

    def test_a_dead_unit_holds_up_neither_readings_nor_commands_of_the_others(self) -> None:
        gateway = self.gateway({2: {0: 20}})
        gateway.script = lambda request, answer: answer or frame(request, TARGET_FAILED)
        watcher = self.poll(gateway, [{"name": "dead", "holding": 0, "write": WRITE},
                                      {"name": "live", "unit": 2, "holding": 0, "write": WRITE}])
        self.assertIn("unit 1: exception 11", watcher.next("dead")["error"])
        self.assertEqual(watcher.next("live")["value"], 20)
        for value in range(70):
            watcher.send("dead", value)
        self.assertEqual(watcher.command("live", 21)["result"], "written")
        self.assertEqual([watcher.next("dead/result")["result"] for _ in range(38)],
                         ["failed"] * 38)
        gateway.units[1] = {0: 0}
        self.assertEqual([watcher.next("dead/result")["value"] for _ in range(32)],
                         list(range(38, 70)))
        self.assertEqual(len(gateway.writes()), 33)
        self.assertEqual([each["state"] for each in watcher.waiting[f"{watcher.prefix}/status"]],
                         ["online"])

    def test_commands_wait_and_it_is_retrying_while_no_unit_answers(self) -> None:
        gateway = self.gateway({})
        gateway.script = lambda request, answer: answer or frame(request, TARGET_FAILED)
        watcher = self.poll(gateway, [{"name": "a", "holding": 0, "write": WRITE}])
        for value in range(70):
            watcher.send("a", value)
        self.await_state("d", "retrying")
        self.assertEqual(self.ctl("test", "d")[0], 1)
        gateway.units[1] = {0: 0}
        self.assertEqual([watcher.next("a/result")["value"] for _ in range(70)], list(range(70)))
        self.await_state("d")


class Answers(GatewayCase):
    def test_a_register_that_never_answers_is_the_only_bad_point(self) -> None:
        gateway = self.gateway({1: {at: at for at in range(10)}})
        gateway.script = lambda request, answer: b"" if covers(request, 1) else answer
        watcher = self.poll(gateway, [{"name": f"p{at}", "holding": at} for at in (0, 1, 2, 9)],
                            timeout="400ms")
        watcher.next_with("p1", error="holding 1 of unit 1: the device did not answer within the "
                                      "timeout")
        for at in (0, 2, 9):
            watcher.next_with(f"p{at}", value=at)
            gateway.units[1][at] = 100
            watcher.next_with(f"p{at}", value=100)
        code, out, _ = self.ctl("test", "d")
        self.assertEqual(code, 1)
        self.assertRegex(out, r"cannot read \d of 4 points: .*p1")
        gateway.script = lambda request, answer: answer
        self.assertTrue(watcher.next_with("p1", value=1)["gap"])

    def test_a_device_that_ignores_its_first_half_second_needs_no_option(self) -> None:
        gateway = self.gateway({1: {0: 7}}, deaf=0.5)
        watcher = self.watch("d")
        self.put({"d": {"to": watcher.prefix, "modbus": {
            "address": gateway.address, "points": [{"name": "a", "holding": 0, "write": WRITE}]}}})
        watcher.send("a", 8)
        result = watcher.next("a/result")
        if result["result"] != "written":  # on a busy machine the answer can miss the timeout
            self.assertEqual(result["result"], "unknown")
            self.assertIn("did not answer", result["error"])
        watcher.next_with("a", value=8)
        self.assertEqual(gateway.writes(), ["01 06 00 00 00 08"])

    def test_connect_delay_holds_back_the_first_request(self) -> None:
        gateway = self.gateway({1: {0: 7}})
        began = time.monotonic()
        watcher = self.poll(gateway, [{"name": "a", "holding": 0}], connect_delay="1s")
        wait_until(lambda: gateway.requests, "it polls")
        self.assertGreater(time.monotonic() - began, 0.99)
        self.assertEqual(watcher.next("a")["value"], 7)

    def test_only_the_right_answer_confirms_a_write(self) -> None:
        gateway = self.gateway({1: {0: 0}})
        watcher = self.poll(gateway, [{"name": "a", "holding": 0, "write": WRITE}], timeout="500ms")
        for at, byte, cause in ((11, 100, "echoes the value 868 instead of 900"),
                                (9, 1, "echoes the address 1"), (6, 2, "from unit 2")):
            def spoil(request: bytes, answer: bytes, at: int = at, byte: int = byte) -> bytes:
                return answer if request[7] == 3 else answer[:at] + bytes([byte]) + answer[at + 1:]
            gateway.script = spoil
            result = watcher.command("a", 900)
            self.assertEqual(result["result"], "unknown")
            self.assertRegex(result["error"], f"{cause}|did not answer")
        wait_until(lambda: len(gateway.writes()) >= 3, "the device has them")
        self.assertEqual(gateway.writes(), ["01 06 00 00 03 84"] * 3)

    def test_a_late_answer_is_no_value_of_the_next_point(self) -> None:
        gateway = self.gateway({1: {0: 10, 5: 50}})
        held = [b""]

        def late(request: bytes, answer: bytes) -> bytes:
            earlier, held[0] = held[0], answer if covers(request, 0) else b""
            return earlier + (b"" if held[0] else answer)
        gateway.script = late
        watcher = self.poll(gateway, [{"name": "a", "holding": 0}, {"name": "b", "holding": 5}],
                            timeout="300ms")
        self.assertIsNone(watcher.next("a")["value"])
        self.assertEqual(watcher.next_with("b", quality="good")["value"], 50)
        gateway.script = lambda request, answer: answer
        self.assertEqual(watcher.next_with("a", quality="good")["value"], 10)

    def test_a_missing_function_names_its_remedy_and_the_command_is_a_dead_letter(self) -> None:
        gateway = self.gateway({1: {0: 0, 1: 0xFF00}})
        gateway.functions = {3, 16}
        dead = self.client()
        dead.subscribe("dead/d", qos=1)
        watcher = self.poll(gateway, [
            {"name": "six", "holding": 0, "write": WRITE},
            {"name": "sixteen", "holding": 0, "write": {**WRITE, "function": 16}},
            {"name": "mask", "holding": 1, "bit": 0, "write": WRITE},
            {"name": "kept", "holding": 1, "bit": 0, "write": {**WRITE, "function": 16}}])
        for point, remedy in (("six", "write.function to 16"), ("mask", "function to 6 or 16")):
            result = watcher.command(point, 1)
            self.assertEqual(result["result"], "failed")
            self.assertIn(remedy, result["error"])
            self.assertEqual(dead.message().payload, b"1")
        self.assertEqual(watcher.command("sixteen", 900)["result"], "written")
        self.assertIs(watcher.command("kept", "ON")["value"], True)
        self.assertEqual(gateway.writes()[2:],
                         ["01 10 00 00 00 01 02 03 84", "01 10 00 01 00 01 02 ff 01"])


class DeadLetters(GatewayCase):
    def test_a_redrive_writes_what_was_refused_or_skipped_but_nothing_old_or_invalid(self) -> None:
        gateway = self.gateway({1: {0: 0}})
        gateway.functions = {3}
        gateway.script = lambda request, answer: answer or frame(request, TARGET_FAILED)
        watcher = self.poll(gateway, [
            {"name": "a", "holding": 0, "write": WRITE},
            {"name": "brief", "unit": 2, "holding": 0, "write": {"max_age": "200ms"}},
            {"name": "b", "unit": 2, "holding": 0, "write": WRITE}])
        self.assertEqual(watcher.command("a", 1)["result"], "failed")
        self.assertEqual(watcher.command("a", 2, retain=True)["result"], "rejected")
        watcher.client.publish(f"{watcher.prefix}/a/set", b"3" + b" " * 2000 + b"x", qos=1)
        self.assertEqual(watcher.next("a/result")["result"], "rejected")
        self.assertEqual(watcher.command("brief", 4)["result"], "expired")
        watcher.send("b", 5)
        self.assertEqual(self.ctl("skip", "d")[0], 0)

        gateway.functions = {3, 6}
        gateway.units[2] = {0: 0}
        watcher.next_with("b", value=0)
        self.assertEqual(gateway.writes(), ["01 06 00 00 00 01"])
        code, out, err = self.ctl("dead-letters", "redrive", "d")
        self.assertEqual(code, 0, out + err)
        self.assertEqual([watcher.next(f"{point}/result")["result"]
                          for point in ("a", "a", "a", "brief", "b")],
                         ["written", "rejected", "rejected", "expired", "written"])
        self.assertEqual(sorted(gateway.writes()[1:]), ["01 06 00 00 00 01", "02 06 00 00 00 05"])


if __name__ == "__main__":
    unittest.main()
