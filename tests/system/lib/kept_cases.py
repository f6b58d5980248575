"""What is acknowledged is kept, also at a full queue (G1, G18), on one node and on three."""

import itertools
import json
import threading

from lib import mqtt_wire as wire
from lib.feature_level import CURRENT_LEVEL, FLOOR_LEVEL
from lib.nodes import MOVE_DEADLINE
from lib.tenants import add_users, create_tenant
from lib.users import ctl
from lib.wait import DEADLINE, wait_until, wait_until_still
from lib.waiting_cases import DROPPED, OVER_QUOTA, WaitingCase

REFUSALS = "quorate_publish_refused_total"
LOSSES = ("queue_messages", "queue_bytes", "queue_budget", "refused", "outbox_full", "too_large",
          "rejected", "purged", "session_ended")


def numbered(count, first=0):
    return [str(each) for each in range(first, first + count)]


class KeptCase(WaitingCase):
    def losses(self):
        return {reason: self.total(DROPPED, reason=reason) for reason in LOSSES}

    def until_refused(self, send, most=1000):
        """Returns the payloads that were accepted before `send` was first refused."""
        accepted = []
        for payload in numbered(most):
            if (code := send(payload)) == OVER_QUOTA:
                return accepted
            self.assertEqual(code, 0)
            accepted.append(payload)
        raise AssertionError(f"none of {most} messages was refused")

    def expect_jobs(self, payloads, share=None, **options):
        worker = self.listener(share or self.share, **options)
        self.assertCountEqual(self.texts(worker.messages(len(payloads))), payloads)
        worker.disconnect()

    def dead_share(self):
        return f"$share/{self.name}:dead/{self.name}/#"


class FullQueueCases:
    def test_a_queue_without_a_worker_refuses_and_that_is_no_drop(self):
        self.create("--max-messages", "100")
        before, counted = self.losses(), self.expect_growth(REFUSALS, reason="queue_full")
        self.assertEqual(self.feed(*numbered(150)), [0] * 100 + [OVER_QUOTA] * 50)
        counted(50)
        self.expect_jobs(numbered(100))
        self.assertEqual(self.losses(), before)

    def test_qos_2_of_a_durable_session_is_kept_and_then_refused_on_those_topics_alone(self):
        self.create("--max-messages", "20")
        writer, other = self.durable(None, f"{self.name}-writer"), self.listener("elsewhere")
        accepted = self.until_refused(
            lambda payload: writer.publish(f"{self.name}/{payload}", payload, qos=2).code)
        self.assertGreater(len(accepted), 20)
        self.assertEqual(writer.publish("elsewhere", "free", qos=2).code, 0)
        self.assertEqual(other.message().payload, b"free")
        self.expect_jobs(accepted)
        wait_until(lambda: writer.publish(f"{self.name}/job", qos=2).code == 0, "there is room")

    def test_a_full_ordinary_group_with_a_member_keeps_qos_2(self):
        worker = self.durable("narrow", f"{self.name}-worker", props={"receive_maximum": 1})
        worker.subscribe(self.share, qos=1)
        writer = self.durable(None, f"{self.name}-writer")
        accepted = self.until_refused(
            lambda payload: writer.publish(f"{self.name}/job", payload, qos=2).code)
        self.assertEqual(self.texts(worker.messages(len(accepted))), accepted)

    def test_a_reject_session_keeps_qos_2(self):
        reader = self.durable("plain", f"{self.name}-reader")
        reader.subscribe(f"{self.name}/#", qos=1)
        reader.disconnect()
        writer = self.durable(None, f"{self.name}-writer")
        accepted = self.until_refused(
            lambda payload: writer.publish(f"{self.name}/job", payload, qos=2).code)
        reader = self.durable("plain", f"{self.name}-reader")
        self.assertEqual(self.texts(reader.messages(len(accepted))), accepted)

    def test_a_rule_waits_for_a_full_queue_and_loses_no_output(self):
        self.assert_rule_waits("rule", {"republish": {"topic": f"{self.name}/job"}})

    def test_a_rule_waits_for_a_full_queue_on_the_topic_of_its_dead_letters(self):
        self.assert_rule_waits("failing", {"republish": {"topic": "out/${json:/missing}"},
                                           "dead_letter": f"{self.name}/job"})

    def assert_rule_waits(self, rule, keys):
        self.create("--max-messages", "20")
        self.put({rule: {"from": [f"{rule}/#"], "queue": {"bytes": "1MiB"}, **keys}})
        self.await_state(rule)
        writer, sent = self.client(None), []

        def waits():
            for _ in range(10):  # A poll is slow, so one message each would take too long.
                sent.append(str(len(sent)))
                self.assertEqual(writer.publish(f"{rule}/1", sent[-1], qos=1).code, 0)
            return self.metric("queued_messages", rule) > 50
        wait_until(waits, "the rule's own queue grows", MOVE_DEADLINE)
        self.expect_jobs(sent)

    def test_delayed_messages_wait_for_a_full_queue_and_delay_no_others(self):
        self.create("--max-messages", "20")
        reader, writer = self.listener("punctual"), self.durable(None, f"{self.name}-writer")
        accepted = self.until_refused(
            lambda payload: writer.publish(f"{self.name}/job", payload, qos=2).code)
        late = numbered(300, 1000)
        for payload in late:
            self.assertEqual(writer.publish(f"$delayed/0/{self.name}/job", payload, qos=1).code, 0)
        writer.publish("$delayed/0/punctual", "now", qos=1)
        self.assertEqual(reader.message().payload, b"now")
        self.assertEqual(self.queue()["queued"], len(accepted))
        self.assertEqual(self.texts(self.listener(self.share).messages(len(accepted + late))),
                         accepted + late)

    def test_each_accepted_command_has_its_receipt_in_a_full_queue(self):
        self.create("--max-messages", "5")
        device = self.client(None, f"{self.name}-pump")

        def send(payload):
            status = self.command(device.client_id, command_id=payload)[0]
            if status == 200:
                device.message()
            return {200: 0, 429: OVER_QUOTA}[status]
        accepted = self.until_refused(send)
        receipts = self.listener(self.share).messages(len(accepted))
        self.assertCountEqual([json.loads(each.payload)["command_id"] for each in receipts],
                              accepted)

    def test_a_full_queue_refuses_no_connect_and_takes_wills(self):
        self.create("--max-messages", "2")
        self.assertEqual(self.feed("1", "2", "3"), [0, 0, OVER_QUOTA])
        wills = numbered(10, 100)
        for payload in wills:
            self.client(None, will={"topic": f"{self.name}/gone", "payload": payload.encode(),
                                    "qos": 1}).abort()
        self.await_queue(queued=12)
        self.expect_jobs(["1", "2", *wills])

    def test_a_worker_that_publishes_into_its_own_full_queue_drains_it(self):
        self.create("--max-messages", "10")
        self.feed(*numbered(10))
        worker = self.durable(None, f"{self.name}-worker", props={"receive_maximum": 1})
        worker.subscribe(self.share, qos=1)
        owed, done, ids = set(numbered(10)), set(), itertools.count(100)
        while done != owed:
            job = worker.next_publish()
            for qos in (1, 2) if len(done) < 20 else ():
                follow_up = str(next(ids))
                if worker.publish(f"{self.name}/job", follow_up, qos=qos).code == 0:
                    owed.add(follow_up)
            worker.acknowledge(job)
            done.add(job.payload.decode())
        self.assertLess(len(owed), next(ids) - 90, "the queue never refused")

    def test_drop_oldest_drops_the_oldest_behind_a_hung_worker(self):
        self.create("--max-messages", "10", "--full", "drop_oldest")
        worker = self.listener(self.share, props={"receive_maximum": 1})
        self.feed("held")
        held = worker.next_publish()
        self.assertEqual(set(self.feed(*numbered(50))), {0})
        worker.acknowledge(held)
        self.assertEqual(self.texts(worker.messages(10)), numbered(10, 40))

    def test_a_lower_limit_deletes_nothing(self):
        self.create()
        self.feed(*numbered(30))
        self.told("queue", "set", self.name, "--max-messages", "5")
        self.assertEqual(self.feed("more"), [OVER_QUOTA])
        self.expect_jobs(numbered(30))

    def test_delete_needs_the_flag_while_a_durable_worker_holds_jobs(self):
        self.create()
        worker = self.durable(None, self.name, node=1)
        worker.subscribe(self.share, qos=1)
        self.feed("held")
        job = worker.next_publish()
        code, _, errors = ctl(self.nodes[0], "queue", "delete", self.name, "--yes")
        self.assertNotEqual(code, 0)
        self.assertIn("unacknowledged", errors)
        worker.acknowledge(job)
        wait_until(lambda: ctl(self.nodes[0], "queue", "delete", self.name, "--yes")[0] == 0,
                   "the queue is deleted")

    def test_delete_without_the_flag_discards_nothing_that_arrives_meanwhile(self):
        before, writer, stop = self.losses(), self.client(None), threading.Event()

        def publish():
            while not stop.is_set():
                writer.publish(f"{self.name}/job", qos=1)
        self.create()
        worker = self.listener(self.share, props={"receive_maximum": 1})
        thread = threading.Thread(target=publish)
        thread.start()
        try:
            deleting = threading.Thread(target=lambda: [
                ctl(self.nodes[0], "queue", verb, self.name, last) for _ in range(4)
                for verb, last in (("delete", "--yes"), ("create", f"{self.name}/#"))])
            deleting.start()
            while deleting.is_alive():
                worker.message()
        finally:
            stop.set()
            thread.join()
        self.assertEqual(self.losses()["purged"], before["purged"])


class RefusedJobCases:
    def refuse_jobs(self, worker, count):
        for _ in range(count):
            worker.acknowledge(worker.next_publish(), 0x80)

    def test_a_job_that_is_refused_at_its_last_attempt_becomes_a_dead_letter(self):
        self.create("--max-deliveries", "1")
        before = self.losses()
        for at, worker in enumerate((self.client(None), self.durable(None, self.name, node=1))):
            worker.subscribe(self.share, qos=1)
            self.feed(*numbered(5, 5 * at))
            self.refuse_jobs(worker, 5)
            self.await_queue(queued=0, dead_letters=5 * at + 5)
            worker.unsubscribe(self.share)
        self.refuse_jobs(self.listener(self.dead_share()), 10)
        self.expect_jobs(numbered(10), self.dead_share())
        self.assertEqual(self.losses(), before)

    def test_a_job_that_is_too_large_for_one_worker_waits_for_another(self):
        self.create()
        before, small = self.losses(), {"maximum_packet_size": 200}
        for worker in self.client(None, props=small), self.durable(None, self.name, props=small):
            worker.subscribe(self.share, qos=1)
            self.feed("x" * 500, "small")
            self.assertEqual(worker.message().payload, b"small")
            self.expect_jobs(["x" * 500])
            worker.unsubscribe(self.share)
        self.assertEqual(self.losses(), before)

    def test_an_ordinary_subscriber_that_refuses_a_message_is_counted(self):
        counted = self.expect_growth(DROPPED, reason="rejected")
        readers = [self.client(None), self.durable(None, "member"), self.durable(None, "single")]
        for reader, name in zip(readers, ("$share/a/", "$share/b/", "")):
            reader.subscribe(f"{name}{self.name}/#", qos=1)
        self.feed("unwanted")
        for reader in readers:
            self.refuse_jobs(reader, 1)
        counted(3)

    def test_full_dead_letters_refuse_the_account_that_has_caused_most(self):
        self.create("--max-messages", "4", "--max-deliveries", "1")
        worker = self.listener(self.share)

        def poison(payload):
            code, = self.feed(payload, user="plain")
            self.refuse_jobs(worker, int(code == 0))
            return code
        letters = self.until_refused(poison)
        self.assertEqual(self.feed("poison", user="plain", qos=2), [OVER_QUOTA])
        self.assertEqual(self.feed("good", user="narrow"), [0])
        self.assertEqual(worker.message().payload, b"good")
        self.expect_jobs(letters, self.dead_share())
        wait_until(lambda: self.feed("again", user="plain") == [0], "the account may publish")

    def test_the_backlog_of_the_refused_account_does_not_stop_the_workers(self):
        self.create("--max-messages", "10", "--max-deliveries", "1")
        self.until_refused(lambda _: self.feed("poison", user="plain")[0])
        worker = self.listener(self.share, props={"receive_maximum": 1})
        left = 10
        while left:
            self.refuse_jobs(worker, 1)
            left += self.feed("poison", user="plain").count(0) - 1
        self.assertEqual(self.feed("good", user="narrow"), [0])
        self.assertEqual(worker.message().payload, b"good")

    def test_dead_letters_that_many_have_filled_stop_the_workers(self):
        self.create("--max-messages", "4", "--max-deliveries", "1")
        worker = self.listener(self.share)
        for payload in numbered(4):
            self.feed(payload)
            self.refuse_jobs(worker, 1)
        self.await_queue(dead_letters=4)

        def waits():
            self.feed("good")
            wait_until_still(lambda: self.queue()["queued"], "the job settles", 0.2, DEADLINE)
            return self.queue()["queued"] or not worker.message()
        wait_until(waits, "a job stays in the queue")
        worker.silence()
        self.told("queue", "purge-dead", self.name, "--yes")
        self.assertEqual(worker.message().payload, b"good")


class SmallLimits(KeptCase):
    """The user `plain` has a `reject` queue, and `narrow` one that paces, of 20 messages each."""

    options = {"mqtt.queue_rules": "queues.yaml", "mqtt.max_pace_delay": "1ms"}

    @classmethod
    def prepare(cls, node):
        super().prepare(node)
        with open(f"{node.home}/queues.yaml", "w", encoding="utf-8") as out:
            json.dump({"rules": [
                {"user": "plain", "max_queued_messages": 20, "queue_full": "reject"},
                {"user": "narrow", "max_queued_messages": 20}]}, out)


class SmallBudget(KeptCase):
    own = True
    options = {"limits.queue_disk_bytes": "32MiB"}

    def hoard(self, tenant, count):
        """Leaves the tenant's session `away` with so many messages of 10 kB."""
        reader = self.durable(tenant, "away")
        reader.subscribe("data", qos=1)
        reader.disconnect()
        writer = self.client(tenant)
        for first in range(0, count, 100):
            writer.send(b"".join(
                wire.publish("data", f"{each:<10000}", qos=1, packet_id=1 + each)
                for each in range(first, first + 100)))
            self.assertEqual({writer.expect(wire.PUBACK).code for _ in range(100)}, {0})


class BudgetCases:
    def test_a_hung_worker_of_one_tenant_costs_another_nothing(self):
        create_tenant(self.nodes, "acme", "--open", "--max-queued-bytes", "1MiB")
        create_tenant(self.nodes, "bolt", "--open")
        self.hoard("bolt", 1500)
        self.told("queue", "create", "jobs", "jobs", "--tenant", "acme")
        worker, writer = self.listener("$share/jobs/jobs", user="acme"), self.client("acme")

        def send(payload):
            code = writer.publish("jobs", f"{payload:<100000}", qos=1).code
            if code == 0 and not self.queue_of_acme()["queued"]:
                worker.next_publish()
            return code
        self.assertLess(len(self.until_refused(send, 150)), 100)
        self.assertEqual(len(self.durable("bolt", "away").messages(1500)), 1500)
        self.assertEqual(self.total(DROPPED, reason="queue_budget"), 0)

    def fill_quota_of_acme(self):
        create_tenant(self.nodes, "acme", "--open", "--max-queued-bytes", "1MiB")
        self.told("queue", "create", "jobs", "jobs", "--tenant", "acme")
        writer = self.client("acme")
        writer.publish("jobs", "x" * 600_000, qos=1)
        # From half of the quota on, a node follows every change, and not only its next count.
        wait_until(lambda: all(
            int(json.loads(ctl(node, "-o", "json", "tenant", "show", "acme")[1])
                ["tenant"]["usage"]["queued_bytes"]) for node in self.nodes), "it is counted")
        wait_until(lambda: OVER_QUOTA in [writer.publish("jobs", "x" * 10_000, qos=1).code
                                          for _ in range(10)], "the quota is reached")
        return writer

    def test_larger_jobs_do_not_pass_a_quota(self):
        writer = self.fill_quota_of_acme()
        worker = self.listener("$share/jobs/jobs", user="acme", props={"receive_maximum": 1})
        for _ in range(50):
            worker.message()
            writer.publish("jobs", "x" * 200_000, qos=1)
            size = int(self.queue_of_acme()["queued_bytes"])
        self.assertLess(size, 5 << 20)

    def test_wills_beyond_the_reserve_of_a_quota_are_counted(self):
        self.fill_quota_of_acme()
        will = {"topic": "jobs", "payload": b"w" * 60_000, "qos": 1}

        def lost():
            for _ in range(5):
                self.attempt("acme", will=will).abort()
            return self.total(DROPPED, reason="refused")
        wait_until(lost, "the reserve is used up", MOVE_DEADLINE)
        self.assertLess(int(self.queue_of_acme()["queued_bytes"]), 12 << 20)

    def queue_of_acme(self):
        return self.read("queue", "declared", "--tenant", "acme")["queues"][0]

    def test_a_lower_quota_stops_the_growth_and_deletes_nothing(self):
        create_tenant(self.nodes, "acme", "--open")
        self.hoard("acme", 300)
        wait_until(lambda: all(node.metric("quorate_queue_budget_used_bytes", budget="disk") > 3e6
                               for node in self.nodes), "every replica has the backlog")
        self.told("tenant", "set", "acme", "--max-queued-bytes", "1MiB")
        self.told("queue", "create", "jobs", "jobs", "--tenant", "acme")
        self.assertEqual(self.total(DROPPED, reason="queue_budget"), 0)
        writer = self.client("acme")
        wait_until(lambda: writer.publish("data", "x" * 10000, qos=1) and
                   self.total(DROPPED, reason="queue_budget"), "new messages push out old ones")
        self.assertEqual(len(self.durable("acme", "away").messages(290)), 290)

    def test_a_queue_without_a_worker_refuses_at_the_budget(self):
        self.create()
        writer = self.client(None)
        accepted = self.until_refused(
            lambda payload: writer.publish(f"{self.name}/job", f"{payload:<500000}", qos=1).code)
        jobs = self.listener(self.share, props={"receive_maximum": 4}).messages(len(accepted))
        self.assertEqual([each.strip() for each in self.texts(jobs)], accepted)

    def test_one_user_cannot_take_all_room_for_delayed_messages(self):
        add_users(self.nodes, None, "greedy")
        greedy = self.client("greedy")
        self.until_refused(
            lambda payload: greedy.publish("$delayed/3600/a", f"{payload:<200000}", qos=1).code)
        self.assertEqual(self.client("plain").publish("$delayed/1/a", "x" * 200000, qos=1).code, 0)


class Upgrading(KeptCase):
    own = True
    options = {"cluster.feature_level": FLOOR_LEVEL}


class UpgradeCases:
    def test_a_queue_that_is_over_half_full_drops_until_its_policy_is_chosen(self):
        self.create("--max-messages", "10")
        self.told("queue", "create", "roomy", "roomy", "--max-messages", "10")
        self.assertEqual(set(self.feed(*numbered(12))), {0})
        for node in self.nodes:
            node.options["cluster.feature_level"] = CURRENT_LEVEL
            node.restart_after_kill()
        writer = wait_until(lambda: (each := self.attempt(None)).connack.code == 0 and each,
                            "the cluster serves", MOVE_DEADLINE)
        writer.deadline = MOVE_DEADLINE

        def send(topic):
            return writer.publish(topic, qos=1).code
        wait_until(lambda: int(self.read("cluster", "status")["feature_level"]) == CURRENT_LEVEL,
                   "the level rises", MOVE_DEADLINE)
        self.told("queue", "set", "roomy", "--max-age", "1h")
        wait_until(lambda: send("roomy") == OVER_QUOTA, "the other queue refuses", MOVE_DEADLINE)
        self.assertEqual(send(f"{self.name}/job"), 0)
        self.told("queue", "set", self.name, "--full", "pace")
        self.assertEqual(send(f"{self.name}/job"), OVER_QUOTA)
