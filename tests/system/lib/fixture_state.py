"""The state that every stored fixture holds, and the clients that write it.

A fixture holds the same state twice, once for each of PARTS: "flushed" is in the state store,
"logged" is only in the Raft log. tests/fixtures/make.py writes it and lib/fixture_case.py checks
it. The fixtures of earlier releases hold these values, so add to them and do not change them.
"""

import json
import subprocess
from typing import Any

from lib import mqtt_wire as wire
from lib.broker import Broker
from lib.client import Client
from lib.wait import wait_until

PARTS = ("flushed", "logged")
OPTIONS = {"cluster.shards": 4, "auth.cluster_users": True, "limits.auth_failure_rate": "off"}
# Cluster time stands still while no node runs, so neither of these follows the calendar.
SESSION_EXPIRY = 7 * 86400
WILL_DELAY = 86400
SUBSCRIPTION_ID = 7
PROPERTIES = {"content_type": "application/octet-stream", "response_topic": "reply/to",
              "correlation_data": b"\x00\x01\xff", "user_property": [("k", "1"), ("k", "2")]}
BUSY_WINDOW, BUSY_MESSAGES = 4, 8
RESENT_ID, RELEASED_ID = 77, 78
GROUP_MEMBERS, GROUP_MESSAGES = 2, 8


def queued(part: str) -> list[tuple[str, bytes, int]]:
    """Topic, payload and QoS of the messages that wait for the offline sessions."""
    payloads = [f"{part} queued {n}".encode() for n in range(10)] + [b"", bytes(range(256)) * 80]
    return [(f"{part}/queue/{n % 3}", payload, 1 + n % 2) for n, payload in enumerate(payloads)]


def retained(part: str) -> dict[str, tuple[bytes, int]]:
    """Payload and QoS of the retained messages, by topic."""
    found = {f"{part}/retained/{n}": (f"{part} retained {n}".encode(), 1 + n % 2) for n in range(6)}
    return {**found, f"{part}/retained/large": (bytes(range(256)) * 80, 1),
            f"{part}/retained/replaced": (b"new", 1)}


def password(part: str) -> str:
    return f"password of {part}"


def login(node: Broker, part: str, name: str, version: int = 5, durable: bool = True,
          **options: Any) -> Client:
    """Connects the client `part`-`name` as the user `part`."""
    client = node.client(version)
    if durable:
        options["props"] = {"session_expiry": SESSION_EXPIRY, **options.get("props", {})}
    options.setdefault("clean", not durable)
    answer = client.connect(f"{part}-{name}", keep_alive=3600, username=part,
                            password=password(part).encode(), **options)
    if answer.code:
        client.close()
        raise AssertionError(f"{part}-{name} was refused: {answer}")
    return client


def ask(ctl: str, node: Broker, *arguments: str, given: str = "") -> Any:
    """The JSON answer of the quoratectl binary `ctl`; None if it printed nothing."""
    done = subprocess.run([ctl, "--server", f"127.0.0.1:{node.admin_port}", "-o", "json",
                           *arguments], input=given, capture_output=True, text=True, timeout=120,
                          check=False)
    if done.returncode:
        raise AssertionError(f"quoratectl {arguments}: exit code {done.returncode}: {done.stderr}")
    return json.loads(done.stdout or "null")


class PartWriter:
    """Writes one part. Its connected clients stay connected as long as this object lives."""

    def __init__(self, ctl: str, nodes: list[Broker], part: str) -> None:
        self.ctl, self.nodes, self.part = ctl, nodes, part
        self.clients: list[Client] = []
        # The packet identifiers that the broker chose for the messages in flight, by client.
        self.packet_ids: dict[str, list[int]] = {}

    def write(self) -> None:
        self.write_users()
        publisher = self.connect("publisher", durable=False)
        self.write_offline_sessions(publisher)
        self.write_messages_in_flight(publisher)
        self.write_outbound_qos2(publisher)
        self.write_inbound_qos2()
        self.write_wills()
        self.write_shared_group(publisher)
        self.write_retained(publisher)
        publisher.disconnect()

    def connect(self, name: str, **options: Any) -> Client:
        node = self.nodes[len(self.clients) % len(self.nodes)]
        self.clients.append(login(node, self.part, name, **options))
        return self.clients[-1]

    def subscribe_and_leave(self, name: str, topic_filter: str, **options: Any) -> None:
        client = self.connect(name, **options)
        props = {"subscription_identifier": SUBSCRIPTION_ID}
        client.subscribe(topic_filter, qos=2, props=props)
        client.disconnect()
        self.await_session(name, "node", 0)

    def await_session(self, name: str, field: str, value: int) -> None:
        wait_until(lambda: ask(self.ctl, self.nodes[0], "session", "show",
                               f"{self.part}-{name}")[field] == value, f"{name}: {field} {value}")

    def write_users(self) -> None:
        for user in (self.part, f"{self.part}-removed"):
            line = subprocess.run([self.nodes[0].binary, "--hash-password", user], text=True,
                                  input=password(self.part) + "\n", capture_output=True,
                                  check=True, timeout=60).stdout
            ask(self.ctl, self.nodes[0], "user", "put", given=line)
        ask(self.ctl, self.nodes[0], "user", "remove", f"{self.part}-removed")

    def write_offline_sessions(self, publisher: Client) -> None:
        self.subscribe_and_leave("away5", f"{self.part}/queue/#")
        self.subscribe_and_leave("away4", f"{self.part}/queue/+", version=4)
        for topic, payload, qos in queued(self.part):
            publisher.publish(topic, payload, qos, props=PROPERTIES)

    def write_messages_in_flight(self, publisher: Client) -> None:
        """A full window, of which only the second message is acknowledged."""
        busy = self.connect("busy", props={"receive_maximum": BUSY_WINDOW})
        busy.subscribe(f"{self.part}/busy", qos=1)
        for number in range(BUSY_MESSAGES):
            publisher.publish(f"{self.part}/busy", f"busy {number}", 1)
        sent = [busy.next_publish() for _ in range(BUSY_WINDOW)]
        busy.acknowledge(sent.pop(1))
        self.await_session("busy", "queued", BUSY_MESSAGES - 1)
        self.packet_ids["busy"] = [each.packet_id for each in sent]

    def write_outbound_qos2(self, publisher: Client) -> None:
        """One message lacks its PUBCOMP, the next one its PUBREC."""
        receiver = self.connect("receiver")
        receiver.subscribe(f"{self.part}/outbound", qos=2)
        for payload in ("completed", "released", "unanswered"):
            publisher.publish(f"{self.part}/outbound", payload, 2)
        completed, released, unanswered = (receiver.next_publish() for _ in range(3))
        receiver.acknowledge(completed)
        receiver.send(wire.acknowledge(wire.PUBREC, released.packet_id))
        receiver.expect_for(wire.PUBREL, released.packet_id)
        self.await_session("receiver", "queued", 2)
        self.packet_ids["receiver"] = [released.packet_id, unanswered.packet_id]

    def write_inbound_qos2(self) -> None:
        """Two messages have their PUBREC and lack their PUBREL."""
        self.subscribe_and_leave("collector", f"{self.part}/inbound")
        sender = self.connect("sender")
        for packet_id in (RESENT_ID, RELEASED_ID):
            sender.send(wire.publish(f"{self.part}/inbound", f"inbound {packet_id}", qos=2,
                                     packet_id=packet_id))
            sender.expect_for(wire.PUBREC, packet_id)

    def write_wills(self) -> None:
        """A will that waits for its delay, and the will of a connected client."""
        self.subscribe_and_leave("watcher", f"{self.part}/will/+")
        will = {"topic": f"{self.part}/will/delayed", "payload": "delayed will", "qos": 1,
                "props": {"will_delay": WILL_DELAY, **PROPERTIES}}
        self.connect("delayed", will=will).abort()
        self.await_session("delayed", "node", 0)
        self.connect("connected", will={"topic": f"{self.part}/will/connected",
                                        "payload": "connected will", "qos": 2})

    def write_shared_group(self, publisher: Client) -> None:
        for member in range(GROUP_MEMBERS):
            self.subscribe_and_leave(f"member{member}", f"$share/workers/{self.part}/jobs")
        for number in range(GROUP_MESSAGES):
            publisher.publish(f"{self.part}/jobs", f"job {number}", 1 + number // 2 % 2)

    def write_retained(self, publisher: Client) -> None:
        """Also replaces and deletes a message; the logged part does so to flushed ones."""
        if self.part == PARTS[0]:
            for part in PARTS:
                for name in ("replaced", "deleted"):
                    publisher.publish(f"{part}/retained/{name}", "old", 1, True)
        publisher.publish(f"{self.part}/retained/deleted", b"", 1, True)
        for topic, (payload, qos) in retained(self.part).items():
            publisher.publish(topic, payload, qos, True, PROPERTIES)
