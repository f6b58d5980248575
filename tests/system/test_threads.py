"""Everything at once on more threads than cores: what the thread sanitizer is to see.

Durable and passing sessions on several loops, shared groups, retained values, wills, takeovers,
subscriptions that come and go, passwords, scrapes and reloads in the same seconds; then SIGTERM in
the middle.
"""

import os
import signal
import threading
import time
import unittest

from lib import mqtt_wire as wire
from lib.broker import Broker
from lib.case import quorate_only
from lib.client import Client
from lib.users import hashed
from lib.wait import wait_until
from lib.workload.actor import BROKEN
from lib.workload.driver import Workload
from lib.workload.history import Message
from lib.workload.site import Site
from lib.workload.specs import UNPACED, Reader, Source, shared, single

SECONDS = float(os.environ.get("QUORATE_THREADS_SECONDS", "3"))
STEPS_LEAST = 5  # of everything that goes on beside the traffic
ACKNOWLEDGED_LEAST = 10  # of every publisher


@quorate_only
class Threads(unittest.TestCase):
    def setUp(self):
        self.broker = Broker({"node.loops": 3, "node.workers": 3, "mqtt.sys_interval": "1s",
                              "node.drain_timeout": "5s", "auth.allow_anonymous": True,
                              "auth.password_file": "users", "auth.acl": "acl",
                              "limits.auth_failure_rate": "off"})
        self.addCleanup(self.broker.stop)
        for name, text in (("users", hashed("alice", "a", "--hash-as", "scram-sha-256")),
                           ("acl", "rules: [{allow: all}]\n")):
            self.broker.write_file(name, text)
        self.broker.start()
        self.stopping, self.failures, self.threads = threading.Event(), [], []
        self.steps = {}  # name -> how often it was done

    def background(self, step):
        """Repeats `step` until the end; a connection that is closed under it begins again."""
        name, number = step.__name__, 0
        self.steps[name] = 0

        def run():
            nonlocal number
            while not self.stopping.is_set():
                number += 1
                try:
                    step(number)
                    self.steps[name] += 1
                except BROKEN:
                    continue
                except Exception as error:  # reported by the test
                    self.failures.append(f"{name}: {error!r}")
                    return
        self.threads.append(threading.Thread(target=run, daemon=True))
        self.threads[-1].start()

    def client(self, client_id="", **options):
        client = Client(self.broker.stream("tcp"), 5)
        client.connect(client_id, **options)
        return client

    # what goes on beside the traffic

    def take_over(self, number):
        self.client(f"contested{number % 2}", clean=number % 5 == 0,
                    props={"session_expiry": 60}).ping()

    def come_and_go(self, number):
        client = self.client()
        for name in ("load/+", f"rare/{number}/#", "load/1", "$share/other/load/#"):
            client.subscribe(name, qos=number % 3)
        client.unsubscribe("load/+")
        client.close()

    def retain(self, number):
        client = self.client()
        client.publish(f"kept/{number % 7}", str(number), qos=1, retain=True)
        client.subscribe("kept/#", qos=1)
        client.publish(f"kept/{number % 7}", b"", qos=1, retain=True)
        client.disconnect()

    def vanish(self, number):
        client = self.client(will={"topic": f"gone/{number}", "payload": b"w", "qos": number % 3},
                             props={"session_expiry": 60})
        client.subscribe("gone/#", qos=1)
        client.abort()

    def log_in(self, number):
        self.client(username="alice", password=b"a" if number % 4 else b"b").close()

    def watch(self, number):
        self.broker.http("/metrics")
        self.broker.http("/status.json")
        self.broker.http("/readyz")
        if number % 5 == 0:
            self.broker.process.send_signal(signal.SIGHUP)
        self.stopping.wait(0.02)

    def test_everything_at_once_and_a_stop_in_the_middle(self):
        load = self.enterContext(Workload(Site([self.broker])))
        load.subscribe(single("durable", "load"), single("passing", "load", durable=False),
                       single("exact", "load", range(6), durable=False),
                       shared("g", "load", [Reader(f"member{n}", n == 0) for n in range(3)], "+"))
        system = self.client()
        system.subscribe("$SYS/#")
        for step in (self.take_over, self.come_and_go, self.retain, self.vanish, self.log_in,
                     self.watch):
            self.background(step)
        self.let_all_go_on(load.publish(*(
            Source(f"p{n}", "load", qos=1 + n % 2, version=5 if n % 3 else 4, window=1 + n * 2,
                   first_topic=n, rate=UNPACED) for n in range(6))))
        load.drain(120)
        self.assertEqual(self.failures + load.findings(), [])
        self.assertGreater(load.acknowledged(), 50, "too little load")
        self.stop_in_the_middle(load.history)

    def let_all_go_on(self, publishers):
        """For SECONDS at least, and until each of those that meet here has had its part."""
        end = time.monotonic() + SECONDS

        def done():
            return self.failures or time.monotonic() >= end and \
                min(self.steps.values()) >= STEPS_LEAST and \
                min(len(p.acknowledged) for p in publishers) >= ACKNOWLEDGED_LEAST
        wait_until(done, lambda: f"{self.steps}, acknowledged "
                   f"{[len(p.acknowledged) for p in publishers]}", SECONDS + 60)

    def stop_in_the_middle(self, history):
        flood = self.client()
        for number in range(500):
            last = history.add(Message("last", number, f"load/{number % 6}", 1, time.monotonic()))
            flood.send(wire.publish(last.topic, last.payload(), qos=1, packet_id=number + 1))
        status = self.broker.terminate(60)
        self.stopping.set()
        for thread in self.threads:
            thread.join(30)
        self.assertEqual(status, 0, self.broker.output()[-2000:])


if __name__ == "__main__":
    unittest.main()
