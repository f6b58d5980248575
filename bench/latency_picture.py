"""Draws the curves of latency.py."""

from collections.abc import Mapping, Sequence
from pathlib import Path

from matplotlib.figure import Figure

from cluster_loads import Figures

# By load and broker: each rate that was kept, with the medians of its runs.
Curves = Mapping[tuple[str, str], Sequence[tuple[int, Figures]]]
ROWS = {"ack": "PUBACK, ms", "e2e": "end to end, ms"}
QUANTILES = {"p50": "-", "p99": ":"}


def draw(curves: Curves, path: Path) -> None:
    loads = list(dict.fromkeys(load for load, _ in curves))
    brokers = list(dict.fromkeys(broker for _, broker in curves))
    figure = Figure(figsize=(1 + 2.6 * len(loads), 6), layout="constrained")
    grid = figure.subplots(len(ROWS), len(loads), sharex="col", sharey=True, squeeze=False)
    lines = {}
    for row, (kind, label) in zip(grid, ROWS.items()):
        row[0].set_ylabel(label)
        for (load, broker), points in curves.items():
            axes = row[loads.index(load)]
            for quantile, style in QUANTILES.items():
                name = f"{kind}_{quantile}_ms"
                known = [(rate, figures[name]) for rate, figures in points if name in figures]
                if not known:
                    continue
                lines[f"{broker}, {quantile}"], = axes.loglog(
                    [rate for rate, _ in known], [value for _, value in known], style,
                    marker="." if quantile == "p50" else "", color=f"C{brokers.index(broker)}")
            axes.xaxis.set_major_formatter("{x:,.0f}")
            axes.xaxis.set_minor_formatter("")
            axes.yaxis.set_major_formatter("{x:g}")
            axes.grid(color="0.9")
    for top, bottom, load in zip(grid[0], grid[-1], loads):
        top.set_title(load)
        bottom.set_xlabel("messages/s")
    grid[0][-1].legend(lines.values(), lines.keys(), loc="upper left", fontsize="small")
    figure.savefig(path, dpi=100)
