"""Helpers of the system tests: raw MQTT packets, clients, brokers.

A program in another folder imports them through a symbolic link `lib.py` to this file.
"""

import os

__path__ = [os.path.dirname(os.path.realpath(__file__))]
