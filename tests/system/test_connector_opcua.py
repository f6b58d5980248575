"""The OPC UA connector against asyncua: values, writes, browsing and `connector test`."""

import json
import unittest
from typing import Any

from lib.connectors import manual_example
from lib.modbus_device import Watcher
from lib.opcua import node
from lib.opcua_case import WRITE, OpcuaCase, points
from lib.wait import wait_until

# By type: a value, and another one to write.
TYPES: dict[str, Any] = {
    "Boolean": (True, False), "SByte": (-128, 127), "Byte": (255, 1), "Int16": (-2, -32768),
    "UInt16": (65535, 2), "Int32": (-70000, 2**31 - 1), "UInt32": (2**32 - 1, 3),
    "Int64": (-2**63, 2**63 - 1), "UInt64": (2**64 - 1, 2**64 - 2), "Float": (0.1, 12.3),
    "Double": (-3.141592653589793, 1e300), "String": ('a "b"\n', "größe"),
    "LocalizedText": ("hot", "cold"), "ByteString": ("AP8=", "AQID"),
    "DateTime": ("2026-03-02T08:15:00.120000Z", "1999-12-31T23:59:59.000001Z")}
UNCERTAIN_LAST_USABLE, BAD_SENSOR_FAILURE, OVERFLOW = 0x40900000, 0x808C0000, 0x480


class Opcua(OpcuaCase):
    options = {"mqtt.max_packet_size": "32KiB"}

    def test_every_type_is_read_and_written(self) -> None:
        self.server.start({name: (name, values[0]) for name, values in TYPES.items()})
        watcher = self.watch(points(*TYPES, write=WRITE))
        for name, (first, second) in TYPES.items():
            reading = watcher.next(name)
            self.assertEqual((reading["value"], reading["gap"]), (first, True), name)
            result = watcher.command(name, second)
            self.assertEqual((result["result"], result.get("value")), ("written", second), result)
            reading = watcher.next(name)
            self.assertEqual((reading["value"], reading.get("gap")), (second, None), name)
        self.assertEqual([name for name, _ in self.server.writes()], [*TYPES])

    def test_a_value_without_a_form_is_bad_and_the_others_are_not(self) -> None:
        self.server.start({"list": ("Float", [0.1, "nan"]), "none": ("String", []),
                           "nan": ("Double", "nan"), "struct": ("Range", [1, 2]),
                           "long": ("String", "x" * 70_000), "many": ("Int32", [12345] * 11_000)})
        watcher = self.watch([*points("list", "none", "nan", "struct", "long", "many", "absent"),
                              {"name": "foreign", "node": "nsu=urn:nowhere;i=1"}])
        self.assertEqual(watcher.next("list")["value"], [0.1, None])
        self.assertEqual(watcher.next("none")["value"], [])
        for name, cause in {"nan": "finite", "struct": "structure", "long": "64 KiB",
                            "many": "64 KiB", "absent": "BadNodeIdUnknown",
                            "foreign": "no namespace urn:nowhere"}.items():
            self.assertIn(cause, watcher.next(name)["error"], name)
        self.await_state("d")

    def test_time_quality_deadband_and_overflow(self) -> None:
        self.server.start({"a": ("Double", 1)})
        watcher = self.watch(points("a", deadband=0.5))
        watcher.next("a")
        self.server.set("a", 1.4, 2, time="2026-03-02T08:15:00.120Z")
        self.assertEqual(watcher.next("a"),
                         {"value": 2, "time": "2026-03-02T08:15:00.120Z", "quality": "good"})
        for value, status, expected in (
                (3, UNCERTAIN_LAST_USABLE, (3, "uncertain", "UncertainLastUsableValue", None)),
                (4, BAD_SENSOR_FAILURE, (None, "bad", "BadSensorFailure", None)),
                (5, 0, (5, "good", None, True)), (6, 0, (6, "good", None, None)),
                (7, OVERFLOW, (7, "good", None, True))):
            self.server.set("a", value, status=status)
            found = map(watcher.next("a").get, ("value", "quality", "error", "gap"))
            self.assertEqual(tuple(found), expected)

    def test_a_burst_of_queued_values_arrives_whole(self) -> None:
        self.server.start({"a": ("Int32", 0), "b": ("Int32", 0)})
        watcher = self.watch(points("a", "b", queue=1000), every="1s")
        for name in "ab":
            watcher.next(name)
        for name in "ab":
            self.server.set(name, *range(1, 801))
        for name in "ab":
            readings = [watcher.next(name) for _ in range(800)]
            self.assertEqual([(each["value"], "gap" in each) for each in readings],
                             [(value, False) for value in range(1, 801)])

    def test_a_reading_that_the_broker_refuses_leaves_a_gap(self) -> None:
        self.server.start({"a": ("String", "short")})
        watcher = self.watch(points("a"))
        watcher.next("a")
        self.server.set("a", "x" * 40_000)
        wait_until(lambda: self.metric("dropped_total", "d") == 1, "the broker refuses it")
        self.server.set("a", "again")
        self.assertTrue(watcher.next_with("a", value="again")["gap"])

    def test_what_is_not_written(self) -> None:
        self.server.start({"n": ("Int16", 0), "text": ("String", ""), "flag": ("Boolean", False),
                           "list": ("Int32", [1]), "locked": ("Int32", 0, {"read_only": True}),
                           "state": ("Int32", 0, {"data_type": "ServerState"}),
                           "any": ("Int32", [1], {"rank": -2}), "one": ("Int32", 1, {"rank": -2})})
        watcher = self.watch([*points("n", "text", "flag", write={**WRITE, "max": 0.5}),
                              *points("list", "locked", "absent", "state", "any", "one",
                                      write=WRITE)])
        for name, value, result, cause in (
                ("n", 1, "rejected", "maximum"), ("n", "1", "rejected", "number"),
                ("n", -40000, "rejected", "range"), ("n", -0.5, "rejected", "integer"),
                ("text", "9", "rejected", "limits"), ("flag", True, "rejected", "limits"),
                ("list", 1, "rejected", "array"), ("absent", 1, "failed", "BadNodeIdUnknown"),
                ("any", 1, "rejected", "array"), ("locked", 1, "failed", "BadUserAccessDenied")):
            answer = watcher.command(name, value)
            self.assertEqual(answer["result"], result, (name, answer))
            self.assertIn(cause, answer["error"], name)
        for name in ("state", "one"):
            self.assertEqual(watcher.command(name, 2)["result"], "written")
        self.server.configure(write_status="BadCommunicationError")
        self.assertEqual(watcher.command("n", -1)["result"], "unknown")
        self.assertEqual(self.server.writes(), [("locked", 1), ("state", 2), ("one", 2), ("n", -1)])

    def test_the_session_is_closed_at_a_stop(self) -> None:
        self.server.start({"a": ("Int32", 1)})
        self.watch(points("a")).next("a")
        self.assert_test(0, ["read every point: a = 1"], points("a"))
        self.remove_all()
        wait_until(lambda: self.server.state()["requests"].get("CloseSession", 0) >= 2,
                   "both close")
        self.assertNotIn("SecureChannel", self.nodes[0].output())  # the library's own log

    def test_the_test_names_the_bad_points(self) -> None:
        self.server.start({"a": ("Int32", 1), "garbled": ("String", "GARBLED"),
                           "silent": ("Int32", 1)}, silent=["silent"])
        self.assert_test(1, ["2 of 3 points", "absent (BadNodeIdUnknown)", "garbled (BadDecod"],
                         points("a", "absent", "garbled"))
        wait_until(lambda: self.server.state()["sessions"] == 0, "its sessions are closed")
        self.assert_test(1, ["silent (no answer"], points("a", "silent"), timeout="1s")
        self.server.configure(sessions=0)
        self.assert_test(1, ["BadTooManySessions"], points("a"))
        self.server.stop()
        self.assert_test(1, ["cannot connect"], points("a"))

    def test_mistakes_and_warnings(self) -> None:
        for change, cause in (({"url": "http://plc"}, "url must be"),
                              ({"security": "auto"}, "none"),
                              ({"user": "u", "password_file": "p"}, "plain_password"),
                              ({"password": "p"}, "password_file"), ({"points": []}, "from 1"),
                              ({"points": [{"name": "a", "node": "Force"}]}, "node must be"),
                              ({"mode": "poll", "points": points("a", queue=2)}, "subscribe")):
            definition = self.definition(points("a"))
            definition["opcua"].update(change)
            code, out, err = self.try_put({"d": definition})
            self.assertEqual(code, 2, change)
            self.assertIn(cause, out + err)
        self.assertIn("no partitions",
                      self.try_put({"d": {**self.definition(points("a")), "partitions": 2}})[2])
        self.addCleanup(self.remove_all)
        code, out, err = self.try_put(manual_example("connectors/opcua.md").replace(
            "opc.tcp://127.0.0.1:4840", self.server.url).replace("nsu=urn:press;", "ns=2;"))
        self.assertEqual(code, 0, err)
        self.assertIn("speed could be written to another node", out + err)
        self.assertNotIn("force could", out + err)

    def entries(self, *flags: str, **keys: Any) -> Any:
        text = json.dumps({"connectors": {"d": self.definition([], **keys)}})
        code, out, err = self.nodes[0].ctl("-o", "json", "connector", "browse", "d", "-f",
                                           self.file("asked.yaml", text), *flags)
        self.assertIn(code, (0, 7), err)
        return json.loads(out)

    def test_browsed_points_can_be_put_and_read(self) -> None:
        odd = 'Oven.say "a: b", #{c}'
        self.server.start({
            "Oven.Heat": ("Double", 20.5, {"unit": "°C"}), odd: ("Int32", 7),
            "Oven.status": ("Boolean", True, {"read_only": True}), "Oven.Span": ("Range", [1, 2]),
            "Oven.Broken": ("String", "GARBLED"),
            **{f"Oven.Zones.z{n}": ("Int32", n) for n in range(40)}}, shift=1, limit=7)
        self.server.call("link", "Oven.Zones", "Oven")
        found = {each["name"]: each for each in self.entries("--from", node("Oven"))["entries"]}
        self.assertEqual([found["Heat"][key] for key in ("address", "type", "unit", "value")],
                         [node("Oven.Heat"), "Double", "°C", "20.5"])
        self.assertEqual([found[name]["writable"] for name in ("Heat", "status")], [True, False])
        self.assertEqual((found["z39"]["depth"], found["Oven"]["depth"]), (2, 2))
        self.assertIn("BadDecodingError", found["Broken"]["error"])
        self.server.set("Oven.Broken", "mended")
        top = self.entries("--depth", "1")["entries"]
        self.assertEqual({each["depth"] for each in top}, {1})
        self.assertTrue(all(each["expandable"] for each in top if each["name"] == "Oven"))

        code, listed = self.ask("browse", [], "--from", node("Oven"), "--points")
        self.assertEqual(code, 0, listed)
        watcher = Watcher(self.client(), "browsed")
        self.put(f"connectors:\n  d:\n    to: browsed\n    opcua:\n      url: {self.server.url}\n"
                 f"      security: none\n      points:\n{listed}")
        for name, value in {"Heat": 20.5, "say_a_b_c": 7, "status_2": True,
                            "Zones.z39": 39}.items():
            self.assertEqual(watcher.next(name)["value"], value)
        self.assertIn("read every point", self.ctl("test", "d")[1])

    def test_browsing_ends_where_the_server_does_not(self) -> None:
        self.server.start({"Oven.Heat": ("Double", 1)}, endless_browse=True)
        self.assertEqual(self.ask("browse", [], "--from", "Oven")[0], 2)
        self.assertIn("BadNodeId", self.ask("browse", [], "--from", node("absent"))[1])
        reply = self.entries("--from", node("Oven"), "--depth", "1")
        self.assertEqual([each["name"] for each in reply["entries"]], ["Heat"])
        self.assertIn("does not end", reply["incomplete"])


if __name__ == "__main__":
    unittest.main()
