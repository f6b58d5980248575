"""The metrics and problems of jobs, commands, delayed messages and tenants: for one node and three.

Some problems need 20 s to appear, so one case causes them all at the same time."""

from lib import mqtt_wire as wire
from lib.tenants import create_tenant
from lib.wait import wait_until
from lib.waiting_cases import OVER_QUOTA, WaitingCase

QUEUE = "quorate_declared_queue_"
STATES = ("waiting", "open", "retrying", "dead")
FAILED = 0x80
PILE = 1000
SLOW = {"queue_without_workers", "queue_backlog_old", "queue_filter_differs",
        "commands_piling_up", "delayed_overdue"}


class WarningCase(WaitingCase):
    options = {"mqtt.max_delayed_messages": 100}

    def problems(self):
        return self.read("cluster", "overview")["problems"]

    def codes(self):
        return {each["code"] for each in self.problems()}

    def await_problem(self, code, words):
        """Several nodes may see it, but the overview lists it once."""
        found = wait_until(lambda: [each for each in self.problems()
                                    if each["code"] == code and words in each["text"]],
                           lambda: f"{code} with {words!r}: {self.problems()}", 60)
        self.assertEqual(len(found), 1, found)
        self.assertTrue(found[0]["advice"])

    def await_none(self, *codes):
        wait_until(lambda: not self.codes() & set(codes), self.problems)

    def await_total(self, metric, value, **labels):
        wait_until(lambda: self.total(metric, **labels) == value,
                   lambda: f"{metric} {labels} is {value}: {self.total(metric, **labels)}")

    def await_jobs(self, queue, **jobs):
        def found():
            return {state: self.total(QUEUE + "messages", queue=queue, state=state)
                    for state in STATES}
        wait_until(lambda: found() == dict.fromkeys(STATES, 0) | jobs, found)

    def highest(self, metric, **labels):
        return max(node.metric(metric, **labels) for node in self.nodes)

    def fill(self, queue, jobs, *flags):
        self.told("queue", "create", queue, queue, *flags)
        writer = self.client(None)
        for _ in range(jobs):
            self.assertEqual(writer.publish(queue, "job", qos=1).code, 0)


class WarningCases:
    def test_each_trouble_is_reported_until_it_is_repaired(self):
        self.told("queue", "create", "unused", "unused")
        self.hold_up_a_delayed_message()
        self.delay_too_many()
        self.fill("idle", 3)
        wait_until(lambda: self.highest("quorate_oldest_queued_age_seconds") > 0,
                   "jobs have an age, while no session has a message")
        self.pile_up_commands()
        self.told("queue", "set", "idle", "--max-age", "40s")
        stray = self.listener("$share/idle/idle/#")

        self.follow_jobs_through_their_states()
        self.let_a_job_and_a_command_expire()
        self.fill_a_tenant()
        self.await_problem("delayed_denied", "an ACL rule denies them")
        self.assertEqual(self.total("quorate_delayed_messages_denied"), 1)
        self.put_acl()
        self.await_none("delayed_denied")

        self.await_problem("queue_backlog_old", "Queue idle has a job that is")
        self.await_problem("queue_without_workers", "Queue idle has jobs")
        self.await_problem("queue_filter_differs", "1 worker with its name, but the filter idle/#")
        self.assertEqual(self.total(QUEUE + "stray_workers", queue="idle"), 1)
        self.assertEqual(self.highest(QUEUE + "max_age_seconds", queue="idle"), 40)
        self.assertGreaterEqual(self.highest(QUEUE + "oldest_age_seconds", queue="idle"), 20)
        self.await_problem("commands_piling_up", f"{PILE} commands wait")
        self.await_problem("delayed_overdue", "overdue")
        self.assertGreaterEqual(self.highest("quorate_delayed_messages_overdue_seconds"), 20)
        self.assertNotIn("unused", str(self.problems()))

        stray.disconnect()
        self.listener("$share/idle/idle")
        self.told("session", "delete", "away", "--yes")
        self.told("delayed", "cancel", "--topic", "#", "--yes")
        self.told("queue", "delete", "full", "--delete-data", "--yes")
        self.await_none(*SLOW, "delayed_filling")
        self.await_problem("commands_dropped", f"dropped {PILE} commands")

    def hold_up_a_delayed_message(self):
        """The first one finds the queue full, and the second then waits for its room."""
        self.fill("full", 1, "--max-messages", "1", "--full", "reject")
        writer = self.client(None)
        for delay in 1, 3:
            self.assertEqual(writer.publish(f"$delayed/{delay}/full", "late", qos=1).code, 0)

    def delay_too_many(self):
        self.assertEqual(self.client("plain").publish("$delayed/10/ruled", "x", qos=1).code, 0)
        self.put_acl({"deny": "publish", "user": "plain"})
        writer = self.client(None)
        wait_until(lambda: OVER_QUOTA in (writer.publish("$delayed/3600/far", "x", qos=1).code
                                          for _ in range(100)), "a refusal")

    def pile_up_commands(self):
        self.durable(None, "away").disconnect()
        sender = self.client("backend")
        for _ in range(PILE // 20):
            for _ in range(20):
                sender.send(wire.publish("$command/stop", b"", qos=1, packet_id=sender.take_id(),
                                         props={"user_property": [("quorate-target", "away")]},
                                         version=5))
            self.assertEqual({sender.expect(wire.PUBACK).code for _ in range(20)}, {0})

    def follow_jobs_through_their_states(self):
        self.fill("work", 6, "--retry-delay", "5m", "--prefetch", "2")
        self.fill("bad", 1, "--max-deliveries", "1")
        breaker = self.listener("$share/bad/bad")
        breaker.acknowledge(breaker.next_publish(), FAILED)
        clean = self.listener("$share/work/work")
        clean.acknowledge(clean.next_publish(), FAILED)
        durable = self.durable(None, "worker", node=1)
        durable.subscribe("$share/work/work", qos=1)
        self.await_jobs("work", waiting=1, open=4, retrying=1)
        self.await_total(QUEUE + "workers", 2, queue="work")
        self.await_jobs("bad", dead=1)
        self.await_problem("queue_dead_letters", "Queue bad has 1 dead letter.")

        # Its session stays a member, but is no connected worker.
        durable.disconnect()
        self.told("queue", "purge-dead", "bad", "--yes")
        self.await_total(QUEUE + "workers", 1, queue="work")
        self.await_none("queue_dead_letters")
        self.told("queue", "delete", "work", "--delete-data", "--yes")

    def let_a_job_and_a_command_expire(self):
        self.fill("brief", 2, "--max-age", "1s")
        self.durable(None, "late").disconnect()
        self.assertEqual(self.command("late", message_expiry=1)[0], 200)
        self.await_problem("delayed_refused", "refused 1 delayed message")
        self.await_problem("delayed_filling", "% of a node's room")
        self.assertGreaterEqual(self.highest("quorate_delayed_messages_fill_ratio"), 0.7)
        self.await_problem("queue_jobs_expired", "Queue brief has lost jobs")
        self.await_problem("commands_expired", "1 expired command")
        self.await_total(QUEUE + "expired_total", 2, queue="brief")
        self.told("queue", "delete", "brief", "--yes")

    def fill_a_tenant(self):
        create_tenant(self.nodes, "acme", "--open", "--max-connections", "5")
        for number in range(4):
            self.client("acme", f"c{number}")
        self.await_problem("tenant_quota_near", "Tenant acme uses 80% of its quota")
        self.client("acme", "c4")
        self.await_problem("tenant_quota_reached", "Tenant acme")
        self.assertEqual(self.attempt("acme", "c5").connack.code, OVER_QUOTA)
        self.await_problem("tenant_refused", "clients of tenant acme")
        self.told("tenant", "set", "acme", "--max-connections", "50")
        self.await_none("tenant_quota_near", "tenant_quota_reached", "queue_jobs_expired")
