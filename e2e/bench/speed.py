"""The speed part: every point on every system in turn, one system under load at a time."""

import contextlib
import os

from e2e.bench import disk
from e2e.bench.clients import NotMeasured
from e2e.bench.systems import running

BASELINE = "baseline"  # an older build of ERaftKDB
_DISK_SAMPLES = 100
_QUIET_S = 0.15


def in_turn(systems, repeat_number):
    """The order changes in each repeat, so that a drift of the machine favours no system."""
    return list(systems)[::1 if repeat_number % 2 else -1]


def _meter(system, load, per_reply=None):
    """Runs `load`, and adds what the servers spent on it. One write to a client answers `per_reply` operations, if that is known."""
    system.settle(_QUIET_S)
    latency = disk.fdatasync_latency(system.directory, _DISK_SAMPLES)
    errors, before, load_before = system.errors(), system.sample(), os.getloadavg()[0]
    result = load()
    after = system.sample()
    if system.errors() != errors:
        raise NotMeasured("it answered with errors")
    system.settle(_QUIET_S)
    costs = system.difference(before, after, per_reply and result["all_ops"] // per_reply)
    return {**result, "disk": latency, "load_before": load_before, "processes": costs, "leader": system.leader()}


def _meter_of(system, flush):
    """With `flush`, the first run begins with one. By then the point has stored its data and its scripts."""
    def meter(load, per_reply=None):
        nonlocal flush
        if flush:
            flush = False
            system.settle(_QUIET_S)  # a flush that is under way may lack the newest writes
            system.flush()
        return _meter(system, load, per_reply)

    return meter


def measure_point(point, systems, repeats, seconds, say, flush=False):
    """Returns system name -> runs, and what could not be measured. A system that fails is left out of the later repeats."""
    results, failures = {system.name: [] for system in systems}, []
    with contextlib.ExitStack() as stack:
        sources = {system.name: stack.enter_context(contextlib.closing(point.runs(system, seconds, _meter_of(system, flush))))
                   for system in systems}
        for number in range(1, repeats + 1):
            for name in in_turn(sources, number):
                try:
                    run = next(sources[name])
                except (NotMeasured, OSError) as error:
                    failures.append(f"{point.title}, {name}, repeat {number}: {error}")
                    say(f"not measured: {failures[-1]}")
                    del sources[name]
                    continue
                results[name].append({**run, "round": number})
                say(f"repeat {number}: {point.title:30} {name:8} {run['ops_per_s']:9.0f}/s")
    return results, failures


def measure(family, systems, repeats, seconds, say):
    """Yields the title, the runs and the failures of each point. The systems are not running yet, and are stopped at the end."""
    with contextlib.ExitStack() as stack:
        started, failures = [], []
        for system in systems:
            try:
                stack.enter_context(running(system))
                if family.load:
                    family.load(system)
                started.append(system)
            except (NotMeasured, OSError) as error:
                failures.append(f"{family.points[0].title} and its family, {system.name}: {error}")
                say(f"not measured: {failures[-1]}")
        for point in family.points:
            runs, failed = measure_point(point, started, repeats, seconds, say, family.flush)
            yield point.title, {system.name: [] for system in systems} | runs, failures + failed
            failures = []
