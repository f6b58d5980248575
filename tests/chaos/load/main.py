#!/usr/bin/python3
"""The load of a chaos run: main.py PLAN.json HISTORY

PLAN has seed, addresses by node number, the nodes that the fault will spare (`stable`) and that are
members all along (`lasting`), node and shard of the `stranded` session, the number of shards and
the publishes a second. Says "ready" when every client is up and subscribed, ends the load on
"drain" and says "done" when all that was owed has come or ever will.
"""

import gc
import json
import os
import selectors
import sys
import time

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path[:0] = [os.path.dirname(HERE), os.path.join(HERE, "..", "..", "system")]
# pylint: disable=wrong-import-position
from lib.shards import named_for
from load.actors import Probe, Publisher, Reader, Stranded, Subscriber
from load.history import History
from load.loop import Loop
from load.scenes import Contender, Doorkeeper, DoorProbe, Mortal, Napper, Sleeper

STILL_SECONDS = 2.0
DRAIN_SECONDS_MIN = 3.0
DRAIN_SECONDS_MAX = 60.0
TOPICS = 8
READS_AT_DRAIN = 2
PULSE_SECONDS = 0.02


class World:
    def __init__(self, plan, path):
        self.plan, self.loop, self.history = plan, Loop(plan["seed"]), History(path)
        self.addresses = {int(number): tuple(where)
                          for number, where in plan["addresses"].items()}
        self.draining, self.drained_at, self.last_seen = False, 0.0, 0.0
        self.publishers, self.subscribers, self.others, self.readers = [], [], [], []

    def count_seen(self, now):
        self.last_seen = now

    def build(self):
        rate, stable = self.plan["rate"], self.plan["stable"]
        topics = [f"c/{n}" for n in range(TOPICS)]
        homes = [[node] if node in self.plan["lasting"] else None for node in self.addresses]
        # Publishers: QoS, version, durable, share of the rate.
        kinds = ((1, 5, True, 0.15), (1, 4, True, 0.1), (1, 5, False, 0.15), (2, 5, True, 0.15),
                 (2, 4, True, 0.1), (2, 5, False, 0.15), (0, 5, False, 0.1), (0, 4, False, 0.1))
        for number, (qos, version, durable, share) in enumerate(kinds):
            chosen = [topics[(number + step) % TOPICS] for step in range(3)]
            self.publishers.append(Publisher(self, f"p{number}", chosen, qos, rate * share,
                                             version=version, durable=durable))
        self.publishers += [Publisher(self, f"retainer{n}", ["r/0", "r/1"], 1, 2, window=1,
                                      retain=True, durable=False) for n in range(2)]
        self.subscribers += [
            Subscriber(self, "exact", topics[:4]), Subscriber(self, "plus", ["c/+"], version=4),
            Subscriber(self, "once", topics[4:], qos=1),
            Subscriber(self, "memory", ["c/0", "c/5"], version=4, durable=False),
            Subscriber(self, "any", ["c/1/#", "c/2/#", "r/#"], durable=False),
            Subscriber(self, "wills", ["w/+"]), Subscriber(self, "fights", ["k/#"], version=4)]
        self.subscribers += [Subscriber(self, f"member{n}", ["$share/g/c/#"]) for n in range(3)]
        self.subscribers += [Subscriber(self, f"pool{n}", ["$share/m/c/4"], durable=False,
                                        nodes=home) for n, home in enumerate(homes)]
        self.build_probes(stable)
        doors = [DoorProbe(self, f"door{n}", n) for n in self.addresses]
        self.others += doors
        self.others += [Doorkeeper(self, "gate0", doors, durable=False),
                        Doorkeeper(self, "gate1", doors, durable=True)]
        self.others += [Mortal(self, "mortal0"), Mortal(self, "mortal1", version=4),
                        Mortal(self, "mortal2", delay=1), Mortal(self, "mortal3", delay=20,
                                                                 returns=True)]
        self.others += [Sleeper(self, "sleeper0"), Sleeper(self, "sleeper1")]
        self.subscribers.append(Napper(self, "napper", ["x/+"]))
        self.publishers.append(Publisher(self, "hasty", ["x/0"], 1, 4, durable=False,
                                         message_expiry=4))
        self.others += [Contender(self, "tk0"), Contender(self, "tk1", durable=True)]
        self.readers = [Reader(self, f"reader{n}", ["r/0", "r/1"], nodes=home)
                        for n, home in enumerate(homes)]

    def build_probes(self, stable):
        """For each shard a topic, and a durable session that the same shard holds: what its leader
        alone decides. Their connections are to nodes that the fault spares."""
        shards = self.plan["shards"]
        for shard in range(shards):
            topic = named_for(shard, shards, "g/{}")
            self.subscribers.append(Subscriber(
                self, named_for(shard, shards, "taker{}"), [topic], qos=1, nodes=stable))
            self.add_probe(f"gap{shard}", topic, stable)
        stranded = self.plan["stranded"]
        topic = named_for(stranded["shard"], shards, "s/{}")
        self.subscribers.append(Stranded(self, "castaway", topic, stranded["node"]))
        self.add_probe("stranded", topic, stable)
        # Only the durable group matches it, and the load keeps that busy enough to spread.
        self.add_probe("group", "c/group/probe", stable)

    def add_probe(self, name, topic, stable):
        """Where no node is spared, each has one: NAME@NODE."""
        homes = {f"{name}@{n}": [n] for n in stable} if self.plan["roaming"] else {name: stable}
        self.publishers += [Probe(self, each, [topic], 1, 0, durable=False, window=1, nodes=nodes)
                            for each, nodes in homes.items()]

    def start(self):
        self.loop.poll.register(sys.stdin, selectors.EVENT_READ, self.on_command)
        for each in self.subscribers:
            each.start()
        self.loop.after(0.05, self.when_subscribed)
        self.loop.after(0.5, self.flush)
        self.loop.run()

    def flush(self):
        self.history.flush()
        self.loop.after(0.5, self.flush)

    def pulse(self, due):
        """Notes when the clients themselves were late: that much of a gap is not the cluster's."""
        now = self.loop.now()
        if now - due > PULSE_SECONDS:
            self.history.note("load", "late", seconds=round(now - due, 3))
        self.loop.after(PULSE_SECONDS, lambda: self.pulse(now + PULSE_SECONDS))

    def when_subscribed(self):
        if not all(each.subscribed for each in self.subscribers):
            self.loop.after(0.05, self.when_subscribed)
            return
        for each in self.publishers + self.others:
            each.start()
        # A register has a value from the start.
        self.loop.after(0.5, lambda: [each.start() for each in self.readers])
        self.history.note("load", "begin", rate=self.plan["rate"])
        self.pulse(self.loop.now())
        print("ready", flush=True)

    def on_command(self, _events):
        line = sys.stdin.readline().strip()
        if line == "drain":
            self.draining, self.drained_at = True, self.loop.now()
            self.history.note("load", "drain", processor_seconds=round(time.process_time(), 1))
            self.loop.after(DRAIN_SECONDS_MIN, self.look)
        elif not line:
            self.loop.done = True

    def owed(self):
        """What keeps the run from its end."""
        out = [f"{each.name}: {len(each.pending)} open" for each in self.publishers if each.pending]
        out += [f"{each.name} is down" for each in self.subscribers if not each.up]
        out += [f"{each.base} has not read" for each in self.readers
                if each.read_at_drain < READS_AT_DRAIN]
        return out

    def look(self):
        now, owed = self.loop.now(), self.owed()
        late = now - self.drained_at > DRAIN_SECONDS_MAX
        if (owed or now - self.last_seen < STILL_SECONDS) and not late:
            self.loop.after(0.1, self.look)
            return
        self.history.note("load", "end", owed=owed)
        for each in self.subscribers:
            if each.up:
                self.history.note(each.name, "complete", connection=each.serial)
        self.history.flush()
        print("done", flush=True)
        self.loop.done = True


def main():
    with open(sys.argv[1], encoding="utf-8") as source:
        plan = json.load(source)
    world = World(plan, sys.argv[2])
    world.build()
    gc.disable()  # its pauses would count as gaps, and a run ends within minutes
    world.start()


if __name__ == "__main__":
    main()
