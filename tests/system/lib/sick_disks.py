"""Nodes with default options whose disks become slow or damaged."""

import json
import os
import pathlib

from lib import volatile
from lib.default_node import DefaultNode
from lib.nodes import FORM_DEADLINE, Nodes
from lib.wait import let_pass, wait_until


class SlowNode(DefaultNode):
    fault = volatile.FaultyBroker.fault

    def __init__(self, number, options):
        super().__init__(number, options)
        self.faults = os.path.join(self.home, "faults")
        os.mkfifo(self.faults)

    def command(self):
        return ["env", f"QUORATE_FAULTS={self.faults}", volatile.BINARY, *super().command()[1:]]


class DefaultNodes(Nodes):
    def __init__(self, count=3, options=None, kind=DefaultNode):
        super().__init__(0)
        self.nodes = [kind(number + 1, {"cluster.bootstrap_expect": count, **(options or {})})
                      for number in range(count)]
        for node in self.nodes:
            node.seeds = [f"127.0.0.1:{each.link_port}" for each in self.nodes if count > 1]

    def await_ctl(self, *arguments, code=0, text=""):
        """Until the command exits so, and prints the text."""
        last = []

        def reached():
            let_pass(0.2)
            last[:] = self[0].ctl(*arguments)
            return last[0] == code and text in last[1] + last[2]
        wait_until(reached, lambda: f"{arguments}: {last}\n{self.why_not()}", FORM_DEADLINE)

    def terms(self):
        replicas = json.loads(self[0].ctl("-o", "json", "raft", "status")[1])["replicas"]
        return {each["group"]: each["term"] for each in replicas if each["role"] == "leader"}


def flip_bit(path, at, mask=4):
    with open(path, "r+b", buffering=0) as file:
        os.pwrite(file.fileno(), bytes([os.pread(file.fileno(), 1, at)[0] ^ mask]), at)


def flip_in(node, pattern, text):
    """In the file that holds the text; its path."""
    path = max(each for each in pathlib.Path(node.data_dir).glob(pattern)
               if text in each.read_bytes())
    flip_bit(path, path.read_bytes().index(text))
    return path
