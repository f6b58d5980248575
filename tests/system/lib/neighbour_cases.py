"""Each cause beside a bystander, on one node and on three (G17)."""

import concurrent.futures
import contextlib
import subprocess
import threading

from lib import mqtt_wire as wire
from lib.client import Closed
from lib.go_auth import READ, UserStore
from lib.neighbours import MIB, Bystander, Neighbourhood, read_through, send_all, sink
from lib.nodes import MOVE_DEADLINE
from lib.wait import wait_until
from lib.webhook import Webhook

QUOTA_EXCEEDED = 0x97
GUEST = {"user": "guest", "queue_full": "drop_oldest", "max_queued_messages": 100}
CRASHING_CURL = """
#include <dlfcn.h>
#include <unistd.h>
#include <stdexcept>
extern "C" int curl_multi_perform(void* multi, int* count) {
    if (access(FOLDER "/crash", F_OK) == 0) *(volatile int*)8 = 0;
    if (access(FOLDER "/throw", F_OK) == 0) throw std::runtime_error("injected");
    return ((int (*)(void*, int*))dlsym(RTLD_NEXT, "curl_multi_perform"))(multi, count);
}
"""


class Beside:
    count = 1

    def start(self, options=None, rules=None, **files):
        if rules:
            files["mqtt.queue_rules"] = rules
        self.site = self.enterContext(Neighbourhood(self.count, options, files)).start()
        bystander = Bystander(self.site)
        bystander.start()
        self.addCleanup(bystander.check)
        self.writer = self.site.connect("writer", at=2)
        return self.site

    def far_side(self, status):
        hook = Webhook(lambda request: hook.status)
        hook.status = status
        self.addCleanup(hook.start().stop)
        return hook

    def send(self, topic, numbers, size=0, **more):
        self.assertEqual(set(send_all(self.writer, topic, numbers, size, **more)), {0})

    def await_disk_below(self, limit, by="dropped"):
        wait_until(lambda: self.site.metric(f"quorate_publish_{by}_total", reason="queue_budget")
                   and all(0 < node.metric("quorate_queue_budget_used_bytes", budget="disk") < limit
                           for node in self.site), "the queues are trimmed", MOVE_DEADLINE)

    def state(self, name):
        return next(each for each in self.site.ask("connector", "list")["connectors"]
                    if each["name"] == name)

    def await_state(self, name, state):
        wait_until(lambda: self.state(name)["state"] == state,
                   lambda: f"it is {state}: {self.state(name)}", MOVE_DEADLINE)


class BudgetCases(Beside):
    def test_sinks_that_are_down_keep_their_backlog_on_disk_and_catch_up(self):
        site, hook = self.start(), self.far_side(503)
        site.put(**{f"s{number}": sink(hook.url, "big/#", sql="SELECT topic FROM message")
                    for number in range(20)})
        self.send("big/{}", range(400), 20_000, window=10)
        for node in site:
            self.assertLess(node.metric("quorate_connector_memory_bytes"),
                            0.6 * node.metric("quorate_connector_memory_limit_bytes"))
        hook.status = 200
        wait_until(lambda: site.metric("quorate_connector_sent_total") >= 20 * 400,
                   "they catch up", MOVE_DEADLINE)

    def test_a_sink_that_fills_the_disk_budget_pays_and_a_broadcast_counts_once(self):
        site = self.start({"limits.queue_disk_bytes": "16MiB", "cluster.shards": 4})
        for number in range(100):
            device = site.subscriber("ann", f"device-{number}", "firmware")
            device.subscribe(f"room/{number // 2}", qos=1)
            device.disconnect()
        self.send("firmware", range(2), 200_000)
        for number in range(50):
            self.send(f"room/{number}", range(2, 34))
        site.put(down=sink(self.far_side(503).url, "big/#", partitions=4))
        send_all(self.writer, "big/{}", range(900), 20_000)
        site.await_log("queue_capped", "$connector/down/")
        send_all(self.writer, "big/{}", range(900), 20_000)
        self.await_disk_below(24 * MIB, "refused")
        site.ask("connector", "pause", "down")  # it stays connected, so what it was sent stays
        send_all(self.writer, "big/{}", range(900), 20_000)
        self.await_disk_below(24 * MIB, "refused")
        for number in range(0, 100, 10):
            self.assertEqual(read_through(site.connect("ann", f"device-{number}", True), 1), [0, 1])

    def test_the_queues_of_a_user_count_together_and_its_largest_pay(self):
        site = self.start({"limits.queue_disk_bytes": "16MiB"})
        for user, name, count in ("ann", "large", 200), ("bob", "small", 10):
            site.subscriber(user, name, name).disconnect()
            self.send(name, range(count), 20_000)
        for number in range(20):
            site.subscriber("bob", f"b{number}", f"b{number}").disconnect()
            self.send(f"b{number}", range(50), 20_000)
        self.await_disk_below(16 * MIB)
        self.assertEqual(len(read_through(site.connect("ann", "large", True), 199)), 200)
        self.assertEqual(len(read_through(site.connect("bob", "small", True), 9)), 10)

    def test_the_same_holds_for_queues_in_memory(self):
        site = self.start({"limits.queue_memory_bytes": "16MiB"})
        large = site.subscriber("ann", "large", "large", durable=False, receive_maximum=1)
        self.send("large", range(150), 20_000)
        for number in range(20):
            site.subscriber("bob", f"b{number}", f"b{number}", durable=False, receive_maximum=1)
            send_all(self.writer, f"b{number}", range(50), 20_000)
        site.await_log("slow_subscriber_disconnected", "limits.queue_memory_bytes")
        self.assertEqual(len(read_through(large, 149)), 150)

    def test_an_abandoned_group_pays_although_it_gets_no_more_messages(self):
        site = self.start({"limits.queue_disk_bytes": "16MiB", "shared.spread_rate": 0})
        site.subscriber("bob", "gone", "$share/g/jobs").disconnect()
        site.subscriber("ann", "away", "away").disconnect()
        self.send("jobs", range(750), 20_000)
        self.send("away", range(200), 20_000)
        self.await_disk_below(16 * MIB)
        self.assertEqual(len(read_through(site.connect("ann", "away", True), 199)), 200)


class QuotaCases(Beside):
    def test_a_customer_has_one_total_one_rate_and_its_number_of_history_readers(self):
        site = self.start(rules=[{"group": "acme", "max_total_queued_bytes": "2MiB",
                                  "publish_rate": "10/h", "history_readers": 1}])
        for user in "ann", "bob":
            site.subscriber(user, f"{user}-away", f"{user}/disk").disconnect()
            site.subscriber(user, f"{user}-hung", f"{user}/memory", False, receive_maximum=1)
            self.send(f"{user}/disk", range(90), 20_000)
            send_all(self.writer, f"{user}/memory", range(90), 20_000)
        self.await_disk_below(3 * MIB)
        site.await_log("messages_dropped", "max_total_queued_bytes")
        site.await_log("slow_subscriber_disconnected", "max_total_queued_bytes")

        ann, bob, guest = map(site.connect, ("ann", "bob", "guest"))
        past = "$history/bystander/earliest/none"
        self.assertEqual([each.subscribe(past).codes for each in (ann, bob, guest)],
                         [[0], [QUOTA_EXCEEDED], [0]])
        ann.unsubscribe(past)
        self.assertEqual(bob.subscribe(past).codes, [0])

        guest.subscribe("rate", qos=1)
        send_all(ann, "rate", range(10))
        bob.publish("rate", b"%8d" % 10)
        wait_until(lambda: any(count for name, count in site[0].metrics().items()
                               if "publish_rate" in name),
                   "the eleventh waits")
        self.send("rate", [11])
        self.assertEqual(read_through(guest, 11), [*range(10), 11])

    def test_a_total_caps_reject_queues_until_there_is_room(self):
        site = self.start(rules=[{"user": "ann", "max_total_queued_bytes": "2MiB",
                                  "queue_full": "reject"}])
        for name in "a", "b":
            site.subscriber("ann", name, name).disconnect()
        self.send("a", range(70), 20_000)
        send_all(self.writer, "b", range(50), 20_000)
        wait_until(lambda: send_all(self.writer, "a", [70]) == [QUOTA_EXCEEDED], "the cap")
        site.connect("ann", "b").disconnect()
        wait_until(lambda: send_all(self.writer, "a", [71]) == [0], "the cap is lifted")
        self.assertEqual(read_through(site.connect("ann", "a", True), 69), list(range(70)))

    def test_a_hung_guest_in_a_group_gets_no_publish_refused(self):
        site = self.start({"mqtt.max_queued_bytes": "4MiB"}, [GUEST])
        guests = [site.subscriber("guest", f"g{durable}", f"$share/g{durable}/public", durable,
                                  receive_maximum=5) for durable in (False, True)]
        self.send("public", range(400), 50_000, window=10)
        for guest in guests:
            self.assertLess(len(read_through(guest, 399)), 300)

    def test_a_guest_takes_nothing_from_the_group_of_an_offline_member(self):
        site = self.start({"shared.spread_rate": 0}, [
            GUEST, {"user": "ann", "queue_full": "reject", "max_queued_messages": 500}])
        site.subscriber("ann", "worker", "$share/g/jobs").disconnect()
        self.send("jobs", range(400))
        guest = site.subscriber("guest", "g", "$share/g/jobs", False, receive_maximum=1)
        self.send("jobs", range(400, 900))
        guest.close()
        wait_until(lambda: send_all(self.writer, "jobs", [900]) == [QUOTA_EXCEEDED], "it is full")
        worker, seen = site.connect("ann", "worker", True), set()
        while not seen >= set(range(900)):
            seen.add(int(worker.message().payload))

    def test_acl_rules_name_a_shared_group(self):
        site = self.start()
        rules = """rules:
            - {allow: subscribe, user: ann, topic: a, share_name: billing}
            - {deny: subscribe, share_name: billing}
            - {allow: all}"""
        subprocess.run([*site[0].ctl_command(), "acl", "put", "groups"], input=rules, text=True,
                       check=True, capture_output=True)
        guest = site.connect("guest", at=1)
        self.assertEqual(guest.subscribe("$share/billing/a", "$share/own/a").codes, [0x87, 0])
        ann = site.subscriber("ann", "ann", "$share/billing/a")
        self.send("a", [1])
        self.assertEqual([read_through(each, 1) for each in (ann, guest)], [[1], [1]])

    def test_retained_outputs_count_for_the_user_of_the_input(self):
        site = self.start({"mqtt.retained_max_per_user": 3})
        site.put(last={"from": ["in/#"], "republish": {"topic": "last/${topic}", "retain": True}})
        watcher = site.subscriber("guest", "watcher", "last/#")
        for user, count in ("bob", 10), ("ann", 3):
            client = site.connect(user)
            for number in range(count):
                send_all(client, f"in/{user}/{{}}", [number])
                read_through(watcher, number)
        late = site.subscriber("guest", "late", "last/in/ann/#")
        self.assertEqual(sorted(int(each.payload) for each in late.messages(3)), [0, 1, 2])
        site.await_log("retained_limit_reached", "$connector/last")


class PressureCases(Beside):
    def test_a_slow_reader_of_a_rule_is_evicted_before_others_lose_anything(self):
        site = self.start(rules=[{"user": "guest", "max_queued_bytes": "4MiB"}])
        site.put(copy={"from": ["in"], "republish": {"topic": "out"}, "queue": {"bytes": "16MiB"},
                       "batch": {"messages": 10}})
        slow = site.subscriber("guest", "dashboard", "out", False, receive_maximum=5)
        fast, pause = site.subscriber("ann", "fast", "out", at=1), threading.Event()

        def dawdle():
            with contextlib.suppress(Closed, OSError, AssertionError):
                while not pause.wait(0.08):
                    slow.message()
        with concurrent.futures.ThreadPoolExecutor() as pool:
            pool.submit(dawdle)
            read = pool.submit(read_through, fast, 1499)
            for first in range(0, 1500, 5):
                self.send("in", range(first, first + 5), 20_000)
                pause.wait(0.02)  # about 4 MB a second
            pause.set()
            self.assertEqual(len(read.result()), 1500)
        site.await_log("slow_subscriber_disconnected", "dashboard")

    def test_a_reject_queue_holds_its_rule_back(self):
        site = self.start(rules=[{"user": "ann", "queue_full": "reject",
                                  "max_queued_messages": 100}])
        for name, topics, durable in (("disk", "disk", True), ("memory", "memory", False),
                                      ("group", "$share/g/group", True)):
            with self.subTest(name):
                site.put(**{name: {"from": [f"in/{name}"], "republish": {"topic": name},
                                   "batch": {"messages": 10}}})
                reader = site.subscriber("ann", name, topics, durable, receive_maximum=20)
                self.send(f"in/{name}", range(600))
                self.await_state(name, "retrying")
                self.assertIn("`reject` queue", self.state(name)["last_error"])
                self.assertEqual(read_through(reader, 599), list(range(600)))

    def test_other_topics_pass_while_the_acl_check_of_one_fails(self):
        store = UserStore().start()
        self.addCleanup(store.stop)
        site = self.start(store.options())
        store.broken |= {(READ, "devices/gone"), (READ, "devices/no-1")}
        readers = [site.subscriber("ann", f"r{durable}{qos}", "devices/#", durable, qos, at=qos)
                   for durable in (False, True) for qos in (0, 1)]
        for first in range(0, 200, 40):
            self.send("devices/gone", [1000 + first])
            self.send("devices/no-1", [2000])
            self.send("devices/well", range(first, first + 40))
        for reader in readers:
            self.assertEqual(read_through(reader, 199), list(range(200)))
        site.await_log("auth_hook_acl_failing", "devices/gone")
        store.broken.clear()
        self.send("devices/gone", [1200])
        for reader in readers:
            self.assertEqual(read_through(reader, 1200), list(range(1000, 1201, 40)))

    def test_many_failing_checks_take_neither_the_memory_nor_the_checks_of_others(self):
        store = UserStore().start()
        self.addCleanup(store.stop)
        site = self.start({**store.options(), "limits.queue_memory_bytes": "8MiB", "node.loops": 1})
        store.broken |= {(READ, f"bad/{number}") for number in range(20)}
        readers = [site.subscriber("bob", f"b{number}", "bad/#", False) for number in range(12)]
        small = site.subscriber("ann", "small", "new/#", False, receive_maximum=1)
        self.send("bad/{}", range(21))
        for reader in readers:
            read_through(reader, 20)
        self.send("new/topic", range(5))
        self.send("bad/0", [99], 900_000)
        self.assertEqual(read_through(small, 4), list(range(5)))
        self.assertLess(site.metric("quorate_queue_budget_used_bytes", budget="memory"), 4 * MIB)

    def test_idle_partitions_take_no_room_from_a_burst_of_qos_0(self):
        site, hook = self.start(), self.far_side(200)
        site.put(idle=sink(hook.url, "none", partitions=64), busy=sink(hook.url, "burst"))
        self.writer.send(wire.publish("burst", b"x" * 200) * 5000)
        hook.await_records(5000)

    def test_fifty_admin_calls_at_once_succeed_beside_traces_and_followers(self):
        site = self.start({"auth.cluster_users": "true"})
        node = site[0]
        site.put(web=sink(self.far_side(200).url, "none"))
        for words in 4 * [("trace", "tail", "--timeout", "5m", "--topic", "own/live")] + 4 * [
                ("history", "read", "bystander", "--last", "1", "--follow")]:
            stream = self.enterContext(subprocess.Popen(
                [*node.ctl_command(), *words], stdout=subprocess.PIPE, stderr=subprocess.STDOUT))
            self.addCleanup(stream.kill)
            self.assertTrue(stream.stdout.readline())
        site.subscriber("ann", "idle", "none").disconnect()
        calls = [("cluster", "status"), ("client", "list"), ("connector", "test", "web"),
                 ("queue", "purge", "idle", "--yes"), ("config", "reload"), ("connector", "list"),
                 ("client", "ban", "c{}")]
        # The callers stand for other machines, and must not take the nodes' processors.
        node.ctl_command = lambda plain=node.ctl_command: ["nice", "-n", "19", *plain()]
        with concurrent.futures.ThreadPoolExecutor(50) as pool:
            results = pool.map(lambda number: node.ctl("--timeout", "60s", *(
                word.format(number) for word in calls[number % len(calls)])), range(105))
            self.assertEqual({errors for code, _, errors in results if code}, set())


class CrashCases(Beside):
    def start_with_faulty_library(self):
        self.site = site = self.enterContext(Neighbourhood(self.count))
        library = site.folder / "curl.so"
        subprocess.run(["g++", "-shared", "-fPIC", f'-DFOLDER="{site.folder}"', "-x", "c++", "-",
                        "-o", library], input=CRASHING_CURL, text=True, check=True)
        for node in site:
            node.command = lambda plain=node.command: ["env", f"LD_PRELOAD={library}", *plain()]
        self.addCleanup(Bystander(site.start()).check)
        self.hook = self.far_side(200)
        site.put(bad=sink(self.hook.url, "data", partitions=1),
                 good={"from": ["data"], "republish": {"topic": "copy"}})
        return site

    def test_a_connector_crashes_one_node_twice_and_is_then_quarantined(self):
        site = self.start_with_faulty_library()
        (site.folder / "crash").touch()
        site.ask("connector", "pause", "bad")
        send_all(site.connect("writer"), "data", [0])
        site[0].ctl("connector", "resume", "bad", "--timeout", "2s")
        hit = wait_until(lambda: next((node for node in site if not node.is_running()), None),
                         "the first crash")
        if others := site.others(hit):
            wait_until(lambda: sum(node.metric("quorate_connector_state", state="held")
                                   for node in others), "its next node holds it", MOVE_DEADLINE)
        hit.kill()
        hit.launch()
        wait_until(lambda: not hit.is_running(), "the second crash", MOVE_DEADLINE)
        hit.kill()
        hit.launch()
        site.await_ready()
        self.assertEqual(hit.output().count("crashed with SIGSEGV in connector bad"), 2)
        self.await_state("bad", "quarantined")
        self.await_state("good", "running")
        wait_until(lambda: site.metric("quorate_connector_state", state="quarantined"), "a metric")
        wait_until(lambda: "connector_quarantined" in str(site.ask("cluster", "overview")),
                   "the overview names it")
        self.assertFalse(any(send_all(site.connect("writer"), "data", range(1, 50))))
        (site.folder / "crash").unlink()
        site.ask("connector", "resume", "bad")
        self.hook.await_records(50)

    def test_an_exception_is_the_error_of_its_partition(self):
        site = self.start_with_faulty_library()
        (site.folder / "throw").touch()
        send_all(site.connect("writer"), "data", [0])
        site.await_log("connector_retrying", "injected")
        (site.folder / "throw").unlink()
        self.hook.await_records(1)

    def test_held_connectors_queue_until_the_option_is_unset(self):
        site, hook = self.start({"node.hold_connectors": "true"}), self.far_side(200)
        site.put(web=sink(hook.url, "data"))
        self.send("data", range(20))
        self.await_state("web", "held")
        self.assertEqual(hook.records(), [])
        for node in site:
            self.assertEqual(node.ctl("config", "set", "node.hold_connectors=false")[0], 0)
        hook.await_records(20)
