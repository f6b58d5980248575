"""A shared group on three nodes whose members have unequal rights."""

from lib.shared_rights_cases import Rights, RightsCase
from lib.spread_case import EAGER


class Whole(Rights, RightsCase):
    count = 3
    options = {"shared.spread_rate": 0}


class Spread(Whole):
    options = EAGER


class SpreadAndHashed(Whole):
    options = {**EAGER, "shared.strategy": "hash_topic"}
