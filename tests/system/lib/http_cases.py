"""Whom the HTTP sink blames for a failure, on one node and on three. The faults of a test each get
a connector of their own, so that their delays pass together."""

import json

from lib.connectors import ConnectorCase
from lib.nodes import MOVE_DEADLINE
from lib.wait import wait_until
from lib.webhook import Webhook, reply

INFLUX = {"format": "influx", "measurement": "m", "fields": {"v": "${payload}"}}


def answer_with(fault):
    """`fault`: close, silence, page, or a status."""
    if fault == "close":
        raise ConnectionError
    if fault == "page":
        return reply(200, b"<!doctype html>", Content_Type="text/html")
    return None if fault == "silence" else reply(int(fault), b"not this")


def numbers_in(request):
    if request.body.startswith(b"["):
        return [each["payload"] for each in json.loads(request.body)]
    return [int(line.split()[1][2:]) for line in request.body.splitlines()]


class HttpBlameCase(ConnectorCase):
    def serve(self, fails, sections):
        """A connector for each fault in `sections`. fails(numbers) selects the requests that get
        it. Returns the numbers that each connector has stored."""
        stored = {fault: [] for fault in sections}

        def answer(request):
            fault = request.path[1:]
            if fails(numbers_in(request)):
                return answer_with(fault)
            stored[fault] += numbers_in(request)
            return 204
        server = Webhook(answer).start()
        self.addCleanup(server.stop)
        self.put({self.name(fault): {
            "from": "in", "queue": {"bytes": "1MiB"}, "dead_letter": f"dead/{fault}",
            "retry": {"min": "20ms", "max": "100ms"},
            "http": {"url": f"{server.url}/{fault}", **section}}
            for fault, section in sections.items()})
        return stored

    def name(self, fault):
        """New for each test, since counters outlive a connector."""
        return f"{self.id().rpartition('.test_')[2][:12]}-{fault}"

    def publish_numbers(self, count):
        publisher = self.client()
        for number in range(count):
            self.assertLess(publisher.publish("in", str(number), qos=1).code, 0x80)

    def await_stored(self, stored, numbers):
        wait_until(lambda: all(set(each) == set(numbers) for each in stored.values()),
                   lambda: f"{numbers} in {stored}: {self.ctl('list')[1]}", MOVE_DEADLINE)


class HttpBlameRules:
    def test_a_wrong_set_up_keeps_every_message(self):
        wrong = [True]
        stored = self.serve(lambda numbers: wrong, {
            **dict.fromkeys(("400", "401", "404", "415", "500", "close"), {}),
            "409": {"reject_statuses": [409]}, "422": INFLUX, "page": INFLUX})
        self.publish_numbers(12)
        for name in map(self.name, stored):
            wait_until(lambda name=name: self.metric("retries_total", name) >= 6,
                       lambda name=name: self.show(name), MOVE_DEADLINE)
            self.await_state(name, "retrying")
        wrong.clear()
        self.await_stored(stored, range(12))
        self.assertEqual([self.metric("dead_letters_total", self.name(each)) for each in stored],
                         [0] * len(stored))

    def test_one_message_does_not_block_the_rest(self):
        dead = self.client(keep_alive=0)
        dead.subscribe("dead/#", qos=1)
        stored = self.serve(lambda numbers: 2 in numbers, {
            **dict.fromkeys(("409", "413", "415", "500", "502", "close"), {}),
            "silence": {"timeout": "1s"}})
        self.publish_numbers(6)
        self.assertCountEqual([(each.topic, each.payload) for each in dead.messages(len(stored))],
                              [(f"dead/{fault}", b"2") for fault in stored])
        self.await_stored(stored, [0, 1, 3, 4, 5])
        del stored["silence"]  # on a busy machine, good requests may time out and arrive late
        for numbers in stored.values():
            self.assertEqual(list(dict.fromkeys(numbers)), [0, 1, 3, 4, 5])

    def test_large_batches_that_time_out_become_smaller(self):
        stored = self.serve(lambda numbers: len(numbers) > 30,
                            {"silence": {"timeout": "1s"}, "504": {}, "413": {}})
        for name in map(self.name, stored):
            self.assertEqual(self.ctl("pause", name)[0], 0)
        self.publish_numbers(100)
        for name in map(self.name, stored):
            self.assertEqual(self.ctl("resume", name)[0], 0)
        self.await_stored(stored, range(100))
