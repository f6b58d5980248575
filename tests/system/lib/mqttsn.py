"""A synchronous MQTT-SN 1.2 client whose messages are built and parsed by Scapy.

    add_listeners(broker, {"sn": {"mqttsn": {"predefined": {"1": "a/b"}}}})   # before its start
    client = SnClient(UdpLink(broker.ports["sn"]))
    client.connect("sensor")
    client.publish(client.register("a/c").tid, b"21", qos=1)

Answers are Scapy's packets, with `type`, `return_code`, `tid`, `mid`, `qos` and `data`.
"""

import collections
import importlib
import sys
import time
import types

from scapy.fields import ShortField
from scapy.packet import Packet

from lib.datagrams import decode_with_tshark
from lib.ports import free_port, reserve_udp
from lib.transport import Timeout
from lib.wait import DEADLINE


def import_codec():
    """Scapy's IP layers inspect the machine's interfaces and routes when they are imported. The
    codec needs them only for a class to bind its port to."""
    class UDP(Packet):
        fields_desc = [ShortField("sport", 0), ShortField("dport", 0)]
    layers = types.ModuleType("scapy.layers.inet")
    layers.UDP = UDP
    sys.modules.setdefault(layers.__name__, layers)
    return importlib.import_module("scapy.contrib.mqttsn")


sn = import_codec()

ACCEPTED, CONGESTION, INVALID_TOPIC_ID, NOT_SUPPORTED = range(4)
Predefined = collections.namedtuple("Predefined", "id")
Short = collections.namedtuple("Short", "name")
# `topic` is a name, or Predefined or Short.
Message = collections.namedtuple("Message", "topic payload qos retain tid")


def add_listeners(broker, listeners):
    """Adds listeners by name, with ports in `broker.ports`. One with `tls` has DTLS."""
    entries = broker.listeners()
    for name, entry in listeners.items():
        port = broker.ports.setdefault(name, free_port())
        reserve_udp(port)
        entries.append({"url": f"mqttsn{'s' if 'tls' in entry else ''}://127.0.0.1:{port}",
                        **entry})
    broker.options["listeners"] = entries
    return broker


def encode(body):
    data = bytes(sn.MQTTSN() / body)
    # Scapy 2.5 puts two bytes behind a DISCONNECT without a duration.
    return data[:2] if data[0] == 2 else data


def publish_packet(topic, payload=b"", qos=0, mid=0, **flags):
    """`topic` is a registered ID, or Predefined or Short."""
    kind, tid = sn.TID_NORMAL, topic
    if isinstance(topic, Predefined):
        kind, tid = sn.TID_PREDEF, topic.id
    elif isinstance(topic, Short):
        kind, tid = sn.TID_SHORT, int.from_bytes(topic.name.encode(), "big")
    return sn.MQTTSNPublish(qos=qos & 3, tid_type=kind, tid=tid, mid=mid, data=payload, **flags)


def filter_fields(topic):
    if isinstance(topic, Predefined):
        return {"tid_type": sn.TID_PREDEF, "tid": topic.id}
    if isinstance(topic, Short):
        return {"tid_type": sn.TID_SHORT, "short_topic": topic.name}
    return {"topic_name": topic}


def check_with_tshark(datagrams):
    """Fails unless tshark reads in each datagram what Scapy does. Returns their types."""
    names = {"mqttsn.msg.len": "len", "mqttsn.msg.type": "type", "mqttsn.msg.id": "mid",
             "mqttsn.topic.id": "tid", "mqttsn.return.code": "return_code", "mqttsn.qos": "qos"}
    datagrams = sorted(set(datagrams))
    decoded = decode_with_tshark(datagrams, "mqttsn", [*names, "_ws.malformed"])
    for data, fields in zip(datagrams, decoded, strict=True):
        packet = sn.MQTTSN(data)
        if "_ws.malformed" in fields or "mqttsn.msg.type" not in fields or any(
                int(value, 0) != getattr(packet, names[name]) for name, value in fields.items()):
            raise AssertionError(f"tshark reads {fields} in {packet!r}")
    return {int(fields["mqttsn.msg.type"], 0) for fields in decoded}


class SnClient:
    """`link` is a UdpLink or a DtlsLink. Without `retry`, any unexpected message fails the test.
    With it, requests are repeated after so many seconds, and late answers are passed over.
    What the gateway sends is appended to `capture`."""

    def __init__(self, link, retry=None, capture=None):
        self.link, self.retry = link, retry
        self.capture = [] if capture is None else capture
        self.client_id, self.last_mid = None, 0
        self.topics = {}  # names by ID
        self.inbox = []  # messages that were acknowledged while something else was awaited
        self.unreleased, self.released = set(), set()

    def close(self):
        self.link.close()

    def move(self, link):
        """Goes on at another address or gateway, with what it knows of its session."""
        self.link.close()
        self.link = link
        self.released.clear()
        return self

    # single messages

    def send(self, body):
        self.link.send(body if isinstance(body, bytes) else encode(body))

    def receive(self, timeout=DEADLINE):
        data = self.link.receive(time.monotonic() + timeout)
        self.capture.append(data)
        packet = sn.MQTTSN(data)
        if packet.len != len(data):
            raise AssertionError(f"wrong length in {data!r}")
        return packet

    def expect(self, kind, timeout=DEADLINE):
        """The very next message, which is not answered."""
        packet = self.receive(timeout)
        if packet.type != kind:
            raise AssertionError(f"expected {sn.PACKET_TYPE[kind]}, got {packet!r}")
        return packet

    def silence(self, seconds=0.25):
        try:
            packet = self.receive(seconds)
        except Timeout:
            return
        raise AssertionError(f"expected nothing, got {packet!r}")

    def take_mid(self):
        self.last_mid = self.last_mid % 65535 + 1
        return self.last_mid

    def request(self, body, *kinds):
        """Sends `body` and returns the answer of one of these kinds that has its message ID."""
        deadline = time.monotonic() + DEADLINE
        self.send(body)
        while True:
            try:
                packet = self.receive(self.retry or deadline - time.monotonic())
            except Timeout:
                if not self.retry or time.monotonic() > deadline:
                    raise
                if isinstance(body, (sn.MQTTSNPublish, sn.MQTTSNSubscribe)):
                    body.dup = 1
                self.send(body)
                continue
            if packet.type in kinds and getattr(packet, "mid", 0) == getattr(body, "mid", 0):
                return packet
            self.serve(packet)

    def serve(self, packet):
        """Answers what the gateway sends of its own accord."""
        if packet.type == sn.REGISTER:
            name = packet.topic_name.decode()
            if self.topics.setdefault(packet.tid, name) != name:
                raise AssertionError(f"{packet!r}, but that ID is {self.topics[packet.tid]}")
            self.send(sn.MQTTSNRegack(tid=packet.tid, mid=packet.mid))
        elif packet.type == sn.PUBLISH:
            self.accept(packet)
        elif packet.type == sn.PINGREQ:
            self.send(sn.MQTTSNPingResp())
        elif packet.type == sn.PUBREL:
            self.unreleased.discard(packet.mid)
            if self.retry:  # the network may still hold a copy of the PUBLISH
                self.released.add(packet.mid)
            self.send(sn.MQTTSNPubcomp(mid=packet.mid))
        elif not self.retry or packet.type == sn.DISCONNECT:
            raise AssertionError(f"unexpected {packet!r}")

    def accept(self, packet):
        if packet.tid_type == sn.TID_PREDEF:
            topic = Predefined(packet.tid)
        elif packet.tid_type == sn.TID_SHORT:
            topic = Short(packet.tid.to_bytes(2, "big").decode())
        elif packet.tid in self.topics:
            topic = self.topics[packet.tid]
        elif self.retry:  # it has overtaken the SUBACK
            self.send(sn.MQTTSNPuback(tid=packet.tid, mid=packet.mid, return_code=INVALID_TOPIC_ID))
            return
        else:
            raise AssertionError(f"{packet!r} has none of the IDs {self.topics}")
        if packet.qos != 2 or packet.mid not in self.unreleased | self.released:
            self.inbox.append(Message(topic, packet.data, packet.qos, bool(packet.retain),
                                      packet.tid))
        if packet.qos == 1:
            self.send(sn.MQTTSNPuback(tid=packet.tid, mid=packet.mid))
        elif packet.qos == 2:
            if packet.mid not in self.released:
                self.unreleased.add(packet.mid)
            self.send(sn.MQTTSNPubrec(mid=packet.mid))

    # procedures

    def connect(self, client_id, clean=True, keep_alive=600, will=None):
        """The return code. `will`: dict with topic, payload and optionally qos and retain."""
        self.client_id = client_id
        if clean:
            self.topics, self.unreleased = {}, set()
        first = sn.MQTTSNConnect(client_id=client_id, cleansess=clean, duration=keep_alive,
                                 will=will is not None)
        answer = self.request(first, sn.CONNACK, sn.WILLTOPICREQ)
        if answer.type == sn.WILLTOPICREQ:
            answer = self.request(sn.MQTTSNWillTopic(
                will_topic=will["topic"], qos=will.get("qos", 0), retain=will.get("retain", 0)),
                sn.CONNACK, sn.WILLMSGREQ)
        if answer.type == sn.WILLMSGREQ:
            answer = self.request(sn.MQTTSNWillMsg(will_msg=will["payload"]), sn.CONNACK)
        return answer.return_code

    def register(self, name):
        """The REGACK."""
        answer = self.request(sn.MQTTSNRegister(mid=self.take_mid(), topic_name=name), sn.REGACK)
        if answer.return_code == ACCEPTED:
            self.topics[answer.tid] = name
        return answer

    def publish(self, topic, payload=b"", qos=0, retain=False):
        """Completes the exchange. The return code; None at QoS 0 and -1."""
        mid = self.take_mid() if qos > 0 else 0
        body = publish_packet(topic, payload, qos, mid, retain=retain)
        if qos <= 0:
            self.send(body)
            return None
        answer = self.request(body, sn.PUBACK, sn.PUBREC)
        if answer.type == sn.PUBACK:
            return answer.return_code
        self.request(sn.MQTTSNPubrel(mid=mid), sn.PUBCOMP)
        return ACCEPTED

    def subscribe(self, topic, qos=0):
        """The SUBACK. `topic` is a filter, or Predefined or Short."""
        answer = self.request(
            sn.MQTTSNSubscribe(qos=qos, mid=self.take_mid(), **filter_fields(topic)), sn.SUBACK)
        if answer.return_code == ACCEPTED and answer.tid and isinstance(topic, str):
            self.topics[answer.tid] = topic
        return answer

    def unsubscribe(self, topic):
        self.request(sn.MQTTSNUnsubscribe(mid=self.take_mid(), **filter_fields(topic)), sn.UNSUBACK)

    def message(self):
        """The next Message, with its exchange completed."""
        while not self.inbox or self.unreleased:
            self.serve(self.receive())
        return self.inbox.pop(0)

    def messages(self, count):
        return [self.message() for _ in range(count)]

    def ping(self):
        self.request(sn.MQTTSNPingReq(), sn.PINGRESP)

    def disconnect(self):
        self.request(sn.MQTTSNDisconnect(), sn.DISCONNECT)

    def go_to_sleep(self, seconds):
        self.request(sn.MQTTSNDisconnect(duration=seconds), sn.DISCONNECT)

    def wake(self):
        """The messages before PINGRESP; None if the answer is DISCONNECT."""
        answer = self.request(sn.MQTTSNPingReq(client_id=self.client_id), sn.PINGRESP,
                              sn.DISCONNECT)
        if answer.type == sn.DISCONNECT:
            return None
        found, self.inbox = self.inbox, []
        return found
