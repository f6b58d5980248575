"""Sparkplug B payloads, as far as the tests of the aware broker and of connectors need them."""

import struct

CERTIFICATES = "$sparkplug/certificates/"
INT16, UINT64, DOUBLE, BOOLEAN, STRING, TEMPLATE = 2, 8, 10, 11, 12, 19


def varint(number):
    out = b""
    while number > 127:
        out, number = out + bytes([number & 127 | 128]), number >> 7
    return out + bytes([number])


def field(number, value):
    if value is None:
        return b""
    if isinstance(value, float):
        return varint(number << 3 | 1) + struct.pack("<d", value)
    if isinstance(value, int):
        return varint(number << 3) + varint(value)
    data = value.encode() if isinstance(value, str) else value
    return varint(number << 3 | 2) + varint(len(data)) + data


def metric(value, name=None, alias=None, datatype=None):
    """A negative number is a 32-bit one, and None is a null metric."""
    head = field(1, name) + field(2, alias) + field(4, datatype)
    if value is None:
        return head + field(7, 1)
    if isinstance(value, int) and value < 0:
        return head + field(10, value % 2**32)
    return head + field({int: 11, float: 13, bool: 14, str: 15}[type(value)], value)


def template(name, *members):
    return field(1, name) + field(4, TEMPLATE) + field(18, payload(*members, timestamp=None))


def payload(*metrics, seq=None, timestamp=1_700_000_000_000):
    return field(1, timestamp) + b"".join(field(2, each) for each in metrics) + field(3, seq)


def birth(bd_seq=0, padding=""):
    return payload(metric(bd_seq, "bdSeq", datatype=UINT64),
                   metric(padding, "note", datatype=STRING), seq=0)


def death(bd_seq=0):
    return payload(metric(bd_seq, "bdSeq", datatype=UINT64))


def read_varint(data, at):
    number = shift = 0
    while data[at] > 127:
        number, shift, at = number | (data[at] & 127) << shift, shift + 7, at + 1
    return number | data[at] << shift, at + 1


def fields(data):
    """(number, value) pairs; a value is a number or bytes."""
    at = 0
    while at < len(data):
        key, at = read_varint(data, at)
        if key & 7 == 0:
            value, at = read_varint(data, at)
        else:
            size, at = read_varint(data, at) if key & 7 == 2 else ({1: 8, 5: 4}[key & 7], at)
            value, at = data[at:at + size], at + size
        yield key >> 3, value


def read(data):
    """The timestamp, seq, and the 64-bit integer metrics by name."""
    top = dict(fields(data))
    metrics = [dict(fields(value)) for number, value in fields(data) if number == 2]
    return {"timestamp": top.get(1), "seq": top.get(3),
            **{each[1].decode(): each[11] for each in metrics if 1 in each and 11 in each}}
