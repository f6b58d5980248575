"""The dead-letter queue and `connector skip`, for one node and for three."""

import base64
import json
import threading

from lib.nodes import MOVE_DEADLINE
from lib.sink_case import SinkCase, user_properties
from lib.wait import wait_until
from lib.webhook import Webhook

USAGE, NOT_FOUND, UNAVAILABLE, CONFLICT = 2, 3, 5, 6
FIELDS = {name: f"${{{name}}}" for name in ("topic", "payload", "client_id", "received_at")}


class LetterCase(SinkCase):
    """The strict connector takes its URL from the JSON member `key`, and rejects other messages."""

    kind = "http"

    def setUp(self):
        super().setUp()
        self.hook = Webhook().start()
        self.addCleanup(self.hook.stop)

    def strict(self):
        return {"url": self.hook.url + "/${json:/key}", "fields": FIELDS}

    def lenient(self):
        return {"url": self.hook.url, "fields": FIELDS}

    def ask(self, *arguments):
        """The JSON output of `quoratectl connector ...`, which has to succeed."""
        code, out, err = self.ctl(*arguments, "-o", "json")
        self.assertEqual(code, 0, out + err)
        return json.loads(out)

    def status(self, name=None):
        return self.ask("show", name or self.name)["connector"]

    def await_status(self, name=None, **expected):
        wait_until(lambda: {**expected, "lag_known": True}.items() <= self.status(name).items(),
                   lambda: f"{expected}: {self.show(name or self.name)}", MOVE_DEADLINE)

    def letters(self, name=None):
        return self.ask("dead-letters", "list", name or self.name)["dead_letters"]

    def payloads_of_letters(self):
        return [base64.b64decode(self.ask("dead-letters", "show", self.name, each["id"])["payload"])
                for each in self.letters()]

    def arrived(self, count):
        return [record["payload"] for record in self.hook.await_records(count)]


class QueueCases:
    def test_rejected_messages_are_kept_and_redriven_to_their_connector_alone(self):
        reader, dead = self.subscriber("in/#"), self.subscriber("dead")
        self.define(self.strict(), partitions=2)
        sent = [(f"in/{n % 4}", f"m{n}") for n in range(12)]
        for topic, payload in sent:
            self.publish(topic, payload.encode(), props={"user_property": [("line", "7")]})
        self.assertEqual(len(dead.messages(12)), 12)
        self.await_status(dead_letters_kept=12, dead_letters=12, lag=0)
        letters = self.letters()
        self.assertEqual({(each["client_id"], each["kind"], each["qos"]) for each in letters},
                         {("sensor", "out", 1)})
        self.assertTrue(all(each["cause"] for each in letters), letters)
        shown = self.ask("dead-letters", "show", self.name)
        self.assertEqual((shown["dead_letter"], shown["user_properties"]),
                         (letters[0], [{"name": "line", "value": "7"}]))
        ids, after = [], ()
        for _ in range(3):
            page = self.ask("dead-letters", "list", self.name, "--limit", "5", *after)
            ids += [each["id"] for each in page["dead_letters"]]
            after = ("--after", page["next"])
        self.assertEqual((ids, page["next"]), ([each["id"] for each in letters], ""))
        self.assertEqual(self.ctl("dead-letters", "list", self.name, "-o", "name")[1].split(), ids)

        self.assertEqual(self.ask("dead-letters", "redrive", self.name)["messages"], 12)
        self.await_status(dead_letters_kept=12, dead_letters=24, lag=0)
        self.define(self.lenient(), partitions=2)
        planned = self.ask("dead-letters", "redrive", self.name, "--dry-run")
        self.assertEqual((planned["messages"], len(self.letters())), (12, 12))
        self.ask("dead-letters", "redrive", self.name)
        records = self.hook.await_records(12)
        self.assertEqual(sorted(((each["topic"], each["payload"]) for each in records),
                                key=lambda each: each[0]), sorted(sent, key=lambda each: each[0]))
        self.assertEqual(sorted((each["client_id"], each["received_at"][:19]) for each in records),
                         sorted(("sensor", each["received_at"][:19]) for each in letters))
        self.publish("in/0", b"last")
        self.assertEqual(len(reader.until(b"last")), len(sent))
        self.await_status(dead_letters_kept=0, lag=0)

    def test_a_full_queue_drops_its_oldest_and_a_purge_takes_what_it_names(self):
        self.define(self.strict(), queue={"bytes": "16MiB", "full": "drop_oldest"},
                    dead_letter_queue={"messages": 3})
        self.publish("in/a", b"1", b"2", b"3", b"4")
        self.await_status(dead_letters_kept=3, dead_letters_dropped=1)
        self.publisher.publish("in/a", b"live", qos=0)
        self.await_status(dead_letters_kept=3, dead_letters_dropped=2)
        self.assertCountEqual(self.payloads_of_letters(), [b"3", b"4", b"live"])
        wait_until(lambda: self.metric("dead_letter_queue_dropped_total", self.name) == 2 and
                   self.metric("dead_letter_queue_messages", self.name) == 3, "the metrics")
        wait_until(lambda: any("event=dead_letters_dropped" in line and self.name in line
                               for node in self.nodes for line in node.output().splitlines()),
                   "the log names the connector")
        for verb in (("show",), ("redrive",), ("purge", "--yes")):
            for wrong, code in (("0-1", NOT_FOUND), ("1-3", NOT_FOUND), ("3", USAGE)):
                self.assertEqual(self.ctl("dead-letters", *verb, self.name, wrong)[0], code)
        self.assertEqual(self.ctl("dead-letters", "purge", self.name)[0], USAGE)
        self.ask("dead-letters", "purge", self.name, "0-4", "--yes")
        self.assertEqual([each["id"] for each in self.letters()], ["0-3", "0-5"])
        self.assertIn("dead letters", self.ctl("remove", self.name, "--yes")[2])
        self.define(self.strict())
        self.assertEqual(self.letters(), [])

    def test_a_redrive_pushes_nothing_out_of_a_small_queue(self):
        small = {"queue": {"bytes": "1MiB", "messages": 10}}
        self.define(self.strict())
        sent = [f"m{n}" for n in range(30)]
        self.publish("in/a", *(each.encode() for each in sent))
        self.await_status(dead_letters_kept=30, lag=0)
        self.define(self.lenient(), **small)
        wait_until(lambda: self.ctl("dead-letters", "redrive", self.name)[0] == 0, "all move")
        self.assertEqual(self.arrived(30), sent)
        self.await_status(queue_dropped=0, dead_letters_kept=0)

    def test_a_publisher_cannot_forge_the_properties_of_a_dead_letter(self):
        dead = self.subscriber("dead")
        self.define(self.strict())
        forged = {"user_property": [("quorate-topic", "x"), ("own", "1"), ("quorate-error", "x"),
                                    ("quorate-id", "x")]}
        self.publish("in/a", b"rejected", props=forged)
        pairs = dead.message().props["user_property"]
        self.assertEqual([pair for pair in pairs if pair[1] == "x"], [])
        self.assertEqual((dict(pairs)["own"], dict(pairs)["quorate-topic"]), ("1", "in/a"))
        self.publish("dead", b"never rejected", props=forged)
        self.assertEqual(user_properties(dead.message()), {"own": "1"})
        self.client("liar", will={"topic": "dead", "payload": b"will", "qos": 1,
                                  "props": forged}).close()
        self.assertEqual(user_properties(dead.message()), {"own": "1"})
        self.await_status(dead_letters_kept=1)
        self.assertEqual(self.letters()[0]["topic"], "in/a")

    def test_dead_letters_do_not_circle(self):
        dead = self.subscriber("dead/#")
        ring = {"a": "c", "b": "a", "c": "b"}
        self.put({name: {"from": [f"in/{name}", f"dead/{before}"], "dead_letter": f"dead/{name}",
                         "queue": {"bytes": "1MiB"}, "http": self.strict()}
                  for name, before in ring.items()})
        self.publish("in/a", b"ON")
        self.await_status("b", dead_letters_kept=1, lag=0)
        # A client that sends dead letters back, as a bridge to another broker could.
        first = dead.message()
        self.publish("in/a", b"ON", props=first.props)
        self.publish("in/a", b"ON", props=dead.message().props)
        self.await_status("a", dead_letters_kept=3, lag=0)
        self.await_status("b", dead_letters_kept=2, lag=0)
        self.publish("dead/a", b"ON", props=first.props)
        self.await_status("b", dead_letters_kept=3, lag=0)
        self.assertEqual(dead.message().topic, "dead/a")
        self.publish("dead/end", b"end")
        self.assertEqual(dead.message().payload, b"end")
        self.assertEqual(self.letters("c"), [])


class SkipCases:
    def test_skip_moves_the_head_while_the_far_side_hangs_and_a_repeat_moves_no_other(self):
        dead, hanging, release = self.subscriber("dead"), threading.Event(), threading.Event()
        self.addCleanup(release.set)

        def answer(request):
            if b"poison" not in request.body:
                return 200
            hanging.set()
            release.wait()
            return None
        self.hook.answer = answer
        self.define({**self.lenient(), "timeout": "10m"}, batch={"messages": 1})
        self.assertEqual(self.ctl("skip", self.name)[0], NOT_FOUND)
        self.publish("in/a", b"poison 1", b"poison 2", b"good")
        wait_until(hanging.is_set, "the far side hangs")
        planned = self.ask("skip", self.name, "--dry-run")
        self.assertEqual((planned["through"], planned["topic"], self.letters()), (1, "in/a", []))
        self.assertEqual(self.ctl("skip", self.name, "--through", "2")[0], CONFLICT)
        self.assertEqual(self.ctl("skip", self.name, "--through", "9")[0], NOT_FOUND)
        for skipped in (1, 0):
            done = self.ask("skip", self.name, "--through", "1")
            self.assertEqual((done["skipped"], done["dead_letter"]), (skipped, "0-1"))
        self.assertEqual(self.payloads_of_letters(), [b"poison 1"])
        self.assertIn("skipped by an operator", user_properties(dead.message())["quorate-error"])
        self.assertIn("is dead letter 0-2", self.ctl("skip", self.name)[1])
        self.assertEqual(self.arrived(1), ["good"])
        self.hook.answer = lambda request: 200
        self.ask("dead-letters", "redrive", self.name)
        self.assertEqual(self.arrived(3), ["good", "poison 1", "poison 2"])

    def test_skip_works_on_a_partition_that_is_paused_or_whose_far_side_is_down(self):
        self.hook.stop()
        self.define(self.lenient(), partitions=2)
        for n in range(16):
            self.publish(f"in/{n}", b"1", b"2")
        self.ask("pause", self.name)
        self.assertEqual(self.ctl("skip", self.name)[0], USAGE)
        self.assertEqual(self.ctl("skip", self.name, "--partition", "2")[0], USAGE)
        self.assertEqual(self.ask("skip", self.name, "--partition", "1", "--count", "3")["skipped"],
                         3)
        self.await_status(state="paused", lag=29)
        self.ask("resume", self.name)
        self.ask("skip", self.name, "--partition", "0")
        self.assertEqual([each["id"] for each in self.letters()], ["0-1", "1-1", "1-2", "1-3"])
        self.hook.start()
        self.await_status(lag=0)
        self.assertEqual(len(self.hook.records()), 28)
