"""The records of a mosquitto.db: to take real files apart, and to write what no test can make
Debian's mosquitto write."""

import struct

from lib.properties import encode_properties

MAGIC = b"\x00\xb5\x00mosquitto db"
HEADER_BYTES = 23
SETTINGS, MESSAGE, ENTRY, RETAINED, SUBSCRIPTION, CLIENT = range(1, 7)
AWAITS_PUBACK, AWAITS_PUBREC, AWAITS_PUBREL, AWAITS_PUBCOMP, QUEUED = 3, 5, 7, 9, 11
NEVER = 0xFFFFFFFF


def split(data):
    """[(type, body)]"""
    records, at = [], HEADER_BYTES
    while at < len(data):
        kind, size = struct.unpack_from(">II", data, at)
        records.append((kind, data[at + 8:at + 8 + size]))
        at += 8 + size
    return records


def join(records, version=6):
    return MAGIC + struct.pack(">II", 0, version) + b"".join(
        struct.pack(">II", kind, len(body)) + body for kind, body in records)


def as_format_5(data):
    """Format 5 differs in the client record, which has neither port nor user name."""
    def without_user(body):
        (id_bytes,) = struct.unpack_from(">H", body, 14)
        return body[:16] + body[24:24 + id_bytes]
    return join([(kind, without_user(body) if kind == CLIENT else body)
                 for kind, body in split(data)], 5)


def settings(at_shutdown=True):
    return SETTINGS, struct.pack("<QBB6x", 1 << 20, at_shutdown, 8)


def message(number, topic, payload=b"x", *, qos=1, retain=False, expires_at=0, props=None,
            order="<", client_id="", user="", port=0):
    source, owner, name = client_id.encode(), user.encode(), topic.encode()
    return MESSAGE, (struct.pack(order + "Qq", number, expires_at)
                     + struct.pack(">IHHHHHBB", len(payload), 0, len(source), len(owner), len(name),
                                   port, qos, retain)
                     + source + owner + name + payload
                     + (encode_properties(props) if props else b""))


def retained(number, order="<"):
    return RETAINED, struct.pack(order + "Q", number)


def client(client_id, *, user="", port=0, interval=NEVER, expires_at=0, padding=4):
    name, owner = client_id.encode(), user.encode()
    return CLIENT, (struct.pack("<q", expires_at)
                    + struct.pack(">IHHHH", interval, 0, len(name), port, len(owner))
                    + bytes(padding) + name + owner)


def entry(client_id, number, *, packet_id=1, qos=1, state=QUEUED, outgoing=True):
    name = client_id.encode()
    return ENTRY, (struct.pack("<Q", number)
                   + struct.pack(">HHBBBB", packet_id, len(name), qos, state, 0, outgoing) + name)


def subscription(client_id, topic_filter, qos=1, identifier=0):
    name, text = client_id.encode(), topic_filter.encode()
    head = struct.pack(">IHHBB2x", identifier, len(name), len(text), qos, 0)
    return SUBSCRIPTION, head + name + text
