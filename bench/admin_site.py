"""A cluster that holds some of everything that the admin API can show, for admin.py."""

import contextlib
import json
import socket
import struct
from collections.abc import Iterable, Iterator, Mapping
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import lib.bacnet_device as bacnet
import lib.mqtt_wire as wire
from admin_client import AdminClient
from admin_meter import Meter
from clusters import Quorate, free_ports, running
from flow_clients import WINDOW, Connection
from scale import SESSION_CREATED, create_retained, create_sessions
from tenants import HASH, PASSWORD

# Ten times as many stay within the limits of queues, bans, tokens, ACL lists and connectors.
USUAL = {"connections": 1500, "sessions": 10_000, "retained": 10_000, "delayed": 1000,
         "commands": 200, "users": 10_000, "removed users": 500, "tenants": 1000,
         "declared queues": 190, "shared groups": 200, "bans": 90, "tokens": 24, "ACL lists": 6,
         "connectors": 10, "dead letters": 500, "recorded": 5000, "backlog": 5000}
SETTINGS = {"auth.cluster_users": "true", "auth.allow_anonymous": "true", "console.rest": "true",
            "limits.connect_timeout": "1m", "mqtt.delayed_publish": "true"}
CONNECTS_IN_FLIGHT = 200
PAYLOAD = b'{"t": 21}'
Login = tuple[str, str, str]  # client ID, user and filter


def rule(source: str, topic: str = "out") -> dict[str, object]:
    return {"from": [source], "queue": {"bytes": "64MiB"}, "republish": {"topic": topic}}


class Site(Quorate):
    """`scale` multiplies USUAL. `spares` of each kind are there for calls that use one up."""

    api: AdminClient
    meter: Meter

    def __init__(self, binary: str, nodes: int, settings: Mapping[str, str], scale: float,
                 spares: int) -> None:
        super().__init__(binary, nodes, {**SETTINGS, **settings})
        self.consoles = free_ports(nodes)
        self.size = {kind: max(2, round(count * scale)) for kind, count in USUAL.items()}
        self.spares = spares
        self.held = contextlib.ExitStack()
        self.station = self.held.enter_context(contextlib.closing(bacnet.Station(
            bacnet.Device(1, {(bacnet.ANALOG_INPUT, 1): bacnet.analog(1)}))))

    def command(self, number: int) -> list[str]:
        return [*super().command(number),
                "--set", f"console.listen=127.0.0.1:{self.consoles[number]}"]

    def start(self) -> None:
        super().start()
        token = self.ctl("token", "issue", "bench", "--role", "admin").strip()
        self.api = self.held.enter_context(contextlib.closing(
            AdminClient(self.admin_address(), self.consoles[0], token)))
        self.meter = Meter(self.pids())

    def stop(self) -> None:
        super().stop()
        self.held.close()

    def each(self, kind: str) -> range:
        return range(self.size[kind])

    def call_all(self, method: str, requests: Iterable[Mapping[str, object]]) -> None:
        with ThreadPoolExecutor(6) as pool:
            list(pool.map(lambda request: self.api.call(method, **request), requests))

    def connect_all(self, logins: list[Login], clean: bool) -> list[socket.socket]:
        """They subscribe and then stay silent. Closing resets them, which frees their ports."""
        lines: list[socket.socket] = []
        for first in range(0, len(logins), CONNECTS_IN_FLIGHT):
            for client_id, user, wanted in logins[first:first + CONNECTS_IN_FLIGHT]:
                line = self.held.enter_context(socket.socket())
                line.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
                line.setsockopt(socket.SOL_SOCKET, socket.SO_RCVTIMEO, struct.pack("ll", 60, 0))
                line.connect(("127.0.0.1", self.mqtt[len(lines) % self.nodes]))
                line.sendall(wire.connect(client_id, version=4, clean=clean, keep_alive=0,
                                          username=user, password=PASSWORD) +
                             wire.subscribe(1, [(wanted, 1)], version=4))
                lines.append(line)
            for line in lines[first:]:
                answer = line.recv(len(SESSION_CREATED), socket.MSG_WAITALL)
                if answer != SESSION_CREATED:
                    raise RuntimeError(f"a login was answered with '{answer.hex()}'")
        return lines

    def leave_sessions(self, logins: list[Login]) -> None:
        for first in range(0, len(logins), CONNECTS_IN_FLIGHT):
            for line in self.connect_all(logins[first:first + CONNECTS_IN_FLIGHT], clean=False):
                line.close()

    def publish(self, topics: list[str], retain: bool = False, target: bool = False) -> None:
        """With `target`, each is a command to the client ID in its last level."""
        with Connection(self.mqtt[0], "writer", durable=False) as writer:
            for first in range(0, len(topics), WINDOW):
                batch = topics[first:first + WINDOW]
                writer.socket.sendall(b"".join(wire.publish(
                    topic, PAYLOAD, qos=1, retain=retain, packet_id=number, props={
                        "user_property": [("quorate-target", topic.rpartition("/")[2])]
                    } if target else None) for number, topic in enumerate(batch, 1)))
                owed = len(batch)
                while owed:
                    for kind, body in writer.read():
                        if kind != wire.PUBACK or body[2:3] >= b"\x80":
                            raise RuntimeError(f"a message like {batch[0]} got {body.hex()}")
                        owed -= 1

    def fill_stored(self) -> None:
        """What needs no definition."""
        create_sessions(self.mqtt, self.size["sessions"], wildcard=False)
        create_retained(self.mqtt, self.size["retained"])

    def fill_rest(self) -> None:
        self.define()
        self.store_messages()
        # Every tenth client is a tenant's.
        self.connect_all([(f"live-{n}", f"member-{n // 10 % self.size['tenants']}" if n % 10 == 9
                           else f"user-{n % self.size['users']}", f"live/{n}/command")
                          for n in self.each("connections")], clean=True)
        self.connect_all([(f"spare-live-{n}", "user-0", "spare") for n in range(self.spares)],
                         clean=True)

    def define(self) -> None:
        self.call_all("Nodes/ClientBan", ({"client_id": f"banned-{n}"} for n in self.each("bans")))
        self.call_all("Nodes/UserBan", ({"user": f"banned-{n}"} for n in self.each("bans")))
        self.call_all("Upkeep/TokenIssue",
                      ({"name": f"token-{n}", "role": "read"} for n in self.each("tokens")))
        files = {
            "tenants.json": json.dumps({"tenants": [
                {"name": f"tenant-{n}", "open": True, "max_sessions": 1000}
                for n in self.each("tenants")]}),
            "queues.json": json.dumps({"queues": [
                {"name": f"queue-{n}", "filter": f"jobs/{n}", "max_deliveries": 1}
                for n in self.each("declared queues")]}),
            "users": "".join(
                [f"user-{n}:{HASH}:devices\n" for n in self.each("users")] +
                [f"member-{n}:{HASH}:$tenant:tenant-{n}\n" for n in self.each("tenants")] +
                [f"removed-{n}:{HASH}\n" for n in self.each("removed users")])}
        folder = Path(self.home, "definitions")
        folder.mkdir()
        for name, text in files.items():
            (folder / name).write_text(text, encoding="utf-8")
        self.ctl("--timeout", "5m", "apply", "-f", str(folder))
        removed = [f"removed-{n}" for n in self.each("removed users")]
        self.call_all("Admin/UserImport", ({"remove": removed[first:first + 1000]}
                                           for first in range(0, len(removed), 1000)))
        lists = {f"list-{n}": json.dumps({"rules": [
            {"deny": "all", "group": f"team-{n}", "topic": f"secret/{at}/#"} for at in range(10)]})
            for n in self.each("ACL lists")[1:]}
        self.api.call("Admin/AclApply",
                      put={**lists, "others": "rules: [{allow: command}, {allow: all}]"})
        self.api.call("Connectors/ConnectorPut", text=json.dumps({"connectors": {
            "history": {"from": ["recorded/#"], "history": {"age": "1d", "bytes": "1GiB"}},
            "short-history": {"from": ["short"], "history": {"age": "1d", "bytes": "64MiB"}},
            "failing": rule("failing", "out/${json:/absent}"), "paused": rule("backlog"),
            **{f"rule-{n}": rule(f"rules/{n}") for n in self.each("connectors")}}}))
        self.api.call("Connectors/ConnectorPause", name="paused")

    def store_messages(self) -> None:
        spares = range(self.spares)
        self.leave_sessions(
            [("slow", "user-0", "backlog"), ("slow-member", "user-0", "$share/slow/backlog"),
             ("reader", "user-0", "recorded/#"), ("stored", "member-0", "command")] +
            [(f"member-{n}", "user-0", f"$share/group-{n}/jobs/{n}")
             for n in self.each("shared groups")] +
            [(f"spare-{kind}-{n}", "user-0", "spare/queued")
             for kind in ("session", "away", "queue") for n in spares])
        self.publish(["backlog"] * (self.size["backlog"] + self.spares) + ["spare/queued"] * 5 +
                     ["failing"] * (self.size["dead letters"] + self.spares) +
                     [f"recorded/{n % (self.size['recorded'] // 2)}"
                      for n in self.each("recorded")] +
                     [f"devices/{n}/command" for n in self.each("sessions")[::10]] * 3 +
                     [f"jobs/{n}" for n in self.each("shared groups")] +
                     [f"jobs/{n}" for n in self.each("declared queues")[1:]] +
                     [f"$delayed/86400/later/{n}" for n in self.each("delayed")] +
                     [f"$delayed/86400/spare/{n}" for n in spares])
        self.publish([f"$command/do/device-{n}" for n in self.each("commands")], target=True)
        self.publish([f"spare/{kind}/{n}" for kind in ("one", "matching") for n in spares],
                     retain=True)
        self.until(lambda: int(self.api.call("Connectors/ConnectorShow", name="failing")[
            "connector"].get("dead_letters_kept", 0)) >= self.size["dead letters"] + self.spares,
            "the dead letters")


@contextlib.contextmanager
def sites(binary: str, nodes: int, settings: Mapping[str, str], scales: Iterable[float],
          spares: int) -> Iterator[list[Site]]:
    """Running, and still empty."""
    with contextlib.ExitStack() as stack:
        yield [stack.enter_context(running(Site(binary, nodes, settings, scale, spares)))
               for scale in scales]
