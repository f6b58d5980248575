"""No login gains a right from a removed or misspelt record, on three nodes."""

from lib import missing_rights


class ThreeNodes(missing_rights.MissingRightsCase):
    count, worlds, steps = 3, 4, 5
