"""What clients and the operator saw. Times are those of time.monotonic()."""

import base64
import collections
import dataclasses
import functools
import math
import random
import time

from lib.workload.specs import scope_of

NEVER = math.inf
ANY_NODE = 0


@functools.cache
def noise():
    """Storage cannot compress it much, and it is text, which a connector passes on as it is."""
    return base64.b64encode(random.Random(1).randbytes(4_000_000))


@dataclasses.dataclass(eq=False, slots=True)
class Message:
    """A will is sent with its CONNECT, and is never acknowledged."""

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
    stay: "Stay | None" = dataclasses.field(default=None, repr=False)  # that sent it first
    sent_again: bool = False  # by its publisher
    answered: float = NEVER  # when its PUBACK or PUBREC was read,
    code: int = 0  # with this reason,
    node: int = 0  # from this node

    def __str__(self):
        return f"{self.source}:{self.number}"

    def is_will(self):
        return self.stay is not None and self.stay.will is self

    def payload(self):
        if not self.padding:
            return f"{self} ".encode()
        start = self.number * 104_729 % (len(noise()) - self.padding)
        return f"{self} ".encode() + noise()[start:start + self.padding]


@dataclasses.dataclass(slots=True)
class Delivery:
    message: Message
    at: float
    qos: int
    replayed: bool = False  # it had the retain flag
    answered: bool = False


@dataclasses.dataclass(eq=False)
class Stay:
    """A connection, from its CONNECT. A connector or a sleeper has one for the whole run."""

    node: int
    opened: float
    subscribed: float = NEVER
    ended: float = NEVER
    cut: str = ""  # how the broker ended it; empty if the reader did
    deliveries: list = dataclasses.field(default_factory=list, repr=False)
    client_id: str = ""
    accepted: float = NEVER
    refused: bool = False
    resumed: bool = False  # Session Present
    expiry: int = 0  # of a session that the client means to resume
    will: Message | None = None
    will_delay: int = 0
    left: float = NEVER  # when it sent DISCONNECT
    unsubscribing: float = NEVER
    unsubscribed: float = NEVER


@dataclasses.dataclass
class Request:
    kind: str  # subscribe, unsubscribe, or read of a retained message
    filters: list
    node: int
    sent: float
    answered: float = NEVER  # with success
    abandoned: float = NEVER
    value: Message | None = None  # of a read


@dataclasses.dataclass
class Outage:
    """A time in which a node may drop its clients."""

    node: int
    began: float
    ended: float = NEVER


class History:
    """Several threads add to it, so copy a dict before iterating over it."""

    def __init__(self):
        self.overloaded = False  # the load builds backlogs and reaches limits on purpose
        self.upgraded = False  # the cluster began at an earlier feature level
        self.strict_order = True  # also for messages that a subscription is not owed
        self.closed = False  # the run is over, so the end of a session cancels no debt
        self.subscriptions, self.requests = [], []
        self.messages = {}  # by name
        self.topics = collections.defaultdict(list)  # the messages of each
        self.connections = collections.defaultdict(list)  # all stays, by client ID
        self.stays = collections.defaultdict(list)  # by the reader's name
        self.devices_subscribed = self.partial_deliveries = 0  # of a fleet's single devices
        self.outages = []
        # A value can come both live and retained to a reader that subscribes in a failover.
        self.subscribes_in_failovers = False
        # When a backup began, and a moment between the old nodes' end and the restored one's start.
        self.backed_up = self.restored = -NEVER
        self.collisions = []  # messages whose packet identifier a reader held from before it
        self.dropped = collections.Counter()  # quorate_publish_dropped_total by reason
        # The last time that a node took its counters with it. NEVER if nobody reads them.
        self.counters_died = NEVER
        self.released = NEVER  # from then on every reader is connected and fast
        self.refusals = []  # (time, text) for each client that had to be served and was not
        self.faults = []  # what a client can judge by itself
        self.steps = []  # (time, text), for the report

    def add(self, message):
        if self.messages.setdefault(str(message), message) is not message:
            raise ValueError(f"two messages are named {message}")
        self.topics[message.topic].append(message)
        return message

    def open(self, client_id, stay):
        stay.client_id = client_id
        self.connections[client_id].append(stay)
        if stay.will:
            stay.will.stay, stay.will.ordered = stay, False
            self.add(stay.will)
        return stay

    def ask(self, kind, filters, stay):
        self.requests.append(request := Request(kind, filters, stay.node, time.monotonic()))
        return request

    def disturbed(self, start, end):
        return any(each.began <= end and start <= each.ended for each in self.outages)

    def undone(self, message):
        """Whether the broker accepted it in the time that a restore took back."""
        accepted = message.stay.accepted if message.is_will() else message.answered
        return self.backed_up < accepted < self.restored

    def arrived(self):
        return {each.message for stays in list(self.stays.values())
                for stay in stays for each in stay.deliveries}

    def identify(self, topic, payload):
        message = self.messages.get(payload[:64].partition(b" ")[0].decode(errors="replace"))
        if message and scope_of(message.topic) != scope_of(topic):
            raise ValueError(f"{message} on {message.topic} crossed to {topic}")
        if message is None or (message.topic, message.payload()) != (topic, payload):
            raise ValueError(f"nobody published {payload[:64]!r} of {len(payload)} B on {topic}")
        return message

    def deliveries(self):
        return self.partial_deliveries + sum(
            len(stay.deliveries) for stays in list(self.stays.values()) for stay in stays)
