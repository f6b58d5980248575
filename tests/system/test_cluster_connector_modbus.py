"""Modbus connectors on three nodes, whose node is killed or cut off."""

import json
import unittest
from typing import Any

from lib.connectors import ConnectorCase
from lib.modbus_device import ModbusDevice, Watcher
from lib.modbus_gateway import ModbusGateway
from lib.wait import wait_until


class Failover(ConnectorCase):
    count = 3
    own = True

    def test_polling_moves_and_no_write_is_repeated(self) -> None:
        device = ModbusDevice({0: 0, 1: 42})
        self.addCleanup(device.close)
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

    def test_a_node_that_is_cut_off_frees_the_only_connection_of_a_gateway(self) -> None:
        gateway = ModbusGateway({1: {0: 1}})
        self.addCleanup(gateway.close)
        self.put({"d": {"to": "d", "modbus": {"address": gateway.address, "retain": True,
                                              "points": [{"name": "a", "holding": 0}]}}})
        holder = self.await_state("d")
        watcher = Watcher(self.client(node=self.nodes.others(holder)[0], keep_alive=0), "d")
        watcher.next_with("a", value=1)
        self.partition.isolate(holder)
        self.failed_node = holder
        gateway.units[1][0] = 2
        self.assertTrue(watcher.next_with("a", value=2)["gap"])

    def test_the_connectors_of_a_gateway_with_one_connection_move_together(self) -> None:
        units = range(1, 7)
        gateway = ModbusGateway({unit: {0: unit} for unit in (*units, 9)})
        self.addCleanup(gateway.close)

        def definition(unit: int) -> Any:
            return {"to": f"u{unit}", "retry": {"max": "500ms"}, "modbus": {
                "address": gateway.address, "unit": unit, "every": "100ms", "timeout": "20s",
                "retain": True, "points": [{"name": "a", "holding": 0}]}}
        self.put({f"u{unit}": definition(unit) for unit in units})
        holder = self.await_state("u1")
        survivor = self.nodes.others(holder)[0]
        watchers = {unit: Watcher(self.client(node=survivor, keep_alive=0), f"u{unit}")
                    for unit in units}
        for unit in units:
            watchers[unit].next_with("a", value=unit)
        new = self.file("new.yaml", json.dumps({"connectors": {"new": definition(9)}}))
        for arguments in (["u2"], ["-f", new]):
            code, out, err = survivor.ctl("connector", "test", *arguments)
            self.assertEqual(code, 0, out + err)

        holder.kill()
        self.failed_node = holder
        for unit in units:
            gateway.units[unit][0] = 100 + unit
        for unit in units:
            watchers[unit].next_with("a", value=100 + unit)


if __name__ == "__main__":
    unittest.main()
