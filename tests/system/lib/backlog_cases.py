"""What must hold beside a backlog: shared groups, wills, retained messages, pacing, windows and
expiry. The same cases run on one node and on three."""

import concurrent.futures
import contextlib
import itertools
import os
import shutil
import subprocess
import threading
import unittest

from lib import mqtt_wire as wire
from lib.flow_cases import PACED, PATIENCE, FlowCase, download, upload
from lib.wait import DEADLINE, let_pass, wait_until

DROPPED = "quorate_publish_dropped_total"
NO_RETAINED = 0x20  # Retain Handling 2
RETAINED = int(os.environ.get("QUORATE_TEST_RETAINED", "3000"))


def unacknowledged(client, count):
    return [client.next_publish(PATIENCE) for _ in range(count)]


def numbers_of(packets):
    return [int(packet.payload) for packet in packets]


def retain(client, topics, payload="old", qos=1):
    for at in range(0, len(topics), 500):
        batch = topics[at:at + 500]
        client.send(b"".join(wire.publish(topic, payload, qos=qos, retain=True,
                                          packet_id=client.take_id() if qos else None)
                             for topic in batch))
        for _ in batch if qos else ():
            client.expect(wire.PUBACK, PATIENCE)
    client.subscribe("a/barrier")  # it is handled after the retained messages


@contextlib.contextmanager
def repeating(step):
    """Calls step(0), step(1) ... on another thread."""
    stop = threading.Event()

    def run():
        for number in itertools.takewhile(lambda _: not stop.is_set(), itertools.count()):
            step(number)
    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        running = pool.submit(run)
        try:
            yield
        finally:
            stop.set()
        running.result()


class Groups(FlowCase):
    # However long an upload takes, a hung member stays connected and a group keeps its order.
    options = {"cluster.shards": 1, "mqtt.max_outbox_messages": 100,
               "limits.queue_memory_bytes": "16MiB", "limits.slow_reader_timeout": "never",
               "shared.spread_rate": 0}

    def member(self, topic, **options):
        return self.subscriber("member", f"$share/g/{topic}", **{"durable": False, **options})

    def test_an_open_message_costs_one_slot_of_its_member(self):
        topic = self.topic()
        self.offline("away", f"$share/g/{topic}")
        member = self.member(topic, window=10)
        upload(self.client(), topic, range(2000), window=200)
        self.assertEqual(numbers_of(unacknowledged(member, 1)) + download(member, 1999),
                         list(range(2000)))

    def test_a_hung_member_holds_its_window_and_costs_nobody_a_will(self):
        topic, wills = self.topic(), self.topic("will")
        self.offline("away", f"$share/g/{topic}")
        hung = self.member(topic, window=300)
        upload(self.client(), topic, range(2000), window=200)
        held = numbers_of(unacknowledged(hung, 300))
        watcher = self.subscriber("watcher", wills)
        self.client(will={"topic": wills, "payload": "gone", "qos": 1}).abort()
        self.assertEqual(watcher.message().payload, b"gone")
        self.assertEqual(self.durable().publish(self.topic("other"), qos=2).kind, wire.PUBCOMP)
        self.assertEqual(sorted(held + download(self.member(topic), 1700)), list(range(2000)))

    def test_large_messages_beyond_the_memory_budget_wait_on_disk(self):
        topic = self.topic()
        hung = self.member(topic, window=12)
        self.assertEqual(set(upload(self.client(), topic, range(160), pad=500_000)), {0},
                         self.logged(" warn "))
        other = self.member(topic)
        hung.abort()
        self.assertEqual(sorted(download(other, 160)), list(range(160)))

    def test_a_durable_member_that_acknowledges_in_batches_goes_on(self):
        topic = self.topic()
        member = self.member(topic, durable=True, window=100)
        upload(self.client(), topic, range(50))
        self.assertEqual(numbers_of(unacknowledged(member, 50)), list(range(50)))


class Restarts(FlowCase):
    options = {"cluster.shards": 4}

    def restart(self, after=0):
        """Returns as soon as the servers take clients, because sessions age from then on."""
        for server in self.servers:
            server.kill()
        let_pass(after)
        (self.broker if self.node_count == 1 else self.broker.nodes).start()

    def test_a_kill_loses_only_the_qos_2_in_a_clean_members_window(self):
        topic = self.topic()
        away = self.offline("away", f"$share/g/{topic}")
        busy = self.client(props={"receive_maximum": 10})
        busy.subscribe(f"$share/g/{topic}", qos=2)
        upload(self.durable(), topic, range(1000), qos=2, window=200)
        begun = numbers_of(unacknowledged(busy, 10))
        self.restart()
        rest = download(self.durable(client_id=away), 990)
        self.assertEqual(sorted(begun + rest), list(range(1000)))

    def test_messages_expire_while_the_broker_is_down_and_sessions_do_not(self):
        topic = self.topic()
        sessions = [self.offline("away", name) for name in (topic, f"$share/g/{topic}")]
        brief, publisher = self.durable(expiry=12), self.client()
        publisher.publish(topic, "unlock", qos=1, retain=True, props={"message_expiry": 10})
        publisher.publish(topic, "lasts", qos=1, props={"message_expiry": 1000})
        brief.disconnect()
        self.restart(after=13)
        self.assertTrue(self.durable(client_id=brief.client_id).connack.session_present)
        self.assertIsNone(self.retained_payload(topic))
        for session in sessions:
            first = self.durable(client_id=session).message()
            self.assertEqual(first.payload, b"lasts")
            self.assertIn(first.props["message_expiry"], range(900, 989))
        wait_until(lambda: self.total(DROPPED, reason="expired") == 2, "both drops are counted")


class RetainedFirst(FlowCase):
    def test_each_value_comes_once_and_retained_ones_first(self):
        for durable, qos, stored in itertools.product((False, True), (0, 1), (0, 1)):
            with self.subTest(durable=durable, qos=qos, stored=stored):
                self.check_order(self.topic(f"{durable}{qos}{stored}"), durable, qos, stored)

    def check_order(self, base, durable, qos, stored):
        topics = [f"{base}/{number}" for number in range(600)]
        writer = self.client()
        retain(writer, topics, qos=stored)
        reader = (self.durable if durable else self.client)(props={"receive_maximum": 50})

        def write(number):
            writer.publish(f"{base}/live", str(number))
            writer.publish(f"{base}/hot{number % 20}", str(number), qos=1, retain=True)
        with repeating(write):
            reader.subscribe(f"{base}/#", qos=qos)
            got = reader.messages(700)
        reader.abort()
        flags = [bool(packet.retain) for packet in got]
        self.assertEqual(flags, sorted(flags, reverse=True))
        self.assertLessEqual(set(topics), {packet.topic for packet in got})
        self.assertEqual(len({(packet.topic, packet.payload) for packet in got}), len(got))

    def test_a_session_that_left_after_suback_gets_each_value_once(self):
        base = self.topic()
        away = self.durable()
        away.subscribe(f"{base}/#", qos=2)
        away.disconnect()
        topics, writer = [f"{base}/{number}" for number in range(100)], self.client()
        retain(writer, topics[:50])
        for topic in topics[50:]:
            writer.publish(topic, "old", qos=2, retain=True)
        reader = self.durable(client_id=away.client_id)
        writer.publish(f"{base}/end", "end", qos=1)
        self.assertCountEqual([packet.topic for packet in reader.until("end")], topics)
        reader.silence()

    def test_a_replay_of_qos_0_goes_on_as_soon_as_its_output_is_written(self):
        base = self.topic()
        retain(self.client(), [f"{base}/{number}" for number in range(1500)], "x" * 16_000, qos=0)
        reader = self.subscriber("c", f"{base}/#", durable=False)
        # At one page for each sweep of the loop it would take more than a minute.
        self.in_background(reader.messages, 1500).result(DEADLINE)

    def test_a_reader_that_pauses_gets_retained_qos_0_before_live_qos_1(self):
        base, writer = self.topic(), self.client()
        # More than the sockets hold, so the replays wait for their readers.
        retain(writer, [f"{base}/{number}" for number in range(1000)], "x" * 16_000, qos=0)
        readers = [self.subscriber("c", f"{base}/#", durable) for durable in (False, True)]
        writer.publish(f"{base}/live", "live", qos=1)
        let_pass(11)  # a replay that finds nothing for 10 s is overtaken
        writer.publish(f"{base}/live", "later", qos=1)
        self.assertEqual([len(reader.until("live")) for reader in readers], [1000, 1000])

    def test_live_messages_beyond_the_limit_lose_their_place_and_nothing_else(self):
        for durable in (False, True):
            base, writer = self.topic(str(durable)), self.client()
            retain(writer, [f"{base}/{number}" for number in range(1000)])
            reader = self.subscriber("small", f"{base}/#", durable=durable, window=5)
            upload(writer, f"{base}/live", range(250))
            self.assert_logged("retained_order_abandoned", reader.client_id)
            live = [packet for packet in reader.messages(1250) if not packet.retain]
            self.assertEqual(numbers_of(live), list(range(250)))

    @unittest.skipUnless(shutil.which("mosquitto_sub"), "mosquitto_sub is not installed")
    def test_mosquitto_sub_lists_and_removes_all_beside_live_traffic(self):
        base, writer = self.topic(), self.client()
        topics = [f"{base}/kept/{number}" for number in range(RETAINED)]
        retain(writer, topics)
        watcher = self.client(keep_alive=600)
        watcher.subscribe((f"{base}/kept/#", NO_RETAINED))

        def command():
            return ["mosquitto_sub", "-h", "127.0.0.1", "-p", str(self.broker.ports["tcp"]),
                    "-t", f"{base}/#", "-F", "%t", "--retained-only"]

        def listed():
            return set(subprocess.run(command(), capture_output=True, text=True, timeout=PATIENCE,
                                      check=True).stdout.split())

        def write(_):
            writer.publish(f"{base}/live", "live", qos=1)
            let_pass(0.005)
        with repeating(write):
            self.assertEqual(len(set(topics) ^ listed()), 0)
            # With both flags it does not exit, also against mosquitto.
            remover = subprocess.Popen(command() + ["--remove-retained"], stdout=subprocess.DEVNULL)
            self.addCleanup(remover.wait)
            self.addCleanup(remover.kill)
            self.assertEqual(len({packet.topic for packet in watcher.messages(RETAINED, PATIENCE)}),
                             RETAINED)
            self.assertEqual(listed(), set())


class Pacing(FlowCase):
    """A hold is longer than a test takes, so whatever is answered was not held."""

    options = {"mqtt.max_queued_bytes": "8MiB", "mqtt.receive_maximum": 10,
               "mqtt.max_pace_delay": "50s"}
    FRAME = 10_000

    @contextlib.contextmanager
    def pacing(self, viewer, camera, topic):
        """The viewer is more than a minute of its reading above the threshold of 4 MiB."""
        # It paces nobody before it has acknowledged something.
        self.assertEqual(set(upload(camera, topic, range(600), window=10, pad=self.FRAME)), {0})
        download(viewer, 2, pause=0.5)  # the second shows that the first is committed
        with repeating(lambda _: download(viewer, 1, pause=0.5)):
            self.send_held(camera, topic)
            yield

    def send_held(self, camera, topic):
        before = self.total(PACED)
        camera.send(wire.publish(topic, f"{0:<{self.FRAME}}", qos=1, packet_id=camera.take_id(),
                                 version=camera.version))
        wait_until(lambda: self.total(PACED) > before, "the answer to a frame is held")

    def test_a_sensor_is_not_held_for_a_cameras_backlog(self):
        for kind, durable in (("", False), ("", True), ("$share/g/", True)):
            with self.subTest(kind=kind, durable=durable):
                base = self.topic(f"{len(kind)}{durable}")
                viewer = self.subscriber("viewer", f"{kind}{base}/#", durable=durable, window=1)
                camera, sensor = self.client(), self.client()
                with self.pacing(viewer, camera, f"{base}/camera"):
                    before = self.total(PACED)
                    for number in range(10):
                        self.assertEqual(sensor.publish(f"{base}/door", str(number), qos=1).code, 0)
                    self.assertEqual(self.total(PACED), before)
                    self.send_held(camera, f"{base}/camera")  # the queue still paces
                    camera.silence(0.01)

    def test_a_ping_behind_a_megabyte_of_a_paced_publisher_is_answered(self):
        topic = self.topic()
        viewer, gateway = self.subscriber("viewer", topic, window=1), self.client(4)
        with self.pacing(viewer, gateway, topic):
            gateway.send(b"".join(wire.publish(topic, f"{0:<1000}", qos=1, version=4,
                                               packet_id=gateway.take_id()) for _ in range(1024)))
            gateway.ping()  # before any PUBACK


class Windows(FlowCase):
    KINDS = list(itertools.product(("", "$share/g/"), (False, True)))

    def backlog(self, kind, durable, count):
        topic = self.topic(f"{len(kind)}{durable}")
        client = (self.durable if durable else self.client)(4)
        client.subscribe(kind + topic, qos=1)
        upload(self.client(), topic, range(count), window=500)
        return client

    def test_a_slow_mqtt_3_client_finds_its_pingresp_behind_few_messages(self):
        for kind, durable in self.KINDS:
            with self.subTest(kind=kind, durable=durable):
                client = self.backlog(kind, durable, 900)
                first = download(client, 5, pause=0.1)
                client.ping()
                self.assertIn(len(client.inbox), range(15, 161))
                self.assertEqual(sorted(first + download(client, 895)), list(range(900)))

    def test_the_window_of_a_fast_mqtt_3_client_grows(self):
        client, widest = self.backlog("", False, 900), 0
        for _ in range(18):
            download(client, 50)
            client.ping()  # a clean session's window is refilled before the answer
            widest = max(widest, len(client.inbox))
        self.assertGreaterEqual(widest, 80)

    def test_messages_that_an_mqtt_3_client_leaves_open_do_not_close_its_window(self):
        clients = [self.backlog(kind, durable, 25) for kind, durable in self.KINDS]
        for client in clients:
            unacknowledged(client, 25)
        writer = self.client()
        for _ in range(3):
            let_pass(1.6)  # at this rate the window is the smallest
            for (kind, durable), client in zip(self.KINDS, clients):
                writer.publish(self.topic(f"{len(kind)}{durable}"), "next", qos=1)
                client.message(15)  # a closed window would double after 20 s

    def test_an_mqtt_3_client_that_acknowledges_in_batches_goes_on(self):
        for client in [self.backlog(kind, durable, 300) for kind, durable in self.KINDS]:
            got = []
            for _ in range(3):
                got += unacknowledged(client, 100)
                for packet in got[-100:]:
                    client.acknowledge(packet)
            self.assertEqual(sorted(numbers_of(got)), list(range(300)))


class GivenOptions(FlowCase):
    options = {"mqtt.max_inflight": 1024, "limits.takeover_rate": "1/min", "cluster.shards": 4}

    def test_an_explicit_window_is_fixed(self):
        client = self.client(4)
        client.subscribe(self.topic(), qos=1)
        self.client().publish(self.topic(), qos=1)
        client.message()
        upload(self.client(), self.topic(), range(1100), window=500)
        client.ping()
        self.assertEqual(len(client.inbox), 1024)

    def test_a_takeover_of_a_silent_connection_is_not_delayed(self):
        client_id = self.new_id()
        for _ in range(7):
            self.client(client_id=client_id)
            let_pass(0.7)
        self.assertEqual(self.total("quorate_throttled_total", limit="takeover_rate"), 0)
