"""The workload of a chaos run: a steady mix of all kinds of clients, and probes for the gaps."""

import select
import threading
import time

from figures import GROUP, PROBE, STRANDED
from lib.shards import named_for
from lib.transport import Stream, Timeout, open_tcp
from lib.wait import let_pass
from lib.workload.churn import Napper, add_churn
from lib.workload.connectors import HistoryReader, RuleReader
from lib.workload.driver import Workload
from lib.workload.presence import PresenceCheck
from lib.workload.site import Site
from lib.workload.specs import Reader, Source, Subscription, shared, single

# QoS, version, durable, share of the rate, and the first of three topics.
PUBLISHERS = ((1, 5, True, 0.15, 0), (1, 4, True, 0.1, 5), (1, 5, False, 0.15, 2),
              (2, 5, True, 0.15, 3), (2, 4, True, 0.1, 1), (2, 5, False, 0.15, 4),
              (0, 5, False, 0.1, 5), (0, 4, False, 0.1, 0))
PULSE_SECONDS = 0.02


class LeanStream(Stream):
    """With half the system calls. After each, a thread queues for Python's global lock."""

    def __init__(self, sock):
        super().__init__(sock)
        sock.setblocking(False)
        self.readable = select.poll()
        self.readable.register(sock, select.POLLIN)

    def send(self, data):
        self.sock.sendall(data)  # a full buffer ends the connection, and no window here fills it

    def recv(self, deadline):
        if not self.readable.poll(max(0, deadline - time.monotonic()) * 1000):
            raise Timeout
        try:
            return self.sock.recv(65536)
        except ConnectionError:
            return b""


class Door:
    """Where clients reach a node, which may not exist yet."""

    def __init__(self, scene, number):
        self.number, self.address = number, scene.door(number)
        self.home, self.ctl = scene.members[0].home, scene.members[0].ctl

    def stream(self):
        return LeanStream(open_tcp(*self.address, FaultySite.connect_seconds).sock)


class FaultySite(Site):
    connect_seconds = silence_seconds = 3
    keep_alive, back_off, may_refuse_subscriptions = 4, (0.02, 1.0), True


class Load(Workload):
    def __init__(self, scene):
        self.scene, self.numbers = scene, range(1, scene.net.count + 1)
        super().__init__(FaultySite([Door(scene, each) for each in self.numbers]))
        self.presence = PresenceCheck(self.site)

    def anywhere(self):
        return {"node": self.scene.rng.choice(self.numbers)}

    def among(self, nodes):
        homes = tuple(self.scene.numbers(nodes))
        return {"node": self.scene.rng.choice(homes), "homes": homes}

    def start(self, run):
        scene = self.scene
        lasting = scene.numbers(scene.rest if scene.fault.joining else scene.members)
        self.presence.monitor.begin()
        sources = [*self.mix(run.rate, lasting), *self.connectors(), *self.probes()]
        add_churn(self, lasting)
        self.await_all(self.publish(*sources), lambda each: each.made, "connect")
        run.began = time.monotonic()
        threading.Thread(target=self.note_stalls, args=(run.stalls,), daemon=True).start()

    def mix(self, rate, lasting):
        """Like the next two, it subscribes and returns the sources."""
        anywhere = self.anywhere
        self.subscribe(
            single("exact", "c", range(4), **anywhere()),
            single("plus", "c", "+", version=4, **anywhere()),
            single("once", "c", range(4, 8), qos=1, **anywhere()),
            single("memory", "c", (0, 5), durable=False, version=4, **anywhere()),
            single("any", "c", ("1/#", "2/#"), durable=False, **anywhere()),
            single("values", "registers", durable=False, **anywhere()),
            shared("g", "c", [Reader(f"member{n}", True, **anywhere()) for n in range(3)]),
            shared("m", "c", [Reader(f"pool{n}", node=n, homes=(n,) * (n in lasting))
                              for n in self.numbers], "4"))
        self.subscribe(single("napper", "x", "+", **anywhere()), kind=Napper)
        return [Source("hasty", "x", False, window=64, rate=4, expiry=4, expiring=1, **anywhere()),
                *(Source(f"p{n}", "c", durable, qos, version, window=64, topics=3,
                         first_topic=first, rate=rate * share, **anywhere())
                  for n, (qos, version, durable, share, first) in enumerate(PUBLISHERS))]

    def connectors(self):
        def subscribe(name, kind, qos):
            reader = Reader(name, True, qos=qos, **self.anywhere())
            self.subscribe(Subscription(name, "f1", name, (reader,)), kind=kind)
        subscribe("rule", RuleReader, 2)
        if "disk-" not in self.scene.fault.name:  # a history gives way to a full disk
            subscribe("history", HistoryReader, 1)
        return [Source(f"f1p{qos}", "f1", qos=qos, window=20, topics=4, **self.anywhere())
                for qos in (1, 2)]

    def probes(self):
        """For each shard a topic, and a durable session that the same shard holds: what its leader
        alone decides. They connect to nodes that the fault spares."""
        scene, count = self.scene, len(self.scene.shards)
        stable = scene.rest or scene.members

        def level(flow, shard):
            return int(named_for(shard, count, flow + "/{}").partition("/")[2])
        spared = level("s", min(set(scene.shards) - set(scene.hit()), default=0))
        self.subscribe(
            single("castaway", "s", [spared], durable=False, qos=1,
                   **self.among(stable) | {"node": scene.victims[0].number}),
            *(single(named_for(each, count, "taker{}"), "g", [level("g", each)], qos=1,
                     **self.among(stable)) for each in scene.shards))
        # Only the durable group matches c/group/0.
        topics = [(STRANDED, "s", spared), (GROUP, "c/group", 0),
                  *((f"{PROBE}{each}", "g", level("g", each)) for each in scene.shards)]
        # Where no node is spared, each has its own probes.
        places = [[each] for each in stable] if scene.fault.roaming else [stable]
        return [Source(f"{name}@{n}", flow, durable=False, first_topic=first,
                       rate=1 / PULSE_SECONDS, **self.among(nodes))
                for name, flow, first in topics for n, nodes in enumerate(places)]

    def note_stalls(self, stalls):
        """When the clients themselves are late, that much of a gap is not the cluster's."""
        while not self.stage.ending:
            due = time.monotonic() + PULSE_SECONDS
            let_pass(PULSE_SECONDS)
            if (late := time.monotonic() - due) > PULSE_SECONDS:
                stalls.append((due, round(late, 3)))
