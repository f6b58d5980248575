"""What clients and the operator saw. Times are those of time.monotonic()."""

import base64
import collections
import dataclasses
import math
import random

NEVER = math.inf
# Storage cannot compress it much, and it is text, which a connector passes on as it is.
NOISE = base64.b64encode(random.Random(1).randbytes(4_000_000))


@dataclasses.dataclass(eq=False, slots=True)
class Message:
    """A will is sent with its CONNECT, and acknowledged when the accepted connection ends."""

    source: str
    number: int
    topic: str
    qos: int
    sent: float
    acknowledged: bool = False
    ordered: bool = True  # false for a will, and if a first copy may have been dropped
    retain: bool = False
    expiry: int = 0
    padding: int = 0

    def __str__(self):
        return f"{self.source}:{self.number}"

    def payload(self):
        start = self.number * 104_729 % (len(NOISE) - self.padding)
        return f"{self} ".encode() + NOISE[start:start + self.padding]


@dataclasses.dataclass(slots=True)
class Delivery:
    message: Message
    at: float
    qos: int
    replayed: bool = False  # it had the retain flag
    answered: bool = False


@dataclasses.dataclass(eq=False)
class Stay:
    """A connection of a reader. A connector or a sleeper has one for the whole run."""

    node: int
    opened: float
    subscribed: float = NEVER
    ended: float = NEVER
    cut: str = ""  # how the broker ended it; empty if the reader did
    deliveries: list = dataclasses.field(default_factory=list)


@dataclasses.dataclass
class Outage:
    """A time in which a node may drop its clients."""

    node: int
    began: float
    ended: float = NEVER


class History:
    """Several threads add to it, so copy a dict before iterating over it."""

    def __init__(self):
        self.messages = {}  # by name
        self.stays = collections.defaultdict(list)  # by the reader's name
        self.devices_subscribed = self.partial_deliveries = 0  # of a fleet's single devices
        self.outages = []
        self.dropped = collections.Counter()  # quorate_publish_dropped_total by reason
        self.counters_died = -NEVER  # the last time that a node took its counters with it
        self.released = NEVER  # from then on every reader is connected and fast
        self.refusals = []  # (time, text) for each client that had to be served and was not
        self.accepted = []  # a client ID for each successful CONNACK
        self.faults = []  # what a client can judge by itself
        self.steps = []  # (time, text), for the report

    def add(self, message):
        self.messages[str(message)] = message
        return message

    def identify(self, topic, payload):
        message = self.messages.get(payload[:64].partition(b" ")[0].decode(errors="replace"))
        if message is None or (message.topic, message.payload()) != (topic, payload):
            raise ValueError(f"nobody published {payload[:64]!r} of {len(payload)} B on {topic}")
        return message

    def deliveries(self):
        return self.partial_deliveries + sum(
            len(stay.deliveries) for stays in list(self.stays.values()) for stay in stays)
