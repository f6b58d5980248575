"""Node-RED, which dispatches messages by its own subscriptions."""

import json
import subprocess
import unittest

from lib import npm
from lib.connectors import ConnectorCase
from lib.history import HistoryCase
from lib.ports import free_port
from lib.tenants import told
from lib.wait import DEADLINE, wait_until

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


def worker_flows(port):
    """Both inputs pass the ID and the order of a job to `done`. A job that is no JSON throws."""
    common = {"z": "tab", "broker": "v5", "qos": "1", "x": 0, "y": 0}
    work = """return {topic: "done", payload: {job: msg.userProperties?.["quorate-job-id"],
                                               order: JSON.parse(msg.payload)}};"""
    yield {"id": "tab", "type": "tab"}
    yield {"id": "v5", "type": "mqtt-broker", "broker": "127.0.0.1", "port": port,
           "protocolVersion": "5", "cleansession": True, "autoConnect": True}
    for name, topic in ("share", "$share/mailer/orders/#"), ("emqx", "$queue/lost"):
        yield {"id": name, "type": "mqtt in", "topic": topic, "datatype": "utf8",
               "wires": [["work"]], **common}
    yield {"id": "work", "type": "function", "func": work, "wires": [["out"]], **common}
    yield {"id": "out", "type": "mqtt out", "retain": "false", "wires": [], **common}


def start_node_red(case, flows_at):
    settings = {"uiHost": "127.0.0.1", "uiPort": free_port(), "httpAdminRoot": False,
                "httpNodeRoot": False, "telemetry": {"enabled": False, "updateNotification": False},
                "credentialSecret": False, "logging": {"console": {"level": "warn"}}}
    process = subprocess.Popen(
        ["node", "node_modules/node-red/red.js", "--userDir", case.folder, "--settings",
         case.file("settings.js", f"module.exports = {json.dumps(settings)};"),
         case.file("flows.json", json.dumps(list(flows_at(case.nodes[0].ports["tcp"]))))],
        cwd=npm.installed("node_red"))
    case.addCleanup(process.wait)
    case.addCleanup(process.kill)


class Worker(ConnectorCase):
    def await_empty(self, queue):
        """The deletion is refused while the queue has a job or a dead letter."""
        wait_until(lambda: self.nodes[0].ctl("queue", "delete", queue, "--yes")[0] == 0,
                   f"{queue} is empty")

    def test_it_works_only_through_share_and_acknowledges_on_receipt(self):
        told(self.nodes[0], "queue", "create", "mailer", "orders/#")
        told(self.nodes[0], "queue", "create", "lost", "lost/#", "--emqx")
        client = self.client(keep_alive=0)
        client.subscribe("done", qos=1)
        client.publish("orders/new", b"no JSON", qos=1)
        for order in range(30):
            client.publish("orders/new", b"%d" % order, qos=1)
            client.publish("lost/new", b"-1", qos=1)
        start_node_red(self, worker_flows)
        done = [json.loads(each.payload) for each in client.messages(30, 4 * DEADLINE)]
        self.assertCountEqual([each["order"] for each in done], range(30))

        self.await_empty("mailer")
        self.await_empty("lost")
        # Whatever the flow had made of the other jobs would arrive before this one.
        client.publish("orders/new", b"30", qos=1)
        self.assertEqual(json.loads(client.message().payload)["order"], 30)
        self.assertEqual(len({each["job"] for each in done}), 30)


class NodeRed(HistoryCase):
    options = {"mqtt.copy_per_identifier": True}

    def test_overlapping_filters_and_a_history_get_every_message(self):
        self.put_history("h", "log/#")
        client = self.client(node=self.nodes[-1], keep_alive=0)
        client.subscribe("seen/#", qos=1)
        sent = [b"%d" % number for number in range(10)]
        for payload in sent:
            client.publish("log/a", payload, qos=1)
        client.publish(FILTERS["one"], b"subscribed", qos=1, retain=True)
        start_node_red(self, flows)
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
