"""The BACnet connector against scripted devices that behave: readings, writes, test and browse."""

import json
import re
import socket
import unittest
from typing import Any

from lib import bacnet_device as b
from lib.bacnet_case import WRITABLE, BacnetCase, entry, point, tshark
from lib.connectors import manual_example
from lib.ports import free_port
from lib.wait import wait_until

SUPPLY, SETPOINT, FAN = (b.ANALOG_INPUT, 1), (b.ANALOG_VALUE, 3), (b.BINARY_OUTPUT, 2)
BOTH = [point("supply", "analog-input:1"), point("setpoint", "analog-value:3", write=WRITABLE)]


def air_handler(**options: Any) -> b.Device:
    return b.Device(1001, {SUPPLY: b.analog(18.3, "Supply air"),
                           SETPOINT: b.analog(21, "Setpoint", commandable=True),
                           FAN: {b.PRESENT_VALUE: b.enumerated(1), b.NAME: b.text("status")}},
                    **options)


class Connector(BacnetCase):
    def test_the_example_of_the_manual_reads_writes_and_releases(self) -> None:
        device, watcher = air_handler(), self.watch("building/floor3")
        router = self.station(routed={(2001, b"\x0c"): b.Device(2012, {SUPPLY: b.analog(22.5)})})
        self.put(manual_example("connectors/bacnet.md")
                 .replace("127.0.0.1:47809", self.station(device).address)
                 .replace("127.0.0.1:47810", router.address))
        self.assertTrue(watcher.next_with("ahu1/supply", value=18.3, quality="good")["gap"])
        watcher.next_with("vav12/zone", value=22.5)
        for status in ("status", "ahu1/status", "vav12/status"):
            watcher.next_with(status, state="online")
        code, out, err = self.ctl("test", "floor3")
        self.assertEqual(code, 0, out + err)
        self.assertIn("read every point: ahu1/supply = 18.3", out)
        result = watcher.command("ahu1/setpoint", {"value": 22.5, "id": "job-17"})
        self.assertEqual((result["result"], result["value"], result["id"]),
                         ("written", 22.5, "job-17"))
        watcher.next_with("ahu1/setpoint", value=22.5)
        for wrong in (26.5, "20", True, None, {"value": [20]}):
            self.assertEqual(watcher.command("ahu1/setpoint", wrong)["result"], "rejected")
        self.assertEqual(watcher.command("ahu1/supply", {"value": None})["result"], "rejected")
        self.assertEqual(watcher.command("ahu1/setpoint", {"value": None})["result"], "written")
        watcher.next_with("ahu1/setpoint", value=21)
        self.assertEqual(device.writes, [(SETPOINT, b.real(22.5), 10), (SETPOINT, b.NULL, 10)])

    def test_status_flags_give_the_quality_with_and_without_read_property_multiple(self) -> None:
        devices = {"new": air_handler(), "old": air_handler(multiple=False)}
        watcher = self.poll([entry(name, self.station(device).address, 1001,
                                   [*BOTH, point("fan", "binary-output:2")])
                             for name, device in devices.items()])
        for name, device in devices.items():
            watcher.next_with(f"{name}/fan", value=True, quality="good")
            watcher.next(f"{name}/supply")
            for bits, expected in ((b.IN_ALARM, (18.3, "good", True)),
                                   (b.OVERRIDDEN, (18.3, "uncertain", None)),
                                   (b.FAULT, (None, "bad", None)),
                                   (b.OUT_OF_SERVICE, (18.3, "uncertain", None))):
                device.objects[SUPPLY][b.STATUS_FLAGS] = b.flags(bits)
                reading = watcher.next(f"{name}/supply")
                self.assertEqual((reading["value"], reading["quality"], reading.get("alarm")),
                                 expected)

    def test_points_are_counted_and_repeated_and_a_slow_device_is_late(self) -> None:
        station = self.station(air_handler())
        watcher = self.poll([entry("a", station.address, 1001,
                                   [*BOTH, point("none", "analog-input:9")])],
                            repeat="1s", timeout="10s")
        self.assertEqual(watcher.next_with("a/setpoint", repeat=True)["value"], 21)
        wait_until(lambda: [self.metric("points", "d", quality=each) for each in ("good", "bad")]
                   == [2, 1], "the points are counted")
        station.delay = 1.5
        wait_until(lambda: self.metric("late_cycles_total", "d") > 0, "a cycle is late")

    def test_each_type_is_written_as_tshark_expects(self) -> None:
        cases = [("binary-value", 5, True, "Present Value (enum index): 1"),
                 ("multi-state-value", 19, 300, "Present Value (uint): 300"),
                 ("integer-value", 45, -129, "Present Value (int): -129"),
                 ("large-analog-value", 46, 0.125, "Present Value (double): 0.125"),
                 ("analog-output", 1, 1.5, "Present Value (real): 1.5"),
                 ("characterstring-value", 40, "x" * 300, "x" * 100)]
        station = self.station(b.Device(5, {(each[1], 70000): {b.PRESENT_VALUE: b.unsigned(0)}
                                            for each in cases}))
        watcher = self.poll([entry("a", station.address, 5, [
            point(each[0], f"{each[0]}:70000", write=WRITABLE) for each in cases])])
        for name, _, value, _ in cases:
            self.assertEqual(watcher.command(f"a/{name}", value)["value"], value)
            watcher.next_with(f"a/{name}", value=value)
        writes = [data for data in station.received if b.parse(data).service == b.WRITE]
        frames = re.split(r"^Frame \d+", tshark(writes, "-V"), flags=re.M)[1:]
        for frame, case in zip(frames, cases, strict=True):
            self.assertIn(case[3], frame)
            self.assertIn("Priority: (Unsigned) 10", frame)

    def test_a_burst_of_commands_outlasts_the_invoke_ids_and_keeps_its_order(self) -> None:
        device = air_handler()
        station = self.station(device)
        station.script = lambda request, answer: [answer, answer]
        watcher = self.poll([entry("a", station.address, 1001, BOTH)])
        for value in range(300):
            watcher.send("a/setpoint", value)
        self.assertEqual([watcher.next("a/setpoint/result").get("value") for _ in range(300)],
                         list(range(300)))
        self.assertEqual([each[1] for each in device.writes], list(map(b.real, range(300))))

    def test_a_fixed_port_is_shared_with_tests_and_a_new_holder_takes_no_late_answer(self) -> None:
        station, port = self.station(air_handler()), free_port()
        held: list[bytes] = []

        def withhold(request: b.Request, answer: bytes) -> list[bytes]:
            if request.service != b.WRITE:
                return [answer]
            held.append(answer)
            return [held[0], b.datagram(request.error(2, 40))] if len(held) > 1 else []
        station.script = withhold
        devices = [entry("a", station.address, 1001, BOTH)]
        with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as occupant:
            occupant.bind(("127.0.0.1", port))
            watcher = self.poll(devices, bind=f"127.0.0.1:{port}")
            self.assertIn(f"cannot bind the local UDP port {port}", watcher.next("status")["error"])
        watcher.next_with("a/supply", value=18.3)
        watcher.send("a/setpoint", 1)
        wait_until(lambda: held, "the device has the write")
        code, out, err = self.ctl("test", "d")
        self.assertEqual(code, 0, out + err)
        self.put({"d": self.definition(devices, bind=f"127.0.0.1:{port}", every="200ms")})
        watcher.next_with("a/supply", value=18.3, gap=True)
        self.assertEqual(watcher.command("a/setpoint", 2)["result"], "failed")
        self.assertEqual({sender[1] for sender in station.senders}, {port})

    def unfinished(self, timeout: str = "20s", **addresses: str) -> str:
        """A file whose devices have neither instances nor points."""
        return self.file("new.yaml", (
            f"connectors:\n  d:\n    to: {self.prefix()}\n    bacnet:\n      bind: 127.0.0.1\n"
            f"      timeout: {timeout}\n      retries: 1\n      devices:\n") + "".join(
            f"        - name: {name}\n          address: {address}\n"
            for name, address in addresses.items()))

    def browse(self, *arguments: str, code: int = 0) -> Any:
        found, out, err = self.nodes[0].ctl("-o", "json", "connector", "browse", *arguments)
        self.assertEqual(found, code, out[:500] + err)
        return json.loads(out)

    def test_browse_finds_instances_and_objects_and_its_points_can_be_put(self) -> None:
        old = air_handler(multiple=False)
        old.wildcard, old.instance = False, 7
        station = self.station(air_handler(max_apdu=128))
        path = self.unfinished(ahu1=station.address, old=self.station(old).address)
        listed = self.browse("-f", path, "--depth", "1")["entries"]
        self.assertEqual([(each["address"], each["name"]) for each in listed],
                         [("ahu1", "Controller 1001"), ("old", "Controller 7")])
        listed = {each["address"]: each for each in self.browse("-f", path)["entries"]}
        for name in ("ahu1", "old"):
            self.assertEqual(
                [(each["name"], each["unit"], each["writable"]) for each in
                 (listed[f"{name}/analog-input:1"], listed[f"{name}/analog-value:3"])],
                [("Supply air", "degrees-celsius", False), ("Setpoint", "degrees-celsius", True)])
        self.assertEqual(self.ctl("browse", "-f", path, "--from", "ahu2")[0], 2)

        path = self.unfinished(ahu1=station.address)
        self.assertIn("1 of 1 devices answered", self.ctl("test", "-f", path)[1])
        code, points, err = self.ctl("browse", "-f", path, "--from", "ahu1", "--points")
        self.assertEqual(code, 0, err)
        watcher = self.watch()
        with open(path, encoding="utf-8") as start:
            self.put(start.read() + "          instance: 1001\n          points:\n" + points)
        for name, value in (("Supply_air", 18.3), ("Setpoint", 21), ("status_2", True)):
            watcher.next_with(f"ahu1/{name}", value=value)

    def test_browse_passes_a_silent_object_and_ends_an_endless_list(self) -> None:
        device = air_handler()
        station = self.station(device)
        station.script = lambda request, answer: [] if request.names(SUPPLY) else [answer]
        path = self.unfinished("1s", a=station.address)
        listed = self.browse("-f", path, "--from", "a")["entries"]
        self.assertEqual([bool(each.get("error")) for each in listed], [False, True, False, False])
        device.endless = True
        listed = self.browse("-f", path, "--from", "a", code=7)
        self.assertEqual(len(listed["entries"]), 10_000)


if __name__ == "__main__":
    unittest.main()
