"""The BACnet connector against scripted devices and routers that misbehave."""

import socket
import unittest
from typing import Any

from lib import bacnet_device as b
from lib.bacnet_case import WRITABLE, BacnetCase, entry, point
from lib.wait import let_pass, wait_until

SENT = ("written", "unknown")  # on a loaded machine, the answer can miss a short timeout


def counter(instance: int, count: int = 1, **options: Any) -> b.Device:
    """Each analog value has its own number."""
    return b.Device(instance, {(b.ANALOG_VALUE, at): b.analog(at) for at in range(count)},
                    **options)


def points(count: int = 1) -> list[Any]:
    return [point(f"p{at}", f"analog-value:{at}", write=WRITABLE) for at in range(count)]


class Faults(BacnetCase):
    def test_only_the_awkward_objects_are_bad_and_they_recover(self) -> None:
        device = counter(1, 9)
        sound = dict(device.objects)
        del device.objects[2, 1]
        for at, value in ((2, b.text("x" * 1600)), (3, b.tag(7, b"\2ab")), (4, b"\xd1\0")):
            device.objects[2, at] = {b.PRESENT_VALUE: value}
        station = self.station(device)

        def awkward(request: b.Request, answer: bytes) -> list[bytes]:
            if request.names((2, 2)):
                return [answer]
            if request.names((2, 5)):
                return [answer + bytes(3000)]
            if request.names((2, 6)):
                return [b.datagram(bytes([0x3c, request.invoke_id, 0, 4, request.service, 0]))]
            return [answer[:-3] if request.names((2, 7)) else answer]
        station.script = awkward
        watcher = self.poll([entry("a", station.address, 1, points(9))])
        for at, cause in enumerate(("unknown-object", "segmentation-not-supported",
                                    "character set 2", "data type 13", "too long", "segmented",
                                    "truncated"), 1):
            self.assertIn(cause, watcher.next(f"a/p{at}")["error"])
        self.assertEqual([watcher.next(f"a/p{at}")["value"] for at in (0, 8)], [0, 8])
        code, out, _ = self.ctl("test", "d")
        self.assertEqual(code, 1)
        self.assertRegex(out, r"cannot read 7 of 9 points: .*a/p1 \(error unknown-object")
        device.objects, station.script = sound, lambda request, answer: [answer]
        for at in range(1, 8):
            self.assertTrue(watcher.next_with(f"a/p{at}", value=at)["gap"])

    def test_an_object_that_never_answers_is_the_only_bad_point(self) -> None:
        device = counter(1, 4)
        station = self.station(device)
        station.script = lambda request, answer: [] if request.names((2, 1)) else [answer]
        watcher = self.poll([entry("a", station.address, 1, points(4))], timeout="400ms", retries=1)
        watcher.next_with("a/p1", error="analog-value:1: no answer within 400 ms")
        for at in (0, 2, 3):
            device.objects[2, at][b.PRESENT_VALUE] = b.real(100)
            watcher.next_with(f"a/p{at}", value=100)
        code, out, _ = self.ctl("test", "d")
        self.assertEqual(code, 1)
        self.assertRegex(out, r"cannot read \d of 4 points: .*a/p1")
        station.script = lambda request, answer: [answer]
        watcher.next_with("a/p1", value=1)

    def test_requests_fit_a_small_device_and_one_that_ignores_the_multiple_service(self) -> None:
        small, deaf = self.station(counter(1, 20, max_apdu=128)), self.station(counter(2, 2))
        deaf.script = lambda request, answer: [answer] * (request.service != b.READ_MULTIPLE)
        self.poll([entry("small", small.address, 1, points(20))]).next_with("small/p19", value=19)
        self.assertEqual(max(len(each.references) for each in small.requests), 1 + 2 * 4)
        watcher = self.poll([entry("deaf", deaf.address, 2, points(2))], timeout="500ms")
        watcher.next_with("deaf/p1", value=1)

    def test_a_reassigned_address_gives_no_value_and_gets_no_write(self) -> None:
        for name, multiple in (("new", True), ("old", False)):
            ours, stranger = counter(1, multiple=multiple), counter(2, multiple=multiple)
            stranger.objects[2, 0] = b.analog(666)
            station = self.station(ours)
            watcher = self.poll([entry(name, station.address, 1, points())], every="1h")
            watcher.next_with(f"{name}/p0", value=0)
            station.devices[b.LOCAL] = stranger
            let_pass(1.1)  # a check of the instance lasts a second
            watcher.send(f"{name}/p0", 5)
            self.assertIn("the address has device 2, not 1", watcher.next(f"{name}/p0")["error"])
            watcher.next_with(f"{name}/status", state="offline")
            station.devices[b.LOCAL] = ours
            self.assertEqual(watcher.next(f"{name}/p0/result")["result"], "written")
            self.assertEqual((len(ours.writes), stranger.writes), (1, []))

    def test_a_restart_makes_the_points_bad_and_commands_wait_for_it(self) -> None:
        device = counter(1)
        station = self.station(device)
        address = station.address.replace("127.0.0.1", "localhost")
        watcher = self.poll([entry("a", address, 1, points())], timeout="400ms", retries=1)
        watcher.next_with("a/p0", value=0)
        del station.devices[b.LOCAL]
        watcher.next_with("a/p0", error=f"{address}: no answer within 400 ms")
        watcher.next_with("status", state="offline")
        self.await_state("d", "retrying")
        watcher.send("a/p0", 5)
        station.devices[b.LOCAL] = device
        self.assertTrue(watcher.next_with("a/p0", quality="good")["gap"])
        self.assertIn(watcher.next("a/p0/result")["result"], SENT)
        wait_until(lambda: device.writes, "the device has the write")
        self.assertEqual(len(device.writes), 1)
        self.await_state("d")

    def test_a_write_is_sent_once_and_has_failed_only_after_a_refusal(self) -> None:
        station = self.station(counter(1))
        answers: list[bytes] = []

        def script(request: b.Request, answer: bytes) -> list[bytes]:
            if request.service != b.WRITE:
                return [answer]
            answers.append(answer)
            apdus = {1: request.error(2, 40), 2: bytes([0x60, request.invoke_id, 4]),
                     3: bytes([0x71, request.invoke_id, 9]), 4: request.error(0, 30)}
            if len(answers) in apdus:
                return [b.datagram(apdus[len(answers)])]
            return answers[4:-1]  # this holder's earlier SimpleAck, late
        station.script = script
        watcher = self.poll([entry("a", station.address, 1, points())])
        self.assertEqual([watcher.command("a/p0", value)["result"] for value in range(4)],
                         ["failed", "failed", "unknown", "unknown"])
        watcher = self.poll([entry("b", station.address, 1, points())], timeout="500ms")
        watcher.next_with("b/p0", quality="good")
        self.assertEqual([watcher.command("b/p0", value)["result"] for value in range(2)],
                         ["unknown", "unknown"])
        self.assertEqual(len(answers), 6)

    def test_a_router_serves_its_live_devices_and_its_rejection_is_named(self) -> None:
        live = counter(1)
        router = self.station(routed={(5, b"\1"): live})
        watcher = self.poll(
            [entry(f"d{mac}", router.address, mac, points(), network=5, mac=f"{mac:02x}")
             for mac in (2, 3, 1)]
            + [entry("far", router.address, 9, points(), network=6, mac="01")],
            timeout="500ms", retries=0)
        watcher.next_with("far/p0", error=(
            f"{router.address} network 6 mac 01: the router sent Reject-Message-To-Network for "
            "network 6: no-route"))
        self.assertIn("network 5 mac 03: no answer", watcher.next("d3/p0")["error"])
        for value in range(70):
            watcher.send("d2/p0", value)
        self.assertIn(watcher.command("d1/p0", 7)["result"], SENT)
        watcher.next_with("d1/p0", value=7)
        watcher.next_with("status", state="online")
        self.poll([entry("far", router.address, 9, points(), network=6, mac="01")], timeout="3s")
        self.assertIn("Reject-Message-To-Network", self.ctl("test", "d")[1])

    def test_answers_from_another_port_are_ignored_however_many(self) -> None:
        station = self.station(counter(1))
        foreign = self.enterContext(socket.socket(socket.AF_INET, socket.SOCK_DGRAM))
        foreign.bind(("127.0.0.1", 0))

        def script(request: b.Request, answer: bytes) -> list[bytes]:
            for noise in (answer.replace(b.real(0), b.real(666)), b"\x81", b"") * 100:
                foreign.sendto(noise, station.senders[-1])
            return [answer]
        station.script = script
        watcher = self.poll([entry("a", station.address, 1, points())], timeout="1s", every="1h")
        self.assertEqual(watcher.next_with("a/p0", quality="good")["value"], 0)
        station.script = lambda request, answer: [answer]


if __name__ == "__main__":
    unittest.main()
