"""How a test waits: for a condition, with a deadline. The only file of the tests that sleeps.

`let_pass` is for time as the stimulus: an expiry, a client that drips, the random moment of a kill.
It is never a guess at how long something takes.
"""

import time
import unittest

# For whatever has to come. It measures no speed: it ends a test where nothing will come any more,
# and a machine that is busy with other things has to pass all the same.
DEADLINE = 30.0
POLL_SECONDS = 0.02  # two scrapes a poll are what /metrics lets one address have, 100 a second
POLL_SECONDS_MAX = 0.2


class NotInTime(AssertionError):
    """A condition did not come true before its deadline."""


def let_pass(seconds):
    """For expiries and delays, where time itself is what the test needs."""
    time.sleep(seconds)


def wait_until(condition, what, timeout=DEADLINE):
    """The first true value of `condition`. `what` is told when it comes too late: a text, or a
    function that makes one then."""
    started = time.monotonic()
    deadline = started + timeout
    while not (found := condition()):
        if time.monotonic() > deadline:
            raise NotInTime(f"not in time: {what() if callable(what) else what}")
        # A poll may start a process, so a long wait polls less often.
        let_pass(min(max(POLL_SECONDS, (time.monotonic() - started) / 8), POLL_SECONDS_MAX))
    return found


def wait_until_still(reading, what, still, timeout):
    """Until `reading` has given the same value for `still` seconds."""
    last, since = reading(), time.monotonic()

    def unchanged():
        nonlocal last, since
        now = reading()
        if now != last:
            last, since = now, time.monotonic()
        return time.monotonic() - since >= still
    wait_until(unchanged, what, timeout)


def in_time(seconds, attempt, tries=10):
    """What `attempt` returned when it took less than `seconds`: for acts that have to fall into a
    time, as a resumption into an expiry. It judges nothing, and each try has names of its own."""
    for _ in range(tries):
        started = time.monotonic()
        found = attempt()
        if time.monotonic() - started < seconds:
            return found
    raise unittest.SkipTest(f"this machine takes longer than {seconds} s for it")
