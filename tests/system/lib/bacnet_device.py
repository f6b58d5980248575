"""Scripted BACnet/IP devices and routers on loopback. They only answer requests."""

import dataclasses
import heapq
import itertools
import select
import socket
import struct
import threading
import time
from collections.abc import Callable, Iterator

from lib.ports import free_port

ANALOG_INPUT, ANALOG_OUTPUT, ANALOG_VALUE, BINARY_INPUT, BINARY_OUTPUT, BINARY_VALUE = range(6)
DEVICE, MULTI_STATE_VALUE, STRING_VALUE, INTEGER_VALUE, LARGE_ANALOG_VALUE = 8, 19, 40, 45, 46
MAX_APDU, IDENTIFIER, OBJECT_LIST, NAME, PRESENT_VALUE = 62, 75, 76, 77, 85
RELINQUISH_DEFAULT, STATUS_FLAGS, UNITS = 104, 111, 117
WHO_IS, READ, READ_MULTIPLE, WRITE = 8, 12, 14, 15
IN_ALARM, FAULT, OVERRIDDEN, OUT_OF_SERVICE = 0x80, 0x40, 0x20, 0x10
ANY_INSTANCE = 4194303
NULL = b"\0"

Object = tuple[int, int]  # type and instance
Reference = tuple[Object, int, int | None]  # with the property and the array index
Route = tuple[int, bytes]  # network and MAC address
Address = tuple[str, int]
LOCAL: Route = (0, b"")


def tag(number: int, content: bytes, context: bool = False) -> bytes:
    first, size = number << 4 | 8 * context, len(content)
    if size < 5:
        return bytes([first | size]) + content
    return bytes([first | 5]) + (bytes([size]) if size < 254 else
                                 struct.pack(">BH", 254, size)) + content


def shortest(number: int) -> bytes:
    return number.to_bytes(max(1, (number.bit_length() + 7) // 8), "big")


def packed(name: Object) -> bytes:
    return struct.pack(">I", name[0] << 22 | name[1])


def enclosed(number: int, content: bytes) -> bytes:
    return bytes([number << 4 | 14]) + content + bytes([number << 4 | 15])


def unsigned(number: int) -> bytes:
    return tag(2, shortest(number))


def real(number: float) -> bytes:
    return tag(4, struct.pack(">f", number))


def text(content: str) -> bytes:
    return tag(7, b"\0" + content.encode())


def flags(bits: int = 0) -> bytes:
    return tag(8, bytes([4, bits]))


def enumerated(number: int) -> bytes:
    return tag(9, shortest(number))


def analog(value: float, name: str = "", commandable: bool = False) -> dict[int, bytes]:
    """The properties of an object, in degrees Celsius."""
    return {PRESENT_VALUE: real(value), STATUS_FLAGS: flags(), UNITS: enumerated(62),
            NAME: text(name), **({RELINQUISH_DEFAULT: real(value)} if commandable else {})}


def datagram(apdu: bytes, source: Route = LOCAL, control: int = 0) -> bytes:
    route = struct.pack(">HB", source[0], len(source[1])) + source[1] if source[0] else b""
    npdu = bytes([1, control | 8 * bool(route)]) + route + apdu
    return struct.pack(">BBH", 0x81, 0x0a, 4 + len(npdu)) + npdu


@dataclasses.dataclass
class Request:
    route: Route
    service: int
    invoke_id: int = 0
    references: list[Reference] = dataclasses.field(default_factory=list)
    value: bytes = b""
    priority: int = 0

    def names(self, name: Object) -> bool:
        return any(each[0] == name for each in self.references)

    def error(self, error_class: int, code: int) -> bytes:
        return (bytes([0x50, self.invoke_id, self.service]) + enumerated(error_class)
                + enumerated(code))


def context_tags(data: bytes) -> Iterator[tuple[int, int]]:
    """Their first bytes without the length, and their numbers. Opening and closing ones are left
    out."""
    while data:
        size = data[0] & 7 if data[0] & 7 < 6 else 0
        if size:
            yield data[0] >> 4 | 0x10 * (size == 4), int.from_bytes(data[1:1 + size], "big")
        data = data[1 + size:]


def parse(data: bytes) -> Request:
    route, apdu = LOCAL, data[6:]
    if data[5] & 0x20:
        route, apdu = (int.from_bytes(data[6:8], "big"), data[9:9 + data[8]]), data[10 + data[8]:]
    if apdu[0] == 0x10:
        return Request(route, apdu[1])
    request, tags = Request(route, apdu[3], apdu[2]), apdu[4:]
    if request.service == WRITE:
        start = 6 + (tags[5] & 7)
        tags, request.value, request.priority = tags[:start], tags[start + 1:-3], tags[-1]
    name, property_tag = (0, 0), int(request.service != READ_MULTIPLE)
    for number, value in context_tags(tags):
        if number == 0x10:
            name = (value >> 22, value & ANY_INSTANCE)
        elif number == property_tag:
            request.references.append((name, value, None))
        else:
            request.references[-1] = (name, request.references[-1][1], value)
    return request


class Device:
    """`objects`: the encoded values of their properties. `multiple`: it has ReadPropertyMultiple.
    `wildcard`: it takes instance 4194303 for its own. `endless`: so is its object-list."""

    def __init__(self, instance: int, objects: dict[Object, dict[int, bytes]],
                 multiple: bool = True, max_apdu: int = 1476) -> None:
        self.instance, self.objects = instance, objects
        self.multiple, self.max_apdu = multiple, max_apdu
        self.wildcard, self.endless = True, False
        self.writes: list[tuple[Object, bytes, int]] = []  # with the value and the priority

    def own(self, name: Object) -> Object:
        return (DEVICE, self.instance) if self.wildcard and name == (DEVICE, ANY_INSTANCE) else name

    def read(self, reference: Reference) -> bytes | tuple[int, int]:
        """The value, or the class and the code of the error."""
        name, wanted, index = self.own(reference[0]), reference[1], reference[2]
        if name != (DEVICE, self.instance):
            return self.objects[name].get(wanted, (2, 32)) if name in self.objects else (1, 31)
        if wanted == OBJECT_LIST and index is not None:
            if self.endless:
                return tag(12, packed((15, index))) if index else unsigned(2**32 - 1)
            listed = [name, *self.objects]
            return tag(12, packed(listed[index - 1])) if index else unsigned(len(listed))
        return {IDENTIFIER: tag(12, packed(name)), MAX_APDU: unsigned(self.max_apdu),
                NAME: text(f"Controller {self.instance}")}.get(wanted, (2, 32))

    def result(self, reference: Reference, number: int) -> bytes:
        found, index = self.read(reference), reference[2]
        return (tag(number, shortest(reference[1]), True)
                + (b"" if index is None else tag(number + 1, shortest(index), True))
                + (enclosed(number + 2, found) if isinstance(found, bytes) else
                   enclosed(number + 3, enumerated(found[0]) + enumerated(found[1]))))

    def answer(self, request: Request) -> bytes:
        """The APDU."""
        if request.service == WHO_IS:
            return (b"\x10\x00" + tag(12, packed((DEVICE, self.instance)))
                    + unsigned(self.max_apdu) + enumerated(3) + unsigned(999))
        apdu, first = bytes([0x30, request.invoke_id, request.service]), request.references[0]
        if request.service == READ_MULTIPLE:
            if not self.multiple:
                return bytes([0x60, request.invoke_id, 9])
            for name, group in itertools.groupby(request.references, lambda each: each[0]):
                apdu += tag(0, packed(self.own(name)), True) + enclosed(
                    1, b"".join(self.result(each, 2) for each in group))
        elif isinstance(found := self.read(first), tuple):
            return request.error(*found)
        elif request.service == READ:
            apdu += tag(0, packed(self.own(first[0])), True) + self.result(first, 1)
        else:
            self.writes.append((first[0], request.value, request.priority))
            properties = self.objects[first[0]]
            properties[first[1]] = (properties.get(RELINQUISH_DEFAULT, found)
                                    if request.value == NULL else request.value)
            return bytes([0x20, request.invoke_id, WRITE])
        return apdu if len(apdu) <= self.max_apdu else bytes([0x71, request.invoke_id, 4])


# Gets a request and the datagram of its right answer, which is empty for a device that is not
# there. Returns the datagrams to send instead.
Script = Callable[[Request, bytes], list[bytes]]


class Station:
    """One UDP port with a device, or a router to `routed` devices, or both. A router rejects a
    network that has none. Each request takes `delay` seconds, one after the other."""

    def __init__(self, device: Device | None = None, routed: dict[Route, Device] | None = None,
                 delay: float = 0.0) -> None:
        self.devices = {**({LOCAL: device} if device else {}), **(routed or {})}
        self.delay = delay
        self.script: Script = lambda request, answer: [answer]
        self.received: list[bytes] = []
        self.requests: list[Request] = []
        self.senders: list[Address] = []
        self.socket = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
        self.socket.bind(("127.0.0.1", free_port()))
        self.address = f"127.0.0.1:{self.socket.getsockname()[1]}"
        self.stopper, self.stopped = socket.socketpair()
        self.thread = threading.Thread(target=self.serve, daemon=True)
        self.thread.start()

    def close(self) -> None:
        self.stopper.close()
        self.thread.join()
        self.stopped.close()
        self.socket.close()

    def answer(self, request: Request) -> bytes:
        if device := self.devices.get(request.route):
            return datagram(device.answer(request), request.route)
        if request.route[0] and all(route[0] != request.route[0] for route in self.devices):
            return datagram(struct.pack(">BBH", 3, 1, request.route[0]), control=0x80)
        return b""

    def serve(self) -> None:
        waiting: list[tuple[float, list[bytes], Address]] = []
        busy_until = 0.0
        while True:
            limit = max(0.0, waiting[0][0] - time.monotonic()) if waiting else None
            ready = select.select([self.stopped, self.socket], [], [], limit)[0]
            if self.stopped in ready:
                return
            if ready:
                data, sender = self.socket.recvfrom(2048)
                request = parse(data)
                self.received.append(data)
                self.senders.append(sender)
                self.requests.append(request)
                busy_until = max(busy_until, time.monotonic()) + self.delay
                heapq.heappush(waiting,
                               (busy_until, self.script(request, self.answer(request)), sender))
            while waiting and waiting[0][0] <= time.monotonic():
                _, answers, sender = heapq.heappop(waiting)
                for answer in filter(None, answers):
                    self.socket.sendto(answer, sender)
