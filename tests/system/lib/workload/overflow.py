"""A clerk who keeps small queues full throughout a run, under their default policies (G1, G18)."""

import contextlib
import dataclasses
import json
import time

from lib import mqtt_wire as wire
from lib.wait import NotInTime, wait_until
from lib.webhook import Webhook
from lib.workload.actor import MqttActor, Pace
from lib.workload.connectors import put_connectors
from lib.workload.waiting import OPEN_MAX, SEND_SECONDS, Sent

LIMIT = 40  # messages of each queue, and of the declared queue's dead letters
JOB_SECONDS = 0.1
# The topic and QoS of each way into a full queue, by the remainder of a message's number.
WAYS = (("over/jobs/direct", 1), ("over/jobs/twice", 2), ("$delayed/1/over/jobs/late", 1),
        ("over/inputs", 1), ("over/sink", 1), ("over/sink", 2))
REFUSING = 7  # The packer refuses the jobs whose number this divides.


def overflow_problems(sent, done):
    """`sent`: Sent by number. `done`: the numbers that the packer or the sink has taken."""
    return [f"{number} to {WAYS[number % len(WAYS)]} is lost"
            for number, each in sent.items() if each.accepted and number not in done]


class Packer(MqttActor):
    """A worker that is far too slow until the end, when it also reads the dead letters."""

    def __init__(self, spec, site, done):
        super().__init__(spec, site)
        self.done, self.pace = done, Pace(JOB_SECONDS)
        self.subscribed, self.held = set(), []

    def turn(self):
        if not self.client:
            self.subscribed, self.held = set(), []
            self.connect(receive_maximum=5)
        hurries = self.stage.released
        for identifier, name in (1, "over"), (2, "over:dead"):
            if name in self.subscribed or (identifier == 2 and not hurries):
                continue
            if self.client.subscribe(f"$share/{name}/over/jobs/#", qos=1,
                                     props={"subscription_identifier": identifier}).codes == [1]:
                self.subscribed.add(name)
        self.held += [*self.client.inbox, *self.packets()]
        self.client.inbox.clear()
        while self.held and (hurries or self.pace.due()):
            self.send([self.take(self.held.pop(0))])

    def take(self, packet):
        number = int(packet.payload)
        if number % REFUSING == 0 and packet.props["subscription_identifier"] == [1]:
            return wire.acknowledge(wire.PUBACK, packet.packet_id, 0x80)
        self.done.add(number)
        return wire.acknowledge(wire.PUBACK, packet.packet_id)


class Clerk(MqttActor):
    """Sends each message once. If its name has a tenant, the queues are that tenant's."""

    def __init__(self, spec, site):
        super().__init__(spec, site)
        self.pace, self.sending = Pace(SEND_SECONDS), True
        self.sent, self.open, self.done, self.refusals = {}, {}, set(), 0
        self.sink = Webhook(self.store)

    def begin(self, workload):
        tenant = self.scope[:-1]
        prefix = f"tenants/{tenant}/" * bool(tenant)
        self.sink.start()
        self.site.ctl(self.node, "queue", "create", "over", "over/jobs/#", "--max-messages",
                      str(LIMIT), "--max-deliveries", "1", *("--tenant", tenant) * bool(tenant))
        small = {"bytes": "1MiB", "messages": LIMIT}
        put_connectors(self.site, self.node, {
            "over-rule": {"from": [f"{prefix}over/inputs"], "queue": small,
                          "republish": {"topic": f"{prefix}over/jobs/ruled"}},
            "over-sink": {"from": [f"{prefix}over/sink"], "queue": small, "retry": {"max": "1s"},
                          "http": {"url": self.sink.url}}})
        packer = dataclasses.replace(self.spec, name=f"{self.scope}packer",
                                     durable=self.spec.node % 2 == 0)
        workload.add(self, Packer(packer, self.site, self.done))

    def store(self, request):
        if not self.stage.released:
            return 503
        self.done.update(int(each["payload"]) for each in json.loads(request.body))
        return 200

    def turn(self):
        if not self.client:
            self.open.clear()
            self.connect()
        if self.sending and len(self.open) < OPEN_MAX and self.pace.due():
            number = len(self.sent) + 1
            packet_id = 1 + number % 65535  # Its session may still hold earlier ones.
            self.sent[number] = self.open[packet_id] = Sent(time.monotonic())
            topic, qos = WAYS[number % len(WAYS)]
            self.send([wire.publish(topic, str(number), qos=qos, packet_id=packet_id)])
        self.send(self.answers(self.pace.wait() if self.sending else SEND_SECONDS))

    def take(self, packet):
        if packet.kind != wire.PUBCOMP:
            self.open.pop(packet.packet_id).accepted = packet.code < 0x80
            self.refusals += packet.code == 0x97
        releases = packet.kind == wire.PUBREC and packet.code < 0x80
        return wire.acknowledge(wire.PUBREL, packet.packet_id) if releases else None

    def findings(self, patience):
        def problems():
            return overflow_problems(dict(self.sent), set(self.done))
        self.sending, left = False, None
        # Thousands of delayed messages may wait, and they pass the small queue slowly.
        while left != (left := len(problems())) and left:
            with contextlib.suppress(NotInTime):
                wait_until(lambda: not self.open and not problems(), "all has arrived", patience)
        found = problems()
        if not self.refusals and len(self.sent) > 20 * LIMIT:
            found.append("no queue has refused a message")
        self.sink.stop()
        return [f"overflow: {each}" for each in found[:20]]
