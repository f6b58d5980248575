"""A scripted Modbus TCP gateway on loopback. It takes one connection, and closes any other."""

import select
import socket
import struct
import threading
import time
from collections.abc import Callable

from lib.ports import free_port

# Gets the frames of a request and of its right answer, and returns what is sent instead.
Script = Callable[[bytes, bytes], bytes]


def frame(request: bytes, pdu: bytes) -> bytes:
    """The answer to `request` with this function code and data."""
    return request[:4] + struct.pack(">HB", len(pdu) + 1, request[6]) + pdu


def covers(request: bytes, address: int) -> bool:
    first, count = struct.unpack(">HH", request[8:12])
    return bool(request[7] == 3 and first <= address < first + count)


class ModbusGateway:
    """`units`: the holding registers of each unit; any other unit is silent. `deaf`: for how many
    seconds a new connection ignores requests. `functions`: any other gets exception 1."""

    def __init__(self, units: dict[int, dict[int, int]], deaf: float = 0.0) -> None:
        self.units, self.deaf = units, deaf
        self.functions = {3, 6, 16, 22}
        self.script: Script = lambda request, answer: answer
        self.requests: list[bytes] = []  # from the unit on
        self.accepted = self.refused = 0
        self.listener = socket.create_server(("127.0.0.1", free_port()))
        self.address = f"127.0.0.1:{self.listener.getsockname()[1]}"
        self.peer: socket.socket | None = None
        self.opened = 0.0
        self.input = b""
        self.stopper, self.stopped = socket.socketpair()
        self.thread = threading.Thread(target=self.serve, daemon=True)
        self.thread.start()

    def close(self) -> None:
        self.stopper.close()
        self.thread.join()
        for each in (self.listener, self.stopped, self.peer):
            if each:
                each.close()

    def writes(self) -> list[str]:
        return [each.hex(" ") for each in self.requests if each[1] != 3]

    def serve(self) -> None:
        while True:
            watched = [each for each in (self.stopped, self.peer, self.listener) if each]
            ready = select.select(watched, [], [])[0]
            if self.stopped in ready:
                return
            if self.peer and self.peer in ready:
                self.receive(self.peer)
            elif self.peer:
                self.listener.accept()[0].close()
                self.refused += 1
            else:
                self.peer, self.input = self.listener.accept()[0], b""
                self.opened = time.monotonic()
                self.accepted += 1

    def receive(self, peer: socket.socket) -> None:
        try:
            data = peer.recv(4096)
            self.input += data
            while len(self.input) > 6 and len(self.input) >= (size := 6 + self.input[5]):
                request, self.input = self.input[:size], self.input[size:]
                peer.sendall(self.answer(request))
        except OSError:
            data = b""
        if not data:
            peer.close()
            self.peer = None

    def answer(self, request: bytes) -> bytes:
        if time.monotonic() - self.opened < self.deaf:
            return b""
        self.requests.append(request[6:])
        registers = self.units.get(request[6])
        right = b"" if registers is None else frame(request, self.execute(registers, request[7:]))
        return self.script(request, right)

    def execute(self, registers: dict[int, int], pdu: bytes) -> bytes:
        function, address, word = struct.unpack(">BHH", pdu[:5])
        if function not in self.functions:
            return bytes([function | 0x80, 1])
        if function == 3:
            words = [registers[at] for at in range(address, address + word)]
            return struct.pack(f">BB{word}H", 3, 2 * word, *words)
        if function == 16:
            registers.update(enumerate(struct.unpack(f">{word}H", pdu[6:]), address))
            return pdu[:5]
        if function == 22:
            word = registers[address] & word | int.from_bytes(pdu[5:], "big") & ~word
        registers[address] = word
        return pdu
