"""Every limit that acts on a client says so in the default log: the same table for one node and
for three. A row is an option, its value, and what a client does to meet it."""

import re
from typing import Any, Callable, NamedTuple

from lib import mqtt_wire as wire
from lib.client import Client, Closed
from lib.device_cases import Devices
from lib.transport import open_tcp, upgrade_request
from lib.users import ctl, hashed
from lib.wait import wait_until

ADDRESS = "127.0.0.1"
LOGIN = {"username": "alice", "password": b"right"}
Act = Callable[[Devices.Case, str], object]


class Row(NamedTuple):
    option: str
    value: Any  # None: the default, or that of an earlier row
    act: Act
    by_address: bool = False  # it acts before a client id is known


def sends(*packets: bytes, **connect: Any) -> Act:
    """Three connections of one client do it, so that the log has repeats to hold back."""
    def act(case: Devices.Case, name: str) -> None:
        for _ in range(3):
            client = case.client(name, **connect)
            client.offer(b"".join(packets) + wire.pingreq())
            read_until(client, wire.PINGRESP)
            client.close()
    return act


def floods(count: int, payload: bytes = b"", **connect: Any) -> Act:
    return lambda case, name: case.client(name, **connect).send(wire.publish("t", payload) * count)


def connects(times: int, **connect: Any) -> Act:
    def act(case: Devices.Case, name: str) -> None:
        for _ in range(times):
            try:
                case.attempt(name, **connect)
            except (Closed, ConnectionError):
                pass
    return act


def opens(count: int, data: bytes = b"", transport: str = "tcp") -> Act:
    def act(case: Devices.Case, _: str) -> None:
        for _count in range(count):
            try:
                client = Client(open_tcp(ADDRESS, case.nodes[0].ports[transport]))
            except ConnectionResetError:  # refused before connect() returned
                continue
            case.addCleanup(client.close)
            client.offer(data)
    return act


def read_until(client: Client, kind: int) -> None:
    try:
        while client.read_packet().kind != kind:
            pass
    except (Closed, ConnectionError):
        pass


def subscribes(*filters: str, **connect: Any) -> Act:
    def act(case: Devices.Case, name: str) -> None:
        client = case.client(name, **connect)
        for each in filters:
            client.subscribe(each)
    return act


def retains(count: int, **connect: Any) -> Act:
    def act(case: Devices.Case, name: str) -> None:
        packets = (wire.publish(f"{name}/{n}", b"x", retain=True) for n in range(count))
        case.client(name, **connect).send(b"".join(packets))
    return act


def adds_sessions(**connect: Any) -> Act:
    def act(case: Devices.Case, name: str) -> None:
        def refused() -> bool:
            client = case.attempt(name, **connect)
            if client.connack.code == 0:
                client.disconnect()
            return bool(client.connack.code == 0x97)
        for n in range(2):
            case.attempt(f"{name}-{n}", props={"session_expiry": 60}, **connect)
        wait_until(refused, "a session is refused")
    return act


def does_not_read(case: Devices.Case, name: str) -> None:
    reader = case.nodes[0].client(receive_buffer=4096)
    case.addCleanup(reader.close)
    reader.connect(name)
    reader.subscribe("flood", qos=1)
    writer = case.client("writer")
    for _ in range(12):
        writer.publish("flood", bytes(1 << 20), qos=1)


def user_properties(count: int, size: int) -> bytes:
    return wire.publish("t", props={"user_property": [("k", "v" * size)] * count})


DURABLE = {"props": {"session_expiry": 60}}
PACKETS = [
    Row("mqtt.max_packet_size", "2KiB", sends(wire.publish("t", bytes(3000)))),
    Row("mqtt.max_connect_packet_size", "1KiB", connects(3, username="u" * 2000), True),
    Row("mqtt.max_topic_bytes", 40, sends(wire.publish("t" * 41))),
    Row("mqtt.max_topic_bytes", None, subscribes("t" * 41, "u" * 41)),
    Row("mqtt.max_topic_bytes", None, connects(3, will={"topic": "t" * 41, "payload": b""})),
    Row("mqtt.max_topic_levels", 5, sends(wire.publish("/" * 5))),
    Row("mqtt.max_topic_levels", None, subscribes("/" * 5)),
    Row("mqtt.allow_control_characters", None, sends(wire.publish("\x01"))),
    Row("mqtt.allow_control_characters", None, sends(wire.subscribe(1, [("\x01", 0)]))),
    Row("mqtt.allow_control_characters", None,
        sends(wire.publish("t", props={"content_type": "\x01"}))),
    Row("mqtt.max_client_id_bytes", 23, lambda case, name: case.attempt(name + "x" * 30)),
    Row("mqtt.max_user_properties", 2, sends(user_properties(3, 1))),
    Row("mqtt.max_user_property_bytes", 100, sends(user_properties(1, 200))),
    Row("mqtt.topic_alias_maximum", 1, sends(wire.publish("t", props={"topic_alias": 2}))),
    Row("mqtt.receive_maximum", 1, sends(wire.publish("t", qos=2, packet_id=1),
                                         wire.publish("t", qos=2, packet_id=2))),
    Row("mqtt.max_subscriptions", 2, subscribes("a", "b", "c", "d")),
    Row("mqtt.max_subscriptions", None, subscribes("a", "b", "c", "d", **DURABLE)),
    Row("mqtt.max_subscriptions", None, sends(wire.subscribe(1, [("a", 0)] * 65))),
    Row("mqtt.max_shared_groups", 1, subscribes("$share/a/t", "$share/b/t")),
    Row("mqtt.max_shared_groups", None, subscribes("$share/a/t", "$share/b/t", **DURABLE)),
    Row("mqtt.retained_max_bytes", 10, sends(wire.publish("t", bytes(11), retain=True))),
    Row("mqtt.retained_max", 4, retains(100)),
    Row("mqtt.retained_scan_min_levels", 1, subscribes("#")),
    Row("mqtt.max_keep_alive", "5s", connects(1, version=4, keep_alive=0)),
    Row("limits.http_header", 512, opens(3, upgrade_request(key="k" * 600), "ws"), True),
]
CAPABILITIES = [
    Row("mqtt.max_qos", 0, sends(wire.publish("t", qos=1, packet_id=1))),
    Row("mqtt.max_qos", None, connects(1, will={"topic": "t", "payload": b"", "qos": 1})),
    Row("mqtt.retain", False, sends(wire.publish("t", retain=True))),
    Row("mqtt.retain", None, connects(1, will={"topic": "t", "payload": b"", "retain": True})),
    Row("mqtt.wildcard", False, sends(wire.subscribe(1, [("#", 0)]))),
    Row("mqtt.wildcard", None, subscribes("#", version=4)),
    Row("mqtt.shared", False, sends(wire.subscribe(1, [("$share/g/t", 0)]))),
    Row("mqtt.shared", None, subscribes("$share/g/t", version=4)),
    Row("limits.takeover_rate", None, connects(4)),
    Row("limits.auth_failure_rate", "2/min", connects(5, username="bob", password=b"x")),
]
# These would hinder each other: each is set while the broker runs, and taken back.
LIVE = [
    Row("limits.publish_rate", "5/s", floods(20)),
    Row("limits.publish_bytes", "1KiB/s", floods(4, bytes(1000))),
    Row("limits.publish_rate_per_user", "5/s", floods(20, **LOGIN)),
    Row("limits.publish_bytes_per_user", "1KiB/s", floods(4, bytes(1000), **LOGIN)),
    Row("limits.publish_rate_per_listener", "5/s", floods(20)),
    Row("limits.publish_bytes_per_listener", "1KiB/s", floods(4, bytes(1000))),
    Row("limits.flapping_rate", "1/min", connects(4)),
    Row("limits.connect_rate_per_user", "1/min", connects(4, **LOGIN)),
    Row("limits.connect_rate_per_listener", "1/min", connects(4)),
    Row("limits.connect_rate_per_address", "1/min", connects(4)),
    Row("limits.max_connections_per_address", 1, connects(4)),
    Row("limits.max_sessions", 1, adds_sessions()),
    Row("mqtt.server_keep_alive", "1s", connects(1, keep_alive=0)),
    Row("limits.slow_reader_timeout", "1s", does_not_read),
    Row("limits.connect_rate", "5/s", opens(20), True),
    Row("limits.max_tls_handshakes", 1, opens(4, transport="tls"), True),
    Row("limits.max_unauthenticated", 1, opens(4), True),
    Row("limits.max_unauthenticated_bytes", "1MiB",
        opens(24, wire.connect("x", username="u" * 61000)[:60000]), True),
    Row("limits.connect_timeout", "200ms", opens(3), True),
    Row("limits.memory_high_water", "1MiB", connects(1)),
]
USERS = [
    Row("mqtt.retained_max_per_user", 4, retains(100, **LOGIN)),
    Row("limits.max_sessions_per_user", 1, adds_sessions(**LOGIN)),
]


class Limits:
    """A namespace, so that the base class is not collected as a test."""

    class Logged(Devices.Case):
        def start_with(self, rows: list[Row]) -> None:
            options = {row.option: row.value for row in rows if row.value is not None}
            # One loop, since each keeps its own account of episodes.
            self.start({**self.password_file(hashed("alice", "right")), "node.loops": 1,
                        "auth.allow_anonymous": True, "mqtt.sys_interval": "never", **options},
                       ("tcp", "ws", "tls"))

        def check(self, number: int, row: Row) -> None:
            name, node = f"row{number}x", self.nodes[0]
            client = re.escape(ADDRESS) if row.by_address else name + "x*"
            line = re.compile(rf"warn.* client={client} option={re.escape(row.option)} count=1 "
                              r"event=\w+$", re.IGNORECASE)
            row.act(self, name)
            found = wait_until(lambda: [each for each in node.lines if line.search(each)],
                               lambda: f"{line.pattern} in:\n" + node.output()[-1500:], 30)
            self.assertEqual(len(found), 1, found)

        def check_all(self, rows: list[Row]) -> None:
            self.start_with(rows)
            for number, row in enumerate(rows):
                with self.subTest(row=number, option=row.option):
                    self.check(number, row)

        def test_limits_of_packets_subscriptions_and_retained_messages(self) -> None:
            self.check_all(PACKETS)

        def test_capabilities_that_are_off_fights_and_failed_logins(self) -> None:
            self.check_all(CAPABILITIES)

        def test_limits_of_users(self) -> None:
            self.check_all(USERS)

        def test_rates_sockets_sessions_and_memory(self) -> None:
            self.start_with([])
            for number, row in enumerate(LIVE):
                with self.subTest(row=number, option=row.option):
                    self.configure("set", f"{row.option}={row.value}")
                    try:
                        if row.option == "limits.memory_high_water":
                            wait_until(lambda: "memory pressure" in self.nodes[0].output(), "short")
                        self.check(number, row)
                    finally:
                        self.configure("unset", row.option)

        def configure(self, verb: str, argument: str) -> None:
            code, _, complaint = ctl(self.nodes[0], "config", verb, argument)
            self.assertEqual(code, 0, complaint)
