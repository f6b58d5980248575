"""All that can be played: the single faults, and pairs of them, which are called FIRST+SECOND."""

import random
from concurrent.futures import ThreadPoolExecutor

from lab import faults_health, faults_names, faults_rejoin, faults_upkeep  # noqa: F401
from lab.faults import AWAY, FAULTS, Fault

# A pair is of two kinds: faults of one kind would undo each other.
KINDS = {"process": ("kill", "stop", "pause", "power-one"),
         "network": ("cut-whole", "cut-links", "cut-deaf", "cut-reset", "flapping", "loss"),
         "disk": ("disk-full", "disk-high", "slow-disk")}
KIND_OF = {name: kind for kind, names in KINDS.items() for name in names}
APART_SECONDS_MAX = 4.0  # the second meets the election, the leases' end, or what follows


def drawn_pair(seed):
    """The name of the pair that a seed stands for."""
    rng = random.Random(f"{seed} pair")
    return "+".join(rng.choice(KINDS[kind]) for kind in rng.sample(list(KINDS), 2))


def find(name):
    """The fault of that name; None if there is none."""
    names = name.split("+")
    kinds = {KIND_OF.get(each) for each in names} - {None}
    if len(names) != 2 or len(kinds) != 2:
        return FAULTS.get(name)
    first, second = (FAULTS[each] for each in names)

    def inject(scene):
        one, other = scene.rng.sample(scene.victims, 2)
        # A disk obeys only while its process runs.
        if "disk" not in kinds and scene.rng.random() < 0.3:
            other = one
        earlier, later = scene.part(first, one), scene.part(second, other)
        with ThreadPoolExecutor(1) as beside:
            running = beside.submit(first.inject, earlier)
            scene.hold(scene.rng.uniform(0.1, APART_SECONDS_MAX))
            second.inject(later)
            running.result()

    # Two of three are a quorum: nobody may serve while both last.
    return Fault(name, f"{first.about}; meanwhile {second.about}", inject, hits=2, bounds=AWAY,
                 on_volatile=first.on_volatile or second.on_volatile)
