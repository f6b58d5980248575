"""The MQTT bridge connector: helpers, and its recovery against mosquitto for one node and three."""

import json
import pathlib
import signal

from lib import mqtt_wire as wire
from lib.connectors import ConnectorCase, Standalone
from lib.history import history
from lib.mosquitto import Mosquitto
from lib.nodes import MOVE_DEADLINE
from lib.recovery import offline_ctl
from lib.wait import wait_until

RETAIN_AS_PUBLISHED = 0x08
FAST = {"min": "10ms", "max": "50ms"}


def bridge(url, out=None, inward=None, common=None, **keys):
    definition = {"mqtt": {"url": url, **keys}, "queue": {"bytes": "16MiB"}, "retry": FAST}
    for direction, rules in (("out", out), ("in", inward)):
        if rules:
            definition[direction] = [{"topic": rules}] if isinstance(rules, str) else rules
    return {**definition, **(common or {})}


class Case(ConnectorCase):
    def mosquitto(self, options=""):
        other = Mosquitto(self.folder, options)
        self.addCleanup(other.stop)
        return other

    def client_of(self, other, *filters, **login):
        client = other.client(5)
        client.deadline = MOVE_DEADLINE
        self.addCleanup(client.close)
        self.assertEqual(client.connect("", **login).code, 0)
        if filters:
            client.subscribe(*filters, qos=1 | RETAIN_AS_PUBLISHED)
        return client

    def reader(self, *filters):
        return self.client_of(self.nodes[0], *filters)

    def start(self, name, definition):
        self.put({name: definition})
        self.await_state(name)

    def await_count(self, counter, name, least=1):
        wait_until(lambda: self.metric(f"{counter}_total", name) >= least,
                   lambda: f"{counter} reaches {least}: {self.show(name)}", MOVE_DEADLINE)

    def await_error(self, name, text):
        wait_until(lambda: text in self.show(name), lambda: f"{text} in {self.show(name)}")


def url_of(other):
    return f"tcp://127.0.0.1:{other.port}"


def distinct_payloads(reader, count):
    """In the order of their first arrival."""
    found = {}
    while len(found) < count:
        found.setdefault(reader.message().payload)
    return list(found)


class Recovery:
    """Mix it into a Case."""

    def publish_numbers(self, topic, count):
        payloads = [b"%d" % n for n in range(count)]
        with self.reader() as writer:
            writer.send(b"".join(wire.publish(topic, payload, qos=1, packet_id=n + 1)
                                 for n, payload in enumerate(payloads)))
            for _ in payloads:
                self.assertEqual(writer.receive(MOVE_DEADLINE).kind, wire.PUBACK)
        return payloads

    def retained(self, broker, prefix):
        """A live message follows the retained ones."""
        with self.client_of(broker, f"{prefix}/#", "end") as reader:
            reader.publish("end", b"end", qos=1)
            return {each.topic: each.payload for each in reader.until("end")}

    def await_retained(self, other, prefix, expected):
        def found():
            return [self.retained(each, prefix) for each in (self.nodes[0], other)]
        wait_until(lambda: found() == [expected, expected], lambda: f"{expected}: {found()}",
                   MOVE_DEADLINE)

    def persistent_mosquitto(self):
        return self.mosquitto(f"persistence true\npersistence_location {self.folder}/\n")

    def test_a_restored_bridge_is_paused_and_then_gets_what_waited_for_it(self):
        def send(count):
            with self.client_of(other) as writer:
                for number in range(count):
                    writer.publish("down/a", b"%d" % number, qos=1)
            return [b"%d" % number for number in range(count)]

        def apply(node, site):
            file = self.file("site.yaml", json.dumps({"connectors": {"site": site, **others}}))
            code, out, errors = node.ctl("apply", "-f", file)
            self.assertEqual(code, 0, out + errors)

        def state(name):
            shown = restored.ctl("-o", "json", "connector", "show", name)[1]
            return json.loads(shown)["connector"]["state"]
        other = self.mosquitto()
        there, here = self.client_of(other, "up/#"), self.reader("down/#")
        there.publish("subscribed", b"yes", qos=1, retain=True)
        site = bridge(url_of(other), "up/#", [{"topic": "down/#"}, {"topic": "+"}])
        others = {"log": history("down/#"), "rule": {
            "from": "down/#", "queue": {"bytes": "1MiB"}, "republish": {"topic": "ruled/a"}}}
        self.addCleanup(self.remove_all)
        apply(self.nodes[0], site)
        self.await_state("site")
        self.reader("subscribed").until("yes")
        backup = f"{self.folder}/backup"
        self.assertEqual(self.nodes[0].ctl("backup", "create", backup)[0], 0)
        restored = Standalone(1, {})
        self.addCleanup(restored.stop)
        code, _, said = offline_ctl(restored, "backup", "restore", backup)
        self.assertEqual((code, said.count("quoratectl connector resume")), (0, 1), said)
        self.assertIn("quoratectl connector resume site\n", said)
        restored.start()
        wait_until(lambda: state("site") == "paused" and state("rule") == "running", "they are up")
        self.client_of(restored).publish("up/a", b"queued", qos=1)
        sent = send(20)
        self.assertEqual(distinct_payloads(here, 20), sent)

        self.assertEqual(self.ctl("pause", "site")[0], 0)
        self.await_state("site", "paused")
        reader, sent = self.client_of(restored, "down/#"), send(200)
        apply(restored, {**site, "queue": {"bytes": "32MiB"}})
        self.assertEqual(restored.ctl("connector", "resume", "site")[0], 0)
        self.assertCountEqual(distinct_payloads(reader, 200), sent)
        self.assertEqual(there.message().payload, b"queued")

    def test_messages_wait_for_an_acl_and_only_a_forbidden_topic_is_rejected(self):
        other = self.mosquitto(f"acl_file {self.file('acl', 'topic read #')}\n")
        there, letters = self.client_of(other, "acl/#"), self.reader("$dead-letter/acl")
        self.start("acl", bridge(url_of(other), "acl/#"))
        sent = self.publish_numbers("acl/good", 500)
        self.await_count("retries", "acl", 5)
        self.await_state("acl", "retrying")
        self.await_error("acl", "0x87")
        self.file("acl", "topic read #\ntopic write acl/good\n")
        other.process.send_signal(signal.SIGHUP)
        self.assertCountEqual(distinct_payloads(there, len(sent)), sent)
        self.await_state("acl")
        self.assertEqual(self.metric("dead_letters_total", "acl"), 0)
        denied = self.publish_numbers("acl/bad", 50)
        # Should the bridge move, its next holder needs an accepted message of its own.
        writer = self.reader()
        wait_until(lambda: writer.publish("acl/good", b"more", qos=1) and
                   self.metric("dead_letters_total", "acl") >= len(denied), "dead letters",
                   MOVE_DEADLINE)
        self.assertCountEqual(distinct_payloads(letters, len(denied)), denied)

    def test_a_message_above_the_size_limit_of_mosquitto_is_the_only_dead_letter(self):
        # Without a limit on its queues, mosquitto closes the connection after each refusal.
        for name, qos, queued in (("size1", 1, 1000), ("size2", 2, 1000), ("closes", 1, 0)):
            count = 500 if qos == 1 else 50
            other = self.mosquitto(f"message_size_limit 1000\nmax_queued_messages {queued}\n")
            there, letters = self.client_of(other, name), self.reader(f"$dead-letter/{name}")
            self.start(name, bridge(url_of(other), [{"topic": name, "qos": qos}]))
            self.reader().publish(name, bytes(2000), qos=qos)
            sent = self.publish_numbers(name, count)
            self.assertCountEqual(distinct_payloads(there, count), sent)
            self.assertEqual(letters.message().payload, bytes(2000))
            self.await_state(name)

    def test_retained_messages_after_an_outage_a_pause_and_lost_data(self):
        other, here = self.persistent_mosquitto(), self.reader()
        self.start("home", bridge(url_of(other), "home/#"))
        state = {"home/door": b"closed", "home/lamp": b"on", "home/gone": b"soon"}
        for topic, payload in state.items():
            here.publish(topic, payload, qos=1, retain=True)
        self.await_retained(other, "home", state)
        other.shut_down()
        self.await_state("home", "retrying")
        here.publish("home/door", b"open", retain=True)
        state["home/door"] = b"open"
        # A deletion at QoS 0 is only in the memory of the node, which a cluster may change.
        here.publish("home/gone", b"", qos=int(self.count > 1), retain=True)
        del state["home/gone"]
        self.await_count("dropped", "home")
        other.start()
        self.await_retained(other, "home", state)
        self.assertEqual(self.ctl("pause", "home")[0], 0)
        self.await_state("home", "paused")
        here.publish("home/door", b"ajar", retain=True)
        state["home/door"] = b"ajar"
        self.await_count("dropped", "home", 2)
        self.assertEqual(self.ctl("resume", "home")[0], 0)
        self.await_retained(other, "home", state)
        self.lose_data(other)
        self.await_retained(other, "home", state)

    def lose_data(self, other):
        other.stop()
        pathlib.Path(self.folder, "mosquitto.db").unlink()
        other.start()

    def check_both_ways(self, version):
        name = "both" + version[0]
        other, here = self.persistent_mosquitto(), self.reader()
        self.start(name, bridge(url_of(other), f"{name}/#", f"{name}/#", version=version))
        ours, theirs, kept = (f"{name}/{each}" for each in ("ours", "theirs", "kept"))
        here.publish(theirs, b"old", qos=1, retain=True)
        there = self.client_of(other)
        for topic in (ours, kept):
            there.publish(topic, b"old", qos=1, retain=True)
        state = dict.fromkeys((ours, theirs, kept), b"old")
        self.await_retained(other, name, state)
        other.shut_down()
        self.await_state(name, "retrying")
        self.assertEqual(self.ctl("pause", name)[0], 0)
        self.await_state(name, "paused")
        other.start()
        here.publish(ours, b"new", qos=1, retain=True)
        with self.client_of(other, theirs) as there:
            there.publish(theirs, b"new", retain=True)
            there.until("new")
        state.update({ours: b"new", theirs: b"new"})
        self.assertEqual(self.ctl("resume", name)[0], 0)
        self.await_retained(other, name, state)
        self.lose_data(other)
        self.await_retained(other, name, state)

    def test_each_side_keeps_its_newer_retained_value_in_version_3(self):
        self.check_both_ways("3.1.1")

    def test_each_side_keeps_its_newer_retained_value_in_version_5(self):
        self.check_both_ways("5")
