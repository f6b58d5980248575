"""Wrong values at the start and on SIGHUP of a real process, a sample of each type.

tests/unit/config/wrong_values_test.cpp goes through every option and key.
"""

import unittest

from lib.broker import command_line
from lib.case import quorate_only
from lib.file_broker import FileBroker

URL = {"url": "tls://127.0.0.1:8883"}
# Option, value, and what the error says.
WRONG = [
    ("listeners", [{**URL, "tls": {"verify_client": "required"}}],
     'listeners[0].tls.verify_client: expected one of `none`, `optional`, `require`, got "req'),
    ("listeners", [{**URL, "tls": {"cert": ["a", "b"]}}], "listeners[0].tls.cert: expected text"),
    ("listeners", [{**URL, "tls": {"sni": [{"key": {"a": 1}}]}}], "tls.sni[0].key: expected text"),
    ("listeners", [{**URL, "auth": {"allow_anonymous": "all"}}], "allow_anonymous: expected one"),
    ("listeners", [{**URL, "auth": {"chain": {"a": 1}}}], "auth.chain: expected a list"),
    ("listeners", [{**URL, "max_connections": [1]}], "max_connections: expected count"),
    ("listeners", [{**URL, "proxy_protocol": {"a": 1}}], "proxy_protocol: expected true or false"),
    ("mqtt.retain", "maybe", "mqtt.retain: expected true or false"),
    ("mqtt.max_qos", 3, "mqtt.max_qos: expected a whole number"),
    ("mqtt.max_topic_bytes", "30s", "mqtt.max_topic_bytes: expected a size"),
    ("mqtt.max_keep_alive", [1], "mqtt.max_keep_alive: expected duration"),
    ("mqtt.queue_full", "drop", "mqtt.queue_full: expected one of"),
    ("mqtt.ordered_topics", "a/#, b", "mqtt.ordered_topics: expected a list"),
    ("limits.publish_rate", 5, "limits.publish_rate: expected a rate"),
    ("cluster.seeds", [{"a": 1}], "cluster.seeds: expected host:port"),
]
RULES = "rules:\n  - {user: archiver, max_queued_bytes: 50GiB}\n"


@quorate_only
class WrongValues(unittest.TestCase):
    def broker(self, options=None):
        broker = FileBroker(options)
        self.addCleanup(broker.stop)
        return broker

    def assert_refused_at_start(self, broker, expected):
        for arguments in ((), ("--check-config",)):
            done = command_line(*arguments, "--config", broker.path, cwd=broker.home)
            self.assertEqual(done.returncode, 2, done.stdout)
            self.assertIn(expected, done.stdout)

    def test_a_start_exits_with_2_and_a_reload_changes_nothing(self):
        broker = self.broker().start()
        client = broker.client()
        self.addCleanup(client.close)
        client.connect("stays", keep_alive=0)
        good = dict(broker.options)
        for option, value, expected in WRONG:
            with self.subTest(option=option, value=value):
                broker.options = {**good, option: value, "mqtt.max_topic_levels": 1}
                broker.write()
                self.assert_refused_at_start(broker, expected)
                told = "\n".join(broker.hang_up("failed"))
                self.assertIn(f"{broker.place(option)}: {option}", told)
                self.assertLess(client.publish("two/levels", qos=1).code, 0x80)

    def test_ordered_topics_are_topic_filters(self):
        good = '["#", "plant/+/state"]'
        for bad in ('["a/#/b"]', '[a+]', '["$share/g/a"]', '["a\\x01"]', "#/a", None):
            value = bad or good
            for done in (command_line("--check-config", "--set", f"mqtt.ordered_topics={value}"),
                         command_line("--check-config",
                                      env={"QUORATE_MQTT__ORDERED_TOPICS": value})):
                self.assertEqual(done.returncode, 2 if bad else 0, done.stdout)
                self.assertEqual("topic filter" in done.stdout, bool(bad), done.stdout)

    def test_queue_rules_are_read_at_the_start_and_again_on_sighup(self):
        broker = self.broker({"mqtt.queue_rules": "queues.yaml"})

        def write(text):
            broker.write_file("queues.yaml", text)
        broker.write()
        self.assert_refused_at_start(broker, "mqtt.queue_rules: cannot read")
        write(RULES)
        broker.start()
        write(RULES + "  - {user: a, queue_full: drop}\n")
        self.assert_refused_at_start(broker, "queues.yaml:3: queue_full: expected pace")
        self.assertIn("queues.yaml:3: queue_full", "\n".join(broker.hang_up("failed")))
        write(RULES + "  - {user: a, queue_full: drop_oldest}\n")
        broker.hang_up("ok")

    def test_the_defaults_fit_the_memory_of_the_charts_default_pod(self):
        done = command_line("--check-config", "--set", "limits.memory_high_water=768MiB",
                            "--set", "node.loops=2", "--set", "node.workers=2")
        self.assertEqual(done.returncode, 0, done.stdout)


if __name__ == "__main__":
    unittest.main()
