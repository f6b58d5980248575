"""An OPC UA connector on three nodes, whose node fails while a write is unanswered."""

import signal
import sys
import time
import unittest
from collections.abc import Callable
from typing import Any

from lib.connectors import MOVE_SECONDS
from lib.modbus_device import Watcher
from lib.nodes import MOVE_DEADLINE
from lib.opcua_case import WRITE, OpcuaCase, points
from lib.wait import wait_until


class Failover(OpcuaCase):
    count = 3
    own = True

    def move(self, fault: Callable[[Any], Any], sessions: int = 10) -> Any:
        """The node that ran the connector before the fault."""
        self.server.start({"a": ("Int32", 0), "b": ("Int32", 42)})
        definition = self.definition([*points("a", write=WRITE), *points("b")], every="1s",
                                     timeout="30s")
        self.put({"d": {**definition, "to": "d"}})
        holder = self.await_state("d")
        self.watcher = watcher = Watcher(
            self.client(node=self.nodes.others(holder)[0], keep_alive=0), "d")
        self.assertEqual(watcher.command("a", 1)["result"], "written")
        watcher.next_with("a", value=1)

        self.server.configure(mute_writes=True)
        watcher.send("a", 2)
        watcher.send("a", 3)
        wait_until(lambda: len(self.server.writes()) == 2, "the server has the second write")
        self.server.configure(mute_writes=False, sessions=sessions)
        watcher.waiting.clear()
        began = time.monotonic()
        fault(holder)
        self.failed_node = holder

        self.assertTrue(watcher.next_with("b", value=42)["gap"])
        seconds = time.monotonic() - began
        print(f"{self.id()}: readings resumed in {seconds:.1f} s", file=sys.stderr)
        self.assertLess(seconds, MOVE_SECONDS)
        result = watcher.next("a/result")
        self.assertEqual((result["result"], result["value"]), ("written", 3))
        watcher.next_with("a", value=3)
        return holder

    def assert_each_written_once(self) -> None:
        self.assertEqual(self.watcher.command("a", 4)["result"], "written")
        self.assertEqual(self.server.writes(), [("a", 1), ("a", 2), ("a", 3), ("a", 4)])
        self.assertEqual(Watcher(self.client(), "d").next("status")["state"], "online")

    def test_its_node_is_killed(self) -> None:
        self.move(lambda holder: holder.kill())
        self.assert_each_written_once()

    def test_its_node_is_paused(self) -> None:
        def pause(holder: Any) -> None:
            holder.process.send_signal(signal.SIGSTOP)
            self.addCleanup(holder.process.send_signal, signal.SIGCONT)
        self.move(pause).process.send_signal(signal.SIGCONT)
        wait_until(lambda: self.server.state()["connections"] == 1, "the old holder stops",
                   MOVE_DEADLINE)
        self.assert_each_written_once()

    def test_its_node_is_cut_off_from_the_cluster_and_frees_the_only_session(self) -> None:
        self.move(self.partition.isolate, sessions=1)
        self.assert_each_written_once()

    def test_its_node_is_drained(self) -> None:
        self.move(lambda holder: holder.process.send_signal(signal.SIGTERM))
        wait_until(lambda: self.server.state()["sessions"] == 1, "the old session is closed", 20)
        self.assert_each_written_once()


if __name__ == "__main__":
    unittest.main()
