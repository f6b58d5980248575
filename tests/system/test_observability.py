"""What operators see: every metric of the list, clean text, log lines of a broker's life."""

import json
import os
import re
import shutil
import subprocess
import unittest
import urllib.request

from lib import mqtt_wire as wire
from lib.broker import ROOT, Broker
from lib.case import BrokerCase, quorate_only
from lib.crowd import crowd, crowd_max
from lib.json_log import log_entries
from lib.ports import free_port
from lib.users import ctl
from lib.wait import wait_until

# What a small load must have moved. Others count what did not happen here.
MOVED = """
process_cpu_seconds_total process_max_fds process_open_fds process_resident_memory_bytes
process_start_time_seconds process_virtual_memory_bytes quorate_auth_total quorate_build_info
quorate_bytes_received_total quorate_bytes_sent_total quorate_config_reload_total
quorate_connect_duration_seconds_count quorate_connection_limit quorate_connections
quorate_connects_total quorate_disconnects_total quorate_disk_free_bytes quorate_disk_used_bytes
quorate_event_loop_busy_seconds_total quorate_event_loop_delay_seconds_count
quorate_http_requests_total quorate_inflight_messages quorate_log_messages_total
quorate_match_seconds_count quorate_memory_limit_bytes quorate_packets_received_total
quorate_packets_sent_total quorate_protocol_errors_total quorate_publish_ack_seconds_count
quorate_publish_delivered_total quorate_publish_dropped_total quorate_publish_received_total
quorate_publish_unmatched_total quorate_queued_bytes quorate_queued_messages
quorate_raft_apply_seconds_count quorate_raft_commands_total quorate_raft_commit_seconds_count
quorate_raft_elections_total quorate_raft_fsync_seconds_count quorate_raft_groups
quorate_raft_leader_changes_total quorate_raft_log_bytes quorate_raft_proposals_total
quorate_ready quorate_redeliveries_total quorate_retained_bytes quorate_retained_lookups_total
quorate_retained_messages quorate_routes quorate_routing_fanout_count
quorate_session_takeovers_total quorate_sessions quorate_sessions_created_total
quorate_shared_groups quorate_socket_reads_total quorate_socket_writes_total quorate_sockets
quorate_start_time_seconds quorate_subscriptions quorate_tls_handshake_failures_total
quorate_tls_handshake_seconds_count quorate_wal_batch_entries_count quorate_wills_pending
quorate_wills_published_total quorate_config_hash quorate_drain_state quorate_listener_sockets
quorate_end_to_end_delivery_seconds_count quorate_memory_used_bytes quorate_node_info
quorate_oldest_queued_age_seconds quorate_session_resume_seconds_count quorate_wal_segments
""".split()


def listed():
    """Name and kind of every row of metric_list.h."""
    with open(os.path.join(ROOT, "proto", "base", "metric_list.h"), encoding="utf-8") as source:
        return re.findall(r'METRIC\(\w+, (\w+), \w+, "(\w+)"', source.read())


class Family:
    def __init__(self, name):
        self.name, self.kind, self.samples = name, None, []


def parse(text):
    """The families of an exposition text (format 0.0.4); AssertionError where it is not clean."""
    families, current = {}, None
    for line in text.splitlines():
        if line.startswith("# HELP "):
            name = line.split(" ", 3)[2]
            assert name not in families, f"{name} twice"
            assert len(line.split(" ", 3)[3]) > 3, f"{name} without help"
            current = families[name] = Family(name)
        elif line.startswith("# TYPE "):
            _, _, name, kind = line.split(" ")
            assert current and current.name == name and current.kind is None, line
            current.kind = kind
        else:
            match = re.fullmatch(
                r'([a-z_][a-z0-9_]*)(?:\{((?:[a-z_]+="(?:[^"\\\n]|\\.)*",?)*)\})? (\S+)', line)
            assert match and current and current.kind, line
            name, labels, value = match.groups()
            suffixes = ("_bucket", "_sum", "_count") if current.kind == "histogram" else ("",)
            assert name in [current.name + suffix for suffix in suffixes], line
            current.samples.append((name, labels or "", float(value)))
    return families


def without_le(labels):
    return re.sub(r',?le="[^"]*"', "", labels)


@quorate_only
class Metrics(BrokerCase):
    options = {"cluster.shards": 4, "mqtt.max_queued_messages": 5}
    transports = ("tcp", "tls")

    def load(self):
        """A little of everything that is counted."""
        base = self.topic()
        reader, writer = self.client(), self.client(transport_name="tls")
        reader.subscribe(base + "/#", qos=2)
        reader.subscribe("$share/g/" + base + "/shared", qos=1)
        for n in range(200):
            writer.publish(f"{base}/{n % 7}", b"x", qos=n % 3)
        reader.messages(200)
        writer.publish(base + "/kept", b"y", qos=1, retain=True)
        writer.publish(self.topic("nobody"), b"y", qos=1)
        self.client().subscribe(base + "/kept", qos=1)
        away = self.durable()
        away.subscribe(base + "/away", qos=1)
        writer.publish(base + "/away", b"z", qos=1)
        self.assertEqual(away.next_publish().payload, b"z")  # and not acknowledged
        away.abort()
        self.assertTrue(self.durable(client_id=away.client_id).next_publish().dup)
        for _ in range(10):
            writer.publish(base + "/away", b"z", qos=1)  # more than its queue holds
        stays = self.durable()
        stays.subscribe(base + "/away", qos=1)
        stays.disconnect()
        writer.publish(base + "/away", b"z", qos=1)
        name = self.new_id()
        self.client(client_id=name)
        self.client(client_id=name)
        will = {"topic": base + "/will", "payload": b"w"}
        self.client(will=will).abort()
        self.durable(will={**will, "props": {"will_delay": 600}}).abort()
        self.client().offer(b"\xf0\x00\x00\x00")
        self.raw().offer(b"\x00\x00")
        stream = self.broker.stream
        with self.assertRaises(OSError):
            import ssl
            context = ssl.create_default_context()
            stream("tls", context=context)
        self.broker.process.send_signal(1)

    def test_every_metric_of_the_list_is_there_and_what_must_move_has_moved(self):
        self.load()

        def still():
            moved = {sample.split("{")[0] for sample, value in self.broker.metrics().items()
                     if value > 0}
            return [name for name in MOVED if name not in moved]
        try:
            self.wait_for(lambda: not still(), "metrics that move")
        except AssertionError:
            self.assertEqual(still(), [])
        families = parse(self.broker.http("/metrics")[1])
        for kind, name in listed():
            self.assertIn(name, families)
            expected = kind.removesuffix("Set").lower()
            self.assertEqual(families[name].kind, expected, name)

    def test_the_text_is_clean(self):
        text = self.broker.http("/metrics")[1]
        self.assertTrue(text.endswith("\n"))
        for family in parse(text).values():
            with self.subTest(metric=family.name):
                self.assertEqual(family.kind == "counter", family.name.endswith("_total"))
                self.assertEqual(len({s[:2] for s in family.samples}), len(family.samples))
                self.assertTrue(all(value >= 0 for _, _, value in family.samples))
                if family.kind == "histogram":
                    self.check_histogram(family)
        if shutil.which("promtool"):
            checked = subprocess.run(["promtool", "check", "metrics"], input=text, text=True,
                                     stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                                     check=False)
            self.assertEqual((checked.returncode, checked.stdout), (0, ""))

    def check_histogram(self, family):
        for labels in {without_le(labels) for _, labels, _ in family.samples}:
            mine = [s for s in family.samples if without_le(s[1]) == labels]
            buckets = [value for name, _, value in mine if name.endswith("_bucket")]
            counts = [value for name, _, value in mine if name.endswith("_count")]
            self.assertEqual(buckets, sorted(buckets))
            self.assertEqual(counts, buckets[-1:])
            self.assertTrue(any('le="+Inf"' in s[1] for s in mine))

    def test_the_build_is_named(self):
        line = next(each for each in self.broker.http("/metrics")[1].splitlines()
                    if each.startswith("quorate_build_info{"))
        for label in ("version", "revision", "compiler"):
            self.assertRegex(line, label + r'="[^"]+"')


@quorate_only
class Cardinality(BrokerCase):
    options = {"cluster.shards": 4}

    def test_ten_thousand_clients_users_and_topics_add_no_series(self):
        if crowd_max() < 10000:
            self.skipTest("too few file descriptors")
        before = set(self.broker.metrics())
        with crowd(self.broker, 10000):
            self.assertEqual(self.broker.metric("quorate_connections"), 10000)
            self.assertEqual(set(self.broker.metrics()), before)
        self.assertLess(len(before), 2000)


@quorate_only
class RealPrometheus(BrokerCase):
    @unittest.skipUnless(shutil.which("prometheus"), "prometheus is not installed")
    def test_prometheus_takes_the_page_as_openmetrics(self):
        kind = urllib.request.Request(f"http://127.0.0.1:{self.broker.metrics_port}/metrics",
                                      headers={"Accept": "application/openmetrics-text"})
        with urllib.request.urlopen(kind, timeout=30) as answer:
            self.assertIn("openmetrics-text", answer.headers["Content-Type"])
            self.assertTrue(answer.read().endswith(b"\n# EOF\n"))
        port, home = free_port(), self.broker.home
        with open(os.path.join(home, "prometheus.json"), "w", encoding="utf-8") as out:
            json.dump({"global": {"scrape_interval": "1s"}, "scrape_configs": [{
                "job_name": "quorate", "static_configs": [
                    {"targets": [f"127.0.0.1:{self.broker.metrics_port}"]}]}]}, out)
        process = subprocess.Popen(
            ["prometheus", "--config.file=prometheus.json", "--storage.tsdb.path=series",
             f"--web.listen-address=127.0.0.1:{port}"], cwd=home,
            stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
        self.addCleanup(process.wait)
        self.addCleanup(process.kill)
        targets = f"http://127.0.0.1:{port}/api/v1/targets"

        def scraped():
            try:
                with urllib.request.urlopen(targets, timeout=5) as answer:
                    found = json.load(answer)["data"]["activeTargets"]
            except OSError:
                return None
            return next((each for each in found if each["health"] != "unknown"), None)
        target = wait_until(scraped, "a scrape", 60)
        self.assertEqual((target["health"], target["lastError"]), ("up", ""))


class LogOfALife(unittest.TestCase):
    def lines(self, log_format):
        broker = Broker({"cluster.shards": 4, "log.format": log_format,
                         "limits.memory_high_water": "8GiB"}, ("tcp", "ws"))
        self.addCleanup(broker.stop)
        broker.start()
        client = broker.client()
        self.addCleanup(client.close)
        client.connect("c")
        broker.process.send_signal(1)
        wait_until(lambda: any("reloaded" in line for line in broker.lines),
                   lambda: f"the reload, running {broker.is_running()}: {broker.lines}")
        self.assertEqual(broker.terminate(), 0)
        return broker, [line for line in broker.lines if not line.startswith("quorate ready")]

    EXPECTED = ["starting", "listening", "listening", "listening", "ready",
                "configuration reloaded", "draining", "stopped"]

    def test_json(self):
        broker, lines = self.lines("json")
        entries = [json.loads(line) for line in lines]
        self.assertEqual([e["message"] for e in entries if e["message"] in self.EXPECTED],
                         self.EXPECTED)
        by_message = {e["message"]: e for e in entries}
        starting = by_message["starting"]
        self.assertEqual(starting["pid"], broker.process.pid)
        self.assertEqual(starting["data_dir"], broker.data_dir)
        for key in ("version", "revision", "config_file", "config_sets"):
            self.assertIn(key, starting)
        urls = {e["url"] for e in entries if e["message"] == "listening"}
        for name in ("tcp", "ws"):
            self.assertTrue(any(f"{name}://127.0.0.1:{broker.ports[name]}" in u for u in urls))
        self.assertEqual(by_message["draining"]["clients"], 1)
        for entry in entries:
            self.assertRegex(entry["time"], r"^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{3}Z$")
            self.assertEqual(entry["level"], "info")

    def test_every_json_line_has_one_event_and_no_key_twice(self):
        broker = Broker({"cluster.shards": 4, "log.format": "json", "log.level": "debug",
                         "mqtt.max_topic_levels": 2})
        self.addCleanup(broker.stop)
        broker.start()
        with broker.client() as client:
            client.connect("traced")
            client.subscribe("t", qos=1)
            client.publish("t", b"x", qos=1)
            client.message()
        for packet in wire.connect("again"), wire.publish("a/b/c", b"x"):
            with broker.client() as client:
                client.connect()
                client.send(packet)
                client.wait_closed()
        self.assertEqual(ctl(broker, "config", "set", "limits.memory_high_water=1MiB")[0], 0)
        wait_until(lambda: "memory_pressure_changed" in broker.output(), "memory is low")
        self.assertEqual(broker.terminate(), 0)
        self.assertLessEqual({"server_starting", "message_traced", "client_protocol_error",
                              "topic_too_deep", "admin_request", "memory_pressure_changed",
                              "server_stopped"}, {each["event"] for each in log_entries(broker)})

    def test_text(self):
        broker, lines = self.lines("text")
        pattern = re.compile(r"\S+Z info  broker: (starting|listening|ready|configuration "
                             r"reloaded|draining|stopped)( \w+=.*)?$")
        seen = [m.group(1) for m in map(pattern.match, lines) if m]
        self.assertEqual(seen, self.EXPECTED)
        self.assertIn(f"pid={broker.process.pid}", lines[0])
        for line in lines:
            self.assertRegex(line, r" event=[a-z][a-z0-9_]*$")


if __name__ == "__main__":
    unittest.main()
