"""The OPC UA connector against node-opcua, on three nodes."""

import unittest

import test_connector_opcua_library


class Library(test_connector_opcua_library.Library):
    count = 3


if __name__ == "__main__":
    unittest.main()
