"""Nodes that are fenced again and again, with nobody to restart them."""

from lab.faults import FAIL_OVER, REJOIN_SECONDS, fault
from lib.network import NotInjected

HICCUPS = 20
PAUSE_SECONDS, CUT_SECONDS = 6.0, 8.0


@fault("hiccups", "20 pauses of 6 s and partitions of 8 s in a row, each of another node", hits=3,
       roaming=True, promised=FAIL_OVER)
def hiccups(scene):
    scene.begin()
    rejoins = dict.fromkeys(scene.victims, 0)
    node = None
    for _ in range(HICCUPS):
        node = scene.rng.choice(scene.members.others(node))
        if scene.rng.random() < 0.5:
            node.pause()
            scene.hold(PAUSE_SECONDS)
            node.resume()
        else:
            scene.net.cut(node.number, scene.numbers(scene.members.others(node)))
            scene.hold(CUT_SECONDS)
            scene.net.heal_all()
        scene.await_service(node, REJOIN_SECONDS)
        rejoins[node] += 1
        if node.metric("quorate_node_rejoins_total") < rejoins[node]:
            raise NotInjected(f"node {node.number} was not fenced")
    scene.end()
