"""Times, senders and properties of stored messages, and the queue browser, for any cluster size."""

import base64
import datetime
import json
import os
import tempfile
import time
import urllib.request

from lib.ctl_case import DENIED, NOT_FOUND, OK, USAGE
from lib.datagrams import UdpLink
from lib.flow_cases import upload
from lib.mqttsn import SnClient, add_listeners
from lib.ports import free_port
from lib.users import ctl, hashed
from lib.wait import wait_until

PROPERTIES = {"payload_format": 1, "content_type": "text/plain", "response_topic": "reply/to",
              "correlation_data": b"\x00\xff", "user_property": [("k", "secret-1"), ("k", "2")]}
SHOWN = {"payload_is_utf8": True, "content_type": "text/plain", "response_topic": "reply/to",
         "correlation_data": base64.b64encode(b"\x00\xff").decode(), "user_properties_omitted": 0,
         "user_properties": [{"name": "k", "value": "secret-1"}, {"name": "k", "value": "2"}]}
ANN = {"username": "ann", "password": b"secret"}
BACKLOG = 1200  # more than two steps


def options(case):
    users = os.path.join(case.enterClassContext(tempfile.TemporaryDirectory()), "users")
    with open(users, "w", encoding="utf-8") as out:
        out.write(hashed("ann", "secret"))
    return {"cluster.shards": 4, "auth.password_file": users, "auth.allow_anonymous": True}


def add_other_listeners(node):
    """MQTT-SN and the publish API."""
    add_listeners(node, {"sn": {}})
    node.ports["http"] = free_port()
    node.options["listeners"].append({"url": f"http://127.0.0.1:{node.ports['http']}"})


def sender(entry):
    return entry["client_id"], entry["user"]


class QueueCases:
    """For a TestCase with `nodes` and `restart()`. The first node has the other listeners, and
    answers quoratectl. Clients use the last one."""

    def connected(self, client_id, **more):
        client = self.nodes[-1].client()
        client.deadline = 60
        self.addCleanup(client.close)
        self.assertEqual(client.connect(client_id, **more).code, 0)
        return client

    def away(self, client_id, topic):
        client = self.connected(client_id, clean=False, props={"session_expiry": 3600})
        client.subscribe(topic, qos=2)
        client.disconnect()

    def printed(self, *words):
        code, out, err = ctl(self.nodes[0], *words)
        self.assertEqual(code, OK, err)
        return out

    def reply(self, *words):
        return json.loads(self.printed("-o", "json", *words))

    def queued(self, *words):
        return self.reply("queue", "show", *words)["messages"]

    def await_queued(self, count, *words):
        wait_until(lambda: len(self.queued(*words)) == count, f"{count} messages are queued")
        return self.queued(*words)

    def paged(self, limit, *words):
        found, after = [], ()
        while after is not None:
            page = self.reply("queue", "show", *words, "--limit", str(limit), *after)
            self.assertLessEqual(len(page["messages"]), limit)
            found += page["messages"]
            after = ("--after", page["next"]) if page["next"] else None
        return found

    def assert_received_since(self, entry, since):
        """A loop reads the clock once for all that it takes in a turn."""
        at = datetime.datetime.fromisoformat(entry["received_at"]).timestamp()
        self.assertTrue(since - 1 <= at <= time.time(), f"{entry} since {since}")

    def assert_browsable(self, topic, *words):
        """Fills the empty queue, and returns its messages."""
        began, writer = time.time(), self.connected("writer", **ANN)
        for first in range(0, BACKLOG, 400):
            self.assertEqual(set(upload(writer, f"{topic}/bulk", range(399), window=200)), {0})
            writer.publish(f"{topic}/rare", str(first), 1, props=PROPERTIES)
        whole = self.await_queued(BACKLOG, *words)
        self.assertEqual({sender(each) for each in whole}, {("writer", "ann")})
        for each in whole:
            self.assert_received_since(each, began)
        self.assertEqual(self.paged(700, *words), whole)
        self.assertEqual(self.paged(700, *words, "--newest"), whole[::-1])
        rare = whole[399::400]
        self.assertEqual(self.paged(2, *words, "--topic", "+/rare"), rare)
        self.assertEqual(self.paged(2, *words, "--topic", "+/rare", "--newest"), rare[::-1])
        self.assertEqual(self.queued(*words, "--topic", "absent"), [])
        self.assertEqual(self.reply("queue", "peek", *words, "--number", str(rare[1]["number"])),
                         {"message": rare[1], "properties": SHOWN,
                          "payload": base64.b64encode(b"400").decode()})
        return whole

    def test_a_durable_backlog_is_browsed_and_keeps_its_origins_over_a_restart(self):
        self.away("archive", "durable/#")
        whole = self.assert_browsable("durable", "archive")
        titles, *rows = self.printed("queue", "show", "archive", "--newest", "--limit",
                                     "2").splitlines()
        self.assertEqual(titles.split()[-4:], ["RECEIVED", "AT", "SENDER", "USER"])
        self.assertEqual([(row.split()[0], *row.split()[-2:]) for row in rows],
                         [(str(BACKLOG - back), "writer", "ann") for back in (0, 1)])
        self.connected("keeper", **ANN).publish("kept", "v", 1, retain=True, props=PROPERTIES)
        kept = self.reply("retained", "get", "kept")
        self.assertEqual((sender(kept["retained"]), kept["properties"]), (("keeper", "ann"), SHOWN))
        self.restart()
        self.assertEqual(self.queued("archive", "--newest"), whole[::-1])
        self.assertEqual(self.reply("retained", "get", "kept"), kept)

    def test_the_backlog_of_a_clean_session_is_browsed(self):
        reader = self.connected("slow", props={"receive_maximum": 1})
        reader.subscribe("clean/#", qos=1)
        self.connected("first").publish("clean/first", "in flight", 1)
        reader.next_publish()
        self.assert_browsable("clean", "slow")

    def test_the_backlog_of_a_shared_subscription_is_browsed(self):
        self.away("worker", "$share/g/shared/#")
        self.assert_browsable("shared", "--shared", "$share/g/shared/#")

    def test_every_way_of_publishing_names_its_sender(self):
        self.away("collector", "ways/#")
        began = time.time()
        self.connected("twice", clean=False, props={"session_expiry": 60}).publish(
            "ways/qos2", "m", 2, retain=True)
        self.printed("topic", "publish", "ways/admin", "m", "--retain")
        request = urllib.request.Request(
            f"http://127.0.0.1:{self.nodes[0].ports['http']}/v1/publish",
            json.dumps({"topic": "ways/api", "payload": "m", "qos": 1, "retain": True}).encode(),
            {"Content-Type": "application/json",
             "Authorization": "Basic " + base64.b64encode(b"ann:secret").decode()})
        urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request, None, 60).close()
        sensor = SnClient(UdpLink(self.nodes[0].ports["sn"]))
        self.addCleanup(sensor.close)
        sensor.connect("sensor")
        sensor.publish(sensor.register("ways/sn").tid, b"m", qos=1, retain=True)
        dying = self.connected("dying", will={"topic": "ways/will", "payload": b"m", "qos": 1,
                                              "retain": True}, **ANN)
        died = time.time()
        dying.close()
        queued = {each["topic"]: each for each in self.await_queued(5, "collector")}
        self.assertEqual([sender(queued[f"ways/{way}"]) for way in ("qos2", "sn", "will")],
                         [("twice", ""), ("sensor", ""), ("dying", "ann")])
        self.assertEqual((queued["ways/admin"]["client_id"], queued["ways/api"]["user"]),
                         ("$admin", "ann"))
        will_at = datetime.datetime.fromisoformat(queued["ways/will"]["received_at"])
        self.assertGreaterEqual(will_at.timestamp(), died - 0.001, "not the time of its CONNECT")
        retained = self.reply("retained", "list", "--topic", "ways/#")["retained"]
        self.assertEqual({each["topic"]: sender(each) for each in retained},
                         {topic: sender(each) for topic, each in queued.items()})
        for each in [*retained, *queued.values()]:
            self.assert_received_since(each, began)

    def test_the_queue_of_a_connector_names_senders_also_at_qos_0(self):
        code, _, err = ctl(self.nodes[0], "connector", "put", "-", given=json.dumps(
            {"connectors": {"out": {
                "from": ["out/#"], "qos0": "persist", "queue": {"bytes": "16MiB"},
                "http": {"url": f"http://127.0.0.1:{free_port()}/", "body": "${payload}"}}}}))
        self.assertEqual(code, OK, err)
        self.addCleanup(ctl, self.nodes[0], "connector", "remove", "out", "--yes")
        writer = self.connected("meter", **ANN)

        def newest_has_a_sender():
            writer.publish("out/1", "m")
            code, out, _ = ctl(self.nodes[0], "-o", "json", "queue", "show", "$connector/out/0",
                               "--newest", "--limit", "1")
            return code == OK and [*map(sender, json.loads(out)["messages"])] == [("meter", "ann")]
        wait_until(newest_has_a_sender, "the connector has queued a message with its sender")

    def test_properties_are_content_and_the_role_read_sees_only_times_and_senders(self):
        self.away("guarded", "guarded")
        self.connected("teller").publish("guarded", "m", 1, retain=True, props=PROPERTIES)
        token = self.reply("token", "issue", "looker", "--role", "read")["token"]
        wait_until(lambda: ctl(self.nodes[0], "role", "show", token=token)[0] == OK, "the token")
        for words in ("queue show guarded", "retained list --topic guarded", "topic search guarded",
                      "topic tree guarded --no-payloads"):
            code, out, err = ctl(self.nodes[0], "-o", "json", *words.split(), token=token)
            self.assertEqual((code, "teller" in out, "secret-1" in out), (OK, True, False), err)
        for words in ("queue peek guarded", "retained get guarded"):
            self.assertEqual(ctl(self.nodes[0], *words.split(), token=token)[0], DENIED)
            self.assertRegex(self.printed(*words.split()),
                             r"(?s)sender +teller\n.*data +0x00ff\nuser property +k=secret-1\n")

    def test_what_is_absent_or_malformed_has_its_exit_code(self):
        self.away("empty", "nothing")
        self.assertEqual(self.queued("empty", "--newest"), [])
        for expected, words in (
                (NOT_FOUND, "show absent"), (NOT_FOUND, "show --shared $share/absent/t"),
                (NOT_FOUND, "peek empty"), (USAGE, "show --shared g/t"),
                (USAGE, "show empty --topic a/#/b"), (USAGE, "show empty --after x"),
                (USAGE, "peek empty --part shard-0"),
                (USAGE, "peek --shared $share/g/t --part shard-4")):
            self.assertEqual(ctl(self.nodes[0], "queue", *words.split())[0], expected, words)
