"""Flow control (G11) from outside. The same cases run on one node and on three.

Most cases reach a limit through a queue rule for their client id, so they share one broker whose
options are otherwise the defaults.
"""

import concurrent.futures
import os
import tempfile
import time

from lib import mqtt_wire as wire
from lib.broker import SANITIZED, Broker
from lib.case import BrokerCase
from lib.spread_broker import SpreadBroker
from lib.wait import let_pass, wait_until, wait_until_still

LIMIT = 400
SLOW_JOB_SECONDS = 0.02 if SANITIZED else 0.002  # so that the publisher is the faster one
RULES = f"""rules:
  - {{client_id: "small*", max_queued_messages: {LIMIT}}}
  - {{client_id: "lossy*", max_queued_messages: {LIMIT}, queue_full: drop_oldest}}
  - {{client_id: "medium*", max_queued_messages: 30000}}
  - {{client_id: "archive*", queue_full: reject}}
"""
PATIENCE = 120
QUOTA_EXCEEDED = 0x97
PACED = "quorate_publish_paced_total"


def upload(client, topic, numbers, qos=1, window=20, pad=0):
    """Publishes with `window` messages in flight. Returns the reason codes, in order."""
    numbers, codes = list(numbers), []
    sent = done = 0
    while done < len(numbers):
        if sent - done <= window // 2 and sent < len(numbers):
            batch = numbers[sent:done + window]
            client.send(b"".join(
                wire.publish(topic, f"{number:<{pad}}", qos=qos, packet_id=client.take_id(),
                             version=client.version) for number in batch))
            sent += len(batch)
        packet = client.read_packet(PATIENCE)
        if packet.kind == wire.PUBLISH:
            client.inbox.append(packet)
            continue
        if packet.kind not in (wire.PUBACK, wire.PUBREC, wire.PUBCOMP):
            raise AssertionError(f"expected an acknowledgement, got {packet}")
        if packet.kind != wire.PUBCOMP:
            codes.append(packet.code or 0)
        if packet.kind == wire.PUBREC and codes[-1] < 0x80:
            client.send(wire.acknowledge(wire.PUBREL, packet.packet_id, version=client.version))
        else:
            done += 1
    return codes


def download(client, count, pause=0.0):
    """The numbers in the next `count` messages of QoS 1, each acknowledged after `pause`."""
    numbers = []
    for _ in range(count):
        packet = client.next_publish(PATIENCE)
        if pause:
            let_pass(pause)
        client.acknowledge(packet)
        numbers.append(int(packet.payload))
    return numbers


class FlowCase(BrokerCase):
    """`self.broker` has `node_count` nodes, with `options` and the rules above."""

    node_count = 1

    @classmethod
    def setUpClass(cls):
        folder = tempfile.TemporaryDirectory()
        cls.addClassCleanup(folder.cleanup)
        rules = os.path.join(folder.name, "queues.yaml")
        with open(rules, "w", encoding="utf-8") as out:
            out.write(RULES)
        options = {"mqtt.queue_rules": rules, **cls.options}
        cls.broker = (Broker(options) if cls.node_count == 1
                      else SpreadBroker(cls.node_count, options, ("tcp",), None))
        cls.addClassCleanup(cls.broker.stop)
        cls.broker.start()
        cls.servers = [cls.broker] if cls.node_count == 1 else list(cls.broker.nodes)

    def total(self, name, **labels):
        return sum(server.metric(name, **labels) for server in self.servers)

    def logged(self, *parts):
        return [line for line in self.broker.lines if all(part in line for part in parts)]

    def assert_logged(self, *parts):
        wait_until(lambda: self.logged(*parts), f"a log line with {parts}")

    def subscriber(self, prefix, topic, durable=True, window=None, client_id=None, **options):
        props = {} if window is None else {"receive_maximum": window}
        connect = self.durable if durable else self.client
        client = connect(client_id=client_id or self.new_id(prefix), props=props, **options)
        if not client.connack.session_present:
            self.assertEqual(client.subscribe(topic, qos=1).codes, [1])
        return client

    def offline(self, prefix, topic):
        client = self.subscriber(prefix, topic)
        client.disconnect()
        return client.client_id

    def fill(self, topic, numbers, **options):
        """Publishes with a client of its own; all must be acknowledged."""
        codes = upload(self.client(), topic, numbers, **{"window": 200, **options})
        self.assertEqual([code for code in codes if code >= 0x80], [])

    def in_background(self, work, *arguments, **options):
        pool = concurrent.futures.ThreadPoolExecutor(1)
        self.addCleanup(pool.shutdown, wait=False)
        return pool.submit(work, *arguments, **options)

    def crawl_until_paced(self, reader, before):
        """Takes one message for each poll, so that even a publisher that waits for slow commits
        gets ahead. Returns their numbers."""
        numbers = []

        def is_paced():
            numbers.extend(download(reader, 1))
            return self.total(PACED) > before
        wait_until(is_paced, "publishes are paced", PATIENCE)
        return numbers


class Queues(FlowCase):
    def test_an_upload_far_ahead_of_its_subscribers_arrives_whole(self):
        topic, count = self.topic(), 12_000
        readers = [self.subscriber("c", topic, durable) for durable in (True, False)]
        self.fill(topic, range(count))
        for reader in readers:
            self.assertEqual(download(reader, count), list(range(count)))

    def slow_subscriber_paces(self, durable, publisher, qos=1):
        topic, count, paced = self.topic(), 4 * LIMIT, self.total(PACED)
        reader = self.subscriber("small", topic, durable, window=10)
        upload(publisher, topic, range(150), qos)
        first = download(reader, 30, SLOW_JOB_SECONDS)
        codes = self.in_background(upload, publisher, topic, range(150, count), qos)
        first += self.crawl_until_paced(reader, paced)
        self.assertEqual(first + download(reader, count - len(first), SLOW_JOB_SECONDS),
                         list(range(count)))
        self.assertEqual(set(codes.result(PATIENCE)), {0})
        return reader, paced

    def assert_paced(self, reader, before):
        wait_until(lambda: self.total(PACED) > before, "publishes were paced")
        self.assert_logged("paced", reader.client_id, "mqtt.max_queued_messages")
        lines = self.logged("paced", reader.client_id)
        self.assertEqual(len(lines), 1, "\n".join(lines))

    def test_a_slow_durable_subscriber_paces_its_publisher_and_loses_nothing(self):
        self.assert_paced(*self.slow_subscriber_paces(True, self.client()))

    def test_a_slow_clean_session_paces_a_version_3_publisher_and_loses_nothing(self):
        self.assert_paced(*self.slow_subscriber_paces(False, self.client(4)))

    def test_a_durable_qos_2_publisher_is_paced_through_its_next_pubrecs(self):
        self.assert_paced(*self.slow_subscriber_paces(True, self.durable(), qos=2))

    def test_a_hung_subscriber_paces_nobody_and_is_evicted_with_its_will(self):
        for durable in (True, False):
            with self.subTest(durable=durable):
                topic, will = self.topic(f"t{durable}"), self.topic(f"will{durable}")
                watcher = self.subscriber("c", will, durable=False)
                hung = self.subscriber("small", topic, durable, window=10,
                                       will={"topic": will, "payload": "gone", "qos": 1})
                paced, evictions = self.total(PACED), self.total("quorate_evictions_total")
                self.fill(topic, range(2 * LIMIT))
                self.assert_closed(hung, QUOTA_EXCEEDED)
                self.assertEqual(watcher.message().payload, b"gone")
                self.assert_logged("disconnected", hung.client_id, "mqtt.max_queued_messages")
                wait_until(lambda n=evictions: self.total("quorate_evictions_total") == n + 1,
                           "the eviction is counted")
                self.assertEqual(self.total(PACED), paced)

    def test_an_evicted_client_is_told_its_loss_and_returns_to_headroom(self):
        topic = self.topic()
        hung = self.subscriber("small", topic, window=10)
        self.fill(topic, range(2 * LIMIT))
        self.assert_closed(hung, QUOTA_EXCEEDED)
        back = self.subscriber("small", topic, window=10, client_id=hung.client_id)
        self.assertEqual(back.connack.props["user_property"],
                         [("quorate-dropped-messages", str(LIMIT))])
        self.fill(topic, range(2 * LIMIT, 2 * LIMIT + 50))
        numbers = download(back, LIMIT + 50)
        self.assertEqual(numbers, sorted(set(numbers)))
        self.assertEqual(numbers[10:], list(range(LIMIT + 10, 2 * LIMIT + 50)))
        back.disconnect()
        again = self.durable(client_id=hung.client_id)
        self.assertNotIn("user_property", again.connack.props)

    def test_an_offline_session_at_its_limit_drops_the_oldest_and_the_log_says_so_once(self):
        topic = self.topic()
        away = self.offline("small", topic)
        self.fill(topic, range(LIMIT + 100))
        self.assert_logged("dropped", away, "mqtt.max_queued_messages")
        back = self.subscriber("small", topic, client_id=away)
        self.assertEqual(download(back, LIMIT), list(range(100, LIMIT + 100)))
        self.assertEqual(len(self.logged("dropped", away)), 1)

    def test_a_rule_with_drop_oldest_neither_paces_nor_evicts(self):
        for durable in (True, False):
            with self.subTest(durable=durable):
                topic, paced = self.topic(f"t{durable}"), self.total(PACED)
                reader = self.subscriber("lossy", topic, durable, window=10)
                self.fill(topic, range(2 * LIMIT))
                self.fill(topic, [-1])
                numbers = [int(packet.payload) for packet in reader.until("-1")]
                self.assertEqual(numbers[:10], list(range(10)))
                self.assertEqual(numbers[-300:], list(range(2 * LIMIT - 300, 2 * LIMIT)))
                self.assertLess(len(numbers), LIMIT + 20)
                self.assert_logged("dropped", reader.client_id, "mqtt.max_queued_messages")
                self.assertEqual(self.total(PACED), paced)

    def test_a_message_that_is_never_acknowledged_takes_one_slot(self):
        count = 67_000  # packet identifiers come round
        for durable in (False, True):
            with self.subTest(durable=durable):
                topic = self.topic(f"t{durable}")
                reader = self.subscriber("c", topic, durable)
                filled = self.in_background(self.fill, topic, range(count))
                stuck = reader.next_publish(PATIENCE)
                for number in range(1, count):
                    packet = reader.next_publish(PATIENCE)
                    self.assertEqual(int(packet.payload), number)
                    self.assertNotEqual(packet.packet_id, stuck.packet_id)
                    reader.acknowledge(packet)
                filled.result(PATIENCE)
        reader.disconnect()
        back = self.subscriber("c", topic, client_id=reader.client_id)
        again = back.message()
        self.assertEqual((again.payload, again.packet_id, again.dup), (b"0", stuck.packet_id, True))
        self.fill(topic, [count])
        self.assertEqual(download(back, 1), [count])

    def test_a_publisher_whose_own_queue_is_above_its_threshold_is_not_held(self):
        for durable in (True, False):
            with self.subTest(durable=durable):
                inbound, outbound = self.topic(f"in{durable}"), self.topic(f"out{durable}")
                service = self.subscriber("small", inbound, durable, window=10)
                self.fill(inbound, range(LIMIT * 3 // 4))
                slow = self.subscriber("small", outbound, window=10)
                other = self.client()
                upload(other, outbound, range(LIMIT // 2))
                download(slow, 10)
                slow.next_publish()
                paced = self.total(PACED)
                upload(service, outbound, range(40))
                self.assertEqual(self.total(PACED), paced)
                upload(other, outbound, [0])
                self.assertEqual(self.total(PACED), paced + 1)

    def test_a_reader_that_makes_progress_gets_a_burst_of_qos_0(self):
        count, size = 40, 500_000
        for durable in (False, True):
            with self.subTest(durable=durable):
                reader = self.subscriber("c", self.topic(f"{durable}/#"), durable)
                publisher = self.client()
                burst = b"".join(
                    wire.publish(self.topic(f"{durable}/{n}"), f"{n:<{size}}", retain=n < 8)
                    for n in range(count))
                sent = self.in_background(publisher.send, burst)
                numbers = []
                for _ in range(count):
                    numbers.append(int(reader.next_publish(PATIENCE).payload))
                    let_pass(size * 8 / 100e6)
                sent.result(PATIENCE)
                self.assertEqual(sorted(numbers), list(range(count)))

    def test_the_one_member_of_a_shared_group_that_returns_gets_the_whole_backlog(self):
        topic = self.topic()
        members = [self.offline("c", f"$share/g/{topic}") for _ in range(3)]
        wait_until(lambda: self.total("quorate_connections") == 0, "all have left")
        self.fill(topic, range(600))
        back = self.subscriber("c", topic, client_id=members[1])
        self.assertEqual(download(back, 600), list(range(600)))

    def test_a_shared_group_delivers_after_its_only_member_is_replaced_at_once(self):
        topic = self.topic()
        group = f"$share/g/{topic}"
        leaving, joining = self.subscriber("c", group), self.durable()
        for _ in range(10):
            self.fill(topic, range(100))
            self.assertEqual(sorted(download(leaving, 100)), list(range(100)))
            leaving.send(wire.unsubscribe(1, [group]))
            joining.send(wire.subscribe(1, [(group, 1)]))
            self.assertEqual([each.read_packet().kind for each in (leaving, joining)],
                             [wire.UNSUBACK, wire.SUBACK])
            leaving, joining = joining, leaving

    def test_a_hung_member_of_a_shared_group_holds_no_more_than_its_window(self):
        topic = self.topic()
        hung = self.subscriber("c", f"$share/g/{topic}", window=5)
        worker = self.subscriber("c", f"$share/g/{topic}")
        self.fill(topic, range(600))
        numbers = download(worker, 595)
        numbers += [int(hung.next_publish().payload) for _ in range(5)]
        self.assertEqual(sorted(numbers), list(range(600)))


class Holds(FlowCase):
    """A hold is longer than a test waits, so an answer that arrives was released early."""

    options = {"mqtt.max_pace_delay": "50s", "node.loops": 1}

    def crawling_subscriber(self, prefix, backlog):
        topic = self.topic("slow")
        reader = self.subscriber(prefix, topic, window=1)
        self.addCleanup(lambda: self.client(client_id=reader.client_id).disconnect())
        self.fill(topic, range(backlog))
        return reader

    def hold(self, reader, publishers, count):
        """Each publisher sends `count` messages; returns when all are stored and most are held."""
        let_pass(1)  # the reader's rate is a message a second
        reader.message()
        reader.message()  # the first acknowledgement is committed: the reader makes progress
        paced, seconds = self.total(PACED), self.total("quorate_publish_paced_seconds_total")
        for publisher in publishers:
            publisher.send(b"".join(
                wire.publish(self.topic("slow"), "0", qos=1, packet_id=1 + n,
                             version=publisher.version) for n in range(count)))
        expected = len(publishers) * count
        last_step = time.monotonic()

        def all_are_held():
            nonlocal last_step
            if time.monotonic() - last_step > 1:
                reader.message()
                last_step = time.monotonic()
            return self.total(PACED) - paced >= expected * 0.9
        wait_until(all_are_held, "the answers are held", PATIENCE)
        self.assertGreater(self.total("quorate_publish_paced_seconds_total") - seconds,
                           expected * 15)

    def test_held_answers_outlast_the_publish_timeout_and_leave_before_a_take_over(self):
        reader = self.crawling_subscriber("small", LIMIT // 2)
        publisher = self.client()
        self.hold(reader, [publisher], 250)
        let_pass(11.5)
        self.client(client_id=publisher.client_id)
        packets = [publisher.read_packet() for _ in range(251)]
        self.assertEqual([(packet.kind, packet.code or 0) for packet in packets],
                         [(wire.PUBACK, 0)] * 250 + [(wire.DISCONNECT, 0x8E)])

    def test_twenty_thousand_held_answers_keep_nobody_else_waiting(self):
        reader = self.crawling_subscriber("medium", 0)
        server = self.servers[0]
        publishers = [server.client() for _ in range(21)]
        for publisher in publishers:
            self.addCleanup(publisher.close)
            publisher.connect(self.new_id())
        for publisher in publishers[1:]:  # only those who fill the queue are held
            codes = upload(publisher, self.topic("slow"), range(750), window=200)
            self.assertEqual(set(codes), {0})
        elsewhere = self.subscriber("c", self.topic("elsewhere"))
        self.hold(reader, publishers[1:], 1000)
        self.assertEqual(publishers[0].publish(self.topic("elsewhere"), "1", qos=1).code, 0)
        self.assertEqual(download(elsewhere, 1), [1])

    def test_the_holds_of_a_version_3_client_end_when_its_own_queue_passes_its_threshold(self):
        reader = self.crawling_subscriber("small", LIMIT // 2)
        service = self.durable(4, self.new_id("medium"))
        service.subscribe(self.topic("own"), qos=1)
        self.hold(reader, [service], 250)
        self.fill(self.topic("own"), range(15_010))
        for _ in range(250):
            service.expect(wire.PUBACK, timeout=10)


class SharedGroups(FlowCase):
    options = {"mqtt.max_queued_messages": LIMIT}

    def test_a_slow_group_paces_its_publisher(self):
        topic, count, paced = self.topic(), 4 * LIMIT, self.total(PACED)
        member = self.subscriber("c", f"$share/g/{topic}", window=50)
        publisher = self.client()
        upload(publisher, topic, range(190))
        first = download(member, 60, SLOW_JOB_SECONDS)
        codes = self.in_background(upload, publisher, topic, range(190, count))
        first += self.crawl_until_paced(member, paced)
        self.assertEqual(first + download(member, count - len(first), SLOW_JOB_SECONDS),
                         list(range(count)))
        self.assertEqual(set(codes.result(PATIENCE)), {0})
        self.assert_logged("paced", f"$share/g/{topic}", "mqtt.max_queued_messages")

    def test_a_full_group_with_a_connected_member_refuses_and_keeps_what_an_outbox_brings(self):
        topic = self.topic()
        member = self.subscriber("c", f"$share/g/{topic}", window=5)
        codes = upload(self.client(), topic, range(LIMIT + 100))
        taken = [number for number, code in enumerate(codes) if code == 0]
        self.assertEqual(set(codes), {0, QUOTA_EXCEEDED})
        self.assert_logged("refused", f"$share/g/{topic}", "mqtt.max_queued_messages")

        wait_until(lambda: self.total("quorate_publish_refused_total", reason="queue_full") ==
                   len(codes) - len(taken), "the refusals are counted")
        self.assertEqual(upload(self.durable(), topic, [9999], qos=2), [0])
        self.assertEqual(download(member, len(taken) + 1), [*taken, 9999])

    def test_a_full_group_without_a_connected_member_drops_its_oldest(self):
        topic = self.topic()
        away = self.offline("c", f"$share/g/{topic}")
        self.fill(topic, range(LIMIT))
        # A new leader refuses instead, until connected members have had time to report.
        publisher = self.client()
        for number in range(LIMIT, LIMIT + 100):
            wait_until(lambda number=number: upload(publisher, topic, [number]) == [0],
                       f"message {number} is taken")
        self.assert_logged("dropped", f"$share/g/{topic}", "mqtt.max_queued_messages")
        back = self.subscriber("c", topic, client_id=away)
        self.assertEqual(download(back, LIMIT), list(range(100, LIMIT + 100)))


class Budgets(FlowCase):
    """The index budget holds 26,214 messages, the others 1,000 of 4 KiB."""

    options = {"limits.queue_index_bytes": "1MiB", "limits.queue_disk_bytes": "4MiB",
               "limits.queue_memory_bytes": "4MiB"}

    def end_session(self, client_id):
        self.client(client_id=client_id).disconnect()

    def used(self, budget):
        return max(server.metric("quorate_queue_budget_used_bytes", budget=budget)
                   for server in self.servers)

    def await_within(self, budget, limit):
        wait_until(lambda: 0 < self.used(budget) <= limit, f"the {budget} budget is kept")
        wait_until_still(lambda: self.used(budget), "trimming has ended", 1, PATIENCE)

    def test_abandoned_sessions_are_trimmed_and_small_and_connected_queues_are_spared(self):
        flood, quiet = self.topic("flood"), self.topic("quiet")
        abandoned = self.offline("c", flood)
        small = self.offline("c", quiet)
        connected = self.subscriber("c", quiet, window=10)
        for client_id in (abandoned, small, connected.client_id):
            self.addCleanup(self.end_session, client_id)
        self.fill(quiet, range(1000))
        self.fill(flood, range(30_000))
        self.assert_logged("dropped", abandoned, "limits.queue_index_bytes")
        self.await_within("index", 1 << 20)
        self.assertEqual(download(connected, 1000), list(range(1000)))
        self.assertEqual(download(self.subscriber("c", quiet, client_id=small), 1000),
                         list(range(1000)))
        back = self.subscriber("c", flood, client_id=abandoned)
        dropped = int(back.connack.props["user_property"][0][1])
        self.assertLess(dropped, 20_000)
        self.assertEqual(download(back, 30_000 - dropped), list(range(dropped, 30_000)))

    def test_a_hundred_abandoned_sessions_stop_nobody_and_pay_for_the_budget_alone(self):
        flood, quiet = self.topic("flood"), self.topic("quiet")
        abandoned = [self.offline("c", flood + "/#") for _ in range(100)]
        small = self.offline("c", quiet)
        slow = self.subscriber("c", quiet, window=1)
        for client_id in (*abandoned, small, slow.client_id):
            self.addCleanup(self.end_session, client_id)
        self.fill(quiet, range(40))
        self.fill(flood, range(400), window=20)
        self.assert_logged("dropped", "limits.queue_index_bytes")
        self.await_within("index", 1 << 20)
        self.assertEqual(download(slow, 40), list(range(40)))
        self.assertEqual(download(self.subscriber("c", quiet, client_id=small), 40),
                         list(range(40)))

    def test_the_largest_connected_queue_is_evicted_above_a_budget(self):
        for durable, option in ((True, "queue_disk_bytes"), (False, "queue_memory_bytes")):
            with self.subTest(durable=durable):
                flood, quiet = self.topic(f"flood{durable}"), self.topic(f"quiet{durable}")
                hung = self.subscriber("c", flood, durable, window=10)
                modest = self.subscriber("c", quiet, durable, window=10)
                self.fill(quiet, range(100), pad=4096)
                self.fill(flood, range(1300), pad=4096)
                self.assert_closed(hung, QUOTA_EXCEEDED)
                self.assert_logged("disconnected", hung.client_id, f"limits.{option}")
                self.assertEqual(download(modest, 100), list(range(100)))
                self.end_session(hung.client_id)

    def test_a_reject_queue_takes_messages_again_when_the_budget_has_room(self):
        topics = self.topic("a"), self.topic("b")
        archives = [self.offline("archive", topic) for topic in topics]
        self.addCleanup(self.end_session, archives[0])
        publisher = self.client()
        for topic in topics:
            upload(publisher, topic, range(600), pad=4096)
        wait_until(lambda: upload(publisher, topics[0], [0]) == [QUOTA_EXCEEDED], "it is capped")
        self.end_session(archives[1])
        wait_until(lambda: upload(publisher, topics[0], [0]) == [0], "the cap is lifted", PATIENCE)

    def test_a_reject_queue_is_never_trimmed_and_its_publishers_are_refused(self):
        topic = self.topic()
        archive = self.offline("archive", topic)
        self.addCleanup(self.end_session, archive)
        publisher = self.client()
        codes = upload(publisher, topic, range(1200), pad=4096)
        self.assert_logged("event=queue_capped", archive, "limits.queue_disk_bytes")
        self.assertEqual(upload(publisher, topic, [9999], pad=4096), [QUOTA_EXCEEDED])
        self.assert_logged("publish refused", publisher.client_id, "mqtt.queue_full")
        taken = [number for number, code in enumerate(codes) if code == 0]
        self.assertGreater(len(taken), 1000)
        back = self.subscriber("archive", topic, client_id=archive)
        self.assertEqual(download(back, len(taken)), taken)
