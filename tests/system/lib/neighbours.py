"""Nodes with default options and 1 GiB each, and a bystander that must not notice others (G17)."""

import contextlib
import functools
import json
import os
import tempfile
import threading
import time
from pathlib import Path

from lib import mqtt_wire as wire
from lib.broker import SANITIZED
from lib.cgroup import CgroupUnavailable, MemoryCgroup
from lib.default_node import DefaultNode
from lib.fixture_connector import put_definitions
from lib.history import history, read_history
from lib.nodes import CTL, MOVE_DEADLINE, Nodes
from lib.users import hashed
from lib.wait import wait_until

MIB = 1 << 20
QUEUE = {"queue": {"bytes": "1GiB"}}
USERS = {"bystander": "", "writer": "", "guest": "", "ann": ":acme", "bob": ":acme"}


@functools.cache
def user_lines():
    secret = hashed("x", "right").strip().split(":", 1)[1]
    return "".join(f"{name}:{secret}{groups}\n" for name, groups in USERS.items())


def sink(url, topics, **more):
    return {"from": [topics], "http": {"url": url}, "retry": {"max": "2s"}, **QUEUE, **more}


def send_all(client, topic, numbers, size=0, window=50):
    """The codes of their PUBACKs. `topic` may have a {} for the number."""
    codes, filler = [], os.urandom(size // 2).hex().encode()
    for first in range(0, len(numbers), window):
        part = numbers[first:first + window]
        client.send(b"".join(wire.publish(topic.format(number), b"%8d" % number + filler, qos=1,
                                          packet_id=client.take_id()) for number in part))
        codes += [client.expect(wire.PUBACK).code for _ in part]
    return codes


def read_through(client, last):
    """The numbers up to `last`, without the repeats that QoS 1 allows."""
    numbers = {}
    while last not in numbers:
        numbers[int(client.message().payload[:8])] = None
    return list(numbers)


class Neighbourhood(Nodes):
    """`files`: the rules for options that name a file. Use it in a `with`, then start() it."""

    def __init__(self, count, options=None, files=None, memory=1024 * MIB):
        super().__init__(0)
        self.stack, self.cgroups = contextlib.ExitStack(), []
        self.folder = Path(self.stack.enter_context(tempfile.TemporaryDirectory()))
        options = {"cluster.bootstrap_expect": count, **(options or {})}
        texts = {option: json.dumps({"rules": rules}) for option, rules in (files or {}).items()}
        if "auth.hook.url" not in options:
            texts["auth.password_file"] = user_lines()
        for option, text in texts.items():
            options[option] = str(self.folder / f"{option}.yaml")
            Path(options[option]).write_text(text, "utf-8")
        self.nodes = [DefaultNode(number + 1, dict(options)) for number in range(count)]
        for node in self.nodes:
            node.seeds = [f"127.0.0.1:{each.link_port}" for each in self.nodes if count > 1]
            if memory and not SANITIZED:
                node.options["limits.memory_high_water"] = memory // 4 * 3  # also without root
                with contextlib.suppress(CgroupUnavailable):
                    self.cgroups.append(self.stack.enter_context(MemoryCgroup(memory)))
                    self.cgroups[-1].confine(node)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        with self.stack:
            self.stop()

    def start(self):
        for node in self.nodes:
            node.launch()
        return self.await_ready()

    def connect(self, user, name=None, durable=False, at=0, **props):
        client = self[at % len(self.nodes)].client()
        client.deadline = MOVE_DEADLINE
        self.stack.callback(client.close)
        connack = client.connect(name or user, username=user, password=b"right", keep_alive=0,
                                 clean=not durable,
                                 props={"session_expiry": 3600 * durable, **props})
        assert connack.code == 0, connack
        return client

    def subscriber(self, user, name, topics, durable=True, qos=1, **more):
        client = self.connect(user, name, durable, **more)
        assert client.subscribe(topics, qos=qos).codes == [qos]
        return client

    def put(self, **definitions):
        put_definitions(CTL, self[0], {name: each if "history" in each else QUEUE | each
                                       for name, each in definitions.items()})

    def ask(self, *arguments):
        code, output, errors = self[0].ctl("-o", "json", *arguments)
        assert output or not code, errors
        return json.loads(output or "{}")

    def metric(self, name, **labels):
        return sum(node.metric(name, **labels) for node in self.nodes)

    def await_log(self, *texts):
        wait_until(lambda: any(all(text in line for text in texts) for node in self.nodes
                               for line in node.output().splitlines()),
                   f"a log line with {texts}", MOVE_DEADLINE)


class Bystander(threading.Thread):
    """A small offline queue, a small history, and a durable pair that times its PUBACKs."""

    def __init__(self, site, queued=1000):
        super().__init__(daemon=True)
        self.site, self.numbers = site, list(range(queued))
        self.seconds, self.failure, self.ending = [], None, threading.Event()
        site.put(bystander=history("own/kept", size="1MiB"))
        site.subscriber("bystander", "own-away", "own/kept").disconnect()
        self.writer = site.connect("bystander")
        assert not any(send_all(self.writer, "own/kept", self.numbers, 100))

    def run(self):
        try:
            reader = self.site.subscriber("bystander", "own-live", "own/live", at=1)
            while not self.seconds or not self.ending.wait(0.02):
                number, began = len(self.seconds), time.monotonic()
                codes = send_all(self.writer, "own/live", [number])
                assert codes == [0], f"{codes} after {time.monotonic() - began:.1f} s"
                self.seconds.append(time.monotonic() - began)
                read_through(reader, number)
        except Exception as failure:
            self.failure = failure

    def check(self):
        self.ending.set()
        if self.ident:
            self.join()
        if self.failure:
            raise self.failure
        away = self.site.connect("bystander", "own-away", durable=True)
        assert read_through(away, self.numbers[-1]) == self.numbers, "its queue was trimmed"
        recorded = read_history(self.site[0], "bystander", "--no-payloads")
        assert len(recorded) >= len(self.numbers), "its history was trimmed"
        assert not any(each.oom_kills() for each in self.site.cgroups)
