"""What an operator has a hand in: lost and damaged disks, more and fewer nodes, certificates."""

import glob
import os

from lab.faults import fault, pull_the_plug
from lab.trust import certify
from lib.certs import make_authority
from lib.wait import wait_until

FILES = ("log/*.log", "*/MANIFEST-*", "state/*.sst")
COMPACTED_SECONDS = 90


@fault("lost-disk", "a node comes back with an empty disk; once it is filled another is killed",
       hits=2)
def lost_disk(scene):
    node, other = scene.victims
    scene.begin()
    pull_the_plug(node)
    replace_disk(scene, node)
    scene.again()
    pull_the_plug(other)  # no quorum now without the new copies
    scene.hold(4.0)
    other.launch()
    scene.end()


def replace_disk(scene, node):
    """As the runbook says: the node comes back empty, and the others fill it."""
    node.wipe()
    node.launch()
    scene.members.await_whole()


@fault("flipped-bit", "a bit flips in WAL, MANIFEST and SST of a killed node, in turn")
def flipped_bit(scene):
    def flip(file, at):
        byte, = os.pread(file, 1, at)
        os.pwrite(file, bytes([byte ^ 1 << scene.rng.randrange(8)]), at)
    damaged(scene, flip)


@fault("truncated", "WAL, MANIFEST and SST of a killed node lose their ends, in turn")
def truncated(scene):
    damaged(scene, os.ftruncate)


def damaged(scene, spoil):
    node, = scene.victims
    scene.begin()
    for pattern in FILES:
        path = stop_with_file(scene, node, pattern)
        with open(path, "rb") as file:
            size = len(file.read().rstrip(b"\0"))  # a WAL has zeros ahead of its end
        at = scene.rng.randrange(size // 10, size * 9 // 10)
        with open(path, "r+b") as file:
            spoil(file.fileno(), at)
        scene.note("damage", file=os.path.relpath(path, node.data_dir), size=size, at=at)
        await_repair(scene, node, path)
    scene.end()


def stop_with_file(scene, node, pattern):
    """Kills the node at a moment when it has such files; one of them."""
    def files():
        node.pause()
        found = [path for path in sorted(glob.glob(os.path.join(node.data_dir, pattern)))
                 if os.path.getsize(path) >= 100]
        if not found:
            node.resume()
        return found
    path = scene.rng.choice(wait_until(files, f"node {node.number} has {pattern}"))
    scene.again()
    pull_the_plug(node)
    return path


def await_repair(scene, node, path):
    """The node mends itself and leads again, so that clients are served from what it holds."""
    node.launch()
    if path.endswith(".sst"):  # its damage may lie unread until a compaction or a scan
        wait_until(lambda: not (node.is_running() and os.path.exists(path)),
                   "the damaged table is found or dropped", COMPACTED_SECONDS)
    scene.members.await_whole(unless=lambda: not node.is_running())
    if not node.is_running():
        raise AssertionError(f"node {node.number} ended: {node.lines[-5:]}")


@fault("scale", "two nodes join three; then two of the first are decommissioned", hits=2, joining=2)
def scale(scene):
    scene.begin(hit=scene.shards)  # any may move
    for _ in range(scene.fault.joining):
        scene.members.add()
    scene.members.await_whole()
    for node in scene.victims:
        scene.rest[0].order("node", "remove", f"n{node.number}", "--yes", "--wait")
        scene.members.see_off(node)
    scene.members.await_whole()
    scene.end()


@fault("certificates", "links with mutual TLS get a new authority in three steps; a node restarts",
       certified=True)
def certificates(scene):
    node, = scene.victims
    old, new = scene.members.authority, make_authority(node.home, "next")
    scene.begin()
    for signer, trusted in ((old, [old, new]), (new, [old, new]), (new, [new])):
        for each in scene.members:
            certify(each, signer, trusted)
        scene.hold(3.0)  # until the new files are in use
    # Its next start knows the new authority alone: it gets in only if those that kept running both
    # show their new certificates and trust its own.
    node.terminate()
    node.note_end(0)
    node.launch()
    scene.end()
