"""The scenarios, and the facts about a run that are compared."""

import contextlib
import dataclasses
import itertools
import socket
from collections.abc import Callable

from clients import LIBRARIES, Driver, Peer, Stalled
from lib.faultlink import Connection
from lib.relay import LoopbackRelay

SMALL, CONFIGURATION, LARGE = 8, 400, 4000  # bytes of payload
SLOW_LINK = {"delay": 0.05, "rate": 100_000}
MOSQUITTO_IN_FLIGHT = 20
REPEATS = f"QoS 1 repeats beyond {MOSQUITTO_IN_FLIGHT}"
RUNS = itertools.count()


class Run:
    """One scenario with one client on one site. Its topics begin with its own name."""

    def __init__(self, cell, site, command, patience):
        self.cell, self.site, self.command, self.patience = cell, site, command, patience
        self.library, self.name = LIBRARIES[cell.client], f"run{next(RUNS)}"
        self.may_repeat, self.ignored = set(), set()  # topics

    def topic(self, name):
        return f"{self.name}/{name}"

    def facts(self):
        """Plays the scenario. The fact `stall` is absent if it came to its end."""
        scenario, facts = SCENARIOS[self.cell.scenario], {}
        with contextlib.ExitStack() as stack:
            # A message reaches the disk only on its way to a durable subscriber.
            durable = self.cell.session == "durable" or scenario.slow_disk
            if durable:
                stack.callback(self.delete_sessions)
            self.peer = Peer(stack.enter_context(self.site.far.client(4)), f"{self.name}-peer",
                             durable, self.patience)
            port = self.site.ports[self.cell.transport]
            if scenario.relayed:
                self.relay = LoopbackRelay(port)
                stack.callback(self.relay.stop)
                port = self.relay.servers[0].getsockname()[1]
            client = self.client = Driver(
                [*self.command, f"{self.cell.transport}://127.0.0.1:{port}", str(self.cell.version),
                 self.name, self.cell.session, self.site.authority], self.patience)
            stack.callback(client.stop)
            try:
                scenario.play(self, client, self.peer)
            except Stalled as stall:
                facts["stall"] = " | ".join([str(stall).replace(self.topic(""), ""), *client.noise])
            with client.changed:
                facts |= {"session present": list(client.connections), "disconnects": client.losses,
                          "granted": [runs(each) for each in client.grants],
                          "confirmed": client.confirmed, "errors": sorted(set(client.errors))}
                return facts | self.received(client) | self.received(self.peer)

    def received(self, end):
        facts = {}
        for topic, messages in end.messages.items():
            if topic in self.may_repeat:
                first = list(dict.fromkeys(messages))
                facts[REPEATS] = max(0, len(messages) - len(first) - MOSQUITTO_IN_FLIGHT)
                messages = first
            if topic not in self.ignored:
                facts["topic " + topic.removeprefix(self.topic(""))] = in_words(messages)
        return facts

    def delete_sessions(self):
        for client_id in self.name, f"{self.name}-peer":
            with self.site.far.client(4) as client:
                client.connect(client_id)

    def lose(self, side):
        """The relay stops reading from the client (near) or from the broker (far)."""
        self.relay.for_each(lambda each: self.relay.poll.unregister(getattr(each, side)))

    def reconnect(self):
        """Both sides see the stream end. A reset could hit a write, which kills Paho's thread."""
        def end(connection):
            connection.mute()
            for side in connection.near, connection.far:
                side.shutdown(socket.SHUT_WR)
        if self.cell.client == "tools":
            # mosquitto_sub gives up if a TLS stream ends without its closing alert. A reset that
            # hits one of its writes looks the same to its next read.
            self.relay.for_each(Connection.mute)
            self.client.await_idle_tool()
            self.relay.for_each(Connection.reset)
        else:
            self.relay.for_each(end)
        self.client.await_connections(2)


def runs(values):
    return [f"{len(list(same))} of {value}" for value, same in itertools.groupby(values)]


def in_words(messages):
    """In their order, with consecutive numbers as ranges."""
    ranges = [[each for _, each in group] for _, group in itertools.groupby(
        enumerate(messages), lambda pair: (pair[1][0] - pair[0], pair[1][1:]))]
    return ", ".join(f"{number}-{last[0]} (QoS {qos}, {size} B{', retained' if retain else ''})"
                     for (number, qos, retain, size), last in ((r[0], r[-1]) for r in ranges))


def burst_up(run, client, peer, counts=(300, 300, 20), size=SMALL):
    """The client publishes at each QoS without a pause."""
    peer.client.subscribe(run.topic("#"), qos=2)
    client.connect()
    for qos in 1, 2, 0:  # The next mosquitto_pub could overtake unconfirmed messages.
        client.publish(qos, run.topic(qos), counts[qos], size)
    for qos, count in enumerate(counts):
        peer.await_messages(run.topic(qos), count)
    client.await_confirmed(sum(counts))


def burst_down(run, client, peer, counts=(300, 300, 60), size=SMALL):
    """A home automation starts: it gets retained configurations, bursts, and then a scene."""
    configurations = [f"configurations/{number}" for number in range(200)]
    run.site.retain_once(peer, configurations, CONFIGURATION)
    client.connect()
    client.subscribe(2, "configurations/#", run.topic("#"))
    client.wait("retained messages", lambda: len(client.messages), len(configurations))
    for qos, count in enumerate(counts):
        peer.publish(qos, run.topic(qos), count, size)
        client.await_messages(run.topic(qos), count)
    peer.publish(0, run.topic("scene"), 10, SMALL)
    client.await_messages(run.topic("scene"), 10)


def backlog(run, client, peer):
    """A gateway connects with buffered readings."""
    # A small window costs a sync each time it is full, with any broker that syncs.
    count = 200 if run.library.windowed and SCENARIOS[run.cell.scenario].slow_disk else 5000
    peer.client.subscribe(run.topic("#"), qos=1)
    early, late = run.library.buffered, count - run.library.buffered
    if early:
        client.publish(1, run.topic("early"), early, SMALL)
    client.connect()
    client.publish(1, run.topic("late"), late, SMALL)
    peer.await_messages(run.topic("early"), early)
    peer.await_messages(run.topic("late"), late)
    client.await_confirmed(count)


def filters(run, client, peer):
    """A controller subscribes to each of its retained states, and then a live message comes."""
    states = [f"states/{number}" for number in range(1000)]
    run.site.retain_once(peer, states, SMALL)
    client.connect()
    client.subscribe(0, *states, run.topic("live"))
    peer.publish(1, run.topic("live"), 1, SMALL)
    client.wait("topics", lambda: len(client.messages), len(states) + 1)


def reconnect_up(run, client, peer):
    """The connection breaks when the broker has messages whose acknowledgements were lost."""
    once, again, after = map(run.topic, ("once", "again", "after"))
    resends = run.cell.session in run.library.resends
    resumed = resends and run.cell.session == "durable"
    run.may_repeat.add(again)
    if not resumed:
        run.ignored.add(once)  # A broker may pass a message on before or after its PUBREL.
    peer.client.subscribe(run.topic("#"), qos=2)
    client.connect()
    run.lose("far")
    client.publish(2, once, 5, SMALL)
    client.publish(1, again, 10, SMALL)
    peer.await_messages(again, 10)
    run.reconnect()
    client.await_confirmed(15 if resends else 0)
    if resumed:
        peer.await_messages(once, 5)
    client.publish(1, after, 10, SMALL)
    peer.await_messages(after, 10)
    client.await_confirmed(25 if resends else 10)


def reconnect_down(run, client, peer):
    """The connection breaks when the client has messages whose acknowledgements were lost."""
    once, again, after = map(run.topic, ("once", "again", "after"))
    durable = run.cell.session == "durable"
    count = 100 if durable else 10  # A clean session loses what exceeds the broker's window.
    run.may_repeat.add(again)
    if not durable:
        run.ignored.add(once)  # A client may take a message before or after its PUBREL.
    client.connect()
    client.subscribe(2, run.topic("#"))
    run.lose("near")
    peer.publish(2, once, 5, SMALL)
    peer.publish(1, again, count, SMALL)
    client.await_messages(again, 10)
    run.reconnect()
    if durable:
        client.await_messages(once, 5)
        client.await_messages(again, count)
    elif run.library.resubscribes:
        client.await_grants(2)
    else:
        client.subscribe(2, run.topic("#"))
    peer.publish(1, after, 10, SMALL)
    client.await_messages(after, 10)


def on_slow_link(burst):
    def play(run, client, peer):
        run.relay.faults = [SLOW_LINK]
        burst(run, client, peer, (10, 10, 10), LARGE)
    return play


@dataclasses.dataclass(frozen=True)
class Scenario:
    play: Callable[[Run, Driver, Peer], None]
    relayed: bool = False
    slow_disk: bool = False
    without: tuple[str, ...] = ()  # clients


SCENARIOS = {
    "burst-up": Scenario(burst_up),
    "burst-down": Scenario(burst_down),
    "backlog": Scenario(backlog),
    "filters": Scenario(filters),
    # mosquitto_pub has no connection that could fall silent before it publishes.
    "reconnect-up": Scenario(reconnect_up, relayed=True, without=("tools",)),
    "reconnect-down": Scenario(reconnect_down, relayed=True),
    "slow-disk-backlog": Scenario(backlog, slow_disk=True),
    "slow-disk-filters": Scenario(filters, slow_disk=True),
    "slow-link-up": Scenario(on_slow_link(burst_up), relayed=True),
    "slow-link-down": Scenario(on_slow_link(burst_down), relayed=True),
}
