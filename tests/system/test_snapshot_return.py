"""A single node returns to a copy of its data directory, as to a snapshot of its machine. Cursors,
IDs and positions that it gave out since must not be taken for those of new messages."""

import functools
import json
import shutil
import signal
import subprocess
import unittest

from lib.ctl_case import CONFLICT
from lib.history import HistoryCase, number_of, position_of
from lib.nodes import Nodes
from lib.postgres import Postgres
from lib.wait import wait_until
from lib.webhook import Webhook

SINK = {"from": "in", "queue": {"bytes": "1MiB"}, "retry": {"min": "50ms", "max": "200ms"}}
ID = r"^[0-9a-f]{16}-\d+-\d+-\d+$"


@functools.cache
def database():
    server = Postgres()
    unittest.addModuleCleanup(server.close)
    return server


class SnapshotCase(HistoryCase):
    """The copy is what a crash would leave. `sent` has the payloads of all starts."""

    own = True
    options = {"node.loops": 1, "node.workers": 1}

    def setUp(self):
        super().setUp()
        self.node, self.sent = self.nodes[0], []

    def start(self):
        self.node.start()

    def stop(self):
        self.assertEqual(self.node.terminate(), 0)

    def copy(self):
        subprocess.run(["cp", "-a", self.node.data_dir, self.folder], check=True)

    def take_snapshot(self):
        self.node.freeze()
        self.copy()
        self.node.process.send_signal(signal.SIGCONT)

    def roll_back(self):
        self.node.kill()
        shutil.rmtree(self.node.data_dir)
        subprocess.run(["cp", "-a", f"{self.folder}/data", self.node.data_dir], check=True)
        self.start()

    def publish(self, name, count):
        """At QoS 2 from a new durable session, so that each message is queued once."""
        payloads = [f"{name}{number}" for number in range(count)]
        with self.client(name, clean=False, props={"session_expiry": 3600}) as client:
            for payload in payloads:
                self.assertEqual(client.publish("in", json.dumps(payload), qos=2).code, 0)
        self.sent += payloads
        return payloads

    def change(self, verb):
        code, _, errors = self.ctl(verb, "sink")
        self.assertEqual(code, 0, errors)

    def await_lag(self, lag):
        def reached():
            status = json.loads(self.ctl("show", "sink", "-o", "json")[1])["connector"]
            return status["lag_known"] and status["lag"] == lag
        wait_until(reached, lambda: f"a lag of {lag}: {self.show('sink')}")

    def define_postgres(self):
        if not self.sent:
            database().sql("DROP TABLE IF EXISTS t; CREATE TABLE t (n serial, v json, id text);"
                           "GRANT ALL ON t, t_n_seq TO quorate")
        self.put({"sink": {**SINK, "postgres": {
            "dsn_file": self.file("dsn", database().dsn()), "table": "t",
            "columns": {"v": "${payload}", "id": "${id}"}}}})

    def assert_written_once(self):
        def written():
            rows = database().rows("TABLE t ORDER BY n")
            return rows if self.sent[-1] in [row["v"] for row in rows] else None
        rows = wait_until(written, lambda: f"{self.sent[-1]} is written: {self.show('sink')}")
        self.assertEqual([row["v"] for row in rows], self.sent)
        self.assertEqual(len({row["id"] for row in rows}), len(rows), rows)

    def record(self, name, count):
        """The positions of new messages by payload."""
        reader = self.reader("$history/h/latest/#")
        self.publish(name, count)
        return {json.loads(each.payload): position_of(each) for each in reader.messages(count)}

    def assert_resumes(self, recorded, *payloads):
        for payload in payloads:
            rest = list(recorded.items())[list(recorded).index(payload) + 1:]
            got = self.reader(f"$history/h/{recorded[payload]}/#").messages(len(rest))
            self.assertEqual([(json.loads(each.payload), position_of(each)) for each in got], rest)
            read = self.read("h", "--after", recorded[payload])
            self.assertEqual([each["position"] for each in read], [each for _, each in rest])


class Returns:
    def test_new_rows_arrive_and_the_backlog_of_the_snapshot_is_not_written_again(self):
        self.define_postgres()
        self.change("pause")
        self.publish("backlog", 3)
        self.await_lag(3)
        self.take_snapshot()
        self.change("resume")
        self.publish("undone", 3)
        self.assert_written_once()
        for name, count in ("new", 5), ("fewer", 2):
            self.roll_back()
            self.change("resume")
            self.publish(name, count)
            self.assert_written_once()

    def test_a_position_resumes_unless_it_is_from_after_the_snapshot(self):
        self.put_history("h", "in")
        old = self.record("old", 2)
        self.take_snapshot()
        undone = self.record("undone", 1)
        self.node.kill()
        self.start()
        undone |= self.record("later", 1)
        self.assert_resumes(old | undone, "old0", "undone0")
        self.roll_back()
        new = self.record("new", 3)
        self.assertGreater(number_of(new["new2"]), number_of(undone["later0"]))
        self.stop()
        self.start()
        self.assert_resumes(old | new, "old0", "old1", "new0", "new2")
        for position in undone.values():
            self.assertEqual(self.client().subscribe(f"$history/h/{position}/#").codes, [0x83])
            self.assertEqual(self.history_ctl("read", "h", "--after", position)[0], CONFLICT)


class Restarts:
    def test_a_backlog_of_several_starts_is_written_once(self):
        self.define_postgres()
        self.publish("written", 2)
        self.assert_written_once()
        self.change("pause")
        for name, count, end in (("a", 3, self.node.kill), ("idle", 0, self.node.kill),
                                 ("b", 3, self.stop)):
            self.publish(name, count)
            end()
            self.start()
        self.publish("c", 3)
        self.change("resume")
        self.assert_written_once()

    def test_a_message_keeps_its_id_and_no_id_names_two_messages(self):
        hook = Webhook(lambda _: 503).start()
        self.addCleanup(hook.stop)

        def await_all():
            wait_until(lambda: {json.loads(each.body) for each in hook.accepted} == set(self.sent),
                       "all messages are accepted")
        self.put({"sink": {**SINK, "http": {"url": hook.url, "format": "raw"}}})
        self.publish("first", 2)
        wait_until(lambda: hook.requests, "an attempt")
        self.node.kill()
        self.start()
        self.publish("second", 2)
        self.await_lag(4)
        self.take_snapshot()
        hook.answer = lambda _: 200
        self.publish("undone", 2)
        await_all()
        self.roll_back()
        self.publish("new", 3)
        await_all()
        named = {(each.headers["Quorate-Id"], json.loads(each.body)) for each in hook.requests}
        for message_id, _ in named:
            self.assertRegex(message_id, ID)
        self.assertCountEqual([payload for _, payload in named], self.sent, "an ID changed")
        self.assertCountEqual(dict(named).values(), self.sent, "an ID names two messages")


class RunningNode(Returns, Restarts, SnapshotCase):
    def test_new_rows_arrive_if_the_queue_passes_the_cursor_while_the_database_is_down(self):
        self.define_postgres()
        self.publish("old", 3)
        self.assert_written_once()
        self.await_lag(0)
        self.take_snapshot()
        self.publish("undone", 2)
        self.stop()
        self.start()
        self.publish("later", 2)
        self.assert_written_once()
        database().stop()
        try:
            self.roll_back()
            self.publish("new", 6)
            self.await_lag(6)
        finally:
            database().start()
        self.assert_written_once()

    def test_a_connector_that_is_created_again_does_not_inherit_a_cursor(self):
        self.take_snapshot()
        for name, count in ("undone", 2), ("new", 4), ("newer", 6):
            if self.sent:
                self.roll_back()
            self.define_postgres()
            self.publish(name, count)
            self.assert_written_once()


class StoppedNode(Returns, SnapshotCase):
    def take_snapshot(self):
        self.stop()
        self.copy()
        self.start()


class SoleMember(Returns, SnapshotCase):
    @classmethod
    def make_nodes(cls, clean_up):
        nodes = Nodes(1, {**cls.options, "cluster.shards": 2})
        clean_up(nodes.stop)
        return nodes.start(), None

    def start(self):
        self.nodes.start()
