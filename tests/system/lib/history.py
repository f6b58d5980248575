"""Tests of histories: their definition, `quoratectl history`, and subscriptions to them."""

import json

from lib.connectors import ConnectorCase
from lib.nodes import MOVE_DEADLINE
from lib.shards import shard_of
from lib.wait import wait_until


def history(*filters, age="1h", size="64MiB", readers="anyone", **more):
    """The definition of a history. `readers=None`: nobody reads it over MQTT."""
    limits = {"age": age, "bytes": size}
    if readers is not None:
        limits["readers"] = readers
    return {"from": list(filters), "history": limits, **more}


def history_shard(name, shards=4):
    return shard_of(f"$connector/{name}/0", shards)


def history_leader(nodes, name, shards=4):
    """The node that leads the history's shard. Requires that all of `nodes` run."""
    groups = json.loads(nodes[0].ctl("-o", "json", "raft", "groups")[1])["groups"]
    of_shards = {int(each["name"][len("shard") + 1:]): each["leader"]
                 for each in groups if each["name"].startswith("shard")}
    leader = of_shards[history_shard(name, shards)]
    listed = nodes[0].listed()
    return next(node for node in nodes if listed[f"n{node.number}"]["id"] == leader)


def read_history(node, name, *selectors):
    """All messages that the selectors of `history read` give, as in its JSON."""
    whole = () if {"--last", "--limit"} & set(selectors) else ("--limit", "0")
    code, out, err = node.ctl("-o", "json", "history", "read", name, *whole, *selectors)
    if code != 0:
        raise AssertionError(f"history read exits with {code}: {err}")
    return json.loads(out)["messages"]


def list_histories(node):
    """The entries of `history list` by name."""
    code, out, err = node.ctl("-o", "json", "history", "list")
    if code != 0:
        raise AssertionError(f"history list exits with {code}: {err}")
    return {each["name"]: each for each in json.loads(out)["histories"]}


def position_of(packet):
    """The position of a PUBLISH that an MQTT 5 client got from a history."""
    return dict(packet.props["user_property"])["quorate-position"]


def number_of(position):
    return int(position.rsplit("-", 1)[1])


class HistoryCase(ConnectorCase):
    def put_history(self, name, *filters, **definition):
        self.put({name: history(*filters, **definition)})

    def history_ctl(self, *arguments):
        """(exit code, output, errors) of `quoratectl history ...`."""
        return self.healthy()[0].ctl("history", *arguments)

    def read(self, name, *selectors):
        return read_history(self.healthy()[0], name, *selectors)

    def await_recorded(self, name, count, *selectors):
        """The messages, once there are at least `count`."""
        def recorded():
            messages = self.read(name, *selectors)
            return messages if len(messages) >= count else None
        return wait_until(recorded, f"{name} has {count} messages", MOVE_DEADLINE)

    def reader(self, history_filter, qos=1, **connect):
        """A new client whose subscription is granted."""
        client = self.client(**connect)
        self.assertEqual(client.subscribe(history_filter, qos=qos).codes, [min(qos, 1)])
        return client
