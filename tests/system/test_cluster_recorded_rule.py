"""Devices publish at QoS 2, a rule converts, a history records, and nodes are killed."""

import base64
import json
import shutil
import subprocess
import unittest

from lib.case import quorate_only
from lib.fixture_connector import put_definitions
from lib.fixture_state import ask
from lib.nodes import CTL, FORM_DEADLINE, Nodes
from lib.wait import wait_until

DEVICES, READINGS = 4, 250  # of each device, in each of three rounds
DEFINITIONS = {
    "celsius": {"from": ["plant/+/state"], "queue": {"bytes": "64MiB"}, "partitions": 3,
                "sql": "SELECT data->>'n' AS n, round((data->>'f' - 32) / 1.8, 1) AS celsius "
                       "FROM message",
                "republish": {"topic": "celsius/${topic[2]}", "qos": 2}},
    "plant": {"from": ["celsius/#"], "history": {"age": "1h", "bytes": "64MiB"}},
}


@quorate_only
@unittest.skipUnless(shutil.which("mosquitto_pub"), "needs mosquitto-clients")
class RecordedRule(unittest.TestCase):
    def start_devices(self, node, first):
        devices = [subprocess.Popen(
            ["mosquitto_pub", "-h", "127.0.0.1", "-p", str(node.ports["tcp"]), "-c", "-q", "2",
             "-i", f"press{number}", "-t", f"plant/press{number}/state", "-l"],
            stdin=subprocess.PIPE, text=True)
            for number in range(DEVICES)]
        for device in devices:
            self.addCleanup(device.wait)
            self.addCleanup(device.kill)
            device.stdin.writelines(f'{{"n":{n},"f":212}}\n'
                                    for n in range(first, first + READINGS))
            device.stdin.close()
        return devices

    def test_every_output_is_recorded_once_and_in_order_while_each_node_is_killed(self):
        nodes = Nodes(3)
        self.addCleanup(nodes.stop)
        put_definitions(CTL, nodes.start()[0], DEFINITIONS)

        def recorded(node):
            code, out, _ = node.ctl("-o", "json", "history", "read", "plant", "--limit", "0")
            return [] if code else json.loads(out)["messages"]
        for turn, victim in enumerate(nodes):
            entry = nodes.others(victim)[0]
            devices = self.start_devices(entry, turn * READINGS)
            wait_until(lambda: len(recorded(entry)) > turn * DEVICES * READINGS, "outputs flow")
            victim.kill()
            self.assertEqual([device.wait(FORM_DEADLINE) for device in devices], [0] * DEVICES)
            wait_until(lambda: len(recorded(entry)) >= (turn + 1) * DEVICES * READINGS,
                       "two nodes record the rest", FORM_DEADLINE)
            victim.launch()
            nodes.await_ready()
        wait_until(lambda: not int(ask(CTL, nodes[0], "connector", "show", "celsius")["connector"]
                                   ["lag"]), "the rule's queue is empty")
        by_topic = {}
        for each in recorded(nodes[0]):
            by_topic.setdefault((each["topic"], each["client_id"]), []).append(
                base64.b64decode(each["payload"]).decode())
        outputs = [f'{{"n":{n},"celsius":100.0}}' for n in range(3 * READINGS)]
        self.assertEqual(by_topic, {(f"celsius/press{number}", f"press{number}"): outputs
                                    for number in range(DEVICES)})


if __name__ == "__main__":
    unittest.main()
