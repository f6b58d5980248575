"""A BACnet connector on three nodes, whose node is drained, paused, cut off and killed."""

import signal
import sys
import time
import unittest
from typing import Any

from lib import bacnet_device as b
from lib.bacnet_case import WRITABLE, BacnetCase, entry, point
from lib.connectors import MOVE_SECONDS
from lib.wait import wait_until

SETPOINT, SENSOR = (b.ANALOG_VALUE, 1), (b.ANALOG_INPUT, 1)


class Failover(BacnetCase):
    count = 3
    own = True

    def setUp(self) -> None:
        super().setUp()
        self.device = b.Device(1, {SETPOINT: b.analog(0), SENSOR: b.analog(42)})
        self.ours = self.station(self.device)
        self.put({"d": self.definition([entry("a", self.ours.address, 1, [
            point("set", "analog-value:1", write=WRITABLE), point("sensor", "analog-input:1")])],
            every="10s", timeout="30s")})

    def holder(self) -> Any:
        """Once the leaders have settled, so that it stays."""
        self.failed_node = None
        self.nodes.await_ready()
        self.nodes.await_balance()
        return self.await_state("d")

    def move(self, how: str, fault: Any) -> Any:
        """The fault strikes while the device withholds its answer to one write, and another
        command waits. That answer then goes to the new holder too."""
        holder, done = self.holder(), len(self.device.writes)
        watcher = self.watch(node=self.nodes.others(holder)[0])
        late: list[bytes] = []

        def script(request: b.Request, answer: bytes) -> list[bytes]:
            if request.service == b.WRITE and not late:
                late.append(answer)
                return []
            return [*late, answer]
        self.ours.script = script
        watcher.send("a/set", done + 1)
        watcher.send("a/set", done + 2)
        wait_until(lambda: late, "the device has the first write")
        old_address = self.ours.senders[-1]
        self.device.objects[SENSOR][b.PRESENT_VALUE] = b.real(100 + done)
        began, self.failed_node = time.monotonic(), holder
        fault(holder)
        self.assertTrue(watcher.next_with("a/sensor", value=100 + done)["gap"])
        took = time.monotonic() - began
        print(f"{how}: readings resumed in {took:.1f} s", file=sys.stderr)
        self.assertLess(took, MOVE_SECONDS)
        # A holder that still runs could go on to the second command.
        self.ours.socket.sendto(late[0], old_address)
        watcher.next_with("a/set/result", result="written", value=done + 2)
        watcher.next_with("a/set", value=done + 2)
        watcher.client.close()
        return holder

    def test_readings_resume_and_no_write_is_repeated(self) -> None:
        def ctl(verb: str, node: Any) -> None:
            code, out, err = self.nodes.others(node)[0].ctl("node", verb, f"n{node.number}")
            self.assertEqual(code, 0, out + err)
        ctl("undrain", self.move("drain", lambda node: ctl("drain", node)))

        try:
            paused = self.move("pause", lambda node: node.process.send_signal(signal.SIGSTOP))
        finally:
            for node in self.nodes:
                node.process.send_signal(signal.SIGCONT)
        wait_until(lambda: "node_fenced" in paused.output(), "the node notices")

        self.move("partition", self.partition.isolate)
        self.partition.heal()
        self.move("kill", lambda node: node.kill())
        self.assertEqual(self.device.writes,
                         [(SETPOINT, b.real(value), 10) for value in range(1, 9)])


if __name__ == "__main__":
    unittest.main()
