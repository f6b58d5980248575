"""Faults of processes, networks, disks and clocks: what each does, to whom, in which setting.
Long, because it is one list.

Each is one function of a scene. `AMONG` names those that run with each change.
"""

import dataclasses
import signal
import time
from typing import Callable

from lib.network import ANY, NotInjected
from lib.wait import wait_until

AMONG = ("kill", "pause", "hiccups", "dns-rolling", "cut-links", "cut-deaf", "power-all",
         "disk-full", "slow-disk", "relay-stall")
# What a strict run plays unless it is told otherwise.
STRICT = ("kill", "pause", "cut-whole", "cut-links", "cut-deaf", "cut-bridge", "rolling",
          "hiccups", "dns-stale")
# Seconds without an acknowledged publish that are promised: what a strict run is judged by.
FAIL_OVER = {"hit": 3.0, "spared": 0.2}
HAND_OVER = {"hit": 1.0, "spared": 0.2}
REJOIN_SECONDS = 3.0  # from being reachable again to being ready


@dataclasses.dataclass
class Fault:
    name: str
    about: str
    inject: Callable
    count: int = 3      # nodes of the cluster
    hits: int = 1       # how many of them are hit
    on_volatile: bool = False
    relayed: bool = False
    named: bool = False      # nodes know each other by names
    certified: bool = False  # links have mutual TLS
    roaming: bool = False    # it hits one node after the other, so probes use all of them
    joining: int = 0         # nodes that come later, and take the victims' place
    bounds: dict = dataclasses.field(default_factory=dict)
    promised: dict = dataclasses.field(default_factory=dict)


FAULTS = {}


def fault(name, about, **setting):
    def register(inject):
        FAULTS[name] = Fault(name, about, inject, **setting)
        return inject
    return register


# processes

@fault("kill", "SIGKILL; started again 5 s later", promised=FAIL_OVER)
def kill(scene):
    node, = scene.victims
    scene.begin()
    node.kill()
    node.note_end(-signal.SIGKILL)
    scene.hold(5.0)
    node.launch()
    scene.end()


# Two of five may hold two of the three copies of a shard: it is away as long as they are.
AWAY = {"hit": 40.0, "spared": 40.0}


@fault("kill-two", "SIGKILL of two of five, 2 s apart", count=5, hits=2, bounds=AWAY)
def kill_two(scene):
    scene.begin()
    for node in scene.victims:
        node.kill()
        node.note_end(-signal.SIGKILL)
        scene.hold(2.0)
    scene.hold(5.0)
    for node in scene.victims:
        node.launch()
    scene.end()


@fault("stop", "SIGTERM: drained, exit 0; started again", promised=HAND_OVER)
def stop(scene):
    node, = scene.victims
    scene.begin()
    status = node.terminate()
    node.note_end(0)
    scene.hold(2.0)
    node.launch()
    scene.end(status=status)


@fault("rolling", "SIGTERM and a start of each node in turn", hits=3, promised=HAND_OVER)
def rolling(scene):
    scene.begin()
    for node in scene.victims:
        node.terminate()
        node.note_end(0)
        node.launch()
        scene.members.await_up()
    scene.end()


@fault("pause", "SIGSTOP for 12 s", promised=FAIL_OVER)
def pause(scene):
    paused(scene, 12.0)


@fault("pause-long", "SIGSTOP for 60 s", promised=FAIL_OVER)
def pause_long(scene):
    paused(scene, 60.0)


def paused(scene, seconds):
    node, = scene.victims
    scene.begin()
    node.pause()
    scene.hold(seconds)
    node.resume()
    scene.await_service(node, REJOIN_SECONDS)
    scene.end()


@fault("pauses", "SIGSTOP of 0.1 to 2 s, eight times, of any node", hits=3)
def pauses(scene):
    scene.begin()
    for _ in range(8):
        node = scene.rng.choice(scene.victims)
        if node.is_running():
            node.pause()
            scene.hold(scene.rng.choice((0.1, 0.3, 0.7, 1.2, 2.0)))
            node.resume()
        scene.hold(scene.rng.uniform(0.2, 1.0))
    scene.end()


# the network

def healed(scene):
    scene.net.heal_all()
    scene.end()
    if len(scene.victims) == 1:
        scene.await_service(scene.victims[0], REJOIN_SECONDS)


@fault("cut-whole", "one node reaches nobody, neither nodes nor clients, for 12 s",
       promised=FAIL_OVER)
def cut_whole(scene):
    node, = scene.victims
    scene.begin()
    scene.net.cut(node.number, ANY)
    scene.hold(12.0)
    healed(scene)


@fault("cut-links", "one node is cut from the others, not from clients, for 12 s",
       promised=FAIL_OVER)
def cut_links(scene):
    cut_off(scene, scene.victims)


@fault("cut-two", "two of five are cut from the others, not from clients, for 12 s", count=5,
       hits=2, bounds=AWAY)
def cut_two(scene):
    cut_off(scene, scene.victims)


def cut_off(scene, minority):
    scene.begin(minority=minority)
    for node in minority:
        scene.net.cut(node.number, scene.numbers(scene.rest))
    cut_at = time.monotonic()
    scene.hold(12.0)
    ready = scene.ready_of(minority)
    scene.net.heal_all()
    scene.end(ready_in_minority=ready, cut_at=cut_at)
    if len(minority) == 1:
        scene.await_service(minority[0], REJOIN_SECONDS)


@fault("cut-reset", "the links of one node are refused with a reset for 10 s", promised=FAIL_OVER)
def cut_reset(scene):
    node, = scene.victims
    scene.begin()
    scene.net.cut(node.number, scene.numbers(scene.rest), reset=True)
    scene.hold(10.0)
    healed(scene)


@fault("cut-deaf", "one node sends to the others and hears nothing for 12 s", promised=FAIL_OVER)
def cut_deaf(scene):
    node, = scene.victims
    scene.begin()
    scene.net.cut(node.number, scene.numbers(scene.rest), outward=False)
    scene.hold(12.0)
    healed(scene)


@fault("cut-bridge", "two nodes do not reach each other, the third reaches both, for 12 s", hits=2,
       promised=FAIL_OVER)
def cut_bridge(scene):
    one, other = scene.victims
    scene.begin()
    scene.net.cut(one.number, [other.number])
    scene.hold(12.0)
    healed(scene)


@fault("cut-tables", "who leads `meta` and who leads `wildcards` do not reach each other, for 12 s",
       hits=3, promised=FAIL_OVER)
def cut_tables(scene):
    scene.victims = one, other = leaders_of_tables(scene)
    scene.survey()
    scene.begin()
    scene.net.cut(one.number, [other.number])
    scene.hold(12.0)
    healed(scene)


def leaders_of_tables(scene):
    """Two nodes: one that leads both hands `wildcards` over."""
    def apart():
        led = scene.members[0].leaders()
        one, other = led["meta"], led["wildcards"]
        if one and one == other:
            scene.members[0].ctl("raft", "transfer-leader", "wildcards",
                                 f"n{one % len(scene.members) + 1}")
        elif one and other:
            return scene.members[one - 1], scene.members[other - 1]
        return None
    return wait_until(apart, "two nodes lead the tables")


@fault("cut-ring", "each of five reaches its two neighbours only, for 12 s", count=5, hits=5,
       bounds=AWAY)
def cut_ring(scene):
    ring = scene.numbers(scene.rng.sample(scene.victims, 5))
    scene.begin(ring=ring)
    for at, number in enumerate(ring):
        scene.net.cut(number, [ring[(at + 2) % 5]])
    scene.hold(12.0)
    healed(scene)


# TCP waits ever longer, and where the node leads a table the leases of all others come late.
@fault("loss", "one node loses 20 % of the packets of its links, each way, for 12 s",
       bounds={"hit": 12.0, "spared": 3.0})
def loss(scene):
    node, = scene.victims
    scene.begin()
    for other in scene.rest:
        scene.net.lose(node.number, other.number, 20)
        scene.net.lose(other.number, node.number, 20)
    scene.hold(12.0)
    healed(scene)


@fault("cut-clients", "no client reaches one node, its links are whole, for 12 s")
def cut_clients(scene):
    node, = scene.victims
    scene.begin()
    scene.net.cut_clients(node.number)
    scene.hold(12.0)
    healed(scene)


@fault("flapping", "one node is cut from the others each other second, for 14 s")
def flapping(scene):
    node, = scene.victims
    scene.begin()
    for turn in range(7):
        scene.net.cut(node.number, scene.numbers(scene.rest))
        scene.hold(1.0)
        if turn < 6:
            scene.net.heal(node.number)
            scene.hold(1.0)
    healed(scene)


# power and disks

LOST = {"hit": 25.0, "spared": 25.0}  # nobody serves for a time


def pull_the_plug(node):
    node.kill()
    node.note_end(-signal.SIGKILL)


@fault("power-one", "one node loses its power and what was not synced", on_volatile=True)
def power_one(scene):
    node, = scene.victims
    scene.begin()
    pull_the_plug(node)
    scene.hold(3.0)
    node.launch()
    scene.end()


@fault("power-staggered", "all nodes lose their power, one after the other, 0.3 s apart", hits=3,
       on_volatile=True, bounds=LOST)
def power_staggered(scene):
    power_lost(scene, 0.3)


@fault("power-all", "all nodes lose their power at once", hits=3, on_volatile=True, bounds=LOST)
def power_all(scene):
    power_lost(scene, 0.0)


def power_lost(scene, apart):
    scene.begin()
    for node in scene.victims:
        if not apart:
            node.send_signal(signal.SIGKILL)
    for node in scene.victims:
        pull_the_plug(node)
        scene.hold(apart)
    scene.hold(1.0)
    for node in scene.victims:
        node.launch()
    scene.end()


@fault("disk-full", "the volume of one node is filled to the last byte for 8 s, then freed",
       bounds={"stranded": 14.0})
def disk_full(scene):
    filled(scene, 100)


@fault("disk-high", "the volume of one node is filled to 94 % for 10 s, then freed")
def disk_high(scene):
    filled(scene, 94)


def filled(scene, percent):
    node, = scene.victims
    scene.begin()
    # A failed write ends the process; its supervisor starts it again.
    node.expected = {1, -signal.SIGABRT}
    node.fill(percent)
    if node.used_percent() < percent - 1:
        raise NotInjected(f"the volume of node {node.number} is not full")
    scene.hold(8.0)
    node.free()
    scene.end()


def slow(scene, milliseconds, seconds):
    scene.begin()
    for node in scene.victims:
        node.fault(f"sync_delay {milliseconds}")
    scene.hold(seconds)
    for node in scene.victims:
        if node.is_running():
            node.fault("sync_delay 0")
    scene.end()


@fault("slow-disk", "every sync of one node takes 3 s, for 12 s", on_volatile=True)
def slow_disk(scene):
    slow(scene, 3000, 12.0)


@fault("slow-majority", "every sync of two nodes takes 300 ms, for 12 s", hits=2, on_volatile=True,
       bounds={"hit": 20.0, "spared": 20.0})
def slow_majority(scene):
    slow(scene, 300, 12.0)


@fault("stalled-disk", "a sync of one node takes 34 s", on_volatile=True)
def stalled_disk(scene):
    slow(scene, 34000, 32.0)


# bad links, by faultlink

@fault("relay-delay", "links are 40 ms late with 20 ms of jitter, for 12 s", hits=3, relayed=True)
def relay_delay(scene):
    everywhere(scene, scene.relay.links, delay=0.04, jitter=0.02)


@fault("relay-rate", "each link carries 200 kB a second at most, for 12 s", hits=3, relayed=True,
       bounds={"hit": 20.0, "spared": 20.0})
def relay_rate(scene):
    everywhere(scene, scene.relay.links, rate=200_000)


def everywhere(scene, relays, **faults):
    scene.begin()
    for link in relays.values():
        scene.relay.inject(link=link, **faults)
    scene.hold(12.0)
    scene.relay.inject()
    scene.end()


@fault("relay-stall", "nothing passes to one node, its connections stay, for 10 s", relayed=True)
def relay_stall(scene):
    node, = scene.victims
    relayed(scene, 10.0, link=scene.relay.links[node.number], stall=True)


@fault("relay-half", "one node is reached and its answers do not come back, for 10 s",
       relayed=True)
def relay_half(scene):
    node, = scene.victims
    relayed(scene, 10.0, link=scene.relay.links[node.number], half_open=True)


@fault("relay-reset", "all links are 20 ms late, and reset each second, for 10 s", hits=3,
       relayed=True)
def relay_reset(scene):
    scene.begin()
    for _ in range(10):
        for faults in ({"reset": True}, {"delay": 0.02}):  # so that something is always on its way
            for link in scene.relay.links.values():
                scene.relay.inject(link=link, **faults)
        scene.hold(1.0)
    scene.relay.inject()
    scene.end()


@fault("relay-clients", "bytes of clients are 100 ms late with 50 ms of jitter, for 12 s", hits=3,
       relayed=True)
def relay_clients(scene):
    everywhere(scene, scene.relay.doors, delay=0.1, jitter=0.05)


@fault("relay-mute", "one node hears its clients, they hear nothing of it, for 10 s", relayed=True)
def relay_mute(scene):
    node, = scene.victims
    relayed(scene, 10.0, link=scene.relay.doors[node.number], half_open=True)


def relayed(scene, seconds, **faults):
    scene.begin()
    scene.relay.inject(**faults)
    scene.hold(seconds)
    scene.relay.inject()
    scene.end()


# clocks

@fault("clock-step", "the wall clocks jump by an hour, forward and back, each node another way",
       hits=3, on_volatile=True)
def clock_step(scene):
    scene.begin()
    for step in (3600, -3600, 0):
        for sign, node in zip((1, -1, 0), scene.victims):
            node.fault(f"wall_step {sign * step}")
        scene.hold(4.0)
    scene.end()


@fault("clock-drift", "one node's clock runs 10 % fast, another's 10 % slow, for 15 s", hits=2,
       on_volatile=True)
def clock_drift(scene):
    fast, slowly = scene.victims
    scene.begin()
    fast.fault("clock_rate 110")
    slowly.fault("clock_rate 90")
    scene.hold(15.0)
    for node in (fast, slowly):
        if node.is_running():
            node.fault("clock_rate 100")
    scene.end()
