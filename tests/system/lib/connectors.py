"""Tests of connectors: the operator's commands, and the faults that each one must survive."""

import collections
import json
import os
import signal
import sys
import tempfile
import threading
import time
import unittest

from lib.broker import Broker
from lib.case import quorate_only
from lib.client import Closed
from lib.manual import blocks
from lib.nodes import MOVE_DEADLINE, Node, Nodes
from lib.partition import Partition
from lib.ports import free_port
from lib.wait import let_pass, wait_until

# The manual's figures come from QUORATE_OUTAGE_SECONDS=60 and QUORATE_MOVE_SECONDS=5.
OUTAGE_SECONDS = float(os.environ.get("QUORATE_OUTAGE_SECONDS", "1"))
MOVE_SECONDS = float(os.environ.get("QUORATE_MOVE_SECONDS", MOVE_DEADLINE))


def manual_example(page, number=0):
    """The text of a YAML block of docs/PAGE that begins with `connectors:`."""
    return [block for block in blocks(f"docs/{page}") if block.kind == "connectors"][number]


def metrics_with_a_connector(nodes, folder):
    """The /metrics pages of all nodes as one text, with the series that only a connector has."""
    path = os.path.join(folder, "connectors.yaml")
    with open(path, "w", encoding="utf-8") as out:
        json.dump({"connectors": {"idle": {
            "from": "idle", "queue": {"bytes": "1MiB"},
            "http": {"url": f"http://127.0.0.1:{free_port()}/", "format": "json"}},
            "meter": {"to": "meter", "modbus": {"address": f"127.0.0.1:{free_port()}",
                                                "points": [{"name": "p", "holding": 0}]}},
            "kept": {"from": "idle", "history": {"age": "1h", "bytes": "1MiB"}}}}, out)
    code, _, errors = nodes[0].ctl("connector", "put", path)
    if code:
        raise AssertionError(f"exit code {code}: {errors}")

    def pages():
        text = "".join(node.http("/metrics")[1] for node in nodes)
        series = ("quorate_connector_queued_bytes{", "quorate_history_bytes{",
                  "quorate_connector_points{", "quorate_backlog_fill_ratio{")
        return text if all(each in text for each in series) else None
    return wait_until(pages, "the connector's queue and the history are reported")


class Standalone(Node):
    """A node without a cluster."""

    def all_options(self):
        return {**Broker.all_options(self), "node.name": "n1", "cluster.shards": 4}


@quorate_only
class ConnectorCase(unittest.TestCase):
    """`self.nodes`: `count` nodes that the tests of a class share, unless `own` is set. The
    connectors of a test are removed when it ends. One node runs standalone."""

    count = 1
    own = False
    options = {}
    maxDiff = None

    @classmethod
    def prepare(cls, node):
        """Called before the node's first start."""

    @classmethod
    def make_nodes(cls, clean_up):
        if cls.count == 1:
            node = Standalone(1, cls.options)
            clean_up(node.stop)
            cls.prepare(node)
            node.start()
            return [node], None
        nodes = Nodes(cls.count, {"cluster.shards": 4, "node.workers": 1, **cls.options})
        partition = Partition(nodes) if cls.own else None
        if partition:
            clean_up(partition.stop)
        clean_up(nodes.stop)
        for node in nodes:
            cls.prepare(node)
        return nodes.start(), partition

    @classmethod
    def setUpClass(cls):
        if not cls.own:
            cls.nodes, _ = cls.make_nodes(cls.addClassCleanup)

    def setUp(self):
        if self.own:
            self.nodes, self.partition = self.make_nodes(self.addCleanup)
        self.folder = self.enterContext(tempfile.TemporaryDirectory())
        self.failed_node = None

    def healthy(self):
        return [node for node in self.nodes if node is not self.failed_node]

    def file(self, name, text):
        """The absolute path of a new file, such as a secret."""
        path = os.path.join(self.folder, name)
        with open(path, "w", encoding="utf-8") as out:
            out.write(text)
        return path

    def ctl(self, *arguments):
        """(exit code, output, errors) of `quoratectl connector ...`."""
        return self.healthy()[0].ctl("connector", *arguments)

    def try_put(self, definitions):
        """`definitions`: YAML text, or a dict of definitions by name."""
        text = definitions if isinstance(definitions, str) else json.dumps(
            {"connectors": definitions}, indent=1)
        return self.ctl("put", self.file("connectors.yaml", text))

    def put(self, definitions):
        code, out, err = self.try_put(definitions)
        self.assertEqual(code, 0, out + err)
        if not self.own:
            self.addCleanup(self.remove_all)

    def remove_all(self):
        listed = json.loads(self.healthy()[0].ctl("-o", "json", "connector", "list")[1])
        for each in listed["connectors"]:
            code, out, err = self.ctl("remove", each["name"], "--yes")
            self.assertEqual(code, 0, out + err)

    def show(self, name):
        """The text of `connector show`, which has the last error."""
        return self.ctl("show", name)[1]

    def metric(self, suffix, name, **labels):
        """quorate_connector_SUFFIX of a connector, summed over nodes and partitions."""
        return sum(node.metric(f"quorate_connector_{suffix}", connector=name, **labels)
                   for node in self.healthy())

    def await_state(self, name, state="running", timeout=MOVE_DEADLINE):
        """The first node on which a partition is in that state."""
        def found():
            return next((node for node in self.healthy() if node.metric(
                "quorate_connector_state", connector=name, state=state)), None)
        return wait_until(found, lambda: f"{name} is {state}: {self.show(name)}", timeout)

    def client(self, client_id="", node=None, version=5, **options):
        client = (node or self.healthy()[0]).client(version)
        client.deadline = MOVE_DEADLINE
        self.addCleanup(client.close)
        client.connect(client_id, **options)
        self.assertEqual(client.connack.code, 0, client.connack)
        return client


class Publisher(threading.Thread):
    """Publishes {"publisher": NAME, "n": N} to load/NAME at QoS 2 from a durable session, so that
    the queue holds each message once."""

    def __init__(self, client, name):
        super().__init__(daemon=True)
        self.client, self.publisher = client, name
        self.acknowledged, self.error = 0, None
        self.stopping = threading.Event()

    def run(self):
        try:
            while not self.stopping.is_set():
                payload = json.dumps({"publisher": self.publisher, "n": self.acknowledged})
                answer = self.client.publish(f"load/{self.publisher}", payload.encode(), qos=2)
                if answer.code >= 0x80:
                    raise AssertionError(f"refused: {answer}")
                self.acknowledged += 1
                let_pass(0.002)
        except (AssertionError, Closed, OSError) as error:
            self.error = error

    def finish(self):
        self.stopping.set()
        self.join()


class Faults:
    """Mix it into a ConnectorCase, in a file named test_cluster_*.py.

    The class defines definition(), a connector that forwards load/#, and sets `self.far_side` in
    setUp(). That has stop() and start(), which keep its data, and payloads(), which lists the
    JSON payloads that it has stored in the order of their arrival.
    """

    count = 3
    own = True
    exactly_once = False

    def definition(self):
        raise NotImplementedError

    def begin_load(self):
        self.put({"sink": self.definition()})
        holder = self.await_state("sink")
        self.publishers = [
            Publisher(self.client(f"p{node.number}", node, clean=False, keep_alive=0,
                                  props={"session_expiry": 3600}), f"p{node.number}")
            for node in self.nodes.others(holder)]
        for publisher in self.publishers:
            publisher.start()
            self.addCleanup(publisher.stopping.set)
        self.await_progress()
        return holder

    def await_progress(self):
        goal = self.metric("sent_total", "sink") + 30
        wait_until(lambda: self.metric("sent_total", "sink") >= goal,
                   lambda: f"messages arrive: {self.show('sink')}", MOVE_DEADLINE)

    def await_move(self, holder):
        self.failed_node, began = holder, time.monotonic()
        wait_until(lambda: self.metric("sent_total", "sink") > 0,
                   lambda: f"another node runs it: {self.show('sink')}", MOVE_SECONDS)
        print(f"{self.id()}: moved in {time.monotonic() - began:.1f} s", file=sys.stderr)
        self.await_progress()

    def arrived(self):
        numbers = collections.defaultdict(list)
        for payload in self.far_side.payloads():
            message = json.loads(payload)
            numbers[message["publisher"]].append(message["n"])
        return numbers

    def assert_all_arrived(self):
        for publisher in self.publishers:
            publisher.finish()
            self.assertIsNone(publisher.error)
        sent = {each.publisher: list(range(each.acknowledged)) for each in self.publishers}

        def complete():
            numbers = self.arrived()
            return numbers if all(set(numbers[name]) >= set(sent[name]) for name in sent) else None
        numbers = wait_until(complete, lambda: f"all arrives: {self.show('sink')}", MOVE_DEADLINE)
        for name, expected in sent.items():
            first = numbers[name] if self.exactly_once else list(dict.fromkeys(numbers[name]))
            self.assertEqual(first, expected, name)

    def test_its_node_is_killed(self):
        holder = self.begin_load()
        holder.kill()
        self.await_move(holder)
        self.assert_all_arrived()

    def test_its_node_is_paused_and_then_the_far_side_stops(self):
        holder = self.begin_load()
        holder.process.send_signal(signal.SIGSTOP)
        try:
            self.await_move(holder)
        finally:
            holder.process.send_signal(signal.SIGCONT)
        wait_until(lambda: "node_fenced" in holder.output(), "the node notices", MOVE_DEADLINE)
        self.nodes.await_ready()
        self.failed_node = None
        self.await_progress()
        self.far_side.stop()
        self.await_state("sink", "retrying")
        let_pass(OUTAGE_SECONDS)
        self.far_side.start()
        self.await_progress()
        self.assert_all_arrived()

    def test_its_node_is_cut_off_from_the_cluster_but_not_from_the_far_side(self):
        holder = self.begin_load()
        self.partition.isolate(holder)
        self.await_move(holder)
        self.assert_all_arrived()
