"""The rules of connections and sessions: wills, takeovers and expiry."""

import itertools

from lib.workload.history import NEVER

NOTICED_SECONDS = 6  # after which a broker has noticed that a client is gone
LATE_SECONDS = 5  # by which an expiry may be late
WILL_LATE_SECONDS = 10


def will_is_due(history, stay, now):
    """G6: True if the will of this connection has to come, False if it must not, else None."""
    if stay.accepted == NEVER:
        return False if stay.refused else None
    if stay.ended == NEVER:
        return False
    if stay.left != NEVER:
        return None if history.disturbed(stay.left - 1, stay.ended + 1) else False
    if stay.will_delay:
        due = stay.ended + stay.will_delay
        back = min((each.accepted for each in history.connections[stay.client_id]
                    if each.opened > stay.opened), default=NEVER)
        if back < due:
            return False
        if back != NEVER or now < due + WILL_LATE_SECONDS:
            return None
    return True


def will(history):
    """One that is due is owed like any message, and one that comes twice is a duplicate."""
    for message in history.arrived():
        if message.is_will() and will_is_due(history, message.stay, NEVER) is False:
            yield f"{message} came, although its client was refused, left, returned or is there"


def takeover(history):
    """G7. Of two connections that open at once, either may be the later one."""
    replaced = {stay: min((each.accepted for each in stays if each.opened > stay.accepted),
                          default=NEVER)
                for stays in list(history.connections.values())
                for stay in stays if stay.accepted != NEVER}
    arrived = history.arrived()
    for each in list(history.messages.values()):
        if each.sent > replaced.get(each.stay, NEVER) and (each.acknowledged or each in arrived):
            yield f"{each} took effect, although a later connection had its CONNACK before"


def session(history):
    """G8. A CONNECT without success may have touched the session, so it parts its neighbours."""
    for name, stays in list(history.connections.items()):
        for before, after in itertools.pairwise(stays):
            if not (before.expiry and
                    before.accepted <= before.ended <= after.opened <= after.accepted < NEVER):
                continue
            due = before.ended + before.expiry
            late = (after.opened > due + NOTICED_SECONDS + LATE_SECONDS
                    and not history.disturbed(before.ended, after.accepted))
            if late if after.resumed else after.accepted < due:
                yield (f"that of {name} was {'there' if after.resumed else 'gone'} "
                       f"{after.opened - before.ended:.1f} s after its connection, "
                       f"of {before.expiry}")
