"""What ordinary devices do, on three nodes with default options; see lib/device_cases.py."""

import unittest

from lib.device_cases import Devices, ThreeNodes


class ControlCharacters(ThreeNodes, Devices.ControlCharacters):
    pass


class LargePackets(ThreeNodes, Devices.LargePackets):
    pass


class KeepAlive(ThreeNodes, Devices.KeepAlive):
    pass


class ManySubscriptions(ThreeNodes, Devices.ManySubscriptions):
    pass


class Fleets(ThreeNodes, Devices.Fleets):
    pass


if __name__ == "__main__":
    unittest.main()
