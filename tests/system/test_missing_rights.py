"""No login gains a right from a removed or misspelt record, on one node."""

from lib import missing_rights


class OneNode(missing_rights.MissingRightsCase):
    pass
