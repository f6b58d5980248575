#!/usr/bin/python3
"""Two halves of a loop that are put at once on two nodes, so that neither check sees the other."""

import concurrent.futures
import json
import unittest

from lib.connectors import ConnectorCase
from lib.nodes import MOVE_DEADLINE
from lib.wait import wait_until


def rule(source, topic):
    return {"from": source, "queue": {"bytes": "1MiB"}, "republish": {"topic": topic}}


class RuleLoops(ConnectorCase):
    count = 3
    own = True

    def put_half(self, node, name, definition, attempt):
        # A put checks once and then stores one by one, so the others widen the race.
        first = {f"{name}-{n}": rule(f"unused/{attempt}", "nowhere") for n in range(6)}
        path = self.file(f"{name}.yaml", json.dumps({"connectors": {**first, name: definition}}))
        return node.ctl("connector", "put", path)[0]

    def make_loop(self):
        for attempt in range(10):
            self.put({"a": rule("x", "nowhere"), "b": rule("y", "nowhere")})
            with concurrent.futures.ThreadPoolExecutor() as pool:
                codes = [pool.submit(self.put_half, self.nodes[0], "a", rule("x", "y"), attempt),
                         pool.submit(self.put_half, self.nodes[1], "b", rule("y", "x"), attempt)]
            if [each.result() for each in codes] == [0, 0]:
                return
        self.fail("the two commands never overlapped")

    def test_the_rules_stop_keep_their_queues_through_a_fail_over_and_resume(self):
        self.make_loop()
        holder = self.await_state("a", "retrying")
        self.await_state("b", "retrying")
        self.assertIn("loop: a -> b -> a", self.show("a"))
        client = self.client(node=self.nodes.others(holder)[0], keep_alive=0)
        client.subscribe("y", qos=1)
        numbers = [str(n).encode() for n in range(20)]
        for number in numbers:
            client.publish("x", number, 1)
        holder.kill()
        self.failed_node = holder
        self.await_state("a", "retrying")
        wait_until(lambda: self.metric("queued_messages", "a") == 20, "they wait", MOVE_DEADLINE)
        self.assertEqual(self.metric("outputs_total", "a") + self.metric("outputs_total", "b"), 0)

        holder.start()
        self.nodes.await_ready()
        self.failed_node = None
        self.put({"b": rule("y", "z")})
        self.assertEqual([each.payload for each in client.messages(20)], numbers)
        self.await_state("a")


if __name__ == "__main__":
    unittest.main()
