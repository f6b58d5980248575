"""Prints the results of compare_cluster.py as Markdown tables."""

import statistics

from cluster_loads import LOADS
from cluster_targets import Results, Verdict

MESSAGE_COLUMNS = {
    "rate": "messages/s", "cpu_us": "CPU us", "cores": "cores", "ack_p50_ms": "ack p50 ms",
    "ack_p99_ms": "ack p99 ms", "e2e_p50_ms": "e2e p50 ms", "e2e_p99_ms": "e2e p99 ms",
    "grpc": "gRPC", "syncs": "syncs", "switches": "switches", "disk_bytes": "disk bytes"}
# Of the loads that are not measured per message.
COLUMNS = {
    "idle": {"cpu_us": "CPU us/s", "grpc": "gRPC/s", "syncs": "syncs/s",
             "switches": "switches/s", "disk_bytes": "disk bytes/s"},
    "offline": {"devices": "sessions", "rate": "sessions/s", "cpu_us": "CPU us",
                "session_kib": "KiB per replica",
                "session_kib_without_buffers": "without storage buffers"},
    "visits": {"devices": "visits", "rate": "visits/s", "cpu_us": "CPU us",
               "first_cpu_us": "at the start", "worst_cpu_us": "in the dearest tenth",
               "growth": "growth", "e2e_p50_ms": "wait p50 ms"},
}
WITH_RANGE = ("rate", "cpu_us", "ack_p50_ms")
THREAD_SHARE_MIN = 0.01


def number(value: float) -> str:
    """At least three significant digits."""
    return f"{value:,.0f}" if abs(value) >= 100 else f"{value:.3g}"


def cell(values: list[float], with_range: bool) -> str:
    if not values:
        return ""
    text = number(statistics.median(values))
    low, high = number(min(values)), number(max(values))
    return f"{text} ({low}–{high})" if with_range and low != high else text


def print_table(head: list[str], rows: list[list[str]]) -> None:
    if not rows:
        return
    widths = [max(map(len, column)) for column in zip(head, *rows)]
    for row in (head, ["-" * width for width in widths], *rows):
        print("| " + " | ".join(text.ljust(width) for text, width in zip(row, widths)) + " |")
    print()


def rows_of(results: Results, brokers: list[str]) -> list[tuple[str, str]]:
    return [(load, broker) for load in sorted(LOADS) for broker in brokers
            if results.has(load, broker)]


def remarks(results: Results, load: str, broker: str) -> str:
    found = results.findings(load, broker) if (load, broker) in results.runs else {}
    texts = [f"{name} {count:.0f}" for name, count in found.items()]
    if results.fell_behind(load, broker):
        texts.append("below the offered rate")
    if (load, broker) in results.notes:
        texts.append(results.notes[load, broker])
    return ", ".join(texts) or "none"


def print_figures(results: Results, brokers: list[str]) -> None:
    for group, columns in (("", MESSAGE_COLUMNS), *COLUMNS.items()):
        print_table(["load", "broker", *columns.values(), "found"], [
            [load, broker,
             *(cell(results.values(load, broker, name), name in WITH_RANGE) for name in columns),
             remarks(results, load, broker)]
            for load, broker in rows_of(results, brokers)
            if (load if load in COLUMNS else "") == group])


def print_threads(results: Results, brokers: list[str]) -> None:
    rows = []
    for load, broker in filter(results.runs.__contains__, rows_of(results, brokers)):
        whole = results.median(load, broker, "cpu_us") or 0
        for name in sorted(results.names(load, broker, "thread_cpu_us")):
            cpu, switches = (results.median(load, broker, f"{figure}.{name}") or 0
                             for figure in ("thread_cpu_us", "thread_switches"))
            if cpu >= whole * THREAD_SHARE_MIN:
                rows.append([load, broker, name, number(cpu), number(switches)])
    print_table(["load", "broker", "thread", "CPU us", "switches"], rows)


def print_verdicts(verdicts: list[Verdict]) -> None:
    print_table(["target", "measured", "limit", "result"], [
        [verdict.what, "failed" if verdict.value is None else f"{verdict.value:.3f}",
         f"{verdict.sign} {verdict.limit:g}", "met" if verdict.met else "NOT MET"]
        for verdict in verdicts])
