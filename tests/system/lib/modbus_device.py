"""A Modbus TCP device on loopback: pymodbus, with a log of requests and faults on demand."""

import asyncio
import json
import logging
import threading
from typing import Any

from pymodbus.datastore import ModbusServerContext, ModbusSlaveContext, ModbusSparseDataBlock

try:
    from pymodbus.server.async_io import ModbusTcpServer
    from pymodbus.transaction import ModbusRtuFramer as RTU
    OLD_API = True  # Debian 12 has pymodbus 3.0, Debian 13 has 3.8
except ImportError:
    from pymodbus.server import ModbusTcpServer
    OLD_API = False
    RTU = "rtu"

from lib.ports import free_port
from lib.wait import DEADLINE

logging.getLogger("pymodbus").setLevel(logging.CRITICAL)

Table = dict[int, int]
FIRST = 1  # where pymodbus keeps address 0


class Tables(ModbusSlaveContext):
    """Only the given addresses exist; any other raises exception 2."""

    def __init__(self, **tables: Table) -> None:
        super().__init__(**{
            key: ModbusSparseDataBlock({FIRST + at: value
                                        for at, value in (table or {65535: 0}).items()})
            for key, table in tables.items()})
        self.requests: list[tuple[int, int, int]] = []
        self.writes: list[tuple[int, int, list[int]]] = []

    def validate(self, fc_as_hex: int, address: int, count: int = 1) -> bool:
        self.requests.append((fc_as_hex, address, count))
        return super().validate(fc_as_hex, address, count)

    def getValues(self, fc_as_hex: int, address: int, count: int = 1) -> Any:
        if not OLD_API and fc_as_hex in (1, 2):  # which pymodbus 3.8 does not validate
            self.requests.append((fc_as_hex, address, count))
        return super().getValues(fc_as_hex, address, count)

    def setValues(self, fc_as_hex: int, address: int, values: list[int]) -> None:
        self.writes.append((fc_as_hex, address, [int(each) for each in values]))
        super().setValues(fc_as_hex, address, values)


class ModbusDevice:
    """`answer`: bytes that replace every answer, or b"" for silence. `confirms_writes`: if false,
    a write is executed and not answered. The tables outlive stop()."""

    def __init__(self, holding: Table, inputs: Table | None = None, coils: Table | None = None,
                 discrete: Table | None = None, rtu: bool = False) -> None:
        self.framing = {"framer": RTU} if rtu else {}
        self.tables = Tables(hr=holding, ir=inputs or {}, co=coils or {}, di=discrete or {})
        self.port = free_port()
        self.address = f"127.0.0.1:{self.port}"
        self.answer: bytes | None = None
        self.confirms_writes = True
        self.server: Any = None
        self.loop = asyncio.new_event_loop()
        self.thread = threading.Thread(target=self.loop.run_forever, daemon=True)
        self.thread.start()
        self.start()

    def call(self, coroutine: Any) -> None:
        asyncio.run_coroutine_threadsafe(coroutine, self.loop).result(DEADLINE)

    def replacement(self, function_code: int) -> bytes | None:
        return b"" if not self.confirms_writes and function_code in (5, 6, 16) else self.answer

    def manipulate(self, response: Any) -> tuple[Any, bool]:
        answer = self.replacement(response.function_code)
        return (response, False) if answer is None else (answer, True)

    def trace(self, sending: bool, packet: bytes) -> bytes:
        answer = self.replacement(packet[7]) if sending else None
        return packet if answer is None else answer

    def start(self) -> None:
        async def listen() -> None:
            options = ({"allow_reuse_address": True, "response_manipulator": self.manipulate}
                       if OLD_API else {"trace_packet": self.trace})
            self.server = ModbusTcpServer(ModbusServerContext({1: self.tables}, single=False),
                                          address=("127.0.0.1", self.port), **options,
                                          **self.framing)
            if OLD_API:
                self.serving = asyncio.create_task(self.server.serve_forever())
                await self.server.serving
            else:
                await self.server.serve_forever(background=True)
        self.call(listen())

    def drop_connections(self) -> None:
        async def drop() -> None:
            for handler in list(self.server.active_connections.values()):
                handler.transport.close()
        self.call(drop())

    def stop(self) -> None:
        async def end() -> None:
            if OLD_API:
                self.serving.cancel()
                await asyncio.wait([self.serving])
            else:
                await self.server.shutdown()
        self.call(end())
        self.drop_connections()

    def close(self) -> None:
        async def end_tasks() -> None:
            tasks = asyncio.all_tasks() - {asyncio.current_task()}
            for task in tasks:
                task.cancel()
            await asyncio.gather(*tasks, return_exceptions=True)
        self.stop()
        self.call(end_tasks())
        self.loop.call_soon_threadsafe(self.loop.stop)
        self.thread.join()
        self.loop.close()

    def set_holding(self, address: int, *words: int) -> None:
        async def store() -> None:
            self.tables.store["h"].setValues(FIRST + address, list(words))
        self.call(store())


class Watcher:
    """The JSON messages below a connector's prefix, topic by topic."""

    def __init__(self, client: Any, prefix: str) -> None:
        self.client, self.prefix = client, prefix
        self.waiting: dict[str, list[Any]] = {}
        client.subscribe(f"{prefix}/+", f"{prefix}/+/result", qos=1)

    def next(self, name: str) -> Any:
        topic = f"{self.prefix}/{name}"
        while not self.waiting.get(topic):
            packet = self.client.message()
            self.waiting.setdefault(packet.topic, []).append(json.loads(packet.payload))
        return self.waiting[topic].pop(0)

    def next_with(self, name: str, **members: Any) -> Any:
        """Skips messages until one has these members."""
        while True:
            message = self.next(name)
            if members.items() <= message.items():
                return message

    def send(self, point: str, payload: Any, qos: int = 1, retain: bool = False) -> None:
        self.client.publish(f"{self.prefix}/{point}/set", json.dumps(payload).encode(), qos=qos,
                            retain=retain)

    def command(self, point: str, payload: Any, qos: int = 1, retain: bool = False) -> Any:
        """Its result."""
        self.send(point, payload, qos, retain)
        return self.next(f"{point}/result")
