"""`quoratectl client search`, `history` and `explain`, for one node and for three."""

import itertools
import json
import os
import tempfile

from lib import mqtt_wire as wire
from lib.ctl_case import OK, USAGE
from lib.users import ctl, hashed
from lib.wait import wait_until

NO_LOCAL = 4
DURABLE = {"clean": False, "props": {"session_expiry": 3600}}
FILES = {
    "auth.acl": """rules:
  - {allow: all, topic: "staff/#", group: staff, address: 127.0.0.0/8}
  - {allow: publish}
  - {deny: subscribe, topic: ["staff/x", "plant/+/secret"]}
  - {allow: subscribe}
""",
    "mqtt.queue_rules": """rules:
  - {client_id: "*oldest*", max_queued_messages: 2, queue_full: drop_oldest}
  - {client_id: "*newest*", max_queued_messages: 2, queue_full: drop_newest}
""",
}


def make_options(case):
    """Writes the files that the options name; they last as long as the class."""
    folder = tempfile.TemporaryDirectory()
    case.addClassCleanup(folder.cleanup)
    options = {"cluster.shards": 4, "auth.allow_anonymous": True, "mqtt.max_client_id_bytes": 9000}
    users = hashed("Alice", "right").strip() + ":staff\n"
    for option, text in {**FILES, "auth.password_file": users}.items():
        options[option] = os.path.join(folder.name, option + ".yaml")
        with open(os.open(options[option], os.O_WRONLY | os.O_CREAT, 0o600), "w",
                  encoding="utf-8") as out:
            out.write(text)
    return options


class ClientSteps:
    """For a TestCase with `nodes`. Clients take turns among them; quoratectl asks the first."""

    turns = itertools.count()
    maxDiff = None

    def attempt(self, client_id, **options):
        client = self.nodes[next(self.turns) % len(self.nodes)].client(5)
        client.deadline = 30
        self.addCleanup(client.close)
        client.connect(client_id, **options)
        return client

    def join(self, client_id, *filters, qos=1, **options):
        client = self.attempt(client_id, **options)
        self.assertEqual(client.connack.code, 0)
        if filters:
            self.assertLess(max(client.subscribe(*filters, qos=qos).codes), 0x80)
        return client

    def leave(self, client_id, *filters, **options):
        self.join(client_id, *filters, **DURABLE, **options).disconnect()

    def send(self, topic, *payloads, qos=1):
        writer = self.join("")
        for payload in payloads:
            writer.publish(topic, payload, qos=qos)
        writer.disconnect()

    def ask(self, *words):
        code, out, err = ctl(self.nodes[0], "-o", "json", "client", *words)
        self.assertEqual(code, OK, err)
        return json.loads(out)

    def pages(self, *words, limit=3):
        """The rows of all pages; each page has to count all of them."""
        replies = [self.ask("search", "--limit", str(limit), *words)]
        while replies[-1]["next"]:
            replies.append(self.ask("search", "--limit", str(limit), "--after",
                                    replies[-1]["next"], *words))
        rows = [row for reply in replies for row in reply["clients"]]
        self.assertEqual({reply["matches"] for reply in replies}, {len(rows)}, words)
        return rows

    def found(self, *words, **options):
        return [row["client_id"] for row in self.pages(*words, **options)]

    def events(self, client_id, count):
        def enough():
            events = self.ask("history", "--", client_id)["events"]
            return events if len(events) == count else None
        return wait_until(enough, f"{count} events of {client_id!r}")

    def assert_explained(self, client_id, topic, outcome, *texts):
        reply = self.ask("explain", "--", client_id, topic)
        self.assertEqual(reply["outcome"], outcome, reply)
        checks = "\n".join("{name} {result} {text}".format(**each) for each in reply["checks"])
        for text in texts:
            self.assertRegex(checks, text)

    def assert_receives(self, client, *payloads):
        self.assertEqual([each.payload for each in client.messages(len(payloads))],
                         [each.encode() for each in payloads])


class ClientCases(ClientSteps):
    """For nodes with make_options()."""

    def test_every_order_lists_each_client_once_with_the_figures_of_its_session(self):
        self.join("fleet-a", "f/none", "f/none2", "f/none3", username="Alice", password="right")
        self.join("fleet-b", "f/b", "f/none", **DURABLE)  # acknowledges nothing
        self.leave("fleet-c", "f/c")
        self.leave("fleet-d-oldest", "f/c", "f/none", "f/none2", "f/none3")
        self.join("fleet-e")
        self.send("f/b", *"1234")
        self.send("f/c", *"12345")
        expected = [("fleet-a", True, 3, 0, 0), ("fleet-b", True, 2, 4, 0),
                    ("fleet-c", False, 1, 5, 0), ("fleet-d-oldest", False, 4, 2, 3),
                    ("fleet-e", True, 0, 0, 0)]

        def figures(rows):
            return sorted((row["client_id"], row["node"] != 0, row["subscriptions"], row["queued"],
                           row["dropped"]) for row in rows)
        wait_until(lambda: figures(self.pages("FLEET-")) == expected, "the queues are filled")
        for key, descending in itertools.product(
                ("client_id", "user", "address", "node", "connected_at", "subscriptions", "queued",
                 "dropped"), (False, True)):
            rows = self.pages("fleet-", "--sort", key, *["--descending"] * descending, limit=2)
            self.assertEqual(figures(rows), expected, key)
            values = [int(row[key].rpartition(":")[2] or 0) if key == "address" else row[key]
                      for row in rows]
            self.assertEqual(values, sorted(values, reverse=descending), key)
        self.assertEqual(self.found("fleet-", "--state", "offline", "--sort", "queued"),
                         ["fleet-d-oldest", "fleet-c"])
        self.assertEqual(self.found("fleet-", "--state", "online", "--sort", "queued"),
                         ["fleet-a", "fleet-e", "fleet-b"])
        self.assertIn("fleet-a", self.found("aLIC"))
        # Only its node knows its address, and only its shard its queue.
        address = self.pages("fleet-b")[0]["address"]
        self.assertEqual(figures(self.pages(address, "--sort", "queued")), [expected[1]])

    def test_hostile_ids_are_found_whole_and_printed_as_text(self):
        names = ["<img src=x onerror=alert(1)>", "a\nb", "\x1b[2J", "*", "--help", "\u202egnp",
                 "é" * 4000]
        names = sorted((name + "~odd" for name in names), key=str.encode)
        for at, name in enumerate(names):
            (self.leave if at % 2 else self.join)(name, "odd/t")
        self.assertEqual(self.found("~odd", limit=1), names)
        self.assertEqual(self.found("*~odd"), ["*~odd"])
        for at, name in enumerate(names):
            self.assertEqual(self.events(name, 1 + at % 2)[-1]["what"], "connect")
            self.assert_explained(name, "odd/t", "queued" if at % 2 else "delivered")
        self.assertEqual(self.ask("history", "*")["events"], [])
        table = ctl(self.nodes[0], "client", "search", "~odd")[1]
        self.assertEqual(len(table.splitlines()), 1 + len(names))
        self.join("odd-filter", "\u202eODD")
        table += ctl(self.nodes[0], "client", "explain", "odd-filter", "\u202eodd")[1]
        self.assertIn("\\u202eODD", table)
        self.assertNotRegex(table, "[\x1b\u202e]")

    def test_bad_requests_name_their_cause(self):
        for method, request, cause in (
                ("ClientSearch", {"sort": "size"}, "invalid sort key"),
                ("ClientSearch", {"state": "away"}, "invalid state"),
                ("ClientSearch", {"after": "user.asc..61"}, "invalid --after"),
                ("ClientHistory", {}, "expected a client ID"),
                ("DeliveryExplain", {"client_id": "c", "topic": "a/#"}, "without wildcards"),
                ("DeliveryExplain", {"client_id": "c"}, "without wildcards")):
            code, _, err = ctl(self.nodes[0], "api", "call", method, "--data", json.dumps(request))
            self.assertEqual(code, USAGE, request)
            self.assertIn(cause, err)

    def test_the_history_has_the_cause_of_each_refusal_and_disconnect(self):
        silent = self.join("silent", keep_alive=1)
        self.attempt("hist", username="Alice", password="wrong")
        self.events("hist", 1)
        self.assert_explained("hist", "t", "not_delivered", "session fail .* refused .*0x86")
        self.join("hist", username="Alice", password="right").disconnect()
        self.join("hist").close()
        self.events("hist", 5)
        broken = self.join("hist")
        broken.send(wire.connect("hist"))
        broken.wait_closed()
        self.join("hist")
        self.join("hist")
        self.assertEqual(ctl(self.nodes[0], "client", "kick", "hist")[0], OK)
        events = self.events("hist", 11)[::-1]
        ends = [each for each in events if each["what"] != "connect"]
        for event, cause in zip(ends, ("password", "sent DISCONNECT", "socket", "0x82",
                                       "taken over", "administrator"), strict=True):
            self.assertIn(cause, event["reason"])
        self.assertEqual([(each["what"], each["user"]) for each in events[:4]],
                         [("refused", "Alice"), ("connect", "Alice"), ("disconnect", "Alice"),
                          ("connect", "")])
        for each in events:
            self.assertRegex(each["address"], r"^127\.[\d.]+:\d+$")
        self.assertEqual(len({each["node"] for each in events}), len(self.nodes))
        silent.wait_closed()
        self.assertIn("0x8D", self.events("silent", 2)[0]["reason"])

    def test_an_absent_client_is_explained_by_its_ban(self):
        self.assert_explained("nobody", "t", "not_delivered", "session fail .* spelling")
        self.assertEqual(ctl(self.nodes[0], "client", "ban", "outlaw")[0], OK)
        wait_until(lambda: self.attempt("outlaw").connack.code == 0x8A, "the ban is in force")
        self.assert_explained("outlaw", "t", "not_delivered", "It is banned.* ban list")

    def test_filters_that_almost_match_are_named_and_receive_nothing(self):
        for name, options in (("near-clean", {}), ("near-durable", DURABLE)):
            client = self.join(name, "Near/a/b", "/near/a/b", "near/a/b/", "near/+", "near/a/b/+",
                               "+/dollar", "mark/" + name, **options)
            self.assert_explained(name, "near/a/b", "not_delivered", "None of its 7", "letter case",
                                  "leading slash", "trailing slash", "level more", "level fewer")
            self.assert_explained(name, "$near/dollar", "not_delivered", r"begin with \$")
            self.assert_explained(name, "near/a", "delivered", '"near/\\+" matches', "queue pass")
            self.send("near/a/b", "no")
            self.send("$near/dollar", "no")
            self.send("near/a", "yes")
            self.assert_receives(client, "yes")

    def test_the_acl_is_applied_with_the_groups_and_address_of_the_connection(self):
        alice = self.join("acl-alice", "staff/x", username="Alice", password="right", **DURABLE)
        self.assert_explained("acl-alice", "staff/x", "delivered", r"acl pass .*yaml:2:")
        self.send("staff/x", "yes")
        self.assert_receives(alice, "yes")
        alice.disconnect()
        self.assert_explained("acl-alice", "staff/x", "queued", "acl unknown .* not known while")
        guest = self.join("acl-guest")
        self.assertEqual(guest.subscribe("staff/x", "plant/1/#").codes, [0x87, 0x87])
        self.assert_explained("acl-guest", "staff/x", "not_delivered", r"acl fail .*yaml:4:")
        self.assert_explained("acl-guest", "plant/1/open", "not_delivered",
                              r'acl warn .*"plant/1/#" .* refused: .*yaml:4:')

    def test_an_offline_session_gets_what_was_said_to_be_queued(self):
        self.leave("away-newest", ("away/1", 1), ("away/0", 0))
        self.assert_explained("away-newest", "away/0", "not_delivered", "queue fail .* QoS 0")
        self.assert_explained("away-newest", "away/1", "queued", "Offline.* sent DISCONNECT")
        self.send("away/0", "no")
        self.send("away/1", "1", "2", "3")
        wait_until(lambda: self.pages("away-newest")[0]["dropped"] == 1, "one is dropped")
        self.assert_explained("away-newest", "away/1", "not_delivered", "queue fail .* full",
                              "dropped .*: 1")
        client = self.join("away-newest", **DURABLE)
        self.assert_receives(client, "1", "2")
        client.silence()

    def test_a_client_that_does_not_acknowledge_has_its_messages_queued(self):
        for name, expiry in (("slow-clean", 0), ("slow-durable", 60)):
            client = self.join(name, name, props={"receive_maximum": 1, "session_expiry": expiry})
            self.send(name, "1")
            first = client.next_publish()
            self.assert_explained(name, name, "queued", "limit of unacknowledged")
            self.send(name, "2")
            client.silence(0.1)
            client.acknowledge(first)
            self.assert_receives(client, "2")

    def test_no_local_and_shared_subscriptions_are_pointed_out(self):
        client = self.join("own", ("own/t", 1 | NO_LOCAL))
        self.assert_explained("own", "own/t", "delivered", "subscription warn .* No Local")
        client.publish("own/t", "no", qos=1)
        self.send("own/t", "yes")
        self.assert_receives(client, "yes")
        self.leave("member-1", "$share/g/jobs/+")
        self.assert_explained("member-1", "jobs/a", "queued", "only member")
        self.send("jobs/a", "waited")
        self.assert_receives(self.join("member-1", **DURABLE), "waited")
        self.assert_explained("member-1", "jobs/a", "delivered", "only member")
        self.join("member-2", "$share/g/jobs/+")
        self.assert_explained("member-2", "jobs/a", "unknown", "2 members take turns")
