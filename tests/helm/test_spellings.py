#!/usr/bin/python3
"""The values schema takes the spellings that the server takes, unless a template reads them."""

import re
import unittest

import generate

# Option: (accepted, refused).
CASES = {
    "mqtt.max_packet_size": (["4096", "10MB", "10 MiB", "10Mi", "1.5GiB", "64k"], ["1.5", "1XB"]),
    "mqtt.session_expiry_max": (["0", "60", "1h30m", "2w", "1 week", "Never"], ["1M", "-1"]),
    "limits.publish_rate": (["100/s", "5/30s", "10 / min", "OFF"], ["100", "5/30"]),
    "limits.publish_bytes": (["1MB/s", "512/s", "1MiB/min", "unlimited"], ["1Mb/s", "1MB"]),
    "mqtt.queue_qos0": (["yes", "True", "off"], ["maybe"]),
    "mqtt.queue_full": (["drop_oldest", "Drop-Oldest"], ["drop"]),
    "log.level": (["INFO", "warn", "warning"], ["trace"]),
    "node.drain_timeout": (["30s"], ["1m30s", "60"]),
    "mqtt.retain": ([], ["no"]),
}


def takes(schema, text):
    return any(each.get("type") == "string" and re.search(each["pattern"], text)
               for each in schema.get("anyOf", [schema]))


class Spellings(unittest.TestCase):
    def test_each_kind_of_value(self):
        sections = generate.config_schema()["properties"]
        for option, (accepted, refused) in CASES.items():
            section, name = option.split(".")
            schema = sections[section]["properties"][name]
            with self.subTest(option=option):
                self.assertEqual([text for text in accepted + refused if takes(schema, text)],
                                 accepted)


if __name__ == "__main__":
    unittest.main()
