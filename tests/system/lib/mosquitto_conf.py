"""One mosquitto.conf for mosquitto and for Quorate, and what clients see of either."""

import os
import pathlib
import shutil
import subprocess
import tempfile

from lib import certs, transport
from lib.broker import MOSQUITTO, Broker
from lib.client import Client, Closed
from lib.nodes import Node
from lib.ports import free_port
from lib.wait import wait_until

MAIN = """\
per_listener_settings true
user root
persistence true
persistence_location {home}/
persistent_client_expiration 2m
max_queued_messages 3
max_inflight_messages 0
include_dir {home}/conf.d
"""
INCLUDED = {
    "10-local.conf": """\
listener {open} 127.0.0.1
allow_anonymous true
max_connections -1
listener 0 {home}/mqtt.sock
allow_anonymous true
listener {closed} 127.0.0.1
""",
    "20-users.conf": """\
listener {users} 127.0.0.1
password_file {files}/users
acl_file {files}/acl
listener {guests} 127.0.0.1
allow_anonymous true
password_file {files}/guests
""",
    "30-devices.conf": """\
listener {tls} 127.0.0.1
certfile {files}/server.crt
keyfile {files}/server.key
capath {files}/cas
require_certificate true
use_identity_as_username true
acl_file {files}/acl
""",
    "40-old.conf.disabled": "plugin /absent.so\n"}
ACL = "user ann\ntopic read home/#\ntopic deny home/safe\npattern readwrite own/%u\n"

ADMITTED = {
    "open": ["anonymous", "ann", "wrong password", "bob"],
    "unix": ["anonymous", "ann", "wrong password", "bob"],
    "closed": [],
    "users": ["ann"],
    "guests": ["anonymous", "bob"],
    "tls": ["certificate"]}
DELIVERED = {
    "open": ["home/door", "home/safe", "own/ann", "own/pump"],
    "users": ["home/door", "own/ann"],
    "tls": ["own/pump"],
    "queued": [b"0", b"1", b"2"]}
LOGINS = {"anonymous": {}, "ann": {"username": "ann", "password": b"a"},
          "wrong password": {"username": "ann", "password": b"b"},
          "bob": {"username": "bob", "password": b"b"}}


def scratch(case):
    folder = pathlib.Path(tempfile.mkdtemp(prefix="quorate-test-"))
    case.addCleanup(shutil.rmtree, folder, ignore_errors=True)
    return folder


class AccessFiles:
    """The certificates, users and rules that the configuration names."""

    def __init__(self, folder):
        self.folder = folder
        self.certificates = certs.Certificates(str(folder))
        self.pump = certs.make_leaf(folder, "pump", self.certificates.authority)
        (folder / "cas").mkdir()
        shutil.copy(self.certificates.authority[0], folder / "cas" / "ca.pem")
        certs.run("rehash", folder / "cas")
        (folder / "acl").write_text(ACL)
        for file, user in (("users", "ann"), ("guests", "bob")):
            subprocess.run(["mosquitto_passwd", "-c", "-b", folder / file, user, user[0]],
                           check=True, capture_output=True)


class Site:
    """The configuration of one broker, on ports of its own."""

    def __init__(self, home, files):
        self.home, self.files = pathlib.Path(home), files
        self.ports = {name: free_port() for name in ("open", "closed", "users", "guests", "tls")}
        self.path = self.home / "mosquitto.conf"
        values = {"home": home, "files": files.folder, **self.ports}
        self.path.write_text(MAIN.format(**values))
        (self.home / "conf.d").mkdir()
        for name, text in INCLUDED.items():
            (self.home / "conf.d" / name).write_text(text.format(**values))

    def client(self, listener, certificate=True):
        if listener == "unix":
            return Client(transport.open_unix(str(self.home / "mqtt.sock")), 4)
        if listener != "tls":
            return Client(transport.open_tcp("127.0.0.1", self.ports[listener]), 4)
        context = self.files.certificates.client_context()
        if certificate:
            context.load_cert_chain(*self.files.pump)
        return Client(transport.open_tls("127.0.0.1", self.ports["tls"], context), 4)

    def admits(self, listener, certificate=False, **login):
        try:
            with self.client(listener, certificate) as client:
                return client.connect(f"probe-{os.urandom(4).hex()}", **login).code == 0
        except (Closed, OSError):
            return False

    def admitted(self):
        found = {listener: [who for who, login in LOGINS.items() if self.admits(listener, **login)]
                 for listener in ADMITTED}
        if self.admits("tls", certificate=True):
            found["tls"].append("certificate")
        return found


def delivered(first, second, third, queues=True):
    """What subscribers of `second` and `third` get from a publisher of `first`."""
    with second.client("open") as away:
        away.connect("away", clean=False)
        away.subscribe("queue", qos=1)
        away.disconnect()
    with first.client("open") as publisher, second.client("open") as anybody, \
            second.client("users") as ann, third.client("tls") as pump:
        publisher.connect("publisher")
        readers = {"open": (anybody, "own/pump"), "users": (ann, "own/ann"),
                   "tls": (pump, "own/pump")}
        for name, (client, _) in readers.items():
            client.connect(name, **(LOGINS["ann"] if name == "users" else {}))
            client.subscribe("home/#", "own/ann", "own/pump", qos=1)
        for topic in DELIVERED["open"]:
            publisher.publish(topic, qos=1)
        for number in range(5):
            publisher.publish("queue", b"%d" % number, qos=1)
        publisher.publish("own/ann", b"own/ann", qos=1)
        publisher.publish("own/pump", b"own/pump", qos=1)
        found = {name: sorted({each.topic for each in client.until(last.encode())})
                 for name, (client, last) in readers.items()}
        if not queues:
            return found
        with third.client("open") as back:
            back.connect("away", clean=False)
            found["queued"] = [each.payload for each in back.messages(3)]
            back.ping()
            # The queue is full until the acknowledgements are committed, and SUBACK follows that.
            back.subscribe("queue", qos=1)
            publisher.publish("queue", b"end", qos=1)
            found["queued"] += [each.payload for each in back.until(b"end")]
    return found


def mosquitto_queues():
    """With this configuration, mosquitto 2.0.21 delivers nothing to a session that was offline."""
    usage = subprocess.run([MOSQUITTO, "-h"], capture_output=True, text=True, check=False).stdout
    return "version 2.0.11" in usage


def run_mosquitto(case, path, port):
    """Until the end of the test."""
    process = subprocess.Popen([MOSQUITTO, "-c", path], stdout=subprocess.DEVNULL,
                               stderr=subprocess.DEVNULL)
    case.addCleanup(process.wait)
    case.addCleanup(process.kill)

    def listens():
        try:
            transport.open_tcp("127.0.0.1", port).close()
            return True
        except OSError:
            return False
    wait_until(listens, "mosquitto listens")


def without_own_places(options):
    return {key: value for key, value in options.items()
            if key not in ("listeners", "node.data_dir")}


class ConfBroker(Broker):
    """Takes its listeners and its data directory from mosquitto.conf in its home."""

    def __init__(self):
        super().__init__({"cluster.shards": 4}, arguments=["-c", "mosquitto.conf"])

    def all_options(self):
        return without_own_places(super().all_options())


class ConfNode(Node):
    """The same, in a cluster."""

    def __init__(self, number, options):
        super().__init__(number, options)
        self.arguments = ["-c", "mosquitto.conf"]

    def all_options(self):
        return without_own_places(super().all_options())
