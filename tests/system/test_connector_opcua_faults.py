"""The OPC UA connector against servers that fail in part or whole."""

import json
import unittest

from lib.opcua_case import WRITE, OpcuaCase, points
from lib.wait import wait_until

TWO = {"a": ("Int32", 1), "b": ("Int32", 2)}
MODES = ("subscribe", "poll")


class Faults(OpcuaCase):
    def test_a_restart_with_shifted_namespaces_misleads_no_write(self) -> None:
        self.server.start(TWO, advertised="unresolvable.invalid")
        watcher = self.watch(points("a", write=WRITE))
        watcher.next_with("status", state="online")
        watcher.next("a")
        self.server.stop()
        self.assertEqual(watcher.next("a")["quality"], "bad")
        self.assertIn("error", watcher.next_with("status", state="offline"))
        watcher.send("a", 5)
        self.server.start(TWO, shift=2)
        self.assertTrue(watcher.next_with("a", quality="good")["gap"])
        self.assertEqual(watcher.next("a/result")["result"], "written")
        watcher.next_with("a", value=5)
        self.server.call("fill", TWO, 1)  # the session stays
        self.assertEqual(watcher.command("a", 6)["result"], "written")
        self.assert_bad(watcher, "a", "renumbered")
        watcher.next_with("a", value=6)
        self.assertEqual(self.server.writes(), [("a", 5), ("a", 6)])

    def test_a_node_that_vanishes_or_is_replaced_without_a_word(self) -> None:
        self.server.start(TWO)
        watcher = self.watch(points("a", "b"), verify_every="200ms", timeout="4s")
        watcher.next("a")
        self.server.call("remove", "a")
        self.assert_bad(watcher, "a", "BadNodeIdUnknown")
        self.assertIn("cannot read a (BadNodeIdUnknown)", self.nodes[0].output() + self.show("d"))
        self.server.call("add", "a", "Int32", 3)
        self.assertTrue(watcher.next_with("a", value=3)["gap"])
        self.server.call("replace", "a", 4)
        self.assertTrue(watcher.next_with("a", value=4)["gap"])
        self.server.set("a", 5)
        watcher.next_with("a", value=5)
        self.assert_stays_good(watcher, "b", 9)
        self.assertEqual(self.server.state()["items"], 2)

    def test_a_dead_subscription_is_replaced(self) -> None:
        self.server.start(TWO)
        watcher = self.watch(points("a"), timeout="2s", verify_every="1h")
        watcher.next("a")
        self.assert_stays_good(watcher, "a", 2)
        for value, how in enumerate(("skip", "status", "stop"), 10):
            self.server.call("break_subscriptions", how)
            self.server.set("a", value)
            if how != "skip":
                self.assert_bad(watcher, "a", "keep-alive" if how == "stop" else "has ended")
            self.assertTrue(watcher.next_with("a", value=value)["gap"], how)
            wait_until(lambda: self.server.state()["sessions"] == 1, "the old session is closed")

    def test_a_server_that_hangs_or_does_not_run(self) -> None:
        self.server.start(TWO)
        watcher = self.watch(points("a"), timeout="1s", mode="poll")
        watcher.next("a")
        self.server.configure(hangs=True)
        self.assert_bad(watcher, "a", "has not answered")
        self.server.configure(hangs=False)
        watcher.next_with("a", value=1)
        self.server.call("write_standard", "Server_ServerStatus_State", "Int32", 3)
        self.assert_bad(watcher, "a", "Suspended")

    def test_a_stop_does_not_wait_for_a_server_that_hangs(self) -> None:
        self.server.start(TWO, hangs=True)
        self.watch(points("a"), timeout="30s")
        wait_until(lambda: self.server.state()["requests"].get("GetEndpoints"), "it waits")
        self.remove_all()
        wait_until(lambda: self.server.state()["connections"] == 0, "it has stopped", 15)

    def test_a_silent_point_alone_is_bad(self) -> None:
        for mode in MODES:
            self.server.start(TWO, silent=["b"])
            watcher = self.watch(points("a", "b"), mode=mode, timeout="3s", verify_every="200ms")
            self.assert_bad(watcher, "b", "no answer within")
            self.assert_stays_good(watcher, "a", 7)
            self.server.configure(silent=[])
            watcher.next_with("b", value=2)
            self.remove_all()

    def test_a_point_that_blocks_the_connection_is_set_aside(self) -> None:
        self.server.start(TWO, blocking=["a"])
        watcher = self.watch(points("a", "b"), timeout="1s", verify_every="1h")
        self.assert_bad(watcher, "a", "ends when this point is read")
        watcher.next_with("b", value=2)

    def test_an_undecodable_or_endless_value_alone_is_bad(self) -> None:
        for mode, value, cause in (("subscribe", "GARBLED", "BadDecodingError"),
                                   ("poll", "GARBLED", "BadDecodingError"),
                                   ("subscribe", "HUGE", "invalid or larger than")):
            self.server.start({**TWO, "c": ("String", "fine")}, sessions=1)
            watcher = self.watch(points("a", "c", "b"), mode=mode)
            watcher.next("c")
            self.server.set("c", value)
            self.assert_bad(watcher, "c", cause)
            self.assert_stays_good(watcher, "a", 7)
            self.assert_stays_good(watcher, "b", 7)
            self.remove_all()

    def test_a_slow_server_gets_back_the_session_that_a_value_has_ended(self) -> None:
        self.server.start({"c": ("String", "GARBLED")}, login_seconds=0.7)
        self.assert_bad(self.watch(points("c")), "c", "BadDecodingError")
        wait_until(lambda: self.server.state()["requests"].get("CloseSession"), "it is closed")

    def test_small_limits_and_few_items(self) -> None:
        variables = {f"v{number}": ("Int32", number) for number in range(12)}
        for declared in (0, 1):
            self.server.start(variables, limit=declared or 3, declared_limit=declared, items=11)
            watcher = self.watch(points(*variables, write=WRITE), verify_every="200ms")
            for number in range(11):
                self.assertEqual(watcher.next(f"v{number}")["value"], number)
            self.assertIn("BadTooManyMonitoredItems", watcher.next("v11")["error"])
            self.assertEqual(watcher.command("v0", 5)["result"], "written")
            self.server.configure(items=12)
            self.assertEqual(watcher.next("v11")["value"], 11)
            self.remove_all()

    def test_an_unanswered_write_is_unknown_and_not_repeated(self) -> None:
        self.server.start(TWO, mute_writes=True)
        watcher = self.watch(points("a", write=WRITE), timeout="4s")
        self.assertEqual(watcher.command("a", 5)["result"], "unknown")
        watcher.send("a", 6)
        wait_until(lambda: self.server.writes() == [("a", 5), ("a", 6)], "the second write")
        self.server.start(TWO)
        self.assertEqual(watcher.next("a/result")["result"], "unknown")
        self.assertEqual(watcher.command("a", 7)["result"], "written")
        self.assertEqual(self.server.writes(), [("a", 7)])

    def test_a_command_expires_while_the_handshake_hangs(self) -> None:
        self.server.start(TWO, hangs=True)
        watcher = self.watch(points("a", write={"max_age": "200ms"}), timeout="30s")
        wait_until(lambda: self.server.state()["requests"].get("GetEndpoints"), "it waits")
        self.assertEqual(watcher.command("a", 5)["result"], "expired")
        self.assertEqual(self.server.state()["requests"]["GetEndpoints"], 1)


class FullQueue(OpcuaCase):
    options = {"mqtt.max_queued_messages": 4, "mqtt.queue_full": "reject"}

    def test_the_last_value_follows_refusals_and_the_session_is_served_meanwhile(self) -> None:
        self.server.start(TWO)
        definition = self.definition(points("a", queue=100))
        topic, session = f"{definition['to']}/a", {"session_expiry": 3600}
        offline = self.client("offline", clean=False, props=session)
        offline.subscribe(topic, qos=1)
        offline.close()
        self.put({"d": definition})
        wait_until(lambda: self.metric("received_total", "d") == 1, "the first reading")
        self.server.set("a", *range(2, 30))
        self.server.set("a", 99)
        wait_until(lambda: self.metric("dropped_total", "d") > 26, "it is refused, and repeated")
        reader = self.client("offline", clean=False, props=session)
        while (reading := json.loads(reader.message().payload))["value"] != 99:
            pass
        self.assertTrue(reading["gap"])
        self.assertEqual(self.server.state()["requests"]["CreateSession"], 1)


if __name__ == "__main__":
    unittest.main()
