"""The history of a run: what was asked and answered, as it happened. A JSON list a line, appended:

    [number, event, time, client, operation, details]

`event` is invoke, then at most one of ok (success was read), fail (a refusal was read), info (no
answer will come: lost with its connection). Or, under number 0: seen (a message was handed to the
application), note (something everybody has to know: a connection, a fault). The time is monotonic,
taken when the call is made and when its answer is read; what others see of an operation is never
its time. A program that reads it judges; the one that writes it does not.
"""

import json
import os
import time
from json.encoder import encode_basestring_ascii as quoted

FLUSH_BYTES = 1 << 16
ENCODE = json.JSONEncoder(separators=(",", ":"), check_circular=False).encode


class History:
    """Whole lines reach the file, so several processes may append to it."""

    def __init__(self, path):
        self.file = os.open(path, os.O_WRONLY | os.O_CREAT | os.O_APPEND, 0o644)
        self.lines, self.size, self.last = [], 0, 0

    def write(self, number, event, client, operation, details):
        self.write_encoded(number, event, client, operation, ENCODE(details))

    def write_encoded(self, number, event, client, operation, details):
        now = time.monotonic()
        line = f'[{number},"{event}",{now:.6f},{quoted(client)},"{operation}",{details}]'
        self.lines.append(line)
        self.size += len(line)
        if self.size > FLUSH_BYTES:
            self.flush()

    def invoke(self, client, operation, **details):
        self.last += 1
        self.write(self.last, "invoke", client, operation, details)
        return self.last

    def answer(self, number, event, client, operation, **details):
        self.write(number, event, client, operation, details)

    def seen(self, client, packet, connection):
        """Most lines are these: by hand they cost a third."""
        payload = quoted(packet.payload.decode("utf-8", "replace"))
        retain = ',"retain":true' if packet.retain else ""
        self.write_encoded(0, "seen", client, "message",
                           f'{{"topic":{quoted(packet.topic)},"payload":{payload},'
                           f'"qos":{packet.qos},"connection":{connection}{retain}}}')

    def note(self, client, what, **details):
        self.write(0, "note", client, what, details)

    def flush(self):
        if self.lines:
            os.write(self.file, ("\n".join(self.lines) + "\n").encode())
            self.lines, self.size = [], 0
