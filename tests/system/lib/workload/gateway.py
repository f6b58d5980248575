"""A BACnet gateway with a scripted device, and an operator who commands it throughout a run."""

import collections
import contextlib
import json
import struct

from lib import mqtt_wire as wire
from lib.bacnet_device import ANALOG_INPUT, ANALOG_VALUE, PRESENT_VALUE
from lib.bacnet_device import Device, Station, analog, real
from lib.wait import NotInTime, wait_until
from lib.workload.actor import MqttActor, Pace
from lib.workload.connectors import put_connectors

COMMAND_SECONDS = 0.1
OPEN_MAX = 10  # commands without PUBCOMP
TOPIC = "gateway/ahu"
SENSOR, SETPOINT = (ANALOG_INPUT, 1), (ANALOG_VALUE, 1)
LAST_MEASURE = -1.0


def write_problems(commanded, writes, results):
    """The commands have the values 1 to `commanded`. `writes`: the values that the device got.
    `results`: the payloads, with a command's value as their `id`."""
    counts = collections.Counter(writes)
    found = [f"command {value} was written {count} times"
             for value, count in counts.items() if count > 1]
    found += [f"{value} was written and never commanded"
              for value in counts if value not in range(1, commanded + 1)]
    for each in results:
        result, value = each["result"], each["id"]
        if result == "written" and (value not in counts or each["value"] != value):
            found.append(f"command {value} was not written as its result says: {each}")
        elif result not in ("written", "unknown") and value in counts:
            found.append(f"command {value} was written, and its result is {result}")
    return found


class Operator(MqttActor):
    """Sends each command once, at QoS 2 from a durable session, and reads what the gateway says."""

    def __init__(self, spec, site):
        super().__init__(spec, site)
        self.device = Device(1001, {SENSOR: analog(0), SETPOINT: analog(0, commandable=True)})
        self.station = Station(self.device)
        self.pace, self.commanding, self.subscribed = Pace(COMMAND_SECONDS), True, False
        self.commanded = 0
        self.open = {}  # the packet to repeat after a reconnect, by packet identifier
        self.results, self.readings = [], {}  # the last reading of each point

    def begin(self, workload):
        bacnet = {"every": "200ms", "devices": [{
            "name": "ahu", "address": self.station.address, "instance": self.device.instance,
            "points": [{"name": "sensor", "object": "analog-input:1"},
                       {"name": "setpoint", "object": "analog-value:1",
                        "write": {"priority": 10, "max_age": "3s"}}]}]}
        put_connectors(self.site, self.node, {"gateway": {"to": "gateway", "bacnet": bacnet}})
        workload.add(self)
        wait_until(self.written, "the gateway writes a command")

    def turn(self):
        if not self.client:
            self.resume()
        if self.commanding and len(self.open) < OPEN_MAX and self.pace.due():
            self.commanded += 1
            self.measure(self.commanded)
            self.open[self.commanded] = self.command(dup=True)
            self.send([self.command(dup=False)])
        self.serve()

    def measure(self, value):
        self.device.objects[SENSOR][PRESENT_VALUE] = real(value)

    def command(self, dup):
        payload = json.dumps({"value": self.commanded, "id": self.commanded})
        return wire.publish(f"{TOPIC}/setpoint/set", payload.encode(), qos=2, dup=dup,
                            packet_id=self.commanded)

    def resume(self):
        self.connect()
        if not self.subscribed:
            self.client.subscribe(f"{TOPIC}/+", f"{TOPIC}/+/result", qos=1)
            self.subscribed = True
        self.send(list(self.open.values()))

    def take(self, packet):
        """The answer to a packet, if it needs one."""
        if packet.kind == wire.PUBLISH:
            level, payload = packet.topic.rpartition("/")[2], json.loads(packet.payload)
            if level == "result":
                self.results.append(payload)
            else:
                self.readings[level] = payload
            return wire.acknowledge(wire.PUBACK, packet.packet_id)
        if packet.kind == wire.PUBREC and packet.code < 0x80:
            self.open[packet.packet_id] = wire.acknowledge(wire.PUBREL, packet.packet_id)
            return self.open[packet.packet_id]
        del self.open[packet.packet_id]
        return None

    def written(self):
        return [each["id"] for each in list(self.results) if each["result"] == "written"]

    def writes(self):
        return [struct.unpack(">f", value[1:])[0] for _, value, _ in list(self.device.writes)]

    def stale_points(self):
        current = {"sensor": LAST_MEASURE, "setpoint": self.writes()[-1]}
        last = {name: self.readings.get(name, {}) for name in current}
        return [f"{name} is {value}, and its last reading is {last[name]}"
                for name, value in current.items()
                if (last[name].get("value"), last[name].get("quality")) != (value, "good")]

    def findings(self, patience):
        """For a healthy cluster: a new command is written, and the readings are current."""
        found, before = [], self.commanded
        try:
            wait_until(lambda: max(self.written()) > before, "a new command is written", patience)
        except NotInTime:
            found.append(f"no command after {before} is written: {self.results[-1]}")
        self.commanding = False

        def current():
            self.measure(LAST_MEASURE)
            return not self.open and not self.stale_points()
        with contextlib.suppress(NotInTime):
            wait_until(current, "the readings are current", patience)
        found += self.stale_points()
        results = list(self.results)  # before the writes, which precede their results
        found += write_problems(self.commanded, self.writes(), results)
        return [f"gateway: {each}" for each in found[:20]]
