"""`quoratectl topic tree`, for one node and for three."""

import json
import subprocess
import time

from lib.ctl_case import OK
from lib.users import CTL, ctl
from lib.wait import wait_until

OPTIONS = {"cluster.shards": 4, "sparkplug.aware": True}
INT16 = 2


def varint(value):
    return bytes([value]) if value < 0x80 else bytes([value & 0x7F | 0x80]) + varint(value >> 7)


def field(number, value):
    if isinstance(value, int):
        return varint(number << 3) + varint(value)
    return varint(number << 3 | 2) + varint(len(value)) + value


def birth(*names):
    """Int16 metrics with the value 0, whose aliases count from 1."""
    return field(3, 0) + b"".join(
        field(2, field(1, name.encode()) + field(2, alias) + field(4, INT16) + field(10, 0))
        for alias, name in enumerate(names, 1))


def data(alias, value):
    return field(3, 1) + field(2, field(2, alias) + field(10, value & 0xFFFFFFFF))


def metrics(value):
    return {each["name"]: json.loads(each["value"]) for each in value["metrics"]}


class TreeCases:
    """For a TestCase with `nodes`. Clients use the last node, and quoratectl the first."""

    writers = ()

    def writer(self, node=-1, version=5):
        client = self.nodes[node].client(version)
        client.deadline = 30
        self.addCleanup(client.close)
        client.connect("")
        self.writers += (client,)
        return client

    def retain(self, messages):
        writer = self.writer()
        for topic, payload in messages.items():
            self.assertLess(writer.publish(topic, payload, qos=1, retain=True).code, 0x80)

    def printed(self, *arguments, node=0):
        code, out, err = ctl(self.nodes[node], "topic", "tree", *arguments)
        self.assertEqual(code, OK, err)
        return out

    def tree(self, *arguments, node=0):
        return json.loads(self.printed(*arguments, "-o", "json", node=node))

    def topics(self, *arguments):
        return {each["topic"]: each for each in self.tree(*arguments)["entries"]}

    def watched(self, prefix, publish):
        """The entries of a watch during which `publish` ran, which may be called again."""
        for seconds in (3, 10, 30):  # longer only if the messages may have missed the watch
            began = time.monotonic()
            with subprocess.Popen(
                    [CTL, "--server", f"127.0.0.1:{self.nodes[0].admin_port}", "topic", "tree",
                     prefix, "--depth", "0", "--watch", f"{seconds}s", "-o", "json"],
                    stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True) as watch:
                self.assertIn(f"watching for {seconds}s", watch.stderr.readline())
                publish()
                for writer in self.writers:
                    writer.ping()  # its node has taken its messages
                took = time.monotonic() - began
                out, err = watch.communicate(timeout=seconds + 60)
            self.assertEqual(watch.returncode, OK, err)
            if took < seconds:
                break
        return {each["topic"]: each for each in json.loads(out)["entries"]}

    def announce(self, writer, topic, *names):
        writer.publish(topic, birth(*names))

        def stored():
            parent = self.tree(topic)["parent"]
            return parent and list(metrics(parent["certificate"])) == list(names)
        wait_until(stored, f"the certificate of {topic}")

    def test_levels_are_in_order_and_the_same_in_pages_from_any_node(self):
        self.retain({f"levels{rest}": "v" for rest in (
            "", "/", "//x", "/$d", "/a-b", "/a-b/c", "/a/b", "/a/b/c", "/a.", "/a0", "/b", "/é")})
        whole = self.tree("levels")
        self.assertEqual(whole["parent"]["retained"]["text"], "v")
        self.assertEqual(
            [(each["name"], each["has_children"], bool(each["retained"]))
             for each in whole["entries"]],
            [("", True, True), ("$d", False, True), ("a", True, False), ("a-b", True, True),
             ("a.", False, True), ("a0", False, True), ("b", False, True), ("é", False, True)])
        paged, after = [], ()
        for turn in range(len(whole["entries"])):
            page = self.tree("levels/", "--limit", "1", *after, node=turn % len(self.nodes))
            paged += page["entries"]
            after = ("--after", page["next"])
        self.assertEqual((paged, after[1]), (whole["entries"], ""))
        self.assertEqual(list(self.topics("levels//")), ["levels//x"])
        self.assertEqual(list(self.topics("levels/a", "--depth", "0")),
                         ["levels/a/b", "levels/a/b/c"])
        self.assertEqual(list(self.topics("levels", "--depth", "2"))[:6],
                         ["levels/", "levels//x", "levels/$d", "levels/a", "levels/a/b",
                          "levels/a-b"])

    def test_the_first_level_has_empty_and_dollar_names(self):
        self.retain({"/rooted": "1", "$own/x": "2"})
        self.assertLessEqual({"", "$own"}, set(self.topics()))
        self.assertEqual(list(self.topics("/")), ["/rooted"])
        self.assertEqual(self.topics("$own")["$own/x"]["retained"]["text"], "2")

    def test_certificates_appear_at_their_births_and_resolve_aliases(self):
        writer = self.writer()
        self.announce(writer, "spBv1.0/still/NBIRTH/e", "uptime")
        self.announce(writer, "spBv1.0/still/DBIRTH/e/d", "speed", "level")
        self.retain({"spBv1.0/still/DDATA/e/d": data(2, -4), "spBv1.0/still/NDATA/e": "hello"})
        self.assertIn("spBv1.0", self.topics())
        found = self.topics("spBv1.0/still", "--depth", "0")
        self.assertTrue(found["spBv1.0/still/NBIRTH/e"]["certificate"]["at_birth"])
        self.assertEqual(metrics(found["spBv1.0/still/DDATA/e/d"]["retained"]), {"level": -4})
        self.assertIn("not a Sparkplug B", found["spBv1.0/still/NDATA/e"]["retained"]["problem"])
        for prefix in ("", "$sparkplug/certificates/"):
            self.assertRegex(self.printed(prefix + "spBv1.0/still/DBIRTH/e"),
                             r"DBIRTH/e/d +no +at birth .* speed +Int16 +0\n")

    def test_large_births_end_a_page_early_and_none_is_lost(self):
        writer = self.writer()
        for edge in range(6):
            writer.publish(f"spBv1.0/large/NBIRTH/{edge}", birth("m") + field(5, b"x" * 700_000))
        wait_until(lambda: len(self.topics("spBv1.0/large/NBIRTH", "--no-payloads")) == 6, "births")
        self.retain({f"spBv1.0/large/NDATA/{edge}": data(1, 7) for edge in range(6)})
        found = self.topics("spBv1.0/large", "--depth", "2").values()
        self.assertEqual([metrics(each["certificate"] or each["retained"])
                          for each in found if not each["has_children"]],
                         [{"m": 0}] * 6 + [{"m": 7}] * 6)

    def test_a_watch_has_the_last_values_also_after_a_rebirth_at_another_node(self):
        writer, other = self.writer(), self.writer(0)
        self.announce(writer, "spBv1.0/live/NBIRTH/e", "a", "b")
        self.announce(writer, "spBv1.0/live/DBIRTH/e/d", "old", "new")

        def publish():
            for alias, value in ((1, 1), (2, -2), (1, 3)):
                writer.publish("spBv1.0/live/NDATA/e", data(alias, value))
            writer.publish("spBv1.0/live/DDATA/e/d", data(2, 4))
            writer.publish("spBv1.0/live/NDATA/unborn", data(9, 5))
            # Its acknowledgement shows that the node has accepted the others.
            writer.publish("spBv1.0/lively", "outside", qos=1)
            other.publish("spBv1.0/live/DBIRTH/e/d", birth("new", "old"))
            other.publish("spBv1.0/live/DDATA/e/d", data(1, 6))
        found = self.watched("spBv1.0/live", publish)
        self.assertEqual(
            {topic: metrics(each["live"]) for topic, each in found.items() if each["live"]},
            {"spBv1.0/live/NDATA/e": {"a": 3, "b": -2}, "spBv1.0/live/DDATA/e/d": {"new": 6},
             "spBv1.0/live/NDATA/unborn": {"": 5},
             "spBv1.0/live/DBIRTH/e/d": {"new": 0, "old": 0}})
        self.assertEqual(found["spBv1.0/live/NDATA/e"]["live"]["messages"], 3)
        self.assertNotIn("spBv1.0/live/NDATA", self.topics("spBv1.0/live"))
