"""A shared group on one node whose members have unequal rights."""

from lib.shared_rights_cases import Rights, RightsCase


class RoundRobin(Rights, RightsCase):
    pass


class Hashed(Rights, RightsCase):
    options = {"shared.strategy": "hash_clientid"}
