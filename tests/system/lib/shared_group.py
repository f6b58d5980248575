"""A shared group with its members and publishers, which accounts for every acknowledged message."""

import collections
import itertools
import json
import subprocess

from lib import mqtt_wire as wire
from lib.client import Closed
from lib.nodes import CTL
from lib.shards import named_for, shard_of
from lib.transport import Timeout
from lib.wait import let_pass, wait_until
from lib.workload import EXPIRY, Publisher, Subscriber

PATIENCE = 120.0  # for a whole backlog
TICK = 0.05  # how soon an idle member notices an order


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


class Roaming:
    """Connects a client to its own node of a group, and after each failure to the next one."""

    def __init__(self, group, first):
        self.group, self.turns = group, itertools.count(first)

    def stream(self, transport_name):
        nodes = self.group.nodes
        return nodes[next(self.turns) % len(nodes)].stream(transport_name)


class Feeder(Publisher):
    """Waits `pace` seconds before each message. `options` are those of wire.publish."""

    def __init__(self, place, name, topic, qos=1, window=100, limit=10 ** 9, pace=0, padding=0,
                 **options):
        super().__init__(place, name, topic, qos, window, limit=limit)
        self.pace, self.padding, self.options = pace, " " + "x" * padding, options

    def send(self, client, packet_id, sequence, dup):
        if self.pace:
            let_pass(self.pace)
        client.send(wire.publish(self.topic, f"{self.client_id} {sequence}{self.padding}",
                                 qos=self.qos, packet_id=packet_id, dup=dup, **self.options))


class Member(Subscriber):
    """Set `away`, `hung` (it reads and does not answer) and `job_seconds` at any time."""

    def __init__(self, place, name, group, durable, window=1024, options=2, props=None):
        super().__init__(place, name, [(group.filter, options)])
        self.group, self.durable, self.window, self.props = group, durable, window, props
        self.away = self.hung = self.connected = False
        self.job_seconds = 0
        self.jobs = collections.deque()  # unanswered PUBLISH packets
        self.packets = []  # as `received`

    def run(self):
        while not self.stopping and not self.failure:
            super().run()
            self.connected = False
            let_pass(TICK)

    def finished(self):
        return self.stopping or self.away

    def connect(self, client):
        self.jobs.clear()
        if not self.durable:
            self.subscribed.clear()
            self.unfinished.clear()
        props = {"receive_maximum": self.window, **(EXPIRY if self.durable else {})}
        answer = client.connect(self.client_id, clean=not self.durable, keep_alive=0, props=props)
        if answer.code:
            raise Closed
        if self.had_session and not answer.session_present:
            raise AssertionError(f"{self.client_id}: the session was lost")
        self.had_session, self.connected = self.durable, True

    def work(self, client):
        if not self.subscribed.is_set():
            client.send(wire.subscribe(1, self.filters, props=self.props))
        while not self.finished():
            if self.jobs and not self.hung:
                self.do_job(client, self.jobs.popleft())
                continue
            try:
                packet = client.read_packet(TICK)
            except Timeout:
                continue
            if packet.kind == wire.PUBLISH:
                self.jobs.append(packet)
            else:
                self.take(client, packet)

    def do_job(self, client, packet):
        if self.job_seconds:
            let_pass(self.job_seconds)
        if packet.qos != 2 or packet.packet_id not in self.unfinished:
            self.packets.append(packet)
            self.group.arrivals.append(message_of(packet))
        self.take(client, packet)

    def messages(self):
        return [message_of(packet) for packet in self.packets]


def message_of(packet):
    """(publisher, sequence number)"""
    name, number = packet.payload.split()[:2]
    return name.decode(), int(number)


class Group:
    """`nodes` is where its clients connect, and may be replaced."""

    def __init__(self, nodes, name, shards=8, ctl=CTL):
        self.nodes, self.name, self.shards, self.ctl = list(nodes), name, shards, ctl
        self.filter = f"$share/{name}/{name}/#"
        self.home = shard_of(self.filter.removeprefix("$share/"), shards)
        self.members, self.publishers = [], []
        self.arrivals = []  # of all members, in order

    def join(self, count, durable=True, at_home=False, **options):
        """Each durable member has a shard of its own, which is not the home unless `at_home`."""
        joined = []
        for number in range(len(self.members), len(self.members) + count):
            shard = self.home if at_home else self.home + 1 + number % (self.shards - 1)
            name = named_for(shard % self.shards, self.shards, f"{self.name}-member{number}-{{}}")
            joined.append(Member(Roaming(self, number), name, self, durable, **options))
        self.members += joined
        for member in joined:
            member.start()
        self.wait(lambda: all(each.subscribed.is_set() for each in joined), "SUBACK")
        return joined

    def leave(self, members):
        """They disconnect, and return when `away` is cleared."""
        for member in members:
            member.away = True
        self.wait(lambda: not any(each.connected for each in members), "the members have left")

    def feed(self, **options):
        """Starts a publisher with a topic of its own."""
        number = len(self.publishers)
        self.publishers.append(Feeder(Roaming(self, number), f"{self.name}-feeder{number}",
                                      f"{self.name}/{number}", **options))
        self.publishers[-1].start()
        return self.publishers[-1]

    def finish(self, *publishers):
        """Stops those without a limit, and waits for their last answers."""
        for each in publishers:
            each.stopping = each.limit == 10 ** 9
        self.wait(lambda: not any(each.is_alive() for each in publishers), "all is answered")

    def publish(self, count, publishers=3, **options):
        """So many messages by each publisher."""
        started = [self.feed(limit=count, **options) for _ in range(publishers)]
        self.finish(*started)
        return started

    def queue(self):
        return group_status(self.ctl, self.nodes[0], self.filter)

    def held_by(self, member):
        return ask(self.ctl, self.nodes[0], "client", "show", member.client_id)["client"]["queued"]

    def in_parts(self):
        return queued_in_parts(self.ctl, self.nodes[0], self.filter)

    def await_parts(self):
        """Until the group is spread, with a part for each durable member outside the home."""
        shards = {shard_of(each.client_id, self.shards) for each in self.members if each.durable}
        parts = max(1, len(shards - {self.home}))
        self.wait(lambda: self.queue()["parts"] >= parts,
                  lambda: f"{parts} parts: {self.queue()}")

    def missing(self):
        return {(each.client_id, number) for each in self.publishers
                for number in list(each.acknowledged)}.difference(self.arrivals)

    def refused(self):
        return sum(each.refused for each in self.publishers)

    def await_delivery(self, but=0):
        """Until all acknowledged messages have arrived, but for so many, and no QoS 2 one twice."""
        def told():
            missing = sorted(self.missing())
            return f"{len(missing)} are missing: {missing[:10]}; {self.queue()}"
        owed = sum(len(each.acknowledged) for each in self.publishers) - but
        self.wait(lambda: len(self.arrivals) >= owed and len(self.missing()) <= but, told)
        if not but:
            self.wait(lambda: self.queue()["queued"] == 0, told)
        once = {each.client_id for each in self.publishers if each.qos == 2}
        counts = collections.Counter(each for each in list(self.arrivals) if each[0] in once)
        if twice := [message for message, count in counts.items() if count > 1]:
            raise AssertionError(f"{len(twice)} QoS 2 messages came twice: {twice[:10]}")

    def wait(self, condition, what):
        def reached():
            for worker in self.members + self.publishers:
                if worker.failure:
                    raise AssertionError(f"{worker.client_id}: {worker.failure!r}")
            return condition()
        return wait_until(reached, what, PATIENCE)

    def stop(self):
        for worker in self.members + self.publishers:
            worker.finished = lambda: True
            worker.stop()
        for worker in self.members + self.publishers:
            worker.join(PATIENCE)


def spread(*groups):
    """Feeds them slowly until they are spread. Requires a `shared.spread_rate` of 1."""
    feeders = [group.feed(window=1, pace=0.02) for group in groups]
    for group, feeder in zip(groups, feeders):
        group.await_parts()
        group.finish(feeder)
