"""`quoratectl topic publish` and `topic search`, for one node and for three."""

import base64
import json
import os

from lib import mqtt_wire as wire
from lib.ctl_case import DENIED, NOT_FOUND, OK, USAGE
from lib.users import ctl
from lib.wait import wait_until

OPTIONS = {"cluster.shards": 4, "sparkplug.aware": True, "auth.cluster_users": True,
           "auth.allow_anonymous": True}
HOSTILE = "<b>'\"$(id)\u202e`&"


def call(node, method, token="", **request):
    return ctl(node, "api", "call", method, "-f", "-", given=json.dumps(request), token=token)


def audit_lines(node, act):
    with open(os.path.join(node.data_dir, "audit.log"), encoding="ascii") as log:
        lines = [json.loads(line) for line in log if line.endswith("\n")]
    return [line for line in lines if line["act"] == act]


class MessageCases:
    """For a TestCase with `nodes`. Clients use the last node, and quoratectl the first."""

    def connected(self, client_id="", **options):
        client = self.nodes[-1].client()
        client.deadline = 30
        self.addCleanup(client.close)
        client.connect(client_id, **options)
        return client

    def reply(self, *words, node=0):
        code, out, err = ctl(self.nodes[node], "-o", "json", *words)
        self.assertEqual(code, OK, err)
        return json.loads(out)

    def found(self, *words, node=0):
        return [each["topic"]
                for each in self.reply("topic", "search", *words, node=node)["retained"]]

    def test_the_role_inspect_reads_payloads_under_audit_and_changes_nothing(self):
        node = self.nodes[-1]
        token = self.reply("token", "issue", "support", "--role", "inspect")["token"]
        wait_until(lambda: "inspect" in ctl(node, "role", "show", token=token)[1], "it is known")
        away = self.connected("inspected", clean=False, props={"session_expiry": 60})
        away.subscribe("inspected/#", qos=1)
        away.disconnect()
        self.connected().publish("inspected/a", "private", qos=1, retain=True)
        for words in ("retained get inspected/a", "queue peek inspected",
                      "topic tree inspected --watch 1s"):
            self.assertIn("private", ctl(node, *words.split(), token=token)[1], words)
        self.assertEqual(call(node, "DeadLetterShow", token, name="absent")[0], NOT_FOUND)
        for act in ("retained get", "queue peek", "topic tree", "topic tree --watch"):
            wait_until(lambda: any((line["who"], line["result"]) == ("token support", "done")
                                   for line in audit_lines(node, act)), f"{act} is audited")
        self.assertEqual(ctl(node, "retained", "delete", "#", "--dry-run", token=token)[0], DENIED)

    def test_a_message_reaches_subscribers_and_offline_sessions_at_each_qos(self):
        topic, durable = f"sent/{HOSTILE}", {"clean": False, "props": {"session_expiry": 60}}
        away, present = self.connected("away", **durable), self.connected()
        for each in (away, present):
            each.subscribe("sent/#", qos=2)
        away.disconnect()
        for qos in (0, 1, 2):
            reply = self.reply("topic", "publish", topic, f"m{qos}", "--qos", str(qos))
            self.assertFalse(reply["no_subscribers"])
            got = present.message()
            self.assertEqual((got.topic, got.payload, got.qos), (topic, b"m%d" % qos, qos))
        queued = self.connected("away", **durable).until("m2")
        self.assertEqual(queued[-1].payload, b"m1")
        self.assertTrue(self.reply("topic", "publish", "unheard", "x")["no_subscribers"])

    def test_the_largest_payload_is_retained_and_an_empty_one_deletes_it(self):
        payload = base64.b64encode(bytes(range(256)) * 512).decode()
        code, _, err = call(self.nodes[0], "TopicPublish", topic="kept", payload=payload, qos=1,
                            retain=True)
        self.assertEqual(code, OK, err)
        self.assertEqual(self.reply("retained", "get", "kept", node=-1)["payload"], payload)
        self.reply("topic", "publish", "kept", "", "--retain")
        self.assertEqual(self.found("kept"), [])

    def test_a_refusal_names_its_cause(self):
        for request, cause in (
                ({"topic": ""}, "the topic is empty"),
                ({"topic": "a/+"}, "without + or #"),
                ({"topic": "a\0b"}, "U+0000"),
                ({"topic": "a\n\x1b[31m"}, "control character"),
                ({"topic": "a" * 5000}, "topic"),
                ({"topic": "a", "qos": 3}, "QoS of 0, 1 or 2"),
                ({"topic": "a", "payload": "AAAA" * 43691}, "exceeds 128 KiB"),
                ({"topic": "$SYS/broker/connection/x/state", "payload": "MQ=="},
                 "$SYS/ are reserved"),
                ({"topic": "$sparkplug/certificates/x"}, "$sparkplug/ are reserved"),
                ({"topic": "$sparkplug/certificates/x", "qos": 2}, "$sparkplug/ are reserved")):
            code, _, err = call(self.nodes[0], "TopicPublish", **request)
            self.assertEqual(code, USAGE, err)
            self.assertIn(cause, err)

    def test_a_search_takes_a_text_in_any_case_or_a_filter(self):
        topics = ["$own/Kühlung", "find/1/KÜHLUNG", "find/2/oven", f"find/{HOSTILE}/oven"]
        writer = self.connected()
        for topic in topics:
            writer.publish(topic, "value", qos=1, retain=True, props={"message_expiry": 3600})
        self.assertEqual(self.found("kühl"), topics[:2])
        self.assertEqual(self.found("find/+/oven"), topics[2:])
        self.assertEqual(self.found("nowhere"), [])
        entry, = self.reply("topic", "search", HOSTILE.upper())["retained"]
        self.assertEqual((entry["topic"], entry["qos"], entry["bytes"]), (topics[3], 1, 5))
        self.assertGreater(entry["seconds_left"], 0)
        table = ctl(self.nodes[0], "topic", "search", "$(id)")[1]
        self.assertIn("$(id)\\u202e`&", table)
        for words, cause in ((("c++",), "valid topic filter"), (("a", "--after", "z"), "--after")):
            code, _, err = ctl(self.nodes[0], "topic", "search", *words)
            self.assertEqual(code, USAGE, err)
            self.assertIn(cause, err)

    def test_pages_are_in_order_and_continue_on_any_node(self):
        writer, names = self.connected(), [f"paged/{at:03}" for at in range(620)]
        writer.send(b"".join(wire.publish(name, "v", retain=True) for name in names))
        wait_until(lambda: self.found("paged", "--limit", "1000") == names, "all are found")
        first = self.reply("topic", "search", "paged/#")
        self.assertEqual([each["topic"] for each in first["retained"]], names[:50])
        rest = self.reply("topic", "search", "paged/#", "--after", first["next"], "--limit", "570",
                          node=-1)
        self.assertEqual(([each["topic"] for each in rest["retained"]], rest["next"]),
                         (names[50:], ""))

    def test_a_user_is_put_as_fields_and_keeps_the_password_when_the_groups_change(self):
        def logs_in(password):
            return self.connected(username="ann", password=password.encode()).connack.code == 0

        def groups():
            return {each["name"]: each["groups"]
                    for each in self.reply("user", "list", node=-1)["users"]}.get("ann")
        password = "s3cret: é\n"
        self.assertEqual(call(self.nodes[0], "UserPut", name="ann", password=password,
                              dry_run=True)[0], OK)
        self.assertIsNone(groups())
        self.assertEqual(call(self.nodes[0], "UserPut", name="ann", password=password,
                              groups="a, b")[0], OK)
        self.assertEqual((groups(), logs_in(password), logs_in("other")), ("a,b", True, False))
        for wanted in ("c", ""):
            self.assertEqual(ctl(self.nodes[-1], "user", "set-groups", "ann", wanted)[0], OK)
            self.assertEqual((groups(), logs_in(password)), (wanted, True))
        self.assertEqual(call(self.nodes[0], "UserPut", name="ann", password="second")[0], OK)
        self.assertEqual((logs_in(password), logs_in("second")), (False, True))
