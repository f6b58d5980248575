#!/usr/bin/python3
"""What an operator sees of flow control on one node: the cases of lib/flow_operator_cases.py."""

import unittest

from lib import flow_operator_cases


class Operator(flow_operator_cases.Operator):
    node_count = 1


if __name__ == "__main__":
    unittest.main()
