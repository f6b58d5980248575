"""A connector cannot keep a node down (G17)."""

import concurrent.futures
import contextlib
import ctypes
import signal
import socket
import struct
import unittest
from pathlib import Path

from lib import neighbour_cases as cases
from lib.case import quorate_only
from lib.cgroup import CgroupUnavailable, ThreadCgroup
from lib.neighbours import Bystander, Neighbourhood, send_all, sink
from lib.wait import DEADLINE, wait_until


@quorate_only
class Crash(cases.CrashCases, unittest.TestCase):
    count = 1

    def restart_when_dead(self):
        node = self.site[0]
        wait_until(lambda: not node.is_running(), "the node dies")
        node.restart_after_kill()

    def test_kills_hold_nothing_and_two_crashes_of_unknown_cause_start_one_at_a_time(self):
        node = self.start_with_faulty_library()[0]
        for death in signal.SIGKILL, signal.SIGKILL, signal.SIGSEGV, signal.SIGSEGV:
            self.await_state("good", "running")
            self.assertNotIn("one at a time", node.output())
            node.process.send_signal(death)
            self.restart_when_dead()
        self.site.await_log("connector=good", "one at a time")
        self.await_state("good", "running")

    def test_a_crash_on_a_thread_of_librdkafka_names_its_connector(self):
        site = self.start_with_faulty_library()
        silent = self.enterContext(socket.create_server(("127.0.0.1", 0)))
        site.put(stream={"from": ["data"], "partitions": 1, "kafka": {
            "brokers": [f"127.0.0.1:{silent.getsockname()[1]}"], "topic": "t"}})
        pid = site[0].process.pid

        def library_thread():
            for each in Path(f"/proc/{pid}/task").iterdir():
                with contextlib.suppress(OSError):
                    if (each / "comm").read_text("ascii").startswith("rdk:main"):
                        return int(each.name)
        ctypes.CDLL(None).tgkill(pid, wait_until(library_thread, "its thread"), signal.SIGSEGV)
        site.await_log("crashed with SIGSEGV in connector stream")
        self.restart_when_dead()

    def test_at_a_limit_of_threads_partitions_fail_and_the_node_serves(self):
        try:
            threads = self.enterContext(ThreadCgroup())
        except CgroupUnavailable as why:
            self.skipTest(str(why))
        self.site = site = self.enterContext(Neighbourhood(1, memory=0))
        threads.confine(site[0])
        bystander, hook = Bystander(site.start()), self.far_side(200)
        bystander.start()
        threads.allow(12)
        with concurrent.futures.ThreadPoolExecutor() as pool:
            put = pool.submit(site.put, wide=sink(hook.url, "data/#", partitions=32))
            site.await_log("connector=wide", "cannot start a thread")
            served = len(bystander.seconds)
            wait_until(lambda: len(bystander.seconds) > served + 10, "the bystander is served")
            threads.allow(1000)
            put.result()
        send_all(site.connect("writer"), "data/{}", range(200))
        hook.await_records(200)
        bystander.check()

    def test_a_server_cannot_demand_endless_scram_iterations(self):
        site = self.start()
        server = self.enterContext(socket.create_server(("127.0.0.1", 0)))
        server.settimeout(DEADLINE)
        secret = site.folder / "dsn"
        secret.write_text(f"host=127.0.0.1 port={server.getsockname()[1]} user=u password=p "
                          "sslmode=disable", "utf-8")
        site.put(rows={"from": ["data"], "partitions": 1, "postgres": {
            "dsn_file": str(secret), "table": "t", "columns": {"topic": "${topic}"}}})
        peer = self.enterContext(server.accept()[0])

        def ask(kind, data):
            peer.sendall(b"R" + struct.pack("!II", len(data) + 8, kind) + data)
            return peer.recv(4096)
        peer.settimeout(DEADLINE)
        peer.recv(4096)
        nonce = ask(10, b"SCRAM-SHA-256\0\0").split(b",r=")[1]
        ask(11, b"r=" + nonce + b"x,s=c2FsdA==,i=2000000000")
        site.await_log("more than 1000000 SCRAM iterations")


if __name__ == "__main__":
    unittest.main()
