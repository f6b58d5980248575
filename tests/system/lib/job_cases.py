"""Retries, deadlines, guilt and prefetch in a declared queue (G18), on one node and on three."""

import contextlib
import functools
import glob
import itertools
import subprocess
import time
from datetime import datetime
from typing import NamedTuple

from lib import mqtt_wire as wire
from lib.connectors import Standalone
from lib.tenants import create_tenant
from lib.transport import Timeout
from lib.wait import let_pass, wait_until
from lib.waiting_cases import DROPPED, OVER_QUOTA, WaitingCase

ERROR = 0x80
PREFETCH = 20
ONE = {"receive_maximum": 1}
AT_ONCE = ("--retry-delay", "50ms", "--retry-delay-max", "50ms")
# The broker reads its clock once for all the events of a turn.
CLOCK_SLACK = 0.1


class Kind(NamedTuple):
    durable: bool
    version: int


CLEAN, DURABLE, OLD_CLEAN, OLD_DURABLE = KINDS = (
    Kind(False, 5), Kind(True, 5), Kind(False, 4), Kind(True, 4))


def for_kinds(*kinds):
    """Runs a test for each kind of worker, with a queue of its own."""
    def decorate(test):
        @functools.wraps(test)
        def run(self):
            first = self.name
            for at, self.kind in enumerate(kinds):
                with self.subTest(kind=self.kind):
                    self.rename(f"{first}-{at}")
                    test(self)
        return run
    return decorate


def facts(packet):
    """The job's properties, without their prefix."""
    return {key.removeprefix("quorate-"): value
            for key, value in packet.props.get("user_property", []) if key.startswith("quorate-")}


def numbers(count):
    return [str(each) for each in range(count)]


def arrivals(worker, seconds=0.05):
    """What the worker gets until it has waited so long in vain. It acknowledges nothing."""
    with contextlib.suppress(Timeout):
        while True:
            yield worker.next_publish(seconds)


class JobCase(WaitingCase):
    kind = CLEAN

    @staticmethod
    def populate(nodes):
        """Its clients are anonymous, or belong to open tenants."""

    def rename(self, name):
        self.name, self.share = name, f"$share/{name}/{name}/#"

    def worker(self, name="worker", kind=None, user=None, node=-1, **options):
        kind = kind or self.kind
        worker = (self.durable if kind.durable else self.client)(
            user, f"{self.name}-{name}", node, version=kind.version, **options)
        self.assertEqual(worker.subscribe(self.share, qos=1).codes, [1])
        return worker

    def fill(self, payloads):
        """As feed(), but without a round trip for each job."""
        writer = self.client(None)
        for first in range(0, len(payloads), 100):
            batch = payloads[first:first + 100]
            writer.send(b"".join(wire.publish(f"{self.name}/job", each, qos=1, packet_id=at + 1)
                                 for at, each in enumerate(batch)))
            self.assertEqual({writer.expect(wire.PUBACK).code for _ in batch}, {0})
        writer.disconnect()

    def finish(self, worker, payloads):
        """Works until each of these jobs is done, and returns all deliveries."""
        left, got = set(payloads), []
        while left:
            got.append(worker.message())
            left.discard(got[-1].payload.decode())
        return got

    def dead_letters(self, count, user=None):
        reader = self.listener(f"$share/{self.name}:dead/{self.name}/#", user=user)
        return reader.messages(count)

    def await_empty(self, dead_letters=0):
        self.await_queue(queued=0, open=0, retrying=0, dead_letters=dead_letters)

    def await_log(self, *texts):
        wait_until(lambda: any(all(text in line for text in texts)
                               for node in self.nodes for line in list(node.lines)),
                   f"a line of the log has {texts}")

    def assert_uncharged(self, packets):
        """MQTT 3 shows no properties, so a test also looks at the dead letters."""
        self.assertEqual([facts(each) for each in packets
                          if facts(each).get("attempt", "1") != "1" or "failure" in facts(each)],
                         [])

    def assert_next_attempt(self, earlier, later, failure):
        was, now = facts(earlier), facts(later)
        self.assertEqual(
            (later.payload, now["job-id"], int(now["attempt"]), now["failure"]),
            (earlier.payload, was["job-id"], int(was["attempt"]) + 1, failure))

    def assert_waited(self, since, seconds):
        self.assertGreaterEqual(time.monotonic() - since, seconds - CLOCK_SLACK)


class RetryCases:
    @for_kinds(CLEAN, DURABLE)
    def test_a_refused_job_waits_twice_as_long_each_time(self):
        self.create("--retry-delay", "200ms")
        worker = self.worker()
        self.feed("job")
        job = worker.next_publish()
        for delay in 0.2, 0.4, 0.8:
            refused = time.monotonic()
            worker.acknowledge(job, ERROR)
            earlier, job = job, worker.next_publish()
            self.assert_waited(refused, delay)
            self.assert_next_attempt(earlier, job, "refused: 0x80")
            self.assertFalse(job.dup)
        worker.acknowledge(job)
        self.await_empty()

    def test_the_delay_stops_growing_at_its_maximum(self):
        self.create("--retry-delay", "20ms", "--retry-delay-max", "40ms")
        worker = self.worker()
        self.feed("job")
        for _ in range(13):  # Without the maximum, the last wait would be 82 s.
            worker.acknowledge(worker.next_publish(), ERROR)
        self.assertEqual(facts(worker.message())["attempt"], "14")

    @for_kinds(CLEAN, OLD_DURABLE)
    def test_a_crash_is_a_failed_attempt_and_the_first_delay_is_a_second(self):
        self.create()
        worker = self.worker()
        self.feed("job")
        worker.next_publish()
        other, crashed = self.worker("other", CLEAN, node=0), time.monotonic()
        worker.abort()
        told = facts(other.message())
        self.assert_waited(crashed, 1)
        self.assertEqual((told["attempt"], told["failure"], told["worker"]),
                         ("2", "crashed: connection_lost", worker.client_id))

    @for_kinds(CLEAN, DURABLE)
    def test_a_job_that_waits_for_its_retry_holds_up_no_other(self):
        self.create("--retry-delay", "5m")
        self.fill(["bad", *numbers(5)])
        worker = self.worker(props=ONE)
        worker.acknowledge(worker.next_publish(), ERROR)
        self.assertEqual(self.texts(worker.messages(5)), numbers(5))
        self.await_queue(retrying=1, open=0, dead_letters=0)
        self.feed("end")
        self.assertEqual(worker.until("end"), [])

    @for_kinds(CLEAN, DURABLE)
    def test_an_ordinary_group_discards_and_counts_a_refused_message(self):
        member, counted = self.worker(props=ONE), self.expect_growth(DROPPED, reason="rejected")
        self.feed("bad")
        message = member.next_publish()
        self.assertEqual(facts(message), {})
        member.acknowledge(message, ERROR)
        counted(1)
        self.feed("end")
        self.assertEqual(member.until("end"), [])

    def test_a_job_expires_while_it_waits_for_its_retry(self):
        self.create("--retry-delay", "5m", "--max-age", "2s")
        worker, counted = self.worker(), self.expect_growth(DROPPED, reason="expired")
        self.feed("job")
        worker.acknowledge(worker.next_publish(), ERROR)
        counted(1)
        self.await_empty()


class DeadlineCases:
    @for_kinds(CLEAN, OLD_DURABLE)
    def test_an_overdue_job_goes_to_another_worker_and_its_late_answer_does_no_harm(self):
        self.create("--ack-timeout", "1s", *AT_ONCE)
        hung, began = self.worker(), time.monotonic()
        self.feed("job")
        job = hung.next_publish()
        other = self.worker("other", CLEAN, node=0)
        again = other.message()
        self.assert_waited(began, 1)
        told = facts(again)
        self.assertEqual((again.payload, told["attempt"], told["failure"], told["worker"]),
                         (b"job", "2", "timed_out", hung.client_id))
        self.await_log("job_timed_out")
        other.disconnect()
        hung.acknowledge(job)
        self.fill(numbers(30))
        self.assertCountEqual(self.texts(hung.messages(30)), numbers(30))
        self.await_empty()

    @for_kinds(CLEAN, DURABLE)
    def test_a_late_answer_neither_ends_the_retry_nor_counts_again(self):
        self.create("--ack-timeout", "500ms", "--retry-delay", "5m", "--max-deliveries", "2")
        worker = self.worker()
        self.fill(["first", "second"])
        first, second = worker.next_publish(), worker.next_publish()
        # The answer shows that the worker has begun the first job.
        worker.acknowledge(second)
        self.await_queue(retrying=1, open=0)
        worker.acknowledge(first, ERROR if self.kind.durable else 0)
        self.feed("end")
        self.assertEqual(worker.until("end"), [])
        self.await_queue(retrying=1, open=0, dead_letters=0)

    @for_kinds(CLEAN, OLD_DURABLE)
    def test_time_behind_the_other_jobs_of_a_serial_worker_does_not_count(self):
        self.create("--ack-timeout", "1500ms", "--max-deliveries", "1")
        self.fill(numbers(10))
        worker = self.worker()
        for job in [worker.next_publish() for _ in range(10)]:
            let_pass(0.2)
            worker.acknowledge(job)
        self.feed("end")
        self.assertEqual(worker.until("end"), [])
        self.await_empty()

    @for_kinds(OLD_CLEAN, DURABLE)
    def test_the_jobs_behind_one_that_hangs_return_without_a_charge(self):
        self.create("--ack-timeout", "1s", "--max-deliveries", "1")
        self.fill(numbers(5))
        hung = self.worker()
        first, *behind = self.texts([hung.next_publish() for _ in range(5)])
        self.assert_uncharged(self.finish(self.worker("other", CLEAN, node=0), behind))
        self.await_empty(dead_letters=1)
        letter, = self.dead_letters(1)
        self.assertEqual((letter.payload.decode(), facts(letter)["failure"]), (first, "timed_out"))

    def test_a_job_of_a_parallel_worker_times_out_while_the_others_succeed(self):
        self.create("--ack-timeout", "1s", "--max-deliveries", "1")
        worker = self.worker()
        self.feed("stuck")
        worker.next_publish()

        def given_up():
            self.feed("quick")
            worker.message()
            return self.queue()["dead_letters"]
        wait_until(given_up, "the job is a dead letter")
        self.assertEqual(self.texts(self.dead_letters(1)), ["stuck"])

    def test_the_only_worker_gets_its_overdue_job_again(self):
        self.create("--ack-timeout", "500ms", *AT_ONCE)
        worker = self.worker()
        self.feed("job")
        job, again = worker.next_publish(), worker.message()
        self.assert_next_attempt(job, again, "timed_out")
        self.assertNotEqual(job.packet_id, again.packet_id)

    @for_kinds(CLEAN, DURABLE)
    def test_a_worker_whose_window_is_full_of_overdue_jobs_is_disconnected(self):
        self.create("--ack-timeout", "500ms", *AT_ONCE)
        hung = self.worker(props=ONE)
        self.feed("job")
        job = hung.next_publish()
        self.assertEqual(hung.wait_closed().code, OVER_QUOTA)
        self.assert_next_attempt(job, self.worker("other", CLEAN).message(), "timed_out")

    def test_off_removes_the_deadline(self):
        self.create("--ack-timeout", "500ms", "--max-deliveries", "1")
        self.told("queue", "set", self.name, "--ack-timeout", "off")
        worker = self.worker()
        self.feed("job")
        job = worker.next_publish()
        worker.silence(1)
        self.await_queue(open=1, dead_letters=0)
        worker.acknowledge(job)
        self.await_empty()


def work_serially(worker, poison, done):
    """Returns whether it has met one of the poison jobs."""
    for job in arrivals(worker):
        if job.payload.decode() in poison:
            return True
        worker.acknowledge(job)
        done.append(job)
    return False


def work_in_parallel(worker, poison, done):
    """Later jobs end first, and a poison job takes all unfinished ones down."""
    while first := next(arrivals(worker), None):
        for job in reversed([first, *itertools.islice(arrivals(worker, 0.002), 15)]):
            if job.payload.decode() in poison:
                return True
            worker.acknowledge(job)
            done.append(job)
    return False


class GuiltCases:
    def check_poison(self, work, window, deliveries):
        """Two of the five poison jobs are neighbours, and two are at the ends."""
        self.create("--max-deliveries", str(deliveries), *AT_ONCE,
                    *("--prefetch", str(window)) * bool(window))
        poison, done, nodes = {"0", "57", "58", "170", "299"}, [], itertools.count()
        self.fill(numbers(300))
        worker = self.worker()

        def ended():
            return len(set(self.texts(done))) == 295 and self.queue()["dead_letters"] >= 5

        def goes_on():
            nonlocal worker
            before = len(done)
            while work(worker, poison, done):
                worker.ping()
                worker.abort()
                worker = self.worker(node=next(nodes))
            return len(done) > before or ended()
        while not ended():
            wait_until(goes_on, lambda: f"{len(done)} are done: {self.queue()}")
        self.await_empty(dead_letters=5)
        letters = self.dead_letters(5)
        self.assertCountEqual(self.texts(letters), poison)
        self.assertEqual({(facts(each)["attempt"], facts(each)["failure"].partition(":")[0])
                          for each in letters}, {(str(deliveries), "crashed")})
        self.assert_uncharged(done)

    @for_kinds(CLEAN, OLD_DURABLE)
    def test_only_the_poison_jobs_of_a_serial_worker_become_dead_letters(self):
        self.check_poison(work_serially, None, 1)

    @for_kinds(OLD_CLEAN, DURABLE)
    def test_only_the_poison_jobs_of_a_parallel_worker_become_dead_letters(self):
        self.check_poison(work_in_parallel, None, 1)

    def test_only_the_poison_jobs_are_charged_at_a_window_of_1(self):
        self.check_poison(work_serially, 1, 3)

    @for_kinds(DURABLE)
    def test_only_the_poison_jobs_are_charged_at_a_window_of_3(self):
        self.check_poison(work_in_parallel, 3, 2)

    @for_kinds(OLD_CLEAN, DURABLE)
    def test_only_the_poison_jobs_are_charged_at_a_window_that_holds_all(self):
        self.check_poison(work_serially, 300, 2)

    @for_kinds(CLEAN, OLD_DURABLE)
    def test_three_orderly_restarts_of_a_worker_charge_no_job(self):
        self.create("--max-deliveries", "3")
        self.fill(numbers(300))
        done = []
        for node in range(3):
            worker = self.worker(node=node)
            done.append([worker.next_publish() for _ in range(PREFETCH)][0])
            worker.acknowledge(done[-1])
            worker.disconnect()
        self.assert_uncharged(self.finish(self.worker("last", CLEAN),
                                          set(numbers(300)) - set(self.texts(done))))
        self.await_empty()

    @for_kinds(CLEAN, DURABLE)
    def test_a_kick_charges_nothing(self):
        self.create("--max-deliveries", "1")
        worker = self.worker()
        self.feed("job")
        worker.next_publish()
        self.told("client", "kick", worker.client_id)
        self.assert_uncharged(self.finish(self.worker("other", CLEAN), ["job"]))

    @for_kinds(CLEAN, DURABLE)
    def test_a_job_that_is_too_large_for_one_worker_is_not_charged(self):
        self.create("--max-deliveries", "1")
        small = self.worker(props={"maximum_packet_size": 300})
        self.feed("x" * 500, "small")
        self.assertEqual(small.message().payload, b"small")
        small.disconnect()
        self.assert_uncharged(self.finish(self.worker("large", CLEAN), ["x" * 500]))
        self.await_empty()


class PrefetchCases:
    def test_a_slow_worker_holds_20_jobs_and_another_gets_the_rest(self):
        self.create()
        slow = [self.worker(str(at), kind, node=at) for at, kind in enumerate(KINDS)]
        self.fill(numbers(300))
        held = [worker.next_publish() for worker in slow for _ in range(PREFETCH)]
        # After a second, an ordinary MQTT 3 subscriber would get a larger window.
        slow[-1].silence(1.5)
        self.await_queue(open=len(held))
        self.finish(self.worker("fast"), set(numbers(300)) - set(self.texts(held)))
        for worker in slow:
            worker.ping()
            self.assertEqual(worker.inbox, [])

    @for_kinds(*KINDS)
    def test_a_fast_worker_gets_more_than_20_jobs(self):
        self.create()
        self.fill(numbers(600))
        worker = self.worker()
        worker.messages(200)
        self.assertEqual(len({worker.next_publish().payload for _ in range(30)}), 30)

    @for_kinds(*KINDS)
    def test_prefetch_fixes_the_number_for_a_fast_worker(self):
        self.create("--prefetch", "3")
        self.fill(numbers(50))
        worker = self.worker()
        worker.messages(40)
        held = [worker.next_publish() for _ in range(3)]
        worker.silence()
        worker.acknowledge(held[1])
        worker.next_publish()
        self.await_queue(open=3)

    @for_kinds(*KINDS)
    def test_prefetch_fixes_the_number_for_a_worker_that_collects_a_batch(self):
        self.create("--prefetch", "50")
        self.fill(numbers(60))
        worker = self.worker()
        self.assertEqual(len({worker.next_publish().payload for _ in range(50)}), 50)
        worker.silence()

    @for_kinds(*KINDS)
    def test_a_worker_that_asks_for_qos_2_is_granted_1(self):
        self.create()
        worker = (self.durable if self.kind.durable else self.client)(
            None, self.name, -1, version=self.kind.version)
        self.assertEqual(worker.subscribe(self.share, "$share/other/unused", qos=2).codes, [1, 2])
        self.feed("job", qos=2)
        self.assertEqual(worker.message().qos, 1)


class Qos0Cases:
    def send_at_qos_0(self, *payloads):
        writer = self.client(None)
        for payload in payloads:
            writer.publish(f"{self.name}/job", payload)
        return writer

    def test_a_qos_0_publish_is_kept_and_tried_again_like_any_job(self):
        self.create(*AT_ONCE)
        self.send_at_qos_0("1", "2")
        self.await_queue(queued=2)
        worker = self.worker()
        self.assertEqual([(each.payload, each.qos) for each in worker.messages(2)],
                         [(b"1", 1), (b"2", 1)])
        self.send_at_qos_0("3")
        job = worker.next_publish()
        worker.acknowledge(job, ERROR)
        self.assert_next_attempt(job, worker.message(), "refused: 0x80")

    def test_live_passes_qos_0_only_to_a_connected_worker(self):
        self.create("--qos0", "live")
        self.send_at_qos_0("unheard").publish(f"{self.name}/job", "end", qos=1)
        worker = self.worker()
        self.assertEqual(worker.until("end"), [])
        self.send_at_qos_0("heard")
        got = worker.message()
        self.assertEqual((got.payload, got.qos, facts(got)), (b"heard", 0, {}))

    def test_a_full_queue_drops_and_counts_qos_0_and_keeps_what_it_has(self):
        first = self.name
        for policy in "pace", "drop_oldest":
            self.rename(f"{first}-{policy}")
            self.create("--max-messages", "2", "--full", policy)
            counted = self.expect_growth(DROPPED, reason="qos0_queue")
            writer = self.send_at_qos_0(*numbers(5))
            counted(3)
            writer.ping()
            self.await_queue(queued=2)
            self.assertEqual(self.texts(self.worker().messages(2)), numbers(2))


class PropertyCases:
    def test_each_job_has_its_own_id_and_a_publisher_can_forge_no_property(self):
        self.create()
        own = [("a", "1"), ("a", "2")]
        forged = [(f"quorate-{key}", "7")
                  for key in ("job-id", "attempt", "failure", "failed-at", "worker")]
        writer, bystander = self.client(None), self.listener(f"{self.name}/#")
        for qos in 0, 1, 2:
            writer.publish(f"{self.name}/job", qos=qos, props={
                "user_property": [own[0], *forged, own[1]], "correlation_data": b"c"})
        jobs = self.worker().messages(3)
        for job in jobs:
            self.assertEqual((job.props["user_property"], job.props["correlation_data"]), (
                [*own, ("quorate-job-id", facts(job)["job-id"]), ("quorate-attempt", "1")], b"c"))
        self.assertEqual(len({facts(each)["job-id"] for each in jobs} - {"7"}), 3)
        self.assertEqual(bystander.message().props["user_property"], [own[0], *forged, own[1]])

    @for_kinds(CLEAN, DURABLE)
    def test_a_dead_letter_says_why_when_and_where_and_a_redrive_keeps_the_id(self):
        self.create("--max-deliveries", "2", *AT_ONCE)
        worker = self.worker()
        self.feed("job")
        first = worker.next_publish()
        worker.acknowledge(first, ERROR)
        second, refused = worker.next_publish(), time.time()
        worker.send(wire.acknowledge(wire.PUBACK, second.packet_id, 0x99,
                                     {"reason_string": "no such order"}))
        self.await_empty(dead_letters=1)
        reader = self.listener(f"$share/{self.name}:dead/{self.name}/#")
        told = facts(reader.next_publish())
        failed_at = datetime.fromisoformat(told.pop("failed-at")).timestamp()
        self.assertTrue(refused - CLOCK_SLACK <= failed_at <= time.time(), (refused, failed_at))
        self.assertEqual(told, {"job-id": facts(first)["job-id"], "attempt": "2",
                                "failure": "refused: 0x99 no such order",
                                "worker": worker.client_id})
        reader.disconnect()

        def redriven():
            # The reader's letter may still be on its way back.
            self.told("queue", "redrive", self.name)
            return next(arrivals(worker, 1), None)
        again = wait_until(redriven, "the job returns")
        self.assertEqual((facts(again)["job-id"], facts(again)["attempt"]), (told["job-id"], "1"))
        worker.acknowledge(again, ERROR)
        self.assert_next_attempt(again, worker.message(), "refused: 0x80")

    def test_the_list_shows_open_and_retrying_jobs_and_the_age_of_the_oldest(self):
        self.create("--retry-delay", "5m", "--prefetch", "2")
        began = time.monotonic()
        self.fill(numbers(10))
        clean, durable = self.worker(), self.worker("durable", DURABLE)
        for worker in clean, durable:
            worker.acknowledge(worker.next_publish(), ERROR)
        self.await_queue(open=4, retrying=2, dead_letters=0)
        age = wait_until(lambda: (age := self.queue()["oldest_age_seconds"]) >= 1 and age,
                         "the oldest job is a second old")
        self.assertLessEqual(age, time.monotonic() - began + 1)

    @for_kinds(CLEAN, DURABLE)
    def test_a_tenants_job_is_tried_again_and_names_its_worker_as_the_tenant_does(self):
        tenant = self.name
        create_tenant(self.nodes, tenant, "--open")
        self.create("--tenant", tenant, "--max-deliveries", "2", "--ack-timeout", "1s", *AT_ONCE)
        worker = self.worker(user=tenant)
        self.feed("job", user=tenant)
        job = worker.next_publish()
        worker.acknowledge(job, ERROR)
        self.assert_next_attempt(job, worker.next_publish(), "refused: 0x80")
        letter, = self.dead_letters(1, tenant)
        told = facts(letter)
        self.assertEqual((letter.topic, told["job-id"], told["failure"], told["worker"]),
                         (job.topic, facts(job)["job-id"], "timed_out", worker.client_id))


class NameCases:
    def test_the_filter_form_of_emqx_joins_a_queue_that_has_the_flag(self):
        form = f"$q/{self.name}/#"
        create_tenant(self.nodes, self.name, "--open")
        self.create("--emqx", *AT_ONCE)
        self.create("--emqx", *AT_ONCE, "--tenant", self.name)
        for user in None, self.name:
            self.feed(f"of {user}", user=user)
            worker = self.listener(form, user=user)
            job = worker.next_publish()
            self.assertEqual((job.topic, job.payload.decode()), (f"{self.name}/job", f"of {user}"))
            worker.acknowledge(job, ERROR)
            self.assert_next_attempt(job, worker.message(), "refused: 0x80")
            self.assertEqual(worker.unsubscribe(form).codes, [0])

    def test_a_form_of_another_broker_that_joins_no_queue_is_named_in_the_log(self):
        self.create()
        for prefix in "$q/", "$oshare/group/":
            self.listener(f"{prefix}{self.name}/#")
            self.await_log("foreign_topic", prefix)
        self.assertEqual(self.queue()["members"], 0)

    def test_a_worker_whose_filter_misses_its_queue_is_named_in_the_log(self):
        self.create()
        self.listener(f"$share/{self.name}/{self.name}/+", client_id=self.name)
        self.await_log("queue_filter_differs", self.name)
        self.assertEqual(self.queue()["members"], 0)


class RestartCases:
    """Each test leaves all nodes running."""

    def start(self, *nodes):
        for node in nodes:
            node.launch()
        (self.nodes if self.count > 1 else self.nodes[0]).await_ready()

    def hold_one_job_each(self, node):
        """With a single open job, a worker that left by its own fault would be charged."""
        workers = [self.worker(str(kind.durable), kind, node=node, props=ONE)
                   for kind in (CLEAN, DURABLE)]
        self.assert_uncharged([each.next_publish() for each in workers])
        return workers

    def finish_uncharged(self, payloads):
        self.assert_uncharged(self.finish(self.worker("last", node=0), payloads))
        self.await_empty()

    def test_a_rolling_restart_charges_nothing(self):
        self.create("--max-deliveries", "1")
        self.fill(numbers(100))
        for at, node in enumerate(self.nodes):
            self.hold_one_job_each(at)
            self.assertEqual(node.terminate(), 0)
            self.start(node)
        self.finish_uncharged(numbers(100))

    def check_retry_and_deadline_after(self, interrupt):
        self.create("--retry-delay", "3s", "--retry-delay-max", "3s", "--ack-timeout", "1s",
                    "--max-deliveries", "2")
        worker = self.worker()
        self.feed("job")
        job, refused = worker.next_publish(), time.monotonic()
        worker.acknowledge(job, ERROR)
        worker.disconnect()
        self.await_queue(retrying=1)
        interrupt()
        self.assert_next_attempt(job, self.worker().next_publish(), "refused: 0x80")
        self.assert_waited(refused, 3)
        told = facts(self.dead_letters(1)[0])
        self.assertEqual((told["job-id"], told["failure"]), (facts(job)["job-id"], "timed_out"))

    def test_a_retry_and_the_deadline_survive_a_kill_of_all_nodes(self):
        def kill_all():
            for node in self.nodes:
                node.kill()
            self.start(*self.nodes)
        self.check_retry_and_deadline_after(kill_all)

    def test_a_retry_and_the_deadline_survive_a_backup_and_a_restore(self):
        def restore():
            self.told("backup", "create", "--to", self.folder)
            restored = Standalone(1, self.options)
            self.addCleanup(restored.stop)
            self.prepare(restored)
            subprocess.run([*restored.command(), "--restore", glob.glob(self.folder + "/*")[0]],
                           cwd=restored.home, capture_output=True, check=True)
            self.nodes = [restored.start()]
        self.check_retry_and_deadline_after(restore)
