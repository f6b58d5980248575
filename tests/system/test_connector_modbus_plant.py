"""Modbus as plants have it: serial converters, scattered and many points, and slow devices."""

import json
import unittest

import test_connector_modbus as base
from lib.wait import let_pass, wait_until


def holding(addresses):
    return [{"name": f"p{at}", "holding": at} for at in addresses]


def delay_reads(device, seconds_of):
    validate = device.tables.validate

    def slowly(*request):
        let_pass(seconds_of(request[1]))
        return validate(*request)
    device.tables.validate = slowly


class Plant(base.ModbusCase):
    def await_points(self, **counts):
        wait_until(lambda: {each: self.metric("points", "d", quality=each) for each in counts}
                   == counts, lambda: self.show("d")[:2000])

    def overview(self):
        return self.nodes[-1].ctl("-o", "json", "cluster", "overview")[1]

    def test_rtu_is_read_and_written(self):
        device = self.device({0: 7}, coils={3: 1}, rtu=True)
        watcher = self.poll(device, [{"name": "a", "holding": 0, "write": base.WRITE},
                                     {"name": "c", "coil": 3}, *holding([9])], framing="rtu")
        self.assertEqual((watcher.next("a")["value"], watcher.next("c")["value"]), (7, True))
        self.assertIn("exception 2", watcher.next("p9")["error"])
        self.assertEqual(watcher.command("a", 900)["result"], "written")
        self.assertEqual(watcher.next("a")["value"], 900)

    def test_a_late_rtu_answer_is_not_taken_for_another_register(self):
        device = self.device({0: 100, 5: 105, 9: 109}, rtu=True)
        delays = [0.45, 0, 0.75, 0]
        delay_reads(device, lambda address: delays.pop() if address == 5 and delays else 0)
        watcher = self.poll(device, holding([0, 5, 9]), framing="rtu", timeout="300ms")
        wait_until(lambda: not delays, "two answers were late")
        for at in (0, 5, 9):
            device.set_holding(at, at)
            while (value := watcher.next(f"p{at}")["value"]) != at:
                self.assertIn(value, (100 + at, None))

    def test_an_rtu_device_that_takes_over_two_timeouts_gives_no_wrong_value(self):
        device = self.device({0: 100, 5: 105, 9: 109}, rtu=True)
        delays = [0.75] * 9
        delay_reads(device, lambda _: delays.pop() if delays else 0)
        watcher = self.poll(device, holding([0, 5, 9]), framing="rtu", timeout="300ms")
        wait_until(lambda: not delays, "the device is fast again")
        for at in (0, 5, 9):
            device.set_holding(at, at)
            while (value := watcher.next(f"p{at}")["value"]) != at:
                self.assertIn(value, (100 + at, None))

    def test_reads_cross_gaps_except_one_that_is_refused(self):
        device = self.device({at: at for at in range(300) if at != 295})
        watcher = self.poll(device, holding(range(0, 300, 3)), max_gap=2)
        for at in range(0, 300, 3):
            self.assertEqual(watcher.next(f"p{at}")["value"], at)
        requests = device.tables.requests
        self.assertEqual(requests[:3], [(3, 0, 124), (3, 126, 124), (3, 252, 46)])
        wait_until(lambda: len(requests) > 50, "later cycles")
        self.assertFalse([at for _, at, count in requests[20:] if at <= 295 < at + count])

    def test_constant_and_bad_readings_are_repeated(self):
        watcher = self.poll(self.device({0: 7}), holding([0, 9]), repeat="1s")
        first, again = watcher.next("p0"), watcher.next_with("p0", repeat=True)
        self.assertEqual((first["value"], again["value"]), (7, 7))
        self.assertGreater(again["time"], first["time"])
        self.assertEqual(watcher.next_with("p9", repeat=True)["quality"], "bad")

    def test_bad_points_among_5000_are_shown(self):
        self.poll(self.device(dict.fromkeys(range(4980), 1)), holding(range(5000)),
                  every="1h").client.close()
        self.await_points(good=4980, bad=20)
        self.assertRegex(self.ctl("list")[1], r"running .* 4,?980 +0 +20 +0 ")
        self.assertIn("cannot read 20 of", self.overview())
        self.assertEqual(self.ctl("pause", "d")[0], 0)
        self.await_points(good=0, bad=0)

    def test_late_cycles_are_shown_while_they_last(self):
        device, delay = self.device({0: 1, 5: 1, 9: 1}), 0.45
        delay_reads(device, lambda _: delay)
        self.poll(device, holding([0, 5, 9]))
        wait_until(lambda: "gateway_late" in self.overview(), "the overview names it")
        self.assertGreater(self.metric("late_cycles_total", "d"), 0)
        listed, = json.loads(self.ctl("list", "-o", "json")[1])["connectors"]
        self.assertGreater(listed["late_cycles"], 0)
        delay = 0
        wait_until(lambda: "gateway_late" not in self.overview(), "it has passed")


if __name__ == "__main__":
    unittest.main()
