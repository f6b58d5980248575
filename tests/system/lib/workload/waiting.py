"""A foreman who queues jobs, sends commands and delays messages throughout a run (G18 to G20)."""

import collections
import contextlib
import dataclasses
import json
import time

from lib import mqtt_wire as wire
from lib.users import ctl
from lib.wait import NotInTime, wait_until
from lib.workload.actor import MqttActor, Pace
from lib.workload.hands import (QUEUE_FLAGS, Hand, LetterReader, Worklog, is_sent_once,
                                job_problems)

SEND_SECONDS = 0.01
OPEN_MAX = 20
DELAY_SECONDS = 2
JOB, COMMAND, DELAYED = range(3)  # the remainder of a message's number


def waiting_problems(sent, done, arrived):
    """`sent`: Sent by number. `done`: the numbers that workers have acknowledged, and those of
    dead letters. `arrived`: (number, time, outcome) of each receipt and each delayed message, in
    order."""
    counts = collections.Counter(number for number, _, _ in arrived)
    found, newest = [], 0
    for number, each in sent.items():
        if number % 3 == JOB:
            found += [f"job {number} is lost"] * (each.accepted and number not in done)
        elif (each.accepted and not counts[number]) or counts[number] > 1:
            found.append(f"{number} has {counts[number]} receipts or copies")
    for number, at, outcome in arrived:
        if outcome == "delivered" and number not in done:
            found.append(f"no worker has acknowledged the delivered command {number}")
        if number % 3 == DELAYED and at < sent[number].at + DELAY_SECONDS:
            found.append(f"{number} is early")
        if number % 3 == DELAYED and sent[number].accepted:
            found += [f"{number} came after {newest}"] * (number < newest)
            newest = max(newest, number)
    return found


@dataclasses.dataclass
class Sent:
    at: float
    accepted: bool = False


class Foreman(MqttActor):
    """Sends each message once, and reads receipts and delayed messages at QoS 2."""

    def __init__(self, spec, site):
        super().__init__(spec, site)
        self.pace, self.sending, self.subscribed = Pace(SEND_SECONDS), True, False
        self.sent, self.open, self.unreleased = {}, {}, set()
        self.log, self.arrived = Worklog(), []
        self.hands = [Hand(dataclasses.replace(spec, name=f"hand{at}", durable=at == 0,
                                               node=1 + at % len(site.serving())), site, self.log)
                      for at in range(3)]
        self.reader = LetterReader(dataclasses.replace(spec, name="letters", durable=False), site,
                                   self.log)

    def begin(self, workload):
        code, _, errors = ctl(self.node, "acl", "put", "waiting",
                              given="rules: [{allow: command}, {allow: all}]")
        assert code == 0, errors
        self.site.ctl(self.node, "queue", "create", "waiting", "waiting/jobs/#", *QUEUE_FLAGS)
        workload.add(self, self.reader, *self.hands)

    def turn(self):
        if not self.client:
            self.open.clear()
            self.connect()
        if not self.subscribed:
            self.subscribed = self.client.subscribe("waiting/back", qos=2).codes == [2]
        elif self.sending and len(self.open) < OPEN_MAX and self.pace.due():
            self.send([self.make(len(self.sent) + 1)])
        self.send(self.answers(self.pace.wait() if self.sending else SEND_SECONDS))

    def make(self, number):
        packet_id = 1 + number % 65535  # Its session may still hold those of the last connection.
        self.sent[number] = self.open[packet_id] = Sent(time.monotonic())
        topic = (f"waiting/jobs/{number % 7}", "$command/waiting/stop",
                 f"$delayed/{DELAY_SECONDS}/waiting/back")[number % 3]
        properties = [("quorate-target", f"hand{number // 3 % 3}"),
                      ("quorate-receipt-topic", "waiting/back"),
                      ("quorate-command-id", str(number))] * (number % 3 == COMMAND)
        # A delayed message has QoS 2, so that its last hop cannot repeat it.
        once = number % 3 == DELAYED or is_sent_once(number)
        return wire.publish(topic, str(number), qos=2 if once else 1, packet_id=packet_id,
                            props={"user_property": properties})

    def take(self, packet):
        if packet.kind == wire.PUBREL:
            self.unreleased.discard(packet.packet_id)
            return wire.acknowledge(wire.PUBCOMP, packet.packet_id)
        if packet.kind == wire.PUBLISH:
            if packet.packet_id not in self.unreleased:
                self.unreleased.add(packet.packet_id)
                told = json.loads(packet.payload)
                told = told if isinstance(told, dict) else {"command_id": told}
                self.arrived.append((int(told["command_id"]), time.monotonic(),
                                     told.get("outcome")))
            return wire.acknowledge(wire.PUBREC, packet.packet_id)
        if packet.kind != wire.PUBCOMP:
            self.open.pop(packet.packet_id).accepted = packet.code < 0x80
        releases = packet.kind == wire.PUBREC and packet.code < 0x80
        return wire.acknowledge(wire.PUBREL, packet.packet_id) if releases else None

    def findings(self, patience):
        self.sending = False

        def problems():
            arrived, dead = list(self.arrived), set(self.log.dead)
            return (waiting_problems(dict(self.sent), self.log.done | dead, arrived) +
                    job_problems(set(self.log.ids), dead))
        with contextlib.suppress(NotInTime):
            wait_until(lambda: not self.open and not problems(), "all has arrived", patience)
        found = problems()
        for kind in JOB, COMMAND, DELAYED:
            if not any(each.accepted for number, each in self.sent.items() if number % 3 == kind):
                found.append(f"no message of kind {kind} was accepted")
        return [f"waiting: {each}" for each in found[:20]]
