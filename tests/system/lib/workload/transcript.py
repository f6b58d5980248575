"""A history as text, for whoever looks into a failure."""

import datetime
import time

from lib.workload.history import NEVER

EPOCH = time.time() - time.monotonic()


def clock(at):
    """As in the nodes' logs."""
    if at == NEVER:
        return "never"
    return f"{datetime.datetime.fromtimestamp(EPOCH + at, datetime.UTC):%H:%M:%S.%f}"[:-3]


def history_lines(history):
    for each in history.messages.values():
        yield f"{clock(each.sent)} sent {each} {each!r}\n"
    for each in history.requests:
        yield f"{clock(each.sent)} {each}\n"
    for stays in history.connections.values():
        yield from (f"{clock(each.opened)} {each}\n" for each in stays)
    for reader, stays in history.stays.items():
        for stay in stays:
            yield (f"{clock(stay.opened)} {reader} connects to n{stay.node}, subscribed "
                   f"{clock(stay.subscribed)}, ended {clock(stay.ended)} {stay.cut}\n")
            for each in stay.deliveries:
                yield (f"{clock(each.at)} {reader} got {each.message} qos={each.qos} "
                       f"replayed={each.replayed} answered={each.answered}\n")
