"""Devices that log in together, and a login service that answers one request at a time."""

import asyncio
import base64
import collections
import concurrent.futures
import hashlib
import random
import time

from lib import mqtt_wire as wire
from lib.wait import let_pass
from lib.webhook import Webhook


def fast_line(name, password="right", groups=""):
    """With the hash of mosquitto 1.6."""
    salt = hashlib.sha1(name.encode()).digest()[:12]
    parts = (salt, hashlib.sha512(password.encode() + salt).digest())
    text = "$".join(base64.b64encode(part).decode() for part in parts)
    return f"{name}:$6${text}{groups and ':' + groups}\n"


class SerialEndpoint(Webhook):
    """It says yes `rate` times a second, in order, also to callers that have left."""

    def __init__(self, rate):
        super().__init__(self.answer_in_turn)
        self.rate, self.free_at = rate, 0
        self.worker = concurrent.futures.ThreadPoolExecutor(1)

    def answer_in_turn(self, _):
        def work(arrived):
            self.free_at = max(self.free_at, arrived) + 1 / self.rate
            let_pass(max(0, self.free_at - time.monotonic()))
        self.worker.submit(work, time.monotonic()).result()
        return 204


async def attempt(port, name, password, subscribes):
    """The code of its CONNACK, or else of its SUBACK."""
    reader, writer = await asyncio.open_connection("127.0.0.1", port)
    try:
        writer.write(wire.connect(name, version=4, username=name, password=password.encode()))
        code = (await reader.readexactly(4))[3]
        if code or not subscribes:
            return code
        writer.write(bytes([0x82, len(name) + 5, 0, 1, 0, len(name)]) + name.encode() + b"\0")
        return (await reader.readexactly(5))[4]
    finally:
        writer.close()


def log_in(ports, passwords, within, subscribes=False, patience=10, retry=True):
    """Devices start within a second, wait `patience` for an answer, and retry after 2 to 4 s.
    Counts their attempts by the code of MQTT 3.1.1; None is no answer."""
    codes, dice = collections.Counter(), random.Random(1)

    async def device(port, name):
        pause, code = dice.random(), None
        while code != 0:
            await asyncio.sleep(pause)
            try:
                code = await asyncio.wait_for(attempt(port, name, passwords[name], subscribes),
                                              patience)
            except (OSError, EOFError, asyncio.TimeoutError):
                code = None
            codes[code] += 1
            if not retry:
                return
            pause = dice.uniform(2, 4)

    async def run():
        await asyncio.wait([asyncio.create_task(device(ports[at % len(ports)], name))
                            for at, name in enumerate(passwords)], timeout=within)
    asyncio.run(run())
    return codes
