"""What the tests of refused starts and of salvage share: a directory's hash, and known contents."""

import hashlib
import json
import os
import pathlib
import subprocess

from lib.nodes import CTL, MOVE_DEADLINE
from lib.wait import wait_until, wait_until_still


def fingerprint(directory):
    """Every name below it, with the hash of each file."""
    root = pathlib.Path(directory)
    return {str(path.relative_to(root)):
            hashlib.sha256(path.read_bytes()).hexdigest() if path.is_file() else None
            for path in root.rglob("*")}


def newest_wal(broker):
    return max(pathlib.Path(broker.data_dir, "log").glob("*.log"))


def kill_when_marked(*brokers):
    """Leaves a WAL, unlike an orderly stop, and durable marks that cover it."""
    marks = [pathlib.Path(each.data_dir, "DURABLE") for each in brokers]
    wait_until_still(lambda: [each.exists() and each.read_bytes() for each in marks],
                     "the logs rest", 2.5, MOVE_DEADLINE)
    for each in brokers:
        each.kill()


def durable(case, broker, client_id, **options):
    """A durable client, as soon as its shard is led."""
    def attempt():
        client = broker.client()
        client.deadline = MOVE_DEADLINE
        case.addCleanup(client.close)
        client.connect(client_id, clean=False, props={"session_expiry": 3600}, **options)
        return client if client.connack.code == 0 else client.close()
    return wait_until(attempt, f"{client_id} connects", MOVE_DEADLINE)


def queue_messages(case, broker, client_id, count):
    """An offline session with `count` messages; returns their payloads."""
    client = durable(case, broker, client_id)
    client.subscribe(f"to/{client_id}", qos=1)
    client.disconnect()
    writer = durable(case, broker, f"writer-{client_id}")
    payloads = [f"{client_id} {number}".encode() for number in range(count)]
    for payload in payloads:
        case.assertEqual(writer.publish(f"to/{client_id}", payload, qos=1).code, 0)
    writer.disconnect()
    return payloads


def assert_queued(case, broker, client_id, payloads):
    client = durable(case, broker, client_id)
    case.assertTrue(client.connack.session_present)
    case.assertEqual([each.payload for each in client.messages(len(payloads))], payloads)
    client.disconnect()


def offline_ctl(broker, *arguments):
    """quoratectl with this broker's configuration: (exit code, its JSON or None, complaints)."""
    command = broker.command()
    # What precedes the program, such as read faults, holds for the tool too.
    at = command.index(broker.binary) if broker.binary in command else 0
    done = subprocess.run([*command[:at], CTL, "-o", "json", *arguments, *command[at + 1:]],
                          cwd=broker.home, capture_output=True, text=True, timeout=120, check=False,
                          env={**os.environ, "HOME": broker.home})
    return done.returncode, json.loads(done.stdout) if done.stdout else None, done.stderr
