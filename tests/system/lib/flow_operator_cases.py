"""What quoratectl and the metrics show of flow control. The same cases run on one node and three.

One class has all cases, so that they share one broker.
"""

import json
import os
import subprocess
import time

from lib import mqtt_wire as wire
from lib.ctl_case import DENIED, NOT_FOUND, OK, USAGE
from lib.flow_cases import LIMIT, PACED, QUOTA_EXCEEDED, FlowCase, download, upload
from lib.nodes import CTL
from lib.wait import wait_until

MIB = 1 << 20
BUDGETS = {"disk": 4 * MIB, "index": 8 * MIB, "memory": 16 * MIB}
PACE_DELAY_MS = 3000


class Operator(FlowCase):
    options = {"mqtt.max_pace_delay": f"{PACE_DELAY_MS}ms", "limits.output_burst": "0",
               **{f"limits.queue_{name}_bytes": str(size) for name, size in BUDGETS.items()}}

    def ctl(self, *arguments):
        done = subprocess.run(
            [CTL, "--server", f"127.0.0.1:{self.servers[0].admin_port}", *arguments],
            stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=120, check=False)
        return done.returncode, done.stdout, done.stderr

    def printed(self, *arguments):
        code, out, err = self.ctl(*arguments)
        self.assertEqual(code, OK, err)
        return out

    def asked(self, *arguments):
        return json.loads(self.printed("-o", "json", *arguments))

    def shown(self, client_id):
        return self.asked("client", "show", client_id)["client"]

    def assert_fields(self, entry, **expected):
        self.assertEqual({key: entry[key] for key in expected}, expected)

    def await_total(self, expected, name, **labels):
        wait_until(lambda: self.total(name, **labels) == expected,
                   lambda: f"{name} {labels} is {expected}, not {self.total(name, **labels)}")

    def delete_later(self, client_id):
        self.addCleanup(self.ctl, "session", "delete", client_id, "--yes")
        return client_id

    def await_away(self, client_id, seconds):
        wait_until(lambda: self.asked("session", "show", client_id)["away_seconds"] >= seconds,
                   f"{client_id} has been away for {seconds} s")

    def test_a_full_offline_queue_shows_its_limits_and_drops(self):
        topic = self.topic()
        away = self.delete_later(self.offline("small", topic))
        self.await_away(away, 1)
        self.fill(topic, range(LIMIT + 25))
        for entry in (self.shown(away), self.asked("session", "show", away),
                      *self.asked("queue", "list", "--client", away)["sessions"]):
            self.assert_fields(entry, queued=LIMIT, queue_messages_max=LIMIT, dropped=25,
                               queue_bytes_max=1 << 30, queue_policy="pace", evicted=False)
        titles, row = self.printed("queue", "list", "--client", away).splitlines()
        self.assertEqual(titles.split()[-4:], ["POLICY", "DROPPED", "EVICTED", "PACING"])
        self.assertEqual(row.split()[-6:], [str(LIMIT), "1.0GiB", "pace", "25", "no", "no"])
        self.assertEqual(self.printed("-o", "csv", "queue", "list").splitlines()[0],
                         "CLIENT ID,USER,NODE,QUEUED,QUEUED BYTES")
        self.assertRegex(self.printed("client", "show", away), r"\ndropped +25 messages\n")

    def test_a_clean_session_shows_the_limits_of_its_rule_and_its_drops(self):
        topic = self.topic()
        reader = self.subscriber("lossy", topic, durable=False, window=10)
        self.fill(topic, range(10 + LIMIT + 25))
        self.assert_fields(self.shown(reader.client_id), queue_policy="drop_oldest",
                           queue_messages_max=LIMIT, dropped=25, pace_delay_ms=0)

    def test_qos_0_that_a_durable_client_does_not_read_is_shown_as_dropped(self):
        topic, count = self.topic(), 200
        reader = self.subscriber("c", topic)
        self.delete_later(reader.client_id)
        self.client().send(b"".join(wire.publish(topic, "x" * 100_000) for _ in range(count)))
        dropped = wait_until(lambda: self.shown(reader.client_id)["dropped"], "drops are shown")
        self.assertLess(dropped, count)

    def test_an_evicted_session_is_marked_until_its_client_returns(self):
        topic, evictions = self.topic(), self.total("quorate_evictions_total")
        hung = self.subscriber("small", topic, window=10)
        name = self.delete_later(hung.client_id)
        self.fill(topic, range(2 * LIMIT))
        self.assert_closed(hung, QUOTA_EXCEEDED)
        self.await_total(evictions + 1, "quorate_evictions_total")
        self.await_away(name, 1)
        self.assert_fields(self.shown(name), evicted=True, dropped=LIMIT, queued=LIMIT)
        self.subscriber("small", topic, window=10, client_id=name)
        self.assert_fields(self.shown(name), evicted=False, dropped=LIMIT, away_seconds=0)

    def slow_subscriber_is_shown_pacing(self, durable):
        topic, publisher, count = self.topic(), self.client(), LIMIT // 2
        paced, seconds = self.total(PACED), self.total("quorate_publish_paced_seconds_total")
        reader = self.subscriber("small", topic, durable, window=1)
        name = self.delete_later(reader.client_id)
        upload(publisher, topic, range(count))
        self.assert_fields(self.shown(publisher.client_id), held_acks=0, held_ms=0)
        taken = download(reader, 1)
        publisher.send(b"".join(wire.publish(topic, str(number), qos=1, packet_id=number)
                                for number in range(count, 2 * count)))
        sent = [2 * count]

        def seen(condition):
            """The reader makes slow progress and the queue keeps its length."""
            def step():
                taken.extend(download(reader, 1))
                publisher.send(wire.publish(topic, str(sent[0]), qos=1, packet_id=sent[0]))
                sent[0] += 1
                return condition()
            return wait_until(step, "pacing is shown")
        self.assertLessEqual(seen(lambda: self.shown(name)["pace_delay_ms"]), PACE_DELAY_MS)
        self.assertLessEqual(seen(lambda: self.shown(publisher.client_id)["held_ms"]),
                             PACE_DELAY_MS)
        seen(lambda: self.total("quorate_pacing_queues") == 1)
        if durable:
            seen(lambda: self.printed("queue", "list", "--client", name).endswith("ms\n"))
        self.assertEqual(taken + download(reader, sent[0] - len(taken)), list(range(sent[0])))
        for _ in range(count, sent[0]):
            self.assertEqual(publisher.read_packet().kind, wire.PUBACK)
        held = self.shown(publisher.client_id)
        self.assertEqual((held["held_ms"], self.shown(name)["pace_delay_ms"]), (0, 0))
        self.await_total(paced + held["held_acks"], PACED)
        waited = self.total("quorate_publish_paced_seconds_total") - seconds
        self.assertGreaterEqual(waited, held["held_acks"] / 1000)
        self.assertLessEqual(waited, held["held_acks"] * PACE_DELAY_MS / 1000 + 0.001)
        self.await_total(0, "quorate_pacing_queues")

    def test_a_slow_durable_subscriber_and_its_publisher_show_the_pacing(self):
        self.slow_subscriber_is_shown_pacing(durable=True)

    def test_a_slow_clean_session_and_its_publisher_show_the_pacing(self):
        self.slow_subscriber_is_shown_pacing(durable=False)

    def test_the_backlog_of_shared_groups_is_listed_apart_from_sessions(self):
        groups = [f"$share/g{number}/{self.topic()}" for number in range(12)]
        member = self.durable()
        for group in groups:
            member.subscribe(group, qos=1)
        member.disconnect()
        self.await_away(self.delete_later(member.client_id), 1)
        self.fill(self.topic(), range(30))
        found, after = [], ()
        while after is not None:
            page = self.asked("queue", "list", "--shared", "--limit", "1", *after)
            found += page["groups"]
            after = ("--after", page["next"]) if page["next"] else None
        self.assertCountEqual([each["group"] for each in found], groups)
        self.assert_fields(found[0], members=1, queued=30, queue_policy="pace")
        self.assertEqual(self.asked("queue", "list", "--shared", "--queued", "31")["groups"], [])
        self.assertIn("queue list --shared", self.ctl("queue", "list")[2])
        self.assertNotIn("$share", self.printed("-o", "name", "queue", "list"))

    def test_budget_metrics_follow_the_queues_and_count_what_is_trimmed(self):
        def used(budget):
            return [server.metric("quorate_queue_budget_used_bytes", budget=budget)
                    for server in self.servers]
        for budget, size in BUDGETS.items():
            self.await_total(size * self.node_count, "quorate_queue_budget_limit_bytes",
                             budget=budget)
            self.await_total(0, "quorate_queue_budget_used_bytes", budget=budget)
        topic = self.topic()
        trimmed = self.total("quorate_publish_dropped_total", reason="queue_budget")
        away = self.delete_later(self.offline("c", topic))
        reader = self.subscriber("c", topic, durable=False, window=1)
        self.fill(topic, range(100), pad=4096)
        wait_until(lambda: all(100 * 4096 <= each < 110 * 4096 for each in used("disk")) and
                   all(100 * 40 <= each <= 100 * 88 for each in used("index")),
                   lambda: f"every replica counts the queue: {used('disk')}, {used('index')}")
        # The memory budget also counts each waiting message's time and sender.
        queued = self.shown(reader.client_id)["queued_bytes"]
        wait_until(lambda: 99 * 17 < sum(used("memory")) - queued < 99 * 64,
                   lambda: f"the node counts {queued} bytes and their origins: {used('memory')}")
        reader.disconnect()
        self.fill(topic, range(1200), pad=4096)

        def drops_are_counted():
            session = self.asked("session", "show", away)
            counted = self.total("quorate_publish_dropped_total", reason="queue_budget") - trimmed
            return 0 < counted == session["dropped"] == 1300 - session["queued"]
        wait_until(drops_are_counted, "the metric and the session agree on what was trimmed")

    def test_the_oldest_offline_session_has_its_age_in_a_metric_until_it_returns(self):
        def age():
            return max(server.metric("quorate_oldest_offline_session_age_seconds")
                       for server in self.servers)
        wait_until(lambda: age() == 0, "no session is offline")
        began = time.monotonic()
        away = self.delete_later(self.offline("c", self.topic()))
        wait_until(lambda: age() >= 2, "the age rises")
        self.assertLessEqual(age(), time.monotonic() - began + 1)
        self.durable(client_id=away)
        wait_until(lambda: age() == 0, "the client has returned")

    def test_sessions_are_listed_and_deleted_by_time_away(self):
        topic, only = self.topic(), ("--client", "fleet*")
        gone = [self.offline("fleet", topic) for _ in range(3)]
        back = self.delete_later(self.offline("fleet", topic))
        other = self.delete_later(self.offline("c", topic))
        self.fill(topic, range(2))
        self.await_away(other, 2)
        self.assertEqual(self.asked("session", "list", "--away-for", "1h")["sessions"], [])
        self.assertEqual(self.asked("session", "delete", "--away-for", "1h", "--yes")["sessions"],
                         [])
        titles, *rows = self.printed("session", "list", "--away-for", "1s", *only).splitlines()
        self.assertEqual(titles.split()[-1], "AWAY")
        self.assertCountEqual([row.split()[0] for row in rows], [*gone, back])
        delete = ("session", "delete", "--away-for", "1s", *only)
        self.assertEqual(self.ctl(*delete)[0], USAGE)
        self.assertCountEqual(self.printed("-o", "name", *delete, "--dry-run").split(),
                              [*gone, back])
        self.durable(client_id=back)
        self.assertCountEqual(
            [(each["client_id"], each["removed"], each["result"])
             for each in self.asked(*delete, "--yes")["sessions"]],
            [(name, 2, "deleted") for name in gone])
        self.assertEqual([self.ctl("session", "show", name)[0] for name in (*gone, back, other)],
                         [NOT_FOUND] * 3 + [OK] * 2)

        def audited():
            with open(os.path.join(self.servers[0].data_dir, "audit.log"), encoding="ascii") as log:
                lines = [json.loads(line) for line in log if line.endswith("\n")]
            return sorted(line["on"] for line in lines
                          if (line["act"], line["result"]) ==
                          ("session delete --away-for 1s", "done"))
        wait_until(lambda: audited() == sorted(gone), "each deletion is in the audit log")

    def test_a_session_whose_client_returned_after_the_listing_is_not_deleted(self):
        def delete(seconds):
            return self.ctl("api", "call", "Shards.SessionDeleteAway", "--data",
                            json.dumps({"client_id": name, "away_seconds": seconds}))[0]
        name = self.delete_later(self.offline("c", self.topic()))
        self.await_away(name, 1)
        self.assertEqual((delete(0), delete(3600)), (USAGE, NOT_FOUND))
        back = self.durable(client_id=name)
        self.assertEqual(delete(1), NOT_FOUND)
        self.assertEqual(upload(back, self.topic(), [0]), [0])  # its subscription is still there

    def test_deleting_by_time_away_needs_the_admin_role(self):
        name = self.delete_later(self.offline("c", self.topic()))
        self.await_away(name, 1)
        token = ("--token", self.asked("token", "issue", "night", "--role", "operate")["token"])
        away = ("--away-for", "1s", "--client", name)
        wait_until(lambda: self.ctl(*token, "-o", "name", "session", "list", *away)[1].split()
                   == [name], "the token may list")
        self.assertEqual(self.ctl(*token, "session", "delete", *away, "--yes")[0], DENIED)
        self.assertEqual(self.ctl("session", "show", name)[0], OK)
