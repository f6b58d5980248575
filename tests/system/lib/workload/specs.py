"""What the clients of a workload are to do."""

import dataclasses
import math

DEFAULT_WINDOW = 1024  # mqtt.max_inflight, which is all that bounds an MQTT 3 client
FLEET, FIRMWARE_BYTES = 400, 3_000_000  # their product exceeds the memory of a default pod
UNPACED = math.inf  # the rate of a publisher that keeps its window full


def scope_of(name):
    """`TENANT~` or nothing. It begins the names of a tenant's flows, topics and clients in a plan
    and in the history. The broker never sees it, so it meets the same names in each tenant."""
    return name[:name.find("~") + 1]


@dataclasses.dataclass(frozen=True)
class Reader:
    name: str
    durable: bool = False
    habit: str = "fast"
    qos: int = 2
    version: int = 5
    window: int = DEFAULT_WINDOW
    node: int = 1  # where it connects first
    job_seconds: float = 0  # for a message, while it is slow
    homes: tuple[int, ...] = ()  # where it connects later; empty for any node
    denied: tuple[str, ...] = ()  # topics that this member of a group may not read


@dataclasses.dataclass(frozen=True)
class Subscription:
    """Only a shared one has several readers."""

    name: str
    flow: str
    kind: str
    readers: tuple[Reader, ...]
    sql: bool = False  # of a rule
    levels: tuple[str, ...] = ("#",)  # of each filter, after FLOW/

    @property
    def filters(self):
        return [f"{self.flow}/{each}" for each in self.levels]

    @property
    def shared(self):
        return self.kind.startswith("shared")

    @property
    def restricted(self):
        return any(each.denied for each in self.readers)

    @property
    def direct(self):
        """Whether each delivery is a PUBLISH for a plain MQTT subscription."""
        return self.shared or self.kind in ("clean", "durable", "copies", "back-end")


@dataclasses.dataclass(frozen=True)
class Source:
    """A publisher on the topics FLOW/N."""

    name: str
    flow: str
    durable: bool = True
    qos: int = 1
    version: int = 5
    window: int = 1
    node: int = 1
    homes: tuple[int, ...] = ()
    topics: int = 1
    first_topic: int = 0
    rate: float = 5  # messages a second, besides bursts and surges
    burst: int = 0  # messages before the first event
    surge: int = 0  # messages that race with each event
    retained: int = 0  # every so many messages of a topic; 0 for none
    expiry: int = 0  # seconds; 0 for none
    expiring: int = 5  # every so many messages have the expiry
    large: int = 0  # bytes of a few messages; 0 for none
    size: int = 0  # bytes of the other messages
    props: dict | None = None
    will: bool = False
    spreads: bool = False  # before its burst, it publishes until the flow's group is spread
    packet_ids: int = 65535  # after so many it uses them again; at least its window


def single(name, flow, levels=("#",), durable=True, **reader):
    """A subscription with one reader of the same name."""
    return Subscription(name, flow, "durable" if durable else "clean",
                        (Reader(name, durable, **reader),), levels=tuple(map(str, levels)))


def shared(name, flow, readers, level="#"):
    kinds = {"durable" if each.durable else "clean" for each in readers}
    return Subscription(name, flow, f"shared-{kinds.pop() if len(kinds) == 1 else 'mixed'}",
                        tuple(readers), levels=(level,))
