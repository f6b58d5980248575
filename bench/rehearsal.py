#!/usr/bin/python3
"""The dress rehearsal of a release: a fleet on three nodes goes through twelve events.

    sudo bench/rehearsal.py build-release/quorate-*-linux-*.tar.gz

It takes about half an hour and an idle machine. See bench/README.md.
Exit code: 0 without findings, 1 with findings, 2 if it could not run.
"""

import argparse
import collections
import contextlib
import dataclasses
import gc
import json
import os
import resource
import shutil
import subprocess
import sys
import threading
import traceback
from pathlib import Path
from typing import Any

import lib.network as network
from lib.broker import ROOT
from lib.cgroup import CgroupUnavailable
from lib.volume import NoVolume
from lib.wait import let_pass
from rehearsal_events import EVENTS, Scene
from rehearsal_load import PERIOD, Load
from rehearsal_picture import draw
from rehearsal_plant import Plant
from rehearsal_record import QUIET, Phase, Record, Sample, findings

MARKER = ".rehearsal"  # in a folder that the next run may empty
SAMPLE_SECONDS, BUCKET_SECONDS = 2, 5
QUIET_SECONDS, SETTLING_SECONDS = 45, 2 * PERIOD  # between the events; before and after all


class Observer(threading.Thread):
    def __init__(self, scene: Scene) -> None:
        super().__init__(daemon=True)
        self.scene, self.ended = scene, threading.Event()

    def run(self) -> None:
        plant, record = self.scene.plant, self.scene.record
        try:
            while not self.ended.wait(SAMPLE_SECONDS):
                at, problems = record.now(), plant.problems()
                hosts = [each for each in plant.hosts if each.process]
                record.samples.append(Sample(
                    at, problems, plant.prometheus.firing(), self.scene.load.fleet.online,
                    {each.name: each.memory.unreclaimable_bytes() for each in hosts},
                    {each.name: each.volume.used() for each in hosts}))
        except Exception:
            plant.history.faults.append(f"observer: {traceback.format_exc()}")

    def stop(self) -> None:
        self.ended.set()
        self.join()


def play(scene: Scene, names: list[str]) -> None:
    record = scene.record

    def ended(label: str, reports: tuple[str, ...] = (), restarts_all: bool = False) -> None:
        began = record.phases[-1].ended if record.phases else 0
        errors = [line for host in scene.plant.hosts for line in host.new_errors()]
        record.phases.append(Phase(label, began, record.now(), list(reports), restarts_all, errors))
        seen = record.between(began, record.now())
        shown = sorted({code for each in seen for code in each.alerts + (each.problems or [])})
        print(f"{began / 60:5.1f} min  {label}, {record.now() - began:.0f} s  {' '.join(shown)}",
              flush=True)

    scene.last(SETTLING_SECONDS)
    ended(QUIET)
    for name in names:
        EVENTS[name].act(scene)
        ended(EVENTS[name].label, EVENTS[name].reports, EVENTS[name].restarts_all)
        # Each device has to report again after a restore, however short the run.
        let_pass(max(SETTLING_SECONDS / scene.haste, PERIOD) if name == names[-1]
                 else QUIET_SECONDS / scene.haste)
        ended(QUIET)


def traffic(scene: Scene) -> list[dict[str, float]]:
    """The rate of acknowledgements and their latency in milliseconds, by the time of the answer."""
    waits = collections.defaultdict(list)
    for each in scene.load.fleet.acknowledged:
        bucket = (each.answered - scene.record.start) // BUCKET_SECONDS
        waits[bucket].append((each.answered - each.sent) * 1000)
    rows = []
    for bucket in range(int(scene.record.samples[-1].at // BUCKET_SECONDS)):
        times = sorted(waits[bucket]) or [float("nan")]
        rows.append({"at": (bucket + 0.5) * BUCKET_SECONDS,
                     "rate": len(waits[bucket]) / BUCKET_SECONDS,
                     "p50": times[len(times) // 2], "p99": times[len(times) * 99 // 100]})
    return rows


def rehearse(options: argparse.Namespace, resources: contextlib.ExitStack) -> dict[str, Any]:
    plant = Plant(options.tarball, options.out, resources)
    devices = [f"d{number:06}" for number in range(options.provisioned)]
    plant.provision(devices)
    load = Load(plant)
    resources.enter_context(load).start(devices[:options.connected])
    scene = Scene(plant, load, Record(), options.haste)
    observer = Observer(scene)
    observer.start()
    resources.callback(observer.stop)
    try:
        play(scene, options.events)
        observer.stop()
        found = load.finish()
    except Exception:  # what was seen until then still gets its report
        found = [f"stopped: {traceback.format_exc()}"]
    found += findings(scene.record)
    found += [f"node: {each.name} has died; see {each.log}" for each in plant.nodes
              if not each.process or each.process.poll() is not None]
    return {"version": plant.run("--version").strip(), "findings": found,
            "acknowledged": len(load.fleet.acknowledged), "failures": load.fleet.failures,
            "undone": sum(map(plant.history.undone, load.fleet.acknowledged)),
            "traffic": traffic(scene), **dataclasses.asdict(scene.record)}


def parse() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("tarball", type=lambda text: Path(text).resolve())
    parser.add_argument("--out", type=lambda text: Path(text).resolve(),
                        default=Path(ROOT, "build/rehearsal"),
                        help="for the report, the picture and the nodes' logs")
    parser.add_argument("--provisioned", type=int, default=100_000)
    parser.add_argument("--connected", type=int, default=15_000)
    parser.add_argument("--events", nargs="+", choices=EVENTS, default=list(EVENTS))
    parser.add_argument("--haste", type=float, default=1,
                        help="divides the length of faults and quiet phases")
    parser.add_argument("--inside", action="store_true", help=argparse.SUPPRESS)
    return parser.parse_args()


def obstacle(options: argparse.Namespace) -> str | None:
    if not options.tarball.is_file():
        return f"there is no file {options.tarball}"
    if any(options.out.glob("*")) and not (options.out / MARKER).exists():
        return f"{options.out} has files that are not from a rehearsal"
    if not shutil.which("prometheus"):
        return "needs prometheus, which deploy/install-deps.sh --tests provides"
    if resource.getrlimit(resource.RLIMIT_NOFILE)[1] < options.connected + 1000:
        return f"needs a hard limit of {options.connected + 1000} open files"
    return network.why_not()


def main() -> int:
    options = parse()
    if not options.inside:
        os.environ["PATH"] += f":{ROOT}/build-tools/prometheus/usr/bin"
        if why := obstacle(options):
            print(f"rehearsal: {why}", file=sys.stderr)
            return 2
        shutil.rmtree(options.out, ignore_errors=True)
        options.out.mkdir(parents=True)
        (options.out / MARKER).touch()
        return subprocess.call([*network.apart(), sys.executable, *sys.argv, "--inside"])
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    gc.disable()  # its pauses would count as latency
    try:
        with contextlib.ExitStack() as resources:
            report = rehearse(options, resources)
    except (CgroupUnavailable, NoVolume) as error:
        print(f"rehearsal: {error}", file=sys.stderr)
        return 2
    (options.out / "report.json").write_text(json.dumps(report))
    draw(report, options.out / "rehearsal.png")
    print(f"{report['acknowledged']:,} messages were acknowledged, of which the restore took back "
          f"{report['undone']:,}.\nFailures that devices saw: {dict(report['failures'])}")
    print("\n".join(report["findings"]) or "No findings.")
    return 1 if report["findings"] else 0


if __name__ == "__main__":
    sys.exit(main())
