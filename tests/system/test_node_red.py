"""Node-RED, which dispatches messages by its own subscriptions."""

import json
import subprocess
import unittest

from lib import npm
from lib.history import HistoryCase
from lib.ports import free_port
from lib.wait import DEADLINE

FILTERS = {"all": "home/#", "one": "home/remote/action",
           "past": "$history/h/prefixed/earliest/log/+"}
# By name: the version of MQTT, and whether the session is clean.
CONNECTIONS = {"v5": (5, True), "v3": (4, True), "durable": (5, False)}


def inputs_of(clean):
    return [name for name in FILTERS if clean or name != "past"]


def flows(port):
    """Each input node passes what it gets to seen/CONNECTION/INPUT."""
    yield {"id": "tab", "type": "tab"}
    for broker, (version, clean) in CONNECTIONS.items():
        yield {"id": broker, "type": "mqtt-broker", "broker": "127.0.0.1", "port": port,
               "clientid": f"node-red-{broker}", "protocolVersion": str(version),
               "cleansession": clean, "sessionExpiry": "" if clean else "600", "autoConnect": True}
        for name in inputs_of(clean):
            common = {"z": "tab", "broker": broker, "qos": "1", "x": 0, "y": 0}
            yield {"id": f"{broker}-{name}", "type": "mqtt in", "topic": FILTERS[name],
                   "datatype": "utf8", "wires": [[f"{broker}-{name}-out"]], **common}
            yield {"id": f"{broker}-{name}-out", "type": "mqtt out", "retain": "false",
                   "topic": f"seen/{broker}/{name}", "wires": [], **common}


class NodeRed(HistoryCase):
    options = {"mqtt.copy_per_identifier": True}

    def start_node_red(self):
        settings = {"uiHost": "127.0.0.1", "uiPort": free_port(), "httpAdminRoot": False,
                    "httpNodeRoot": False, "telemetry": {"enabled": False},
                    "credentialSecret": False, "logging": {"console": {"level": "warn"}}}
        process = subprocess.Popen(
            ["node", "node_modules/node-red/red.js", "--userDir", self.folder, "--settings",
             self.file("settings.js", f"module.exports = {json.dumps(settings)};"),
             self.file("flows.json", json.dumps(list(flows(self.nodes[0].ports["tcp"]))))],
            cwd=npm.installed("node_red"))
        self.addCleanup(process.wait)
        self.addCleanup(process.kill)

    def test_overlapping_filters_and_a_history_get_every_message(self):
        self.put_history("h", "log/#")
        client = self.client(node=self.nodes[-1], keep_alive=0)
        client.subscribe("seen/#", qos=1)
        sent = [b"%d" % number for number in range(10)]
        for payload in sent:
            client.publish("log/a", payload, qos=1)
        client.publish(FILTERS["one"], b"subscribed", qos=1, retain=True)
        self.start_node_red()
        seen = {f"seen/{broker}/{name}": [] for broker, (_, clean) in CONNECTIONS.items()
                for name in inputs_of(clean)}

        def read_until(condition):
            while not all(map(condition, seen.values())):
                packet = client.message(4 * DEADLINE)
                seen[packet.topic].append(packet.payload)
        read_until(bool)
        for payload in sent:
            client.publish(FILTERS["one"], payload, qos=1)
        read_until(lambda payloads: sent[-1] in payloads)
        for topic, payloads in seen.items():
            self.assertEqual([each for each in payloads if each != b"subscribed"], sent, topic)


if __name__ == "__main__":
    unittest.main()
