"""Client events and presence on three nodes; see lib/presence_cases.py."""

import unittest

from lib.presence_cases import Presence


class Events(Presence.Events):
    count = 3


class Changes(Presence.Changes):
    count = 3


if __name__ == "__main__":
    unittest.main()
