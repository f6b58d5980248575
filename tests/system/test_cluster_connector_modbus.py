"""A Modbus connector on three nodes, whose node is killed in the middle of a write."""

import unittest

from lib.connectors import ConnectorCase
from lib.modbus_device import ModbusDevice, Watcher
from lib.wait import wait_until


class Failover(ConnectorCase):
    count = 3
    own = True

    def test_polling_moves_and_no_write_is_repeated(self) -> None:
        device = ModbusDevice({0: 0, 1: 42})
        self.addCleanup(device.close)
        self.nodes.await_balance()
        self.put({"d": {"to": "d", "modbus": {
            "address": device.address, "every": "50ms", "timeout": "30s",
            "points": [{"name": "a", "holding": 0, "write": {"max_age": "10m"}},
                       {"name": "b", "holding": 1}]}}})
        holder = self.await_state("d")
        watcher = Watcher(self.client(node=self.nodes.others(holder)[0], keep_alive=0), "d")
        watcher.next_with("status", state="online")
        self.assertEqual(watcher.command("a", 1)["result"], "written")

        device.confirms_writes = False
        watcher.send("a", 2)
        watcher.send("a", 3)
        wait_until(lambda: len(device.tables.writes) == 2, "the device has the second write")
        watcher.waiting.clear()
        holder.kill()
        self.failed_node = holder
        device.confirms_writes = True

        self.assertEqual(watcher.next_with("status", state="offline"), {"state": "offline"})
        watcher.next_with("status", state="online")
        self.assertTrue(watcher.next_with("b", value=42)["gap"])
        result = watcher.next("a/result")
        self.assertEqual((result["result"], result["value"]), ("written", 3))
        watcher.next_with("a", value=3)
        self.assertEqual(device.tables.writes, [(6, 0, [1]), (6, 0, [2]), (6, 0, [3])])
        self.assertEqual(Watcher(self.client(), "d").next("status")["state"], "online")


if __name__ == "__main__":
    unittest.main()
