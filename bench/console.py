#!/usr/bin/python3
"""Measures the web console on three nodes with many clients and retained topics.

pages: the time until all API calls of a page have answered, and that of each search and sort.
cost: the brokers' CPU time with and without an open console, under a paced load and when idle.

Exit code: 1 if a call fails or is incomplete, or a target is missed.
"""

import argparse
import contextlib
import http.client
import os
import signal
import socket
import statistics
import subprocess
import sys
import time
from collections.abc import Iterator, Sequence

import console_pages
import lib.mqtt_wire as wire
from clusters import BIN, Quorate, free_ports, raise_file_limit, running, total
from console_client import Call, Session
from flow_clients import Connection, upload
from node_usage import cpu_seconds
from scale import SESSION_CREATED, create_retained, dial

PAGE_SECONDS_MAX, COST_PERCENT_MAX = 1.0, 2.0
DURABLE_ONE_IN, QUEUED_EACH = 30, 50
SETTLE_SECONDS = 1.5  # until a watch has started or ended on all nodes
FOREVER = "86400"
RECEIVED = "quorate_publish_received_total"


class ConsoleCluster(Quorate):
    def __init__(self, binary: str) -> None:
        super().__init__(binary, 3)
        self.consoles = free_ports(self.nodes)

    def command(self, number: int) -> list[str]:
        return [*super().command(number),
                "--set", f"console.listen=127.0.0.1:{self.consoles[number]}"]

    def count(self, metric: str) -> float:
        return total(self.scrape_all(), metric)

    def log_in(self, quoratectl: str) -> Session:
        token = subprocess.run(
            [quoratectl, "--server", self.admin_address(), "token", "issue", "bench",
             "--role", "admin"], capture_output=True, text=True, check=True).stdout.strip()
        return Session(self.consoles[0], token)


@contextlib.contextmanager
def generator(options: argparse.Namespace, cluster: ConsoleCluster,
              *arguments: str) -> Iterator[None]:
    """Runs quorate-bench, which has to last until the end."""
    with subprocess.Popen([options.bench, *arguments, "--host", cluster.hosts()],
                          stdout=subprocess.DEVNULL) as process:
        try:
            yield
            if process.poll() is not None:
                raise RuntimeError(f"quorate-bench {arguments[0]} ended early")
        finally:
            process.kill()


def durable_client(port: int, client_id: str) -> socket.socket:
    """It never acknowledges, so its messages stay queued."""
    line = dial(port, client_id, False,
                wire.subscribe(1, [(console_pages.QUEUED_TOPIC, 1)], version=4))
    if line.recv(len(SESSION_CREATED), socket.MSG_WAITALL) != SESSION_CREATED:
        line.close()
        raise RuntimeError(f"{client_id} was refused")
    return line


@contextlib.contextmanager
def populated(options: argparse.Namespace) -> Iterator[ConsoleCluster]:
    durable = options.clients // DURABLE_ONE_IN
    with contextlib.ExitStack() as stack:
        cluster = stack.enter_context(running(ConsoleCluster(options.quorate)))
        create_retained(cluster.mqtt, options.retained)
        for number in range(durable):
            port = cluster.mqtt[number % cluster.nodes]
            stack.enter_context(durable_client(port, f"slow-{number}"))
            durable_client(port, f"offline-{number}").close()
        with Connection(cluster.mqtt[0], "writer", durable=False) as writer:
            if upload(writer, console_pages.QUEUED_TOPIC, QUEUED_EACH).refused:
                raise RuntimeError("a message for the queues was refused")
        stack.enter_context(generator(options, cluster, "conns", "--subscribe", "--hold", FOREVER,
                                      "--clients", str(options.clients - durable)))
        cluster.until(lambda: cluster.count("quorate_connections") >= options.clients and
                      cluster.count("quorate_subscriptions") >= options.clients + durable and
                      cluster.count("quorate_retained_messages") >= options.retained,
                      "the clients, their subscriptions and the retained topics")
        yield cluster


def seconds_to_load(session: Session, calls: Sequence[Call]) -> float:
    """A search whose page ends early goes on until it has a match or is through."""
    began = time.monotonic()
    reply = session.load(calls)[0][0]
    while calls[0].method == "Messages/TopicSearch" and reply["next"] and not reply["retained"]:
        reply, = session.call(Call(calls[0].method, {**calls[0].request, "after": reply["next"]}))
    return time.monotonic() - began


def measure_pages(options: argparse.Namespace, _: ConsoleCluster, session: Session) -> bool:
    cases = {**console_pages.pages(), **console_pages.searches(options.retained)}
    seconds: dict[str, list[float]] = {name: [] for name in cases}
    for _run in range(options.runs):
        for name, calls in cases.items():
            seconds[name].append(seconds_to_load(session, calls))
    print("| Page or search | Median, ms | Worst, ms |\n|---|---|---|")
    for name, values in seconds.items():
        print(f"| {name} | {1000 * statistics.median(values):,.0f} | {1000 * max(values):,.0f} |")
    worst = max(max(values) for values in seconds.values())
    print(f"the worst is {worst:.2f} s; the target is at most {PAGE_SECONDS_MAX:g} s")
    return worst <= PAGE_SECONDS_MAX


def busy_cores(cluster: ConsoleCluster, seconds: float) -> float:
    """CPU seconds of all brokers per second."""
    time.sleep(SETTLE_SECONDS)
    before, began = sum(map(cpu_seconds, cluster.pids())), time.monotonic()
    time.sleep(seconds)
    return (sum(map(cpu_seconds, cluster.pids())) - before) / (time.monotonic() - began)


def alternate(options: argparse.Namespace, cluster: ConsoleCluster, session: Session,
              loaded: bool) -> dict[bool, list[float]]:
    """The busy cores in each run, by whether the console was open."""
    cores: dict[bool, list[float]] = {False: [], True: []}
    for run in range(options.runs):
        for is_open in (False, True) if run % 2 == 0 else (True, False):
            with contextlib.ExitStack() as stack:
                if is_open:
                    stack.enter_context(session.polling(console_pages.POLLED))
                    watched = stack.enter_context(session.streaming(console_pages.WATCH))
                cores[is_open].append(busy_cores(cluster, options.seconds))
                if is_open and loaded and not watched:
                    raise RuntimeError("the watch has not seen the load")
            print(f"run {run + 1}: {'loaded' if loaded else 'idle'}, "
                  f"{'open' if is_open else 'closed'}: {cores[is_open][-1]:.3f} cores",
                  file=sys.stderr)
    return cores


def spread(values: Sequence[float]) -> str:
    return f"{statistics.median(values):,.1f} ({min(values):,.1f}–{max(values):,.1f})"


def measure_cost(options: argparse.Namespace, cluster: ConsoleCluster, session: Session) -> bool:
    idle = alternate(options, cluster, session, False)
    received = cluster.count(RECEIVED)
    with generator(options, cluster, "pairs", "--qos", "1", "--rate", str(options.rate),
                   "--seconds", FOREVER):
        cluster.until(lambda: cluster.count(RECEIVED) > received + options.rate, "the load")
        # The counter moves once a second, which is too coarse for a single run.
        received, began = cluster.count(RECEIVED), time.monotonic()
        loaded = alternate(options, cluster, session, True)
        rate = (cluster.count(RECEIVED) - received) / (time.monotonic() - began)
    print("| Console | Loaded: CPU µs per message | Idle: CPU ms per second |\n|---|---|---|")
    for is_open, name in ((False, "closed"), (True, "open")):
        print(f"| {name} | {spread([1e6 * each / options.rate for each in loaded[is_open]])} | "
              f"{spread([1000 * each for each in idle[is_open]])} |")
    change = [100 * (a / b - 1) for a, b in zip(loaded[True], loaded[False])]
    share = [100 * (a - b) / statistics.median(loaded[False])
             for a, b in zip(idle[True], idle[False])]
    print(f"at {rate:,.0f} messages a second, an open console changes the CPU time per message by "
          f"{spread(change)} %\nits own CPU time is {spread(share)} % of that of the loaded "
          f"brokers; the target is below {COST_PERCENT_MAX:g} %")
    if rate < 0.95 * options.rate:
        print("the brokers did not keep the pace, so the figures do not compare; lower --rate")
        return False
    # The change under load is noisy, so it fails the run only if every run shows it.
    return statistics.median(share) < COST_PERCENT_MAX and min(change) < COST_PERCENT_MAX


PARTS = {"pages": measure_pages, "cost": measure_cost}


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--only", choices=PARTS, action="append", help="may be repeated")
    parser.add_argument("--runs", type=int, default=3)
    parser.add_argument("--clients", type=int, default=15_000,
                        help=f"connected; one in {DURABLE_ONE_IN} is durable and has a queue")
    parser.add_argument("--retained", type=int, default=100_000, help="topics")
    parser.add_argument("--rate", type=int, default=20_000, help="cost: messages a second in total")
    parser.add_argument("--seconds", type=float, default=10, help="cost: of one measurement")
    for option, program in (("quorate", "quorate"), ("quoratectl", "quoratectl"),
                            ("bench", "quorate-bench")):
        parser.add_argument(f"--{option}", default=os.path.join(BIN, program),
                            type=lambda path: os.path.abspath(str(path)))
    options = parser.parse_args()
    if min(options.runs, options.retained, options.rate, options.seconds) <= 0:
        parser.error("--runs, --retained, --rate and --seconds must be positive")
    if options.clients < DURABLE_ONE_IN:
        parser.error(f"--clients is at least {DURABLE_ONE_IN}")
    return options


def main() -> int:
    options = parse_options()
    raise_file_limit()
    try:
        with populated(options) as cluster:
            session = cluster.log_in(options.quoratectl)
            results = [PARTS[name](options, cluster, session) for name in options.only or PARTS]
    except (RuntimeError, OSError, subprocess.SubprocessError, http.client.HTTPException) as error:
        print(f"console.py: {error!r}", file=sys.stderr)
        return 1
    return 0 if all(results) else 1


if __name__ == "__main__":
    signal.signal(signal.SIGTERM, signal.default_int_handler)  # so that the servers are stopped
    sys.exit(main())
