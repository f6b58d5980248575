"""Client events and presence on one node; see lib/presence_cases.py."""

import json
import os
import re
import shlex
import shutil
import subprocess
import unittest

from lib.broker import ROOT, command_line
from lib.case import quorate_only
from lib.file_broker import FileBroker
from lib.presence import EVENTS_ON, order_problems
from lib.presence_cases import Presence, PresenceCase
from lib.wait import DEADLINE


def manual(pattern: str) -> list[str]:
    with open(os.path.join(ROOT, "docs", "events.md"), encoding="utf-8") as page:
        return re.findall(pattern, page.read(), re.M | re.S)


class Events(Presence.Events):
    pass


class Changes(Presence.Changes):
    pass


class Stop(PresenceCase):
    own = True

    def test_a_node_that_is_stopped_ends_its_connections_itself(self) -> None:
        self.client("device")
        self.assertEqual(self.nodes[0].terminate(), 0)
        self.nodes[0].start()
        self.assert_ended("device", "server")


class Manual(PresenceCase):
    def subscriber(self, command: str) -> list[str]:
        return [*shlex.split(command), "-p", str(self.nodes[0].ports["tcp"])]

    def line_about(self, client_id: str, command: str) -> str:
        with subprocess.Popen([*self.subscriber(command), "-W", str(int(DEADLINE))],
                              stdout=subprocess.PIPE, text=True) as process:
            line = next((each for each in process.stdout or () if client_id in each), "")
            process.terminate()
        return line

    @unittest.skipUnless(shutil.which("mosquitto_sub"), "mosquitto-clients are not installed")
    def test_the_commands_show_who_is_online_and_what_was_missed(self) -> None:
        online, changes = manual(r"^    (mosquitto_sub [^#\n]*)")
        subprocess.run([*self.subscriber(changes), "-E"], stdout=subprocess.DEVNULL,
                       timeout=DEADLINE, check=True)
        self.client("pump-7")
        self.await_online("pump-7")
        event, = self.monitor.await_events("pump-7", 1)
        topic, payload = self.line_about("pump-7", online).split(" ", 1)
        self.assertEqual((topic, json.loads(payload)), ("$events/online/pump-7", event))
        self.assertEqual(json.loads(self.line_about("pump-7", changes)), event)
        self.assertEqual(list(event), list(json.loads(manual(r"^```json\n(\{.*?\})")[0])))


@quorate_only
class Options(unittest.TestCase):
    def test_online_needs_clients(self) -> None:
        done = command_line("--check-config", "--set", "events.online=true")
        self.assertEqual(done.returncode, 2)
        self.assertRegex(done.stdout, r"events\.online.*events\.clients")

    def test_sighup_turns_events_on_and_a_node_without_rules_warns_once(self) -> None:
        broker = FileBroker()
        self.addCleanup(broker.stop)
        with broker.start().client() as client:
            client.connect("device")
            client.subscribe("$events/client/device", qos=2)
            self.assertNotIn("client_events_unprotected", broker.output())
            broker.reload(events__clients=True)
            self.assertTrue(json.loads(client.message().payload)["late"])
        broker.lines_since(0, "client_events_unprotected")
        broker.reload(events__online=True)
        self.assertEqual(broker.output().count("client_events_unprotected"), 1)

    def test_the_acl_of_the_manual_keeps_events_from_devices(self) -> None:
        broker = FileBroker(EVENTS_ON)
        self.addCleanup(broker.stop)
        broker.options["auth.acl"] = os.path.join(broker.home, "acl.yaml")
        with open(broker.options["auth.acl"], "w", encoding="utf-8") as out:
            out.write(manual(r"^```yaml\n(rules:.*?)^```")[0])
        with broker.start().client() as client:
            client.connect("device")
            self.assertEqual(client.subscribe("$events/online/+", "news").codes, [0x87, 0])
        self.assertNotIn("client_events_unprotected", broker.output())


class Checker(unittest.TestCase):
    def test_each_break_of_the_order_is_found(self) -> None:
        def problems(*events: tuple[str, int, int]) -> int:
            return len(order_problems(
                {"client_id": "c", "event": kind, "sequence": sequence, "connection": connection}
                for kind, sequence, connection in events))
        start, end = ("connected", 1, 1), ("disconnected", 2, 1)
        self.assertEqual(problems(start, end, ("session_ended", 3, 0), ("connected", 4, 4)), 0)
        for wrong in ([end], [start, start], [start, ("connected", 3, 3)], [start, end, end],
                      [start, ("disconnected", 2, 7)], [start, ("session_ended", 2, 0)],
                      [start, end, ("connected", 2, 2)]):
            self.assertGreater(problems(*wrong), 0, wrong)


if __name__ == "__main__":
    unittest.main()
