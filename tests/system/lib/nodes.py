"""Several nodes on loopback that form one cluster."""

import json
import os
import re
import subprocess

from lib.broker import BINARY, Broker
from lib.wait import wait_until

# The administration tool, by default the one beside the server under test.
CTL = os.environ.get("QUORATE_CTL_BIN") or os.path.join(os.path.dirname(os.path.abspath(BINARY)),
                                                        "quoratectl")

# For a program that must not see the test's variables: the path and a sanitizer's options.
BARE_ENVIRONMENT = {
    "PATH": f"{os.path.dirname(CTL)}:{os.environ['PATH']}",
    **{name: value for name, value in os.environ.items() if re.match("(A|L|T|UB)SAN_", name)}}

FORM_DEADLINE = 60.0
# A quorum is lost for about an election with what follows it; a loaded machine takes longer.
MOVE_DEADLINE = 30.0
# As on a node with many cores.
LINK_THREADS = {"node.link_threads": 3}


def without_progress(errors):
    """Standard error of quoratectl without the progress lines of a wait that takes seconds."""
    return re.sub(r"^quoratectl: \[\d\w*\] .*\n", "", errors, flags=re.MULTILINE)


class Node(Broker):
    """One of them: a broker that knows where its neighbours are."""

    def __init__(self, number, options, transports=("tcp",), listener=None):
        super().__init__(options, transports, listener)
        self.number = number
        self.seeds = []

    def all_options(self):
        return {**super().all_options(), "node.name": f"n{self.number}",
                "cluster.listen": f"127.0.0.1:{self.link_port}",
                "cluster.seeds": self.seeds, **self.options}

    def readiness(self):
        """(ready, reason)"""
        try:
            status, body = self.http("/readyz", 5)  # a node that stands still is not ready
        except OSError as error:
            return False, str(error)
        return status == 200, body.strip()

    def knows_all_leaders(self):
        """A node is ready also while some shards have no leader."""
        try:
            cluster = json.loads(self.http("/status.json", 5)[1]).get("cluster") or {}
        except OSError:
            return False
        return all(group["leader"] for group in cluster.get("groups", []))

    def ctl_command(self):
        return [CTL, "--server", f"127.0.0.1:{self.admin_port}"]

    def ctl(self, *arguments, timeout=120):
        """quoratectl, asking this node: (exit code, what it printed, what it complained of)."""
        done = subprocess.run([*self.ctl_command(), *arguments],
                              capture_output=True, text=True, timeout=timeout, check=False,
                              stdin=subprocess.DEVNULL)
        return done.returncode, done.stdout, done.stderr

    def ctl_process(self, *arguments):
        """The same without waiting; both outputs are in its `stdout`."""
        return subprocess.Popen([*self.ctl_command(), *arguments], text=True,
                                stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                                stderr=subprocess.STDOUT)

    def listed(self):
        """What `quoratectl node list` says, by name; nodes that left and whose name is taken are
        overwritten by those that took it."""
        code, out, err = self.ctl("-o", "json", "node", "list")
        if code:
            raise AssertionError(f"exit code {code}: {err}")
        return {each["name"]: each for each in json.loads(out)["nodes"]}

    def await_down(self, name):
        """Until `meta` has recorded that it is down; it is unreachable before."""
        def down():
            listed = self.listed()[name]
            return not listed["running"] and not listed.get("unreachable")
        wait_until(down, f"{name} is down", FORM_DEADLINE)


class Nodes:
    """`expect` nodes form the cluster; all of them are seeds of each other."""

    def __init__(self, count=3, options=None, transports=("tcp",), listener=None):
        options = {"cluster.shards": 8, "cluster.bootstrap_expect": count, "node.loops": 2,
                   "node.workers": 2, "storage.write_buffer": "8MiB",
                   "storage.block_cache": "8MiB",
                   **(LINK_THREADS if "TSAN_OPTIONS" in os.environ else {}), **(options or {})}
        self.options, self.made = options, count
        self.nodes = [Node(number + 1, options, transports, listener) for number in range(count)]
        for node in self.nodes:
            node.seeds = [f"127.0.0.1:{each.link_port}" for each in self.nodes]

    def add(self, name=None):
        """A further node, which finds the others by their addresses; launched."""
        self.made += 1
        options = {**self.options, **({"node.name": name} if name else {})}
        node = Node(self.made, options)
        node.seeds = [f"127.0.0.1:{each.link_port}" for each in self.nodes]
        self.nodes.append(node)
        return node.launch()

    def drop(self, node):
        """It is none of them any more: its process has ended."""
        self.nodes.remove(node)
        node.stop()

    def __getitem__(self, index):
        return self.nodes[index]

    def __iter__(self):
        return iter(self.nodes)

    def __len__(self):
        return len(self.nodes)

    def start(self):
        """A new cluster is balanced when it is ready. A restarted one needs `await_balance`."""
        for node in self.nodes:
            node.launch()
        return self.await_ready()

    def await_ready(self, nodes=None, deadline=FORM_DEADLINE):
        """Until these nodes, by default all, take clients."""
        chosen = list(self.nodes if nodes is None else nodes)

        def ready():
            for node in chosen:
                if not node.is_running():
                    raise AssertionError(f"node {node.number} ended: {node.output()[-3000:]}")
            return all(node.readiness()[0] and node.knows_all_leaders() for node in chosen)

        wait_until(ready, lambda: f"the nodes are ready: {self.why_not(chosen)}", deadline)
        return self

    def await_spread(self):
        """Until every node leads some shard."""
        def leaders():
            groups = json.loads(self[0].ctl("-o", "json", "raft", "groups")[1])["groups"]
            return {each["leader"] for each in groups if each["name"].startswith("shard")} - {0}
        wait_until(lambda: len(leaders()) == len(self), "leaders are spread", MOVE_DEADLINE)

    def await_balance(self):
        """Until every shard is led by its preferred node, so that no leader moves any more."""
        def balanced():
            groups = json.loads(self[0].ctl("-o", "json", "cluster", "topology")[1])["groups"]
            return all(each["leader"] == each["wanted"][0]
                       for each in groups if each["name"].startswith("shard"))
        wait_until(balanced, "leaders are balanced", FORM_DEADLINE)

    def await_replicated(self):
        """Until every replica has all committed entries on disk; a commit needs only a majority."""
        def replicated():
            replicas = json.loads(self[0].ctl("-o", "json", "raft", "status")[1])["replicas"]
            return ({each["group"] for each in replicas} ==
                    {each["group"] for each in replicas
                     if each["role"] == "leader" and not each["lag"]})
        wait_until(replicated, "no follower lags", MOVE_DEADLINE)

    def why_not(self, nodes=None):
        told = [f"n{node.number}: {node.readiness()[1]}; " + " | ".join(node.lines[-5:])
                for node in (nodes or self.nodes)]
        return "\n".join(told)

    def others(self, node):
        return [each for each in self.nodes if each is not node]

    def stop(self):
        for node in self.nodes:
            node.kill()
        for node in self.nodes:
            node.stop()

    def errors(self):
        """Lines of the logs that an operator would have to act on."""
        return [line for node in self.nodes for line in node.lines
                if re.search(r"\berror\b", line[:60])]
