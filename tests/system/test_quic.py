"""MQTT over QUIC: the stream, how connections end, address changes, loss and flow control."""

import json
import pathlib
import random
import re
import shutil
import signal
import subprocess
import sys
import time
import unittest

from lib.quic_case import DROPPED, EVENTS, OwnBrokerCase, QuicCase, quic
from lib import mqtt_wire as wire
from lib import sparkplug_wire as sp
from lib.broker import ROOT
from lib.datagrams import LossyRelay
from lib.transport import Timeout
from lib.users import ctl
from lib.wait import DEADLINE, wait_until, wait_until_still

NO_APPLICATION_PROTOCOL, STREAM_LIMIT_ERROR = 0x178, 4
NEW_CONNECTION_ID = 0x18
KEEP_ALIVE_MAX = 65535


class Mapping(QuicCase):
    def test_clients_of_all_versions_exchange_messages_with_tcp_at_every_qos(self):
        other = self.client(transport_name="tcp")
        other.subscribe(self.topic("up"), qos=2)
        for version in (3, 4, 5):
            device = self.client(version)
            device.subscribe(self.topic(f"down/{version}"), qos=2)
            for qos in (0, 1, 2):
                device.publish(self.topic("up"), b"up", qos)
                other.publish(self.topic(f"down/{version}"), b"down", qos)
                self.assertEqual([(m.payload, m.qos) for m in (other.message(), device.message())],
                                 [(b"up", qos), (b"down", qos)])

    def test_a_session_moves_between_quic_and_tcp(self):
        first = self.durable(client_id=self.new_id())
        first.subscribe(self.topic(), qos=1)
        second = self.durable(client_id=first.client_id, transport_name="tcp")
        self.assert_closed(first, 0x8E)
        self.assertIn("taken over", ctl(self.broker, "client", "history", first.client_id)[1])
        second.disconnect()
        self.client().publish(self.topic(), b"queued", qos=1)
        self.assertEqual(self.durable(client_id=first.client_id).message().payload, b"queued")

    def test_alpn_mqtt_is_chosen_and_required(self):
        device = self.device(alpn_protocols=["h3", "mqtt"])
        self.assertEqual(device.stream.handshake.alpn_protocol, "mqtt")
        for offer in (["h3"], None):
            with self.subTest(offer=offer):
                with self.assertRaises(quic.Refused) as caught:
                    self.raw(alpn_protocols=offer)
                self.assertEqual(caught.exception.code, NO_APPLICATION_PROTOCOL)

    def test_bidirectional_streams_are_offered_and_the_broker_opens_none(self):
        device = self.device()
        device.subscribe(self.topic())
        device.publish(self.topic(), b"m")
        device.message()
        limits = device.stream.quic.peer_limits
        self.assertEqual((limits["bidirectional"], limits["unidirectional"]), (64, 0))
        self.assertEqual(device.stream.other_streams, set())

    def test_a_stream_that_is_not_offered_ends_the_connection(self):
        for stream_id in (4 * 64, 2):  # bidirectional, unidirectional
            device, watcher = self.watched_device()
            with device.stream.acting() as connection:
                connection.ignore_peer_limits()
                connection.send_stream_data(stream_id, wire.pingreq())
            self.assertEqual(device.stream.await_end().error_code, STREAM_LIMIT_ERROR)
            self.assertEqual(watcher.message().payload, b"gone")

    def test_a_client_that_begins_with_an_unknown_version_is_told_of_version_1(self):
        sock, first = self.udp(), self.initial()
        sock.send(first[:1] + b"\x1a\x2a\x3a\x4a" + first[5:])
        answer = sock.recv(65536)
        self.assertEqual(answer[1:5], bytes(4))
        self.assertIn(b"\0\0\0\1", [answer[at:at + 4] for at in range(23, len(answer), 4)])
        self.assertLess(len(answer), len(first))

    def test_a_key_update_keeps_the_connection(self):
        device = self.device()
        device.stream.wait(lambda: device.stream.quic.confirmed)
        with device.stream.acting() as connection:
            connection.request_key_update()
        for _ in range(3):
            self.assertEqual(device.ping().kind, wire.PINGRESP)


class Endings(QuicCase):
    def test_every_kind_of_lost_connection_publishes_the_will(self):
        endings = {"reset": lambda connection: connection.reset_stream(0, 7),
                   "stop sending": lambda connection: connection.stop_stream(0, 7),
                   "finish": lambda connection: connection.send_stream_data(0, b"", True),
                   "close": lambda connection: connection.close(),
                   "close with an error": lambda connection: connection.close(7)}
        for name, end in endings.items():
            with self.subTest(name):
                device, watcher = self.watched_device({"keep_alive": 0})
                with device.stream.acting() as connection:
                    end(connection)
                    device.stream.writable = False
                self.assertEqual(watcher.message().payload, b"gone")
                self.assertIsNotNone(device.stream.await_end())
                self.assert_no_will(watcher)

    def test_an_orderly_close_delivers_what_came_before_and_publishes_no_will(self):
        for ending in ("close", "abort"):  # with and without finishing the stream
            with self.subTest(ending):
                device, watcher = self.watched_device()
                watcher.subscribe(self.topic(ending), qos=1)
                before = self.broker.metric("quorate_disconnects_total", reason="normal")
                device.send(wire.publish(self.topic(ending), b"last", qos=1, packet_id=1)
                            + wire.disconnect(None, None, 5))
                device.stream.close() if ending == "close" else device.stream.abort(0)
                self.assertEqual(watcher.message().payload, b"last")
                wait_until(lambda: self.broker.metric("quorate_disconnects_total",
                                                      reason="normal") > before, "it has left")
                self.assert_no_will(watcher)

    def test_a_disconnect_that_the_close_has_overtaken_publishes_no_will(self):
        """quic-go sends them in this order."""
        device, watcher = self.watched_device()
        before = self.broker.metric("quorate_disconnects_total", reason="normal")
        with device.stream.acting() as connection:
            connection.send_stream_data(0, wire.disconnect())
            late = connection.datagrams_to_send(time.monotonic() + 0.1)  # beyond its pacing
            connection.close()
            self.broker.freeze()  # so that no time passes between them
            for datagram, address in connection.datagrams_to_send(time.monotonic()) + late:
                device.stream.sock.sendto(datagram, address)
            self.broker.process.send_signal(signal.SIGCONT)
        wait_until(lambda: self.broker.metric("quorate_disconnects_total", reason="normal")
                   > before, "it has left")
        self.assert_no_will(watcher)

    def test_a_close_whose_disconnect_is_lost_publishes_the_will(self):
        device, watcher = self.watched_device({"keep_alive": 0})
        with device.stream.acting() as connection:
            connection.send_stream_data(0, wire.disconnect())
            self.assertTrue(connection.datagrams_to_send(time.monotonic() + 0.1))
            connection.close()
        self.assertEqual(watcher.message().payload, b"gone")

    def test_the_broker_sends_disconnect_then_finishes_the_stream_then_closes(self):
        device = self.device()
        device.send(wire.connect("again"))
        self.assert_closed(device, 0x82)
        self.assertEqual(device.stream.await_end().error_code, 0)
        self.assertEqual((device.stream.finished, device.stream.reset), (True, False))

    def test_the_brokers_idle_timeout_exceeds_every_keep_alive(self):
        offered = self.device().stream.quic.peer_limits["idle_timeout"]
        self.assertGreater(offered or float("inf"), 1.5 * KEEP_ALIVE_MAX)

    def test_a_device_that_vanishes_is_noticed_by_keep_alive_or_by_its_idle_timeout(self):
        pairs = [self.watched_device({"keep_alive": 1}),
                 self.watched_device({"keep_alive": 3600}, idle_timeout=1.0)]
        for device, _ in pairs:
            device.stream.vanish()
        for _, watcher in pairs:
            self.assertEqual(watcher.message().payload, b"gone")

    def test_an_idle_timeout_below_the_keep_alive_does_not_end_a_quiet_connection(self):
        device = self.device({"keep_alive": 60}, idle_timeout=1.5)
        device.silence(2.0)
        self.assertEqual(device.ping().kind, wire.PINGRESP)

    def test_quic_pings_do_not_count_for_the_mqtt_keep_alive(self):
        device = self.device({"keep_alive": 1})

        def told():
            with device.stream.acting() as connection:
                connection.send_ping(0)
            return device.stream.received
        wait_until(told, "the keep-alive ends")
        self.assert_closed(device, 0x8D)


class AddressChanges(QuicCase):
    def test_the_connection_survives_on_whichever_loop_its_datagrams_arrive(self):
        for new_id in (False, True):
            device, watcher = self.watched_device()
            device.subscribe(self.topic(str(new_id)), qos=1)
            before = self.broker.metrics()
            # All of 12 addresses reach the connection's own loop once in 16 million runs.
            for number in range(12):
                device.stream.move(f"127.0.0.{2 + number % 3}", new_id)
                self.assertEqual(device.publish(self.topic(str(new_id)), str(number), 1).code, 0)
                self.assertEqual(device.message().payload, str(number).encode())
            self.assert_no_will(watcher)
            for event in ("address_change", "forwarded"):
                self.assertGreater(self.broker.metric(EVENTS, event=event),
                                   before.get(f'{EVENTS}{{event="{event}"}}', 0), event)

    def test_messages_sent_to_the_old_address_arrive_at_the_new_one(self):
        device, writer = self.device(), self.client(transport_name="tcp")
        device.subscribe(self.topic(), qos=1)
        with device.stream.changed:  # keeps the device from reading or sending
            device.stream.move("127.0.0.2")
            for number in range(20):
                writer.publish(self.topic(), str(number), qos=1)
        device.ping()
        self.assertEqual([int(m.payload) for m in device.messages(20)], list(range(20)))

    def test_a_client_may_return_to_its_old_address_before_the_new_one_is_proven(self):
        device, elsewhere = self.device(), self.udp("127.0.0.9")
        device.ping()
        with device.stream.acting() as connection:
            connection.send_ping(0)
            for datagram, _ in connection.datagrams_to_send(time.monotonic()):
                elsewhere.send(datagram)
            elsewhere.recv(65536)  # the broker's challenge, which stays unanswered
        self.assertEqual(device.ping().kind, wire.PINGRESP)

    def test_a_retired_connection_id_that_is_sent_twice_harms_no_other_client(self):
        """ngtcp2 0.12 fails an assertion, which closes that connection; 1.x goes on."""
        device, other = self.device(), self.device()

        def write_ids(builder, *_, **__):
            for number, retire_below in ((50, 50), (40, 0), (40, 0)):
                frame = builder.start_frame(NEW_CONNECTION_ID, capacity=28)
                frame.push_bytes(bytes([number, retire_below, 8] + [number] * 24))
        with device.stream.acting() as connection:
            connection._write_ping_frame = write_ids
            connection.send_ping(0)
        for _ in range(3):
            other.publish(self.topic(), b"m", qos=1)
        self.assertEqual(self.device().ping().kind, wire.PINGRESP)
        self.assertTrue(self.broker.is_running())

    def test_a_replayed_datagram_from_another_address_does_not_move_the_connection(self):
        device = self.device()
        device.publish(self.topic(), b"m", qos=1)
        old = device.stream.last_sent
        device.ping()
        elsewhere = self.udp("127.0.0.9")
        elsewhere.send(old)
        device.ping()
        elsewhere.setblocking(False)
        self.assertRaises(BlockingIOError, elsewhere.recv, 65536)


class BadNetworks(QuicCase):
    def test_qos_2_stays_exactly_once_and_in_order_under_loss_and_reordering(self):
        for seed in (1, 2):
            with self.subTest(seed=seed):
                relay = LossyRelay(self.broker.ports["quic"], seed, loss=0.1)
                self.addCleanup(relay.close)
                device, topic = self.device(port=relay.port), self.topic(str(seed))
                device.subscribe(topic, qos=2)
                sent = [random.Random(number).randbytes(10_000) for number in range(12)]
                for payload in sent:
                    device.publish(topic, payload, qos=2)
                self.assertEqual([m.payload for m in device.messages(len(sent))], sent)
                device.silence(0.05)
                self.assertTrue(all(relay.done.values()), relay.done)


class FlowControl(QuicCase):
    def test_a_packet_of_the_largest_size_passes_and_a_larger_one_is_refused(self):
        device = self.device()
        limit = device.connack.props["maximum_packet_size"]
        device.subscribe(self.topic(), qos=1)
        payload = random.Random(1).randbytes(limit - 100)
        self.assertEqual(device.publish(self.topic(), payload, qos=1).code, 0)
        self.assertTrue(device.message().payload == payload)
        device.offer(wire.publish(self.topic(), bytes(limit))[:10_000])
        self.assert_closed(device, 0x95)

    def test_a_reader_that_pauses_gets_everything_and_holds_up_nobody(self):
        slow, quick = self.device(max_stream_data=16_384), self.client(transport_name="tcp")
        for reader in (slow, quick):
            reader.subscribe(self.topic(), qos=1)
        slow.stream.set_reading(False)
        sent = [random.Random(number).randbytes(50_000) for number in range(30)]
        for payload in sent:
            quick.publish(self.topic(), payload, qos=1)
            quick.message()
        self.assertRaises(Timeout, slow.message, 0.1)
        slow.stream.set_reading(True)
        self.assertTrue([m.payload for m in slow.messages(len(sent))] == sent)


class OwnBroker(OwnBrokerCase):
    def test_a_sparkplug_birth_gets_a_certificate(self):
        self.own_broker({"sparkplug.aware": True}).start()
        host, topic = self.client(transport_name="tcp"), "spBv1.0/plant/NBIRTH/truck"
        host.subscribe(sp.CERTIFICATES + topic)
        self.device().publish(topic, sp.birth())
        self.assertEqual(host.message().payload, sp.birth())

    def test_a_reader_that_grants_no_credit_is_disconnected(self):
        broker = self.own_broker({"limits.slow_reader_timeout": "1s"}).start()
        slow, watcher = self.watched_device(max_stream_data=16_384)
        slow.subscribe(self.topic(), qos=1)
        slow.stream.set_reading(False)
        for _ in range(30):
            watcher.publish(self.topic(), bytes(50_000), qos=1)
        self.assertEqual(watcher.message().payload, b"gone")
        self.assertEqual(broker.metric("quorate_disconnects_total", reason="slow_reader"), 1)
        self.assertIsNotNone(slow.stream.await_end())

    def test_a_paused_publisher_gets_no_credit_for_unread_bytes(self):
        self.own_broker({"limits.publish_rate": "1/min", "mqtt.max_packet_size": "64KiB"}).start()
        device = self.device()
        with device.stream.acting() as connection:
            connection.send_stream_data(0, wire.publish(self.topic(), bytes(60_000)) * 200)
        wait_until(lambda: device.stream.quic.unsent()[1], "flow control holds the client")
        wait_until_still(device.stream.quic.unsent, "no further credit", 0.3, 30)
        self.assertGreater(device.stream.quic.unsent()[0], 8_000_000)
        self.assertEqual(self.device().ping().kind, wire.PINGRESP)

    def test_shutdown_tells_the_clients_and_sessions_survive_it(self):
        broker = self.own_broker({"node.loops": 2}).start()
        devices = [self.durable() for _ in range(4)]
        self.assertEqual(broker.terminate(), 0)
        for device in devices:
            self.assert_closed(device, 0x8B)
            self.assertEqual(device.stream.await_end().error_code, 0)
        broker.start()
        self.assertTrue(self.durable(client_id=devices[0].client_id).connack.session_present)

    def test_after_a_crash_an_old_connection_gets_a_stateless_reset(self):
        broker = self.own_broker().start()
        device = self.device()
        device.ping()
        device.stream.vanish()
        broker.restart_after_kill()
        sock, old = self.udp(), device.stream.last_sent.ljust(60, b"\0")
        sock.send(old)
        reset = sock.recv(65536)
        self.assertEqual(reset[-16:], device.stream.quic.reset_token)
        self.assertLess(len(reset), len(old))

    def test_with_keep_alive_0_only_a_device_that_answers_no_ping_is_disconnected(self):
        self.own_broker({"limits.tcp_keep_alive": "1s", "mqtt.server_keep_alive": "never"}).start()
        quiet = self.device({"keep_alive": 0})
        lost, watcher = self.watched_device({"keep_alive": 0})
        lost.stream.vanish()
        self.assertEqual(watcher.message().payload, b"gone")
        quiet.ping()

    def test_without_migration_only_a_change_of_port_is_followed(self):
        broker = self.own_broker(listener={"quic": {"migration": False}}).start()
        device = self.device()
        device.stream.move("127.0.0.1")
        device.ping()
        device.stream.move("127.0.0.2", new_id=True)
        self.assertRaises(Timeout, device.ping, 0.3)
        wait_until(lambda: broker.metric(DROPPED, reason="not_allowed"), "it is dropped")
        broker.lines_since(0, "event=quic_migration_refused")

    def test_metrics_and_the_ready_line_name_quic(self):
        broker = self.own_broker().start()
        self.assertIn(f"quic://127.0.0.1:{broker.ports['quic']}",
                      next(line for line in broker.lines if "quorate ready" in line))
        device = self.device()
        device.subscribe(self.topic())
        device.publish(self.topic(), bytes(5000))
        device.message()
        for name in ("quorate_bytes_received_total", "quorate_bytes_sent_total"):
            wait_until(lambda: broker.metric(name, transport="quic") > 5000, name)
            self.assertLess(broker.metric(name, transport="quic"), 20_000)
        self.assertEqual(broker.metric("quorate_connections"), 1)
        self.assertEqual(broker.metric("quorate_tls_handshake_seconds_count"), 1)
        device.disconnect()
        wait_until(lambda: broker.metric("quorate_connections") == 0, "it has left")

    def test_a_connection_without_connect_ends_after_the_connect_timeout(self):
        self.own_broker({"limits.connect_timeout": "1s"}).start()
        began = time.monotonic()
        silent, halfway = self.raw(), self.raw()
        halfway.send(wire.connect("c")[:5])
        for client in (silent, halfway):
            self.assertNotEqual(client.stream.await_end().reason_phrase, "Idle timeout")
        self.assertGreaterEqual(time.monotonic() - began, 0.9)


class AddressRules(OwnBrokerCase):
    def start_with(self, options, name=None, text=None):
        broker = self.own_broker({"auth.allow_anonymous": True, **options})
        if name:
            pathlib.Path(broker.home, name).write_text(text, encoding="ascii")
        broker.start()

    def move(self, device, address):
        device.stream.move(address)
        device.send(wire.pingreq())
        wait_until(lambda: self.broker.metric(EVENTS, event="address_change"), "it has moved")

    def test_acl_rules_apply_to_the_new_address(self):
        self.start_with({"auth.acl": "acl"}, "acl", "rules: [{allow: all, address: 127.0.0.0/24}]")
        writer, reader = self.device(), self.device()
        reader.subscribe(self.topic())
        self.assertLess(writer.publish("a", b"m", qos=1).code, 0x80)
        self.move(writer, "127.0.1.1")
        writer.expect(wire.PINGRESP)
        self.assertEqual(writer.publish("a", b"m", qos=1).code, 0x87)
        self.move(reader, "127.0.1.2")
        self.assert_closed(reader, 0x87)

    def test_a_client_that_moves_counts_at_its_new_address_only(self):
        self.start_with({"limits.max_connections_per_address": 1})
        self.move(self.device(source="127.0.0.2"), "127.0.0.3")
        second = self.device(source="127.0.0.2")
        self.move(second, "127.0.0.3")
        self.assert_closed(second, 0x97)

    def test_a_client_cannot_move_to_a_banned_address(self):
        self.start_with({"auth.ban_file": "bans"}, "bans", "address 127.0.9.0/24\n")
        device = self.device()
        device.stream.move("127.0.9.1")
        device.send(wire.pingreq())
        wait_until(lambda: self.broker.metric(DROPPED, reason="not_allowed"), "it is dropped")
        self.broker.lines_since(0, "event=quic_address_banned")
        device.silence(0.1)
        device.stream.move("127.0.0.2")
        self.assertEqual(device.expect(wire.PINGRESP).kind, wire.PINGRESP)


class ClientEvents(OwnBrokerCase):
    def test_a_connection_has_its_facts_and_the_reason_for_its_end(self):
        broker = self.own_broker({"events.clients": True}).start()
        watcher = self.client(client_id="watcher", transport_name="tcp")
        for reason, end in (("disconnect", lambda device: device.disconnect()),
                            ("connection_lost", lambda device: device.abort()),
                            ("protocol_error", lambda device: device.send(b"\0\0"))):
            watcher.subscribe(f"$events/client/{reason}", qos=2)
            end(self.client(client_id=reason))
            first, last = (json.loads(each.payload) for each in watcher.messages(2))
            self.assertEqual(first["listener"], f"quic://127.0.0.1:{broker.ports['quic']}")
            self.assertRegex(first["address"], r"^127\.0\.0\.1:\d+$")
            self.assertEqual(last["reason"], reason)


class Manual(OwnBrokerCase):
    def test_the_example(self):
        broker = self.own_broker()
        page = pathlib.Path(ROOT, "docs/quic.md").read_text(encoding="utf-8")
        settings, program = (
            re.search(f"```{language}\n(.*?)```", page, re.DOTALL)[1]
            .replace("14567", str(broker.ports["quic"])) for language in ("yaml", "python"))
        shutil.copytree(broker.certificates.folder, broker.home, dirs_exist_ok=True)
        broker.arguments = ["--set", settings.replace("listeners:", "listeners=", 1)]
        broker.start()
        done = subprocess.run([sys.executable, "-c", program], cwd=broker.home, text=True,
                              capture_output=True, timeout=DEADLINE, check=False)
        self.assertEqual((done.returncode, done.stdout), (0, "0\n"), done.stderr)
        self.assertNotIn("tcp://", next(line for line in broker.lines if "quorate ready" in line))
        self.assertEqual(broker.metric("quorate_disconnects_total", reason="normal"), 1)


if __name__ == "__main__":
    unittest.main()
