"""Draws the report of a dress rehearsal."""

from pathlib import Path
from typing import Any

from matplotlib.figure import Figure

from rehearsal_record import QUIET


def draw(report: dict[str, Any], path: Path) -> None:
    figure = Figure(figsize=(11, 8), layout="constrained")
    rate, latency, memory, disk = figure.subplots(4, sharex=True, height_ratios=(3, 3, 3, 2))
    minutes = [each["at"] / 60 for each in report["traffic"]]
    rate.plot(minutes, [each["rate"] for each in report["traffic"]], linewidth=1)
    rate.set_ylabel("acknowledged\nmessages/s")
    for key in "p50", "p99":
        latency.plot(minutes, [each[key] for each in report["traffic"]], linewidth=1, label=key)
    latency.set(ylabel="PUBACK, ms", yscale="log")
    latency.yaxis.set_major_formatter("{x:g}")
    samples = report["samples"]
    for axes, key in (memory, "memory"), (disk, "disk"):
        for node in sorted({node for each in samples for node in each[key]}):
            axes.plot([each["at"] / 60 for each in samples],
                      [each[key].get(node, float("nan")) / 2**20 for each in samples],
                      linewidth=1, label=node)
        axes.set(ylabel=f"{key}, MiB", ylim=(0, None))
    disk.set(xlabel="minutes", xlim=(0, samples[-1]["at"] / 60))
    for axes in latency, memory:
        axes.legend(loc="upper left", ncols=4, fontsize="small")
    for phase in report["phases"]:
        if phase["label"] == QUIET:
            continue
        began, ended = phase["began"] / 60, phase["ended"] / 60
        for axes in figure.axes:
            axes.axvspan(began, ended, color="0.88", zorder=0)
        rate.text((began + ended) / 2, 1.03, phase["label"], rotation=40, fontsize="small",
                  transform=rate.get_xaxis_transform())
    figure.savefig(path, dpi=100)
