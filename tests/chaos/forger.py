"""Writes the history of a run that never took place, for the tests of the checker."""

import dataclasses

import check
from lib.workload.history import ANY_NODE, Delivery, History, Message, Outage, Request, Stay
from lib.workload.specs import shared, single
from record import Injection, Run


class Forger:
    """Each request and each answer takes `step` seconds. A message is named "SOURCE NUMBER"."""

    def __init__(self, step=1.0):
        self.now, self.step, self.history = 0.0, step, History()
        self.run, self.subscriptions = Run(self.history), {}

    def tick(self):
        self.now += self.step
        return self.now

    def message(self, name, topic, qos, **fields):
        source, number = name.split()
        return Message(source, int(number), topic, qos, self.tick(), **fields)

    def connect(self, client, node=1, durable=True, session=None, will=None, **fields):
        will = will and self.message(will, f"w/{client}", 2)
        stay = Stay(node, self.tick(), accepted=self.tick(), will=will,
                    **{"expiry": 3600 * durable, "resumed": durable, **fields})
        self.history.stays[client].append(self.history.open(session or client, stay))
        return stay

    def stay(self, client):
        return (self.history.stays[client] or [self.connect(client)])[-1]

    def lose(self, client):
        self.stay(client).ended = self.tick()

    def subscribe(self, client, topic_filter, durable=True):
        stay = self.stay(client)
        flow, level = topic_filter.removeprefix("$share/g/").split("/", 1)
        new = single(client, flow, [level], durable)
        if topic_filter.startswith("$share/"):
            members = self.subscriptions.get("g", dataclasses.replace(new, readers=())).readers
            new = shared("g", flow, members + new.readers, level)
        self.subscriptions[new.name] = new
        self.history.requests.append(
            Request("subscribe", [topic_filter], stay.node, self.tick(), self.tick()))
        stay.subscribed = self.now
        return stay

    def unsubscribe(self, client):
        self.stay(client).unsubscribing, self.stay(client).unsubscribed = self.tick(), self.tick()

    def send(self, client, name, topic="c/0", qos=2, **fields):
        return self.history.add(self.message(name, topic, qos, stay=self.stay(client), **fields))

    def publish(self, *arguments, **fields):
        message = self.send(*arguments, acknowledged=True, **fields)
        message.answered, message.node = self.tick(), message.stay.node

    def identify(self, name, topic):
        return self.history.identify(topic, name.replace(" ", ":").encode() + b" ")

    def seen(self, client, name, topic="c/0", qos=2):
        try:
            self.stay(client).deliveries.append(
                Delivery(self.identify(name, topic), self.tick(), qos, answered=True))
        except ValueError as error:  # as the thread of a reader ends
            self.history.faults.append(f"client: {error}")

    def read(self, name):
        self.history.requests.append(request := Request("read", ["r/0"], 1, self.tick()))
        if name:
            request.value, request.answered = self.identify(name, "r/0"), self.tick()
        else:
            request.abandoned = self.tick()

    def begin(self, name, minority=(), **details):
        self.run.faults.append(Injection(name, self.tick(), [0], minority, details))

    def heal(self, **details):
        """Ends the first fault."""
        fault = self.run.faults[0]
        fault.details.update(details)
        fault.end, self.run.recovered = self.tick(), self.tick()
        self.history.outages.append(Outage(ANY_NODE, fault.start, self.now))

    def judge(self, strict=False):
        self.history.subscriptions, self.run.end = list(self.subscriptions.values()), self.now
        return check.judge(self.run, strict)

    def problems(self, strict=False):
        self.run.drained = True
        self.tick()
        return self.judge(strict)[0]
