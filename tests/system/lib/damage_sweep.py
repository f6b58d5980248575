"""Damages each kind of file and block in each way, and judges what the nodes make of it."""

import dataclasses
import itertools
import os
import pathlib
import shutil

from lib.nodes import FORM_DEADLINE
from lib.read_faults import UnreadableNode
from lib.recovery import assert_queued, kill_when_marked, offline_ctl, queue_messages
from lib.shards import named_for
from lib.sick_disks import DefaultNodes, flip_bit
from lib.table_blocks import BLOCKS, offset_in
from lib.wait import let_pass, wait_until

SHARDS = 8
REFUSED, PARTIAL = 3, 7
STATE_TABLE, LOG_TABLE, WAL = "state/*.sst", "log/*.sst", "log/*.log"
OF_CLUSTERS = ("node", "LEVEL", "peers")
FILES = (WAL, "log/MANIFEST-*", "state/MANIFEST-*", "log/CURRENT", "state/CURRENT",
         "state/OPTIONS-*", "log/IDENTITY", "FORMAT", "SECRET", "DURABLE", *OF_CLUSTERS)
WRONG_BYTES = ("flipped", "zeroed", "cut")
# The client whose messages a file holds.
OWNERS = {file: named_for(shard, SHARDS, name + "{}") for shard, (file, name) in
          enumerate({STATE_TABLE: "flushed", LOG_TABLE: "logged", WAL: "recent"}.items(), 2)}
MESSAGES = 100


@dataclasses.dataclass(frozen=True)
class Damage:
    file: str
    block: str
    harm: str
    nodes: str  # "alone", or "one" or "two" of three
    moment: str  # "stopped" by a kill, or "running"

    def __str__(self):
        return " ".join(filter(None, dataclasses.astuple(self)))

    def costs(self, store):
        """Whether some replica loses its part in this store."""
        if not self.file.startswith(store) or self.block == "filter" and self.harm != "cut":
            return False
        if self.file.endswith(".sst"):
            return (self.harm, self.moment) != ("deleted", "running")
        needed = self.file == WAL or "MANIFEST" in self.file and self.harm != "flipped"
        return needed and self.moment == "stopped"

    def may_need_a_person(self):
        """As in the table of docs/failures.md."""
        if self.harm == "unreadable":
            return False
        if self.file in ("FORMAT", "node"):
            return self.moment == "stopped"
        if self.nodes == "alone":
            return self.costs("log") or self.costs("state")
        return self.nodes == "two" and self.moment == "stopped" and self.costs("log")


def all_damage():
    tables = (STATE_TABLE, LOG_TABLE)
    places = [*itertools.product(tables, BLOCKS, WRONG_BYTES),
              *itertools.product(FILES, [""], WRONG_BYTES),
              *itertools.product(tables + FILES, [""], ("deleted", "unreadable"))]
    return [Damage(*place, nodes, moment) for place in places
            for nodes in ("alone", "one", "two") for moment in ("stopped", "running")
            if nodes != "alone" or place[0] not in OF_CLUSTERS]


def logged(node, *texts):
    """By its present process."""
    return any(text in line for line in node.lines[node.mark:] for text in texts)


class Sweep:
    """Nodes with default options, which begin each case with the same files."""

    def __init__(self, case, count):
        self.case = case
        self.nodes = DefaultNodes(count, {"cluster.shards": SHARDS}, UnreadableNode)
        case.addCleanup(self.nodes.stop)
        self.seeds = self.nodes[0].seeds
        self.queued = {}
        self.fill()
        for node in self.nodes:
            shutil.copytree(node.data_dir, f"{node.home}/sound",
                            ignore=shutil.ignore_patterns("RESERVE"))

    def queue(self, name):
        self.queued[name] = queue_messages(self.case, self.nodes[0], name, MESSAGES)
        self.nodes.await_ctl("raft", "hash")

    def fill(self):
        """A queue that is read leaves range deletions in the state, and a flush in the log."""
        self.nodes.start()
        self.queue("read")
        self.nodes.await_ctl("raft", "snapshot")
        assert_queued(self.case, self.nodes[0], "read", self.queued.pop("read"))
        self.queue(OWNERS[STATE_TABLE])
        self.nodes.await_ctl("raft", "snapshot")
        self.queue(OWNERS[LOG_TABLE])
        self.kill()
        self.nodes.start()  # which moves the WAL into a table
        self.queue(OWNERS[WAL])
        kill_when_marked(*self.nodes)

    def kill(self):
        for node in self.nodes:
            node.kill()

    def reset(self):
        self.kill()
        self.queued.pop("late", None)
        for node in self.nodes:
            node.heal_reads()
            node.seeds = self.seeds
            shutil.rmtree(node.data_dir, ignore_errors=True)
            shutil.copytree(f"{node.home}/sound", node.data_dir)

    def spoil(self, node, damage):
        paths = sorted(pathlib.Path(node.data_dir).glob(damage.file))
        owner = "late" if damage.file == WAL and "late" in self.queued else OWNERS.get(damage.file)
        payload = self.queued[owner][MESSAGES // 2] if owner else b""
        path = [each for each in paths if payload in each.read_bytes()][-1]
        data = path.read_bytes()
        if damage.block:
            at = offset_in(data, damage.block, payload)
        else:
            at = data.index(payload) if payload else len(data) // 2
        if damage.harm == "flipped":
            flip_bit(path, at)
        elif damage.harm == "zeroed":
            with open(path, "r+b", buffering=0) as file:
                os.pwrite(file.fileno(), bytes(min(12, len(data) - at)), at)
        elif damage.harm == "cut":
            os.truncate(path, at)
        else:
            path.unlink()

    def withhold(self, victims, damage):
        """Until each node has tried to read the files, or has done without."""
        before = [node.failed_reads() for node in victims]
        for node in victims:
            node.fail_reads(damage.file)
        if damage.moment == "running":
            self.nodes[-1].ctl("node", "scrub")
        else:
            for node in self.nodes:
                node.launch()
            wait_until(lambda: all(node.failed_reads() > count + 1 or node.readiness()[0]
                                   for node, count in zip(victims, before)),
                       self.nodes.why_not, FORM_DEADLINE)
        for node in victims:
            node.heal_reads()

    def is_healed(self):
        ask = self.nodes[-1].ctl
        return (all(node.readiness()[0] and not os.path.exists(f"{node.data_dir}/damaged")
                    for node in self.nodes) and
                all(ask(*command)[0] == 0
                    for command in (("node", "scrub"), ("cluster", "health"), ("raft", "hash"))))

    def needs_a_person(self, victims):
        """The nodes say so."""
        if any(not node.is_running() for node in victims):
            return True
        if len(self.nodes) == 1:
            return logged(victims[0], "storage_damaged")
        # Without `meta`, the nodes do not get as far as to ask for a grant.
        return all(logged(node, "storage_repair_waiting") for node in victims) or (
            all(logged(node, "set its damaged log aside") for node in victims) and
            logged(self.nodes[-1], "startup_still_waiting"))

    def await_outcome(self, victims, may_need_a_person):
        def outcome():
            let_pass(0.2)
            for node in self.nodes:
                if not node.is_running():
                    node.join()
                    self.case.assertEqual((node.exit_status(), may_need_a_person), (REFUSED, True),
                                          node.lines[-20:])
                    self.case.assertRegex(node.lines[-1], "salvage|disaster-recovery")
            if self.is_healed():
                return "healed"
            return may_need_a_person and self.needs_a_person(victims) and "salvaged"
        return wait_until(outcome, self.nodes.why_not, FORM_DEADLINE)

    def salvage(self):
        """Whether it is complete. The first node then runs alone on the result."""
        self.kill()
        node = self.nodes[0]
        others = [word for each in self.nodes.others(node) for word in ("--also", each.data_dir)]
        code, report, said = offline_ctl(node, "backup", "salvage", "--to", node.home, *others)
        self.case.assertIn(code, (0, PARTIAL), said)
        shutil.rmtree(node.data_dir)
        node.seeds = []
        self.case.assertEqual(offline_ctl(node, "backup", "restore", report["file"])[0], 0)
        os.remove(report["file"])
        node.start()
        return code == 0

    def run(self, damage):
        """Answers "healed" or "salvaged"."""
        self.reset()
        victims = self.nodes[:2 if damage.nodes == "two" else 1]
        if damage.moment == "running":
            self.nodes.start()
            self.queue("late")
        if damage.harm == "unreadable":
            self.withhold(victims, damage)
        else:
            for node in victims:
                self.spoil(node, damage)
            for node in self.nodes if damage.moment == "stopped" else ():
                node.launch()
        if damage.file == "node" and damage.moment == "running" and damage.harm != "unreadable":
            # The scan does not cover this file; the node looks at it by itself.
            wait_until(lambda: all(logged(node, "storage_file_rewritten") for node in victims),
                       self.nodes.why_not, FORM_DEADLINE)
        outcome = self.await_outcome(victims, damage.may_need_a_person())
        if damage.harm == "unreadable":
            self.case.assertFalse(any(logged(node, "storage_repair", "replica_rebuilding")
                                      for node in victims))
        if outcome == "salvaged":
            # Only the last disk may have lost something, and then the salvage says so.
            is_complete = self.salvage() or "MANIFEST" in damage.file
            if not is_complete and damage.nodes == "alone":
                return outcome
        elif damage.moment == "running":
            # What was healed only in memory would be missing now.
            self.kill()
            for node in self.nodes:
                node.launch()
            self.await_outcome(victims, False)
        if outcome == "healed" and len(self.nodes) > 1:
            self.nodes[-1].kill()
        for name, payloads in self.queued.items():
            assert_queued(self.case, self.nodes[0], name, payloads)
        return outcome
