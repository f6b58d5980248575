"""The values of sinks, rules and gateways, on three nodes."""

import unittest

import test_connector_modbus_plant
import test_connector_values


class Table(test_connector_values.Table):
    count = 3


class Rules(test_connector_values.Rules):
    count = 3


class Plant(test_connector_modbus_plant.Plant):
    count = 3


if __name__ == "__main__":
    unittest.main()
