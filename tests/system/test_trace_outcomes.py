#!/usr/bin/python3
"""The outcomes in a trace and the log of connections, on one node."""

import pathlib
import re
import unittest

from lib import mosquitto_conf as conf
from lib import mqtt_wire as wire
from lib import transport
from lib.broker import Broker
from lib.case import quorate_only
from lib.client import Client
from lib.go_auth import UserStore
from lib.ports import free_port
from lib.scram import Scram
from lib.trace_cases import TraceCases, make_options
from lib.users import ctl, hashed
from lib.wait import wait_until
from lib.webhook import Webhook


@quorate_only
class OneNode(TraceCases, unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        broker = Broker(make_options(cls), ("tcp", "ws"))
        cls.addClassCleanup(broker.stop)
        cls.nodes = [broker.start()]

    def test_a_connector_is_named_also_when_it_queues_qos_0(self):
        hook = Webhook()
        hook.start()
        self.addCleanup(hook.stop)
        definition = (f"connectors:\n  archive:\n    from: [open/sink]\n"
                      f"    queue: {{bytes: 1MiB}}\n    http: {{url: '{hook.url}'}}\n")
        code, out, err = ctl(self.nodes[0], "connector", "put", "-f", "-", given=definition)
        self.assertEqual(code, 0, out + err)
        self.trace("--client", "feeder")
        writer = self.join("feeder")
        for qos in range(2):
            writer.publish("open/sink", b"1", qos)
            self.assertEqual(self.line("publish", qos=qos)["receivers"],
                             [{"kind": "connector", "name": "archive", "outcome": "queued"}])

    def test_what_the_auth_hook_denies_is_told_as_its_decision(self):
        store = UserStore().start()
        self.addCleanup(store.stop)
        self.nodes = [Broker(store.options())]
        self.addCleanup(self.nodes[0].stop)
        self.nodes[0].start()
        self.trace()
        client = self.join("asks", "a/#", "a/no-4", username="bob", password=b"right")
        client.publish("a/no-2", b"m", 1)
        client.publish("a/no-1", b"m", 1)
        for what, topic in ("subscribe", "a/no-4"), ("publish", "a/no-2"), ("deliver", "a/no-1"):
            self.assert_outcome(self.line(what, topic=topic), "denied", "the auth hook")
        client.publish("a/no-1", b"again", 1)
        self.assertEqual(self.line("publish", bytes=5)["receivers"][0]["outcome"], "denied")

    def test_more_connections_than_the_rate_limit_of_the_log_are_all_logged(self):
        broker = Broker({"log.connections": True, "log.level": "error", "log.lines_per_second": 1})
        self.addCleanup(broker.stop)
        broker.start()
        for number in range(20):
            with broker.client() as client:
                client.connect(f"c{number}")
        wait_until(lambda: broker.output().count("event=client_disconnected") == 20, "20 ends")
        self.assertEqual(broker.output().count("event=client_connected"), 20)

    def test_a_failed_scram_login_over_websocket_names_its_user(self):
        users = pathlib.Path(conf.scratch(self)) / "users"
        users.touch(0o600)
        users.write_text(hashed("carol", "right", "--hash-as", "scram-sha-256"))
        broker = Broker({"auth.password_file": str(users)}, ("ws",))
        self.addCleanup(broker.stop)
        scram = Scram("carol", "guess")
        with broker.start().client(5, "ws") as client:
            client.send(wire.connect("salted", props={"authentication_method": "SCRAM-SHA-256",
                                                      "authentication_data": scram.first()}))
            challenge = client.read_packet().props["authentication_data"]
            client.send(wire.auth(0x18, {"authentication_method": "SCRAM-SHA-256",
                                         "authentication_data": scram.final(challenge)}))
            self.assertEqual(client.read_packet().code, 0x87)
        wait_until(lambda: re.search(r"warn .*client=salted user=carol", broker.output()), "a line")


@quorate_only
class AsMosquitto(unittest.TestCase):
    def told(self, port):
        """What a subscriber of the log hears of four clients, without times and ports."""
        def join(name, version, **options):
            client = self.enterContext(Client(transport.open_tcp("127.0.0.1", port), version))
            client.connect(name, **options)
            return client

        def hear(*ends):
            while not all(any(each.endswith(end) for each in heard) for end in ends):
                message = reader.message()
                text = re.sub(r"^\d+: |:\d+", "", message.payload.decode())
                if not message.topic.endswith(("/I", "/W")) and "New connection" not in text:
                    heard.append(f"{message.topic} {text}")
        heard = []
        reader = join("reader", 5)
        reader.subscribe("$SYS/broker/log/#")
        hear("reader 0 $SYS/broker/log/#")
        heard.clear()
        client = join("a", 4, keep_alive=30)
        client.subscribe("x/#", qos=1)
        client.unsubscribe("x/#")
        client.disconnect()
        hear("a 1 x/#", "a x/#", "Client a disconnected.")
        join("b", 3, clean=False).close()
        hear("Client b closed its connection.")
        join("c", 5)
        join("c", 5).disconnect()
        hear("closing old connection.", "Client c disconnected.")
        return sorted(heard, key=lambda each: each.split()[0])  # order holds per topic

    def start(self, text):
        broker, port = conf.ConfBroker(), free_port()
        self.addCleanup(broker.stop)
        path = pathlib.Path(broker.home) / "mosquitto.conf"
        path.write_text(f"listener {port} 127.0.0.1\nallow_anonymous true\n{text}")
        return broker.start(), port

    def test_the_topics_of_the_log_are_those_of_mosquitto(self):
        text = "log_dest topic\nlog_type all\n"
        port, path = free_port(), pathlib.Path(conf.scratch(self)) / "mosquitto.conf"
        path.write_text(f"listener {port} 127.0.0.1\nallow_anonymous true\n{text}")
        conf.run_mosquitto(self, path, port)
        self.assertEqual(self.told(self.start(text)[1]), self.told(port))

    def test_connections_are_logged_unless_the_file_says_no(self):
        for text, logged in ("", True), ("connection_messages false\n", False):
            broker, port = self.start(text)
            with Client(transport.open_tcp("127.0.0.1", port)) as client:
                client.connect("seen")
            broker.terminate()
            self.assertEqual("client connected client=seen" in broker.output(), logged)


if __name__ == "__main__":
    unittest.main()
