#!/usr/bin/python3
"""Retries and deadlines survive the loss of a node, and a planned move charges no job."""

import time
import unittest

from lib import job_cases as cases
from lib.job_cases import CLEAN, DURABLE, ERROR, ONE, facts, for_kinds, numbers
from lib.shards import shard_of
from lib.wait import wait_until


class Failures(cases.RestartCases, cases.JobCase):
    count = 3

    def leader_of_queue(self):
        """Its index among the nodes."""
        self.nodes.await_balance()
        shard = shard_of(self.share.removeprefix("$share/"), 4)
        leader, = (each["leader"] for each in self.read("raft", "groups")["groups"]
                   if each["name"] == f"shard-{shard}")
        listed = self.nodes[0].listed()
        return [listed[f"n{node.number}"]["id"] for node in self.nodes].index(leader)

    @for_kinds(CLEAN, DURABLE)
    def test_a_retry_and_a_running_deadline_survive_a_kill_of_the_leader(self):
        self.create("--retry-delay", "2s", "--ack-timeout", "2s")
        leader = self.leader_of_queue()
        worker, began = self.worker(node=leader + 1), time.monotonic()
        self.fill(["hung", "refused"])
        hung, refused = worker.next_publish(), worker.next_publish()
        worker.acknowledge(refused, ERROR)
        self.await_queue(retrying=1)
        self.nodes[leader].kill()
        try:
            again = [worker.message()]
            self.assert_waited(began, 2)
            again = {each.payload: each for each in (*again, worker.message())}
            self.assert_waited(began, 2 + 2)
        finally:
            self.start(self.nodes[leader])
        self.assert_next_attempt(refused, again[b"refused"], "refused: 0x80")
        self.assert_next_attempt(hung, again[b"hung"], "timed_out")
        self.await_empty()

    def test_a_drain_charges_nothing(self):
        self.create("--max-deliveries", "1")
        self.fill(numbers(10))
        workers = self.hold_one_job_each(1)
        self.addCleanup(self.told, "node", "undrain", "n2")
        self.told("node", "drain", "n2")
        for worker in workers:
            self.assertIsNotNone(worker.wait_closed())
        self.finish_uncharged(numbers(10))

    def test_a_rebalance_charges_nothing(self):
        self.nodes.await_ready()
        self.create("--max-deliveries", "1")
        self.fill(numbers(9))
        workers = [self.worker(str(at), (CLEAN, DURABLE)[at % 2], node=0, props=ONE)
                   for at in range(9)]
        held = {facts(each.next_publish())["job-id"] for each in workers}
        others = []
        with self.nodes[0].ctl_process("cluster", "rebalance") as command:
            self.addCleanup(command.kill)

            def replaced():
                # The run waits until each moved client is back.
                while len(others) < int(self.read("cluster", "rebalance", "--status")["moved"]):
                    others.append(self.client(None, node=1 + len(others) % 2))
                return command.poll() is not None
            wait_until(replaced, "the rebalance ends")
        self.assertGreater(len(others), 0)
        jobs = self.worker("last", node=1).messages(len(others))
        self.assertLessEqual({facts(each)["job-id"] for each in jobs}, held)
        self.assert_uncharged(jobs)
        self.await_queue(open=9 - len(jobs), dead_letters=0)


if __name__ == "__main__":
    unittest.main()
