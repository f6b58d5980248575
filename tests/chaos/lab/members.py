"""The cluster under test as a supervisor sees it: who ends is started again."""

import contextlib

from lab.member import Member
from lab.trust import certify
from lib.certs import make_authority
from lib.network import Network
from lib.nodes import Nodes
from lib.presence import EVENTS_ON
from lib.wait import let_pass, wait_until

OPTIONS = {"cluster.shards": 8, "node.loops": 1, "node.workers": 1,
           "storage.write_buffer": "8MiB", "storage.block_cache": "8MiB",
           "storage.flush_log_bytes": "16MiB", "storage.flush_interval": "10s",
           "mqtt.max_queued_messages": 1000000, "mqtt.max_queued_bytes": "1GiB",
           "node.drain_timeout": "5s", "shared.spread_rate": 10, **EVENTS_ON}
BACK_DEADLINE = 60.0  # on a machine that others use
LOOK_SECONDS = 0.2  # between two looks at the nodes, which take processor time from them
FOREIGNER = 9


class Members(Nodes):
    """`setting` is the fault of the run. `left` are those that were decommissioned."""

    def __init__(self, setting):
        self.setting, self.left = setting, []
        self.net = Network(setting.count + setting.joining)
        self.options = {**OPTIONS, "cluster.bootstrap_expect": setting.count}
        self.nodes = [Member(self.net, number + 1, self.options, setting)
                      for number in range(setting.count)]
        self.authority = make_authority(self[0].home) if setting.certified else None
        for node in self.nodes:
            node.seeds = [each.seed() for each in self.nodes]
            if self.authority:
                certify(node, self.authority, [self.authority])

    def everybody(self):
        return self.nodes + self.left

    def add(self):
        """A further node; launched."""
        node = Member(self.net, len(self.everybody()) + 1, self.options, self.setting)
        node.seeds = [each.seed() for each in self.nodes]
        self.nodes.append(node)
        return node.launch()

    def see_off(self, node):
        """A node that was decommissioned ends by itself."""
        node.note_end(0)
        self.nodes.remove(node)
        self.left.append(node)

    @contextlib.contextmanager
    def foreigner(self):
        """A node on the same network that is a cluster of its own."""
        self.net.add(FOREIGNER)
        node = Member(self.net, FOREIGNER, OPTIONS, self.setting)
        try:
            yield node.start()
        finally:
            node.stop()

    def lacks(self):
        """What keeps the cluster from being whole; None: all nodes serve, each leads a shard, and
        every group has its voters among them."""
        try:
            for node in self.nodes:
                ready, why = node.readiness()
                if not ready or node.metric("quorate_raft_replicas_stopped"):
                    return f"n{node.number}: {'a replica is stopped' if ready else why}"
            view = self[0].view()
        except OSError as error:
            return str(error)
        running = {each["id"] for each in view["nodes"] if each["running"]}
        for group in view["groups"]:
            needed = {group["leader"], *group["voters"]}
            if group["moving"] or len(group["voters"]) < 3 or not needed <= running:
                return f"{group}, and {running} run"
        leading = {each["leader"] for each in view["groups"] if each["name"].startswith("shard")}
        return None if len(leading) == len(self) else f"only {leading} lead shards"

    def await_whole(self, unless=lambda: False):
        def whole():
            let_pass(LOOK_SECONDS)
            return unless() or not self.lacks()
        wait_until(whole, lambda: f"the cluster is whole: {self.lacks()}", BACK_DEADLINE)

    def await_up(self, deadline=BACK_DEADLINE):
        """Until all serve again; who had to end is started. Returns who had."""
        restarted = []

        def up():
            let_pass(LOOK_SECONDS)
            for node in self.nodes:
                if not node.is_running():
                    restarted.append((node.number, *node.note_end()))
                    node.launch()
            return all(node.readiness()[0] for node in self.nodes)

        wait_until(up, lambda: f"all are back: {self.why_not()}", deadline)
        return restarted

    def failures(self):
        """Ends of processes that nothing explains."""
        for node in self.nodes:
            if not node.is_running():
                node.note_end()
        return [each for node in self.everybody() for each in node.failures]

    def stop(self):
        super().stop()
        for node in self.left:
            node.stop()
