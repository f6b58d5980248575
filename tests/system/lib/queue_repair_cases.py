"""What an operator sees of a declared queue and does to repair it: the cases for one node and for
three. Mix them into a WaitingCase."""

import json
from datetime import datetime, timedelta, timezone

from lib.tenants import create_tenant
from lib.wait import wait_until
from lib.waiting_cases import CONFLICT, NOT_FOUND, USAGE

AN_HOUR = ("--retry-delay", "1h", "--retry-delay-max", "1h")
JOB_SETTINGS = ("retry_delay_ms", "retry_delay_max_ms", "ack_timeout_ms", "prefetch", "qos0")


class RepairCases:
    def fail_jobs(self, *topics, user=None):
        """Publishes a job to each topic, with the topic as its payload, and refuses it once."""
        worker = self.client(user, f"{self.name}-worker", node=-1)
        worker.subscribe(self.share, qos=1)
        for topic in topics:
            self.feed(topic, topic=topic, user=user)
            worker.acknowledge(worker.next_publish(), 0x80)
        worker.ping()
        worker.disconnect()

    def shown(self, *flags):
        return self.read("queue", "show", "--shared", self.share, *flags)

    def letters(self, *flags):
        return self.read("queue", "dead-letters", "list", self.name, *flags)["messages"]

    def purged(self, *flags):
        return self.read("queue", "purge", "--declared", self.name, *flags)["taken"]

    def after(self, time):
        """Waits until the millisecond of `time` is over, and returns the next one."""
        later = datetime.fromisoformat(time) + timedelta(milliseconds=1)
        wait_until(lambda: datetime.now(timezone.utc) > later, "the next millisecond")
        return later.isoformat(timespec="milliseconds")

    def test_the_settings_for_jobs_are_stored_and_bad_ones_refused(self):
        def settings():
            return [self.queue()["settings"][key] for key in JOB_SETTINGS]
        self.create()
        self.assertEqual(settings(), [1000, 300_000, 300_000, 0, "persist"])
        self.told("queue", "set", self.name, "--retry-delay", "250ms", "--retry-delay-max", "1m",
                  "--ack-timeout", "off", "--prefetch", "7", "--qos0", "live")
        self.told("queue", "set", self.name, "--max-deliveries", "3")
        for text, *flags in (("retry_delay_max", "--retry-delay", "2m"),
                             ("65535", "--prefetch", "65536"), ("49d", "--ack-timeout", "50d"),
                             ("persist", "--qos0", "keep")):
            self.refused(USAGE, text, "queue", "set", self.name, *flags)
        call = self.rest()
        for bad in {"prefetch": 65536}, {"qos0": "keep"}, {"retry_delay_max_ms": 1}:
            answer = call("PUT", f"declared-queues/{self.name}", {"settings": bad})
            self.assertEqual(answer.status, 400, bad)
        self.assertEqual(settings(), [250, 60_000, 0, 7, "live"])
        self.assertRegex(self.told("-o", "csv", "queue", "declared"), "250ms,60s,off,7,live")

    def test_waiting_open_and_retrying_jobs_are_told_apart_and_all_paged(self):
        self.create(*AN_HOUR, "--prefetch", "1")
        self.fail_jobs("a", "b")
        self.await_queue(retrying=2, members=0)
        worker = self.durable(None, self.name, node=-1)
        worker.subscribe(self.share, qos=1)
        self.feed("open", "waiting")
        worker.next_publish()
        self.await_queue(queued=1, open=1, retrying=2, dead_letters=0)
        wait_until(lambda: self.queue()["oldest_age_seconds"] >= 1, "the oldest job ages")
        jobs = self.shown()["messages"]
        self.assertEqual([(job["state"], job["attempt"]) for job in jobs],
                         [("waiting", 1), ("retrying", 2), ("retrying", 2)])
        wait = datetime.fromisoformat(jobs[1]["due_at"]) - datetime.fromisoformat(
            jobs[1]["failed_at"])
        self.assertAlmostEqual(wait.total_seconds(), 3600, delta=10)
        numbers = [job["number"] for job in jobs]
        for order, expected in ((), numbers), (("--newest",), numbers[::-1]):
            paged, cursor = [], ()
            for _ in jobs:
                page = self.shown(*order, "--limit", "1", *cursor)
                paged += [job["number"] for job in page["messages"]]
                cursor = "--after", page["next"]
            self.assertEqual(paged, expected)
        self.assertIn("retrying", self.told("queue", "peek", "--shared", self.share, "--part",
                                            jobs[2]["part"], "--number", str(numbers[2])))
        self.assertEqual(self.purged("--yes"), 3)
        self.await_queue(queued=0, open=1, retrying=0)

    def test_a_deletion_counts_and_takes_retrying_jobs(self):
        self.create(*AN_HOUR)
        self.fail_jobs("a")
        self.await_queue(queued=0, open=0, retrying=1)
        self.refused(CONFLICT, "1 waiting", "queue", "delete", self.name, "--yes")
        self.assertIn("1 message",
                      self.told("queue", "delete", self.name, "--delete-data", "--yes"))
        self.create()
        self.await_queue(queued=0, retrying=0)

    def test_a_purge_selects_jobs_by_topic_and_time_of_entry(self):
        self.create(*AN_HOUR)
        self.fail_jobs("a", "b")
        self.await_queue(retrying=2, members=0)
        self.feed("old", topic="a")
        cut = self.after(datetime.now(timezone.utc).isoformat())
        self.feed("new", topic="a")
        topic = "--topic", f"{self.name}/a"
        self.assertEqual([self.purged(*flags, "--dry-run") for flags in (
            (), topic, ("--since", cut), ("--until", cut), ("--until", "1h"))], [4, 3, 1, 3, 0])
        self.refused(USAGE, "invalid time", "queue", "purge", "--declared", self.name, "--since",
                     "noon", "--yes")
        self.refused(USAGE, "--declared", "queue", "purge", self.name, *topic, "--yes")
        self.refused(NOT_FOUND, "--declared", "queue", "purge", f"{self.name}-x", "--yes")
        self.assertEqual(self.purged("--topic", "other", "--yes"), 0)
        self.assertEqual(self.purged(*topic, "--until", cut, "--yes"), 2)
        self.await_queue(queued=1, retrying=1)
        answer = self.rest()("DELETE",
                             f"declared-queues/{self.name}/messages?topic={self.name}%2Fb")
        self.assertEqual((answer.status, int(answer.body["taken"])), (200, 1))
        self.assertEqual(self.listener(self.share).message().payload, b"new")

    def test_a_selection_reaches_beyond_one_step(self):
        self.create()
        writer = self.client(None)
        for number in range(2500):
            writer.publish(f"{self.name}/{number % 2}", "", qos=int(number % 100 == 99))
        self.await_queue(queued=2500)
        self.assertEqual(self.purged("--topic", f"{self.name}/0", "--yes"), 1250)
        self.await_queue(queued=1250)

    def test_dead_letters_say_why_and_are_selected_by_id_topic_and_time_of_failure(self):
        def taken(verb, *flags):
            return self.read("queue", "dead-letters", verb, self.name, *flags)["taken"]
        self.create("--max-deliveries", "1")
        self.fail_jobs("a", "b")
        self.await_queue(dead_letters=2)
        cut = self.after(max(each["failed_at"] for each in self.letters()))
        self.fail_jobs("c", "d")
        self.await_queue(dead_letters=4, members=0)
        letters = {each["topic"][-1]: each for each in self.letters()}
        self.assertIn("refused: 0x80", letters["a"]["failure"])
        self.assertEqual(letters["a"]["worker"], f"{self.name}-worker")
        self.assertCountEqual([each["topic"][-1] for each in self.letters("--since", cut)], "cd")
        first = str(letters["a"]["number"])
        self.assertEqual(self.told("queue", "dead-letters", "show", self.name, first, "--raw"), "a")
        self.refused(NOT_FOUND, "nothing was changed", "queue", "redrive", self.name, first, "999")
        self.refused(USAGE, "either", "queue", "redrive", self.name, first, "--since", "1h")
        self.assertEqual([taken("redrive", first), taken("purge", "--until", cut, "--yes"),
                          taken("redrive", "--topic", f"{self.name}/d")], [1, 1, 1])
        self.await_queue(dead_letters=1, queued=2)
        self.assertCountEqual(self.texts(self.listener(self.share).messages(2)), "ad")

    def test_the_dead_letters_of_a_connector_are_selected_in_the_same_way(self):
        def letters(verb, *flags):
            return self.read("connector", "dead-letters", verb, self.name, *flags)
        self.put({self.name: {"from": [f"{self.name}/#"], "queue": {"bytes": "1MiB"},
                              "republish": {"topic": "out/${json:/absent}"}}})
        self.await_state(self.name)
        for topic in "aab":
            self.feed("{}", topic=topic)
        wait_until(lambda: len(letters("list")["dead_letters"]) == 3, "three dead letters")
        topic = "--topic", f"{self.name}/a"
        self.assertEqual(len(letters("list", *topic, "--since", "1h")["dead_letters"]), 2)
        self.assertEqual([letters("redrive", *topic, "--dry-run")["messages"],
                          letters("purge", "--until", "1h", "--yes")["messages"],
                          letters("purge", *topic, "--yes")["messages"]], [2, 0, 2])
        self.assertEqual([each["topic"] for each in letters("list")["dead_letters"]],
                         [f"{self.name}/b"])

    def record(self, topics):
        self.put({self.name: {"from": topics,
                              "history": {"age": "1h", "bytes": "1MiB", "readers": "anyone"}}})
        self.await_state(self.name)

    def replay(self, *flags):
        return self.read("history", "replay", self.name, "--queue", self.name, *flags)

    def test_a_replay_fills_a_queue_to_half_of_its_limit_with_new_jobs(self):
        self.record([f"{self.name}/#"])
        self.feed("1", "2", "3")
        self.feed("other", topic="other")
        self.refused(NOT_FOUND, self.name, "history", "replay", self.name, "--queue", self.name,
                     "--yes")
        self.told("queue", "create", self.name, f"{self.name}/job", "--max-messages", "4")
        counts = self.replay("--dry-run")
        self.assertEqual((counts["replayed"], counts["unmatched"]), (3, 1))
        self.refused(5, "To continue", "--timeout", "2s", "history", "replay", self.name,
                     "--queue", self.name, "--yes")
        self.await_queue(queued=2)
        self.purged("--yes")
        worker = self.listener(f"$share/{self.name}/{self.name}/job")
        self.assertEqual(self.replay("--yes")["replayed"], 3)
        jobs = worker.messages(3)
        self.assertEqual(self.texts(jobs), ["1", "2", "3"])
        self.assertEqual(
            len({dict(job.props["user_property"])["quorate-job-id"] for job in jobs}), 3)

    def test_the_queue_of_a_tenant_is_repaired_under_its_own_names(self):
        create_tenant(self.nodes, self.name, "--open")
        tenant = "--tenant", self.name
        prefix = self.read("tenant", "show", self.name)["tenant"]["prefix"]
        self.record([f"{prefix}#"])
        self.create(*tenant, "--max-deliveries", "1")
        self.fail_jobs("a", "b", user=self.name)
        self.await_queue(*tenant, dead_letters=2, members=0)
        topic = "--topic", f"{self.name}/a"
        self.assertEqual(len(self.letters(*tenant, *topic)), 1)
        self.assertEqual(self.read("queue", "redrive", self.name, *tenant, *topic)["taken"], 1)
        self.assertEqual(self.replay(*tenant, "--yes")["replayed"], 2)
        self.await_queue(*tenant, dead_letters=1, queued=3)
        self.assertEqual(self.purged(*tenant, *topic, "--yes"), 2)
        self.assertEqual(self.listener(self.share, user=self.name).message().payload, b"b")

    def test_a_command_is_cancelled_unless_its_device_has_it(self):
        receipts = self.listener(f"{self.name}/receipts")
        self.durable(None, self.name).disconnect()
        for each in "wrong", 'ri"ght':
            self.assertEqual(self.command(self.name, payload=each, command_id=each)[0], 200)
        ids = {each["command_id"]: each["id"] for each in self.read("command", "list")["messages"]
               if each["target"] == self.name}
        self.assertRegex(self.told("command", "list"), f"{ids['wrong']} +wrong")
        self.told("command", "cancel", ids["wrong"], "--dry-run")
        self.assertEqual(self.rest()("DELETE", f"commands/{ids['wrong']}").status, 204)
        self.assertEqual(json.loads(receipts.message().payload)["command_id"], "wrong")
        self.refused(NOT_FOUND, ids["wrong"], "command", "cancel", ids["wrong"], "--yes")
        self.refused(USAGE, "command list", "command", "cancel", "wrong", "--yes")
        device = self.durable(None, self.name, node=1)
        self.assertEqual(device.next_publish().payload, b'ri"ght')
        self.refused(CONFLICT, "may have it", "command", "cancel", ids['ri"ght'], "--yes")
