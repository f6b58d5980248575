"""Faults that put the overview and `restart-safe` to the test; health.py judges them."""

import time

from health import AFTER_KILL_SECONDS, SICK_SECONDS
from lab.faults import AWAY, fault, pull_the_plug, slow
from lib.network import NotInjected


@fault("slow-all", "every sync of all nodes takes 300 ms, for 36 s", hits=3, on_volatile=True,
       bounds=AWAY)
def slow_all(scene):
    slow(scene, 300, SICK_SECONDS + 6.0)
    if not any(status == "warning" for _, status in scene.run.overviews):
        raise AssertionError(f"the overview never warned: {scene.run.overviews}")


def kill_first_safe(scene, nodes):
    """Whether `restart-safe` has approved one of them."""
    for node in nodes:
        if node.ctl("node", "restart-safe", f"n{node.number}")[0] == 0:
            scene.run.safe_kills.append((time.monotonic(), node.number))
            pull_the_plug(node)
            scene.hold(AFTER_KILL_SECONDS)
            node.launch()
            return True
    return False


@fault("safe-slow", "one node's syncs take 0.05 to 30 s; a node that restart-safe approves is "
       "killed", on_volatile=True, bounds=AWAY)
def safe_slow(scene):
    node, = scene.victims
    scene.begin()
    node.fault(f"sync_delay {scene.rng.choice((50, 200, 2000, 30000))}")
    scene.hold(scene.rng.uniform(0.0, 6.0))
    if not any(kill_first_safe(scene, [*scene.rest, node]) for _ in range(10)):
        raise NotInjected("restart-safe approves no node")
    node.fault("sync_delay 0")
    scene.end()


@fault("safe-cut", "two nodes do not reach each other; the third is killed if restart-safe "
       "approves", hits=2, bounds=AWAY)
def safe_cut(scene):
    one, other = scene.victims
    scene.begin()
    scene.net.cut(one.number, [other.number])
    scene.hold(6.0)
    kill_first_safe(scene, scene.rest)
    scene.net.heal_all()
    scene.end()
