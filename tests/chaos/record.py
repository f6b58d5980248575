"""What a run adds to the history of its clients: its faults and its phases."""

import dataclasses

from lib.workload.history import NEVER, History


@dataclasses.dataclass
class Injection:
    name: str
    start: float
    hit: list  # the shards that its victims led
    minority: list  # the nodes that it leaves without a quorum
    details: dict
    end: float = NEVER


@dataclasses.dataclass
class Run:
    history: History
    rate: int = 0  # publishes a second that were asked for
    faults: list = dataclasses.field(default_factory=list)
    returns: list = dataclasses.field(default_factory=list)  # (node, seconds, promised seconds)
    stalls: list = dataclasses.field(default_factory=list)  # (time, seconds) of the clients
    overviews: list = dataclasses.field(default_factory=list)  # (time, status)
    safe_kills: list = dataclasses.field(default_factory=list)  # (time, node) after `restart-safe`
    pressure: float = 0.0
    began: float = NEVER
    recovered: float = NEVER
    stopped: float = NEVER  # the load
    drained: bool = False
    end: float = NEVER
