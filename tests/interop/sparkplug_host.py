"""npm's sparkplug-client as an edge node on three nodes, of which its own is killed, and a host
application that checks seq and bdSeq. Run by run.py: sparkplug_host.py NODE."""

import os
import select
import subprocess
import sys

from lib import sparkplug_wire as sp
from lib.nodes import MOVE_DEADLINE, Nodes
from lib.wait import wait_until

HERE = os.path.dirname(os.path.abspath(__file__))
DEVICES, ROUNDS = 5, 60  # the rounds of one burst make seq wrap
# The metric `n` counts all messages, which tells a late message from a lost one. The library leaves
# bdSeq at 0, so the script counts connections as Sparkplug 3.0 demands.
EDGE_NODE = """
const [devices, rounds, ...ports] = process.argv.slice(1).map(Number);
const edge = require("sparkplug-client").newClient({
  serverUrl: "mqtt://127.0.0.1", groupId: "plant", edgeNode: "edge", clientId: "edge",
  username: null, password: null, keepalive: 30,
  mqttOptions: {servers: ports.map(port => ({host: "127.0.0.1", port})), reconnectPeriod: 100}});
let n = 0;
const next = () => ({timestamp: Date.now(), metrics: [{name: "n", type: "UInt64", value: ++n}]});
const each = send => { for (let d = 0; d < devices; d++) send.call(edge, "d" + d, next()); };
const birth = () => { edge.publishNodeBirth(next()); each(edge.publishDeviceBirth); };
edge.on("birth", () => {
  birth();
  each(edge.publishDeviceData);
  // Without `resubscribe`, MQTT.js calls back at once for a filter that it has requested before.
  edge.client.subscribe({"spBv1.0/plant/NCMD/edge/#": {qos: 0}, resubscribe: true},
                        (error, granted) => console.log(granted?.length ? "born" : error));
});
edge.on("ncmd", birth);
edge.on("close", () => {
  edge.bdSeq++;
  edge.client.options.will.payload = Buffer.from(edge.encodePayload(edge.getDeathPayload()));
});
process.stdin.on("end", () => process.exit()).on("data", () => {
  for (let round = 0; round < rounds; round++) each(edge.publishDeviceData);
});
"""


class Host:
    """It has no reorder timeout: any gap in seq makes it want a rebirth."""

    def __init__(self, client):
        self.client = client
        self.bd_seq = self.seq = None
        self.online = False
        self.last = self.gaps = 0
        self.deaths = []

    def take(self):
        packet = self.client.message()
        kind, values = packet.topic.split("/")[2], sp.read(packet.payload)
        if kind == "NDEATH":
            self.deaths.append(values["bdSeq"])
            self.online = self.online and values["bdSeq"] != self.bd_seq
        elif kind != "NCMD":
            assert values["n"] > self.last, f"message {values['n']} follows {self.last}"
            self.last = values["n"]
            if kind == "NBIRTH":
                self.bd_seq, self.online = values["bdSeq"], True
            elif not self.online or values["seq"] != (self.seq + 1) % 256:
                self.gaps += 1
            self.seq = values["seq"]

    def take_until(self, condition):
        while not condition():
            self.take()

    def expect_burst(self, edge):
        wanted, gaps = self.last + DEVICES * ROUNDS, self.gaps
        edge.stdin.write(b"\n")
        self.take_until(lambda: self.last == wanted)
        assert self.online and self.gaps == gaps, "the host needs a rebirth"


def connected(node, *filters):
    client = node.client()
    client.deadline = MOVE_DEADLINE
    assert client.connect("").code == 0
    client.subscribe(*filters, qos=1)
    return client


def await_birth(edge):
    assert select.select([edge.stdout], [], [], 2 * MOVE_DEADLINE)[0], "it does not connect"
    assert edge.stdout.readline() == b"born\n"


def scenario(nodes, host, edge):
    start = 1 + 2 * DEVICES
    await_birth(edge)
    host.take_until(lambda: host.last == start)
    host.expect_burst(edge)
    assert (host.bd_seq, host.gaps) == (0, 0)
    print("PASS births and data arrive in order")

    reborn = host.last + start
    nodes[0].kill()
    await_birth(edge)
    host.take_until(lambda: host.deaths)
    nodes.await_ready(nodes[1:])
    # QoS 0 is lost while a shard has no leader, and only a rebirth shows that nothing more comes.
    host.client.publish("spBv1.0/plant/NCMD/edge", sp.payload(
        sp.metric(True, "Node Control/Rebirth", datatype=sp.BOOLEAN)))
    host.take_until(lambda: host.last == reborn + 1 + DEVICES)
    host.expect_burst(edge)
    assert (host.bd_seq, host.deaths) == (1, [0]), (host.bd_seq, host.deaths)
    print(f"PASS no message is late after the node's death ({host.gaps} gaps from lost ones)")

    def certificate():
        with connected(nodes[1], f"{sp.CERTIFICATES}spBv1.0/plant/NBIRTH/edge") as late:
            return sp.read(late.message().payload)["n"] == reborn + 1
    wait_until(certificate, "the certificate is the last birth")
    print("PASS the certificate is the last birth")

    edge.kill()
    host.take_until(lambda: not host.online)
    assert host.deaths == [0, 1], host.deaths
    print("PASS NDEATH has the bdSeq of the birth")


def main():
    nodes = Nodes(3, {"sparkplug.aware": True, "sparkplug.replace_death_time": True})
    try:
        nodes.start()
        host = Host(connected(nodes[2], "spBv1.0/plant/#"))
        command = [sys.argv[1], "--input-type=commonjs", "-e", EDGE_NODE, str(DEVICES), str(ROUNDS),
                   *(str(node.ports["tcp"]) for node in nodes[:2])]
        with subprocess.Popen(command, cwd=os.path.join(HERE, "js"), bufsize=0,
                              stdin=subprocess.PIPE, stdout=subprocess.PIPE) as edge:
            try:
                scenario(nodes, host, edge)
            finally:
                edge.kill()
    finally:
        nodes.stop()


if __name__ == "__main__":
    main()
