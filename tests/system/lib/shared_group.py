"""A shared group with its members and publishers, which accounts for every acknowledged message."""

import json
import subprocess
import time

from lib.nodes import CTL
from lib.shards import named_for, shard_of
from lib.wait import wait_until
from lib.workload.checker import duplicate, some
from lib.workload.driver import Workload
from lib.workload.history import NEVER, Delivery, Message, Stay
from lib.workload.ledger import Ledger
from lib.workload.readers import MqttReader
from lib.workload.site import Site
from lib.workload.specs import UNPACED, Reader, Source, shared

PATIENCE = 120.0  # for a whole backlog


def ask(ctl, node, *arguments):
    """Asks again while the answer is incomplete, which a slow node or a new leader causes."""
    def attempt():
        done = subprocess.run([ctl, "--server", f"127.0.0.1:{node.admin_port}", "-o", "json",
                               *arguments], capture_output=True, text=True, timeout=60, check=False)
        errors.append(done.stderr)
        return done.returncode == 0 and json.loads(done.stdout)
    errors = []
    return wait_until(attempt, lambda: f"quoratectl {arguments}: {errors[-1]}", PATIENCE)


def listed_groups(ctl, node, *arguments):
    return ask(ctl, node, *arguments)["groups"]


def group_status(ctl, node, share_filter):
    """`members`, `queued` and `parts` of a group; all 0 if it is not found."""
    name = share_filter.removeprefix("$share/")
    topic = name.partition("/")[2].replace("#", "0")
    groups = listed_groups(ctl, node, "topic", "explain", topic)
    return next((each for each in groups if each["name"] == name),
                {"members": 0, "queued": 0, "parts": 0})


def queued_in_parts(ctl, node, share_filter):
    """The messages in each part; empty if the group has no backlog."""
    return [part["queued"] for each in listed_groups(ctl, node, "queue", "list", "--shared")
            if each["group"] == share_filter for part in each["part_queues"]]


class Member(MqttReader):
    """Set `away`, `hung` (it reads and does not answer) and `job_seconds` at any time."""

    def __init__(self, group, name, durable, node, window=1024, options=2, props=None):
        super().__init__(Reader(name, durable, qos=options & 3, window=window, node=node),
                         group.subscription, group)
        self.options, self.props = options, props
        self.away = self.hung = False
        self.job_seconds = 0
        self.done = []  # (message, packet) of each job

    def habit(self):
        self.pace.seconds = self.job_seconds
        return "away" if self.away else "hung" if self.hung else "slow"

    def record(self, packet, delivery):
        if not packet.qos:
            self.complete(packet, delivery)

    def complete(self, packet, delivery):
        if not delivery.answered:
            self.done.append((delivery.message, packet))
            self.site.arrivals.append(
                Delivery(delivery.message, delivery.at, delivery.qos, answered=True))
        super().complete(packet, delivery)


class Group(Site):
    """To the ledger it is one durable reader, so no member's end excuses a loss."""

    def __init__(self, nodes, name, shards=8, ctl=CTL):
        super().__init__(list(nodes))
        self.name, self.shards, self.program = name, shards, ctl
        self.filter = f"$share/{name}/{name}/#"
        self.home = shard_of(self.filter.removeprefix("$share/"), shards)
        self.members, self.arrivals = [], []  # the deliveries of all members, in order
        self.subscription = shared(name, name, [Reader(name, durable=True)])
        self.history.stays[name].append(Stay(0, -NEVER, -NEVER, deliveries=self.arrivals))
        self.load = load = Workload(self, PATIENCE)
        self.publishers, self.refused = load.publishers, load.refused
        self.wait, self.stop = load.wait, load.stop

    def join(self, count, durable=True, at_home=False, **options):
        """Each durable member has a shard of its own, which is not the home unless `at_home`."""
        joined = []
        for number in range(len(self.members), len(self.members) + count):
            shard = self.home if at_home else self.home + 1 + number % (self.shards - 1)
            name = named_for(shard % self.shards, self.shards, f"{self.name}-member{number}-{{}}")
            joined.append(Member(self, name, durable, number + 1, **options))
        self.members += self.load.add(*joined)
        self.load.await_all(joined, Member.settled, "subscribe")
        return joined

    def leave(self, members):
        """They disconnect, and return when `away` is cleared."""
        for member in members:
            member.away = True
        self.load.await_all(members, Member.settled, "leave")

    def feed(self, limit=0, window=100, rate=UNPACED, **options):
        """Starts a publisher with a topic of its own. `options` are those of Source."""
        number = len(self.publishers)
        [feeder] = self.load.publish(
            Source(f"{self.name}-feeder{number}", self.name, window=window, node=number + 1,
                   first_topic=number, rate=rate, **options), trickling=not limit)
        feeder.goal = limit
        return feeder

    def finish(self, *publishers):
        """Stops those without a limit, and waits for their last answers."""
        for each in publishers:
            each.trickling = False
        self.load.await_all(publishers, lambda each: each.settled(), "have all answers")
        for each in publishers:
            each.stop()

    def forget(self, publishers):
        """Their messages are no longer owed."""
        for each in publishers:
            while each.acknowledged:
                each.acknowledged.pop().acknowledged = False

    def payload(self, source, number, qos):
        """For a message that the test itself publishes on NAME/0."""
        return self.history.add(
            Message(source, number, f"{self.name}/0", qos, time.monotonic())).payload()

    def publish(self, count, publishers=3, **options):
        """So many messages by each publisher."""
        started = [self.feed(limit=count, **options) for _ in range(publishers)]
        self.finish(*started)
        return started

    def queue(self):
        return group_status(self.program, self.nodes[0], self.filter)

    def held_by(self, member):
        shown = ask(self.program, self.nodes[0], "client", "show", member.client_id)
        return shown["client"]["queued"]

    def in_parts(self):
        return queued_in_parts(self.program, self.nodes[0], self.filter)

    def await_parts(self):
        """Until the group is spread, with a part for each durable member outside the home."""
        shards = {shard_of(each.client_id, self.shards) for each in self.members
                  if each.spec.durable}
        parts = max(1, len(shards - {self.home}))
        self.wait(lambda: self.queue()["parts"] >= parts,
                  lambda: f"{parts} parts: {self.queue()}")

    def arrived(self):
        return [each.message for each in self.arrivals]

    def ledger(self):
        return Ledger(self.subscription, self.history, time.monotonic())

    def missing(self):
        return self.ledger().missing()

    def await_delivery(self, but=0):
        """Until all acknowledged messages have arrived, but for so many, and no QoS 2 one twice."""
        def told():
            missing = self.missing()
            return f"{len(missing)} are missing: {some(missing)}; {self.queue()}"
        owed = self.load.acknowledged() - but
        self.wait(lambda: len(self.arrivals) >= owed and len(self.missing()) <= but, told)
        if not but:
            self.wait(lambda: self.queue()["queued"] == 0, told)
        for finding in duplicate(self.ledger()):
            raise AssertionError(finding)


def spread(*groups):
    """Feeds them slowly until they are spread. Requires a `shared.spread_rate` of 1."""
    feeders = [group.feed(window=1, rate=50) for group in groups]
    for group, feeder in zip(groups, feeders):
        group.await_parts()
        group.finish(feeder)
