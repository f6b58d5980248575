"""The outcomes in a trace and the log of connections, for one node and for three."""

import json
import os
import re
import subprocess
import tempfile
import threading

from lib import mqtt_wire as wire
from lib.client import Closed
from lib.json_log import log_entries
from lib.nodes import CTL, MOVE_DEADLINE
from lib.users import ctl, hashed
from lib.wait import wait_until

NO_LOCAL = 4
DURABLE = {"clean": False, "props": {"session_expiry": 3600}}
FILES = {
    "auth.acl": """rules:
  - {deny: all, topic: "closed/#"}
  - {deny: subscribe, topic: "$SYS/#", client_id: outsider}
  - {allow: all, topic: ["open/#", "$SYS/#", "quarantine/#"]}
""",
    "mqtt.content_rules": """rules:
  - {topic: open/json, json: true}
  - {topic: open/drop, json: true, action: drop}
  - {topic: open/divert, json: true, quarantine: quarantine}
""",
    "mqtt.queue_rules": """rules:
  - {client_id: rejecting, max_queued_messages: 1, queue_full: reject}
""",
}


def make_options(case):
    """Writes the files that the options name; they last as long as the class."""
    folder = tempfile.TemporaryDirectory()
    case.addClassCleanup(folder.cleanup)
    options = {"cluster.shards": 4, "node.loops": 2, "auth.allow_anonymous": True,
               "log.format": "json", "log.level": "info", "log.connections": True,
               "log.topics": True, "mqtt.retained_max": 1, "mqtt.retained_max_bytes": 100}
    for option, text in {**FILES, "auth.password_file": hashed("alice", "right")}.items():
        options[option] = os.path.join(folder.name, option + ".yaml")
        with open(os.open(options[option], os.O_WRONLY | os.O_CREAT, 0o600), "w",
                  encoding="utf-8") as out:
            out.write(text)
    return options


def receivers(line):
    return {each["name"]: each["outcome"] for each in line["receivers"]}


class TraceSteps:
    """`self.nodes`: clients publish to the first, and subscribe and trace at the last."""

    def attempt(self, client_id, node=0, version=5, **options):
        client = self.nodes[node % len(self.nodes)].client(version)
        client.deadline = MOVE_DEADLINE
        self.addCleanup(client.close)
        client.connect(client_id, **options)
        return client

    def join(self, client_id, *filters, node=0, **options):
        client = self.attempt(client_id, node, **options)
        self.assertEqual(client.connack.code, 0)
        if filters:
            client.subscribe(*filters, qos=1)
        return client

    def leave(self, client_id, *filters):
        self.join(client_id, *filters, **DURABLE).disconnect()

    def trace(self, *arguments):
        process = self.enterContext(subprocess.Popen(
            [CTL, "--server", f"127.0.0.1:{self.nodes[-1].admin_port}", "-o", "json",
             "--timeout", "300", "trace", "tail", *arguments],
            stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True))
        self.assertIn("tracing", process.stderr.readline())
        self.lines = lines = []

        def collect():
            for line in process.stdout:
                lines.append(json.loads(line))
        reader = threading.Thread(target=collect, daemon=True)
        reader.start()
        self.addCleanup(reader.join)
        self.addCleanup(process.terminate)

    def line(self, what, **fields):
        """The first such line that has its outcome."""
        wanted = {"what": what, **fields}.items()

        def found():
            return next((each for each in self.lines
                         if each["outcome"] != "pending" and wanted <= each.items()), None)
        return wait_until(found, lambda: f"{wanted} among {self.lines}", MOVE_DEADLINE)

    def assert_outcome(self, line, outcome, pattern=""):
        self.assertEqual((line["outcome"], line["receivers_incomplete"]), (outcome, False), line)
        self.assertRegex(f"[{line['rule']}] {line['why']}", pattern or ".")

    def logged(self, event, client, node=0):
        def found():
            return [each for each in log_entries(self.nodes[node % len(self.nodes)])
                    if (each["event"], each.get("client")) == (event, client)]
        return wait_until(found, f"{event} of {client!r} is logged")[-1]


class TraceCases(TraceSteps):
    def test_a_publish_names_its_receivers_or_its_rule_at_each_qos_and_version(self):
        self.join("memory", "open/a/+", node=1)
        self.join("present", "open/a/#", node=2, **DURABLE)
        self.leave("absent", "open/a/#")
        self.join("member", "$share/g/open/a/#", node=2)
        self.trace("--client", "w*")
        kinds = {"w31": {"version": 3}, "w311": {"version": 4}, "w5": {}, "wdurable": DURABLE}
        for name, options in kinds.items():
            writer = self.join(name, **options)
            for qos in range(3):
                for topic in ("open/a/1", "open/nobody", "closed/1", "other"):
                    if qos and "version" in options and not topic.startswith("open/"):
                        self.assertRaises(Closed, writer.publish, topic, b"m", qos)
                        writer = self.join(name, **options)
                    else:
                        writer.publish(topic, b"m", qos)
        for name in kinds:
            for qos in range(3):
                with self.subTest(client=name, qos=qos):
                    self.check_publishes({"client_id": name, "qos": qos})

    def test_qos_0_is_not_queued_for_a_group_whose_members_are_offline(self):
        self.leave("idle-member", "$share/idle/open/idle")
        self.trace("--client", "idle-writer")
        writer = self.join("idle-writer")

        def dropped():  # once the group's leader has learnt that its member has left
            writer.publish("open/idle", b"m")
            return any(each["outcome"] == "dropped" for each in self.lines)
        wait_until(dropped, lambda: f"a dropped message among {self.lines}", MOVE_DEADLINE)
        self.assertEqual(receivers(self.line("publish", outcome="dropped")),
                         {"$share/idle/open/idle": "offline"})

    def check_publishes(self, of):
        sent = self.line("publish", topic="open/a/1", **of)
        self.assert_outcome(sent, "queued")
        self.assertEqual(receivers(sent), {
            "memory": "queued", "present": "queued", "$share/g/open/a/#": "queued",
            "absent": "queued" if of["qos"] else "offline"})
        self.assertEqual((sent["queued_for"], sent["skipped"]), (4, 0) if of["qos"] else (3, 1))
        self.assert_outcome(self.line("publish", topic="open/nobody", **of), "no_subscriber")
        denied = self.line("publish", topic="closed/1", **of)
        self.assert_outcome(denied, "denied", r"auth\.acl\.yaml:2: .*closed/#")
        self.assertEqual((denied["reason_code"], "acknowledged" in denied["why"]), (0x87, False))
        self.assert_outcome(self.line("publish", topic="other", **of), "denied", "no rule allows")

    def test_what_is_refused_after_it_was_taken_never_shows_success(self):
        self.leave("rejecting", "open/full")
        self.trace("--client", "limited*")
        writer = self.join("limited")
        codes = [writer.publish("open/full", b"m" * size, 1).code for size in (1, 2)]
        self.assertEqual(codes, [0, 0x97])
        self.join("limited-durable", **DURABLE).publish("open/full", b"mmm", 2)
        self.assertEqual(writer.publish("open/kept", b"m", 1, retain=True).code, 0x10)
        wait_until(lambda: writer.publish("open/kept/1", b"m", 1, retain=True).code == 0x97
                   or writer.publish("open/kept/1", b"", 1, retain=True) is None,
                   "the limit of retained messages is in force")
        writer.publish("open/large", b"m" * 101, 1, retain=True)
        writer.publish("$SYS/x", b"m", 1)
        self.assert_outcome(self.line("publish", topic="open/full", bytes=1), "queued")
        refused = self.line("publish", topic="open/full", bytes=2)
        self.assert_outcome(refused, "refused", "queue")
        self.assertEqual((refused["reason_code"], receivers(refused)),
                         (0x97, {"rejecting": "queue_full"}))
        self.assert_outcome(self.line("publish", topic="open/full", bytes=3), "queued")
        self.assert_outcome(self.line("publish", topic="open/kept/1", reason_code=0x97), "refused",
                            "retained")
        self.assert_outcome(self.line("publish", topic="open/large"), "refused",
                            "retained_max_bytes")
        self.assert_outcome(self.line("publish", topic="$SYS/x"), "denied", "only the broker")

    def test_content_rules_no_local_and_repeats_are_told_apart(self):
        self.join("inspector", "quarantine/#", node=1)
        self.trace("--client", "sloppy")
        writer = self.join("sloppy", ("open/own", NO_LOCAL), version=5)
        for topic in ("open/json", "open/drop", "open/divert", "open/own"):
            writer.publish(topic, b"{", 1)
        for _ in range(2):
            writer.send(wire.publish("open/twice", b"m", qos=2, packet_id=99))
            writer.expect(wire.PUBREC)
        self.assert_outcome(self.line("publish", topic="open/json"), "denied", "line 2")
        self.assert_outcome(self.line("publish", topic="open/drop"), "dropped", "line 3")
        diverted = self.line("publish", topic="open/divert")
        self.assert_outcome(diverted, "queued", "line 4.*diverted below quarantine/")
        self.assertEqual(receivers(diverted), {"inspector": "queued"})
        self.assertEqual(receivers(self.line("publish", topic="open/own")), {"sloppy": "no_local"})
        self.line("publish", topic="open/twice", outcome="duplicate")

    def test_each_filter_and_connect_has_its_outcome(self):
        self.trace("--client", "asker*")
        for name, options in ("asker", {"version": 4}), ("asker-durable", DURABLE):
            client = self.join(name, "open/f", "closed/f", "open/" + "x/" * 300, **options)
            client.unsubscribe("open/f", "open/never")
            client.disconnect()
            self.assert_outcome(self.line("connect", client_id=name), "accepted")
            self.assert_outcome(self.line("disconnect", client_id=name), "disconnect")
            self.assert_outcome(self.line("subscribe", client_id=name, topic="closed/f"), "denied",
                                "yaml:2")
            self.line("subscribe", client_id=name, topic="open/f", outcome="granted", qos=1)
            self.line("subscribe", client_id=name, outcome="refused", reason_code=0x8F)
            self.line("unsubscribe", client_id=name, topic="open/f", outcome="removed")
            self.line("unsubscribe", client_id=name, topic="open/never", outcome="no_subscription")
        self.attempt(b"asker-\xff")
        self.line("connect", client_id="asker-\\xff", outcome="refused")
        self.attempt("asker-wrong", username="alice", password=b"guess")
        self.assert_outcome(self.line("connect", client_id="asker-wrong", user="alice"), "refused",
                            "wrong password")

    def test_a_will_is_stored_and_then_published_discarded_or_denied(self):
        self.join("mourner", "open/will", node=1)
        self.trace("--client", "mortal*")
        will = {"topic": "open/will", "payload": b"gone", "qos": 1}
        self.join("mortal-lost", will=will).abort()
        self.join("mortal-polite", will=will).disconnect()
        self.attempt("mortal-denied", will={**will, "topic": "closed/will"})
        self.line("will", client_id="mortal-lost", outcome="stored", qos=1)
        published = self.line("will", client_id="mortal-lost", outcome="queued")
        self.assertEqual(receivers(published), {"mourner": "queued"})
        self.line("disconnect", client_id="mortal-lost", outcome="connection_lost")
        self.line("will", client_id="mortal-polite", outcome="discarded")
        self.assert_outcome(self.line("will", client_id="mortal-denied"), "denied", "yaml:2")

    def test_a_delayed_will_that_a_reconnect_cancels_is_discarded(self):
        self.trace("--client", "revenant")
        self.join("revenant", **DURABLE, will={
            "topic": "open/will", "payload": b"gone", "props": {"will_delay": 600}}).abort()
        self.line("disconnect", client_id="revenant")
        self.join("revenant", node=1, **DURABLE)
        self.assert_outcome(self.line("will", client_id="revenant", topic=""), "discarded",
                            "the session was resumed")

    def test_a_recording_counts_all_receivers_and_names_the_first(self):
        for number in range(12):
            self.join(f"many-{number}", "open/many", node=number)
        self.assertEqual(ctl(self.nodes[0], "trace", "start", "many", "--client", "loud")[0], 0)
        writer = self.join("loud")
        writer.publish("open/many", b"m", 1)
        writer.publish("closed/many", b"m", 1)
        code, out, err = ctl(self.nodes[-1], "trace", "stop", "many")
        self.assertEqual((code, err), (0, ""))
        self.assertRegex(out, r"loud open/many QoS 1 .* => queued for (many-\d+, ){9}many-\d+ "
                              r"and 2 more\n.*loud closed/many .* => denied \[.*yaml:2: ")

    def test_the_log_has_each_connection_and_a_client_id_stays_text(self):
        name = 'a b"\nevent=x'
        self.join(name, username="alice", password=b"right", version=4).disconnect()
        self.join("cut").abort()
        self.join("twin")
        self.join("twin", node=1)
        connected = self.logged("client_connected", name)
        self.assertEqual((connected["user"], connected["protocol"]), ("alice", "3.1.1"))
        self.assertRegex(connected["peer"], r"^127\.0\.0\.1:\d+$")
        ended = self.logged("client_disconnected", name)
        self.assertEqual((ended["user"], ended["peer"], ended["reason"]),
                         ("alice", connected["peer"], "disconnect"))
        self.assertEqual(self.logged("client_disconnected", "cut")["reason"], "connection_lost")
        self.assertEqual(self.logged("client_disconnected", "twin")["reason"], "taken_over")

    def test_a_failed_login_names_the_client_and_the_user_that_it_claimed(self):
        self.attempt("guesser", username="alice", password=b"guess")
        self.attempt("unfit", username="bob", props={"authentication_method": "NONE"})
        for client, user in ("guesser", "alice"), ("unfit", "bob"):
            self.assertEqual(self.logged("client_bad_credentials", client)["user"], user)

    def test_the_log_of_every_node_is_published_to_whom_the_acl_allows(self):
        reader = self.join("log-reader", "$SYS/broker/log/#", node=2)
        self.assertEqual(self.join("outsider").subscribe("$SYS/broker/log/#").codes, [0x87])
        self.join("new\ncomer", keep_alive=30)
        self.attempt("intruder", node=1, username="alice", password=b"guess")
        wanted = {("N", r"^\d+: New client connected from 127\.0\.0\.1:\d+ as new\\x0acomer "
                        r"\(p5, c1, k30\)\.$"),
                  ("N", r"^\d+: Client intruder disconnected, not authorised\.$"),
                  ("W", r"^\d+: connection refused: .*client=intruder user=alice")}
        while wanted:
            message = reader.message()
            wanted = {(level, pattern) for level, pattern in wanted
                      if message.topic != f"$SYS/broker/log/{level}"
                      or not re.search(pattern, message.payload.decode())}
