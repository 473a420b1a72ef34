"""`make bench`: ERaftKDB beside Redis, etcd and Kvrocks, on one machine, in one run. See --help.

Exit code: 0; 1 when something could not be measured; 2 when --check is given and a must is missed.
"""

import argparse
import contextlib
import datetime
import json
import os
import pathlib
import platform
import shutil
import signal
import socket
import subprocess
import sys

sys.dont_write_bytecode = True  # no __pycache__ beside the sources

from e2e import harness
from e2e.bench import collection_report, collection_speed, crossing, crossing_report, disk, footprint, huge, move, report, scale, snapshot, speed
from e2e.bench.clients import NotMeasured
from e2e.bench.systems import Etcd, Kdb, Kvrocks, PatientKdb, Redis, RedisCluster

ROOT = pathlib.Path(__file__).resolve().parents[2]
VALID_SECONDS, VALID_ROUNDS = 10, 3
QUICK_SECONDS, QUICK_KEYS = 2, 100_000
SNAPSHOT_MIB, QUICK_SNAPSHOT_MIB = 2048, 256
# Offsets from --port. kdbctl demo takes 70 ports, and 20 more for each further group.
PORTS = 70 + 20 * (max(*move.GROUPS, *crossing.QUEUE_GROUPS) - 1)
REDIS_OFFSET, KVROCKS_OFFSET, ETCD_OFFSET, BASELINE_OFFSET = 80, 81, 82, 100
PARTS = ("speed", "footprint", "snapshot", "scale", "move", "crossing", "collections", "huge")


def say(line):
    print(line, file=sys.stderr, flush=True)


def _at_least(least):
    def integer(text):
        if int(text) < least:
            raise argparse.ArgumentTypeError(f"must be at least {least}")
        return int(text)

    return integer


def _options():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--build", type=pathlib.Path, default=ROOT / "build/release", help="CMake's build directory")
    parser.add_argument("--dir", type=pathlib.Path, default=ROOT / "build/bench", help="data, logs and the summary")
    parser.add_argument("--port", type=int, default=23300, help=f"first of {PORTS} ports")
    parser.add_argument("--only", choices=PARTS, help="one part instead of all")
    parser.add_argument("--points", default="",
                        help="only points whose title contains this; those of the move part are under_load, scale_out and groups; "
                             f"those of the crossing part are {', '.join(crossing.STEPS)}; "
                             f"those of the collections part are {', '.join(collection_speed.STEPS)}")
    parser.add_argument("--quick", action="store_true", help="2-second points, once, for development: no valid figures")
    parser.add_argument("--baseline", type=pathlib.Path, metavar="BUILD",
                        help="an older build's directory: its binaries run beside this one's, and this one must not be slower")
    parser.add_argument("--check", action="store_true", help="a missed must is an error")
    sizes = parser.add_argument_group("the parts crossing, collections and huge")
    sizes.add_argument("--kvrocks", type=pathlib.Path, default=ROOT / "build/tools/kvrocks/bin/kvrocks",
                       help="the Kvrocks server; if it is not there, its columns stay empty")
    sizes.add_argument("--elements", type=_at_least(10_000),
                       help=f"in a large collection ({collection_speed.ELEMENTS:,}); huge has {huge.FACTOR} times as many")
    sizes.add_argument("--pops", type=_at_least(10_000), help=f"that age a queue ({collection_speed.POPS:,})")
    sizes.add_argument("--seconds", type=_at_least(1),
                       help=f"for each point of crossing ({crossing.SECONDS}) and collections ({collection_speed.SECONDS})")
    sizes.add_argument("--rounds", type=_at_least(1), help=f"of their throughput points ({VALID_ROUNDS})")
    return parser.parse_args()


def _sizes(options):
    usual = (collection_speed.Sizes(QUICK_KEYS, QUICK_KEYS, 1, 1) if options.quick else
             collection_speed.Sizes(collection_speed.ELEMENTS, collection_speed.POPS, collection_speed.SECONDS, VALID_ROUNDS))
    return collection_speed.Sizes(**{name: getattr(options, name) or size for name, size in vars(usual).items()})


def _first_line(argv):
    done = subprocess.run(argv, capture_output=True, text=True, check=False, cwd=ROOT)
    return (done.stdout.strip().splitlines() or ["unknown"])[0]


def _cpu():
    for line in pathlib.Path("/proc/cpuinfo").read_text().splitlines():
        if line.startswith("model name"):
            return line.partition(":")[2].strip()
    return platform.machine()


def _about(options, file_system):
    return {
        "date": datetime.datetime.now().astimezone().isoformat(timespec="seconds"),
        "commit": _first_line(["git", "describe", "--always", "--dirty"]),
        "cpu": _cpu(), "cores": len(os.sched_getaffinity(0)), "kernel": platform.release(), "file_system": file_system,
        "redis": " ".join(_first_line(["redis-server", "--version"]).split()[:3]),
        "etcd": _first_line(["etcd", "--version"]),
        "kvrocks": _first_line([options.kvrocks, "--version"]) if options.kvrocks.exists() else None,
        "baseline": options.baseline and _first_line(["git", "-C", str(options.baseline), "describe", "--always"]),
        "quick": options.quick,
        "rounds": 1 if options.quick else VALID_ROUNDS, "seconds": QUICK_SECONDS if options.quick else VALID_SECONDS,
    }


def _require(options):
    """Everything that would make a run fail later."""
    for program in ("redis-server", "redis-benchmark", "redis-cli", "etcd"):
        if not shutil.which(program):
            raise NotMeasured(f"{program} is not installed: run `make deps`")
    binaries = [build / "bin" / name for build in (options.build, options.baseline) if build
                for name in ("kdbctl", "kdb-kv", "kdb-meta", "kdb-proxy")]
    if options.only not in ("move", "crossing", "collections", "huge"):
        binaries.append(options.build / "e2e/bench/grpc_put_bench")
    if options.only in (None, "move"):
        binaries.append(options.build / "e2e/bench/resp_move_bench")
    if options.only in (None, "crossing"):
        binaries += [options.build / "e2e/bench/resp_group_bench", options.build / "bin/kdb-backup"]
    for binary in binaries:
        if not binary.exists():
            raise NotMeasured(f"{binary} is not there: run `make build`")
    for port in range(options.port, options.port + PORTS):
        with socket.socket() as probe:
            probe.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
            try:
                probe.bind(("127.0.0.1", port))
            except OSError as error:
                raise NotMeasured(f"port {port} is in use: stop what listens there or choose --port") from error


def _speed(options, about):
    grpc_binary = options.build / "e2e/bench/grpc_put_bench"
    chosen = [point for point in speed.points(grpc_binary) if options.points in point.title]
    systems = [Redis(options.dir / "redis", options.port + REDIS_OFFSET),
               Etcd(options.dir / "etcd", options.port + ETCD_OFFSET, grpc_binary),
               Kdb(options.dir / "kdb", options.port, options.build)]
    needed = {name for point in chosen for name in point.systems}
    if options.baseline:
        systems.append(Kdb(options.dir / "baseline", options.port + BASELINE_OFFSET, options.baseline, speed.BASELINE))
        needed.add(speed.BASELINE)
    with contextlib.ExitStack() as stack:
        running = {}
        for system in systems:
            if system.name in needed:
                stack.callback(system.stop)
                system.start()
                system.preload()
                running[system.name] = system
                say(f"{system.name} runs and holds the keys")
        return speed.measure(running, chosen, about["rounds"], about["seconds"], options.dir, say)


def _footprint(options, about):
    keys = QUICK_KEYS if options.quick else footprint.KEYS
    return footprint.measure(Kdb(options.dir / "kdb-footprint", options.port, options.build), about["rounds"], keys, say)


def _snapshot(options):
    mebibytes = QUICK_SNAPSHOT_MIB if options.quick else SNAPSHOT_MIB
    cluster = Kdb(options.dir / "kdb-snapshot", options.port, options.build)
    try:
        return snapshot.measure(cluster, mebibytes, say), []
    except (NotMeasured, OSError) as error:
        say(f"not measured: snapshot: {error}")
        return {}, [f"snapshot: {error}"]


def _scale(options, about):
    small = Kdb(options.dir / "kdb-small", options.port + BASELINE_OFFSET, options.build)
    large = Kdb(options.dir / "kdb-large", options.port, options.build)
    try:
        return scale.measure(small, large, QUICK_KEYS if options.quick else scale.KEYS, about["rounds"], say), []
    except (NotMeasured, OSError) as error:
        say(f"not measured: scale: {error}")
        return {}, [f"scale: {error}"]


def _move(options):
    def cluster_of(groups):
        return Kdb(options.dir / "kdb-move", options.port, options.build, groups=groups)

    sizes = move.QUICK if options.quick else move.FULL
    binary = options.build / "e2e/bench/resp_move_bench"
    redis = RedisCluster(options.dir / "redis-cluster", options.port + BASELINE_OFFSET)
    steps = {"under_load": lambda: move.under_load(cluster_of(2), binary, sizes, say),
             "scale_out": lambda: move.scale_out(cluster_of(2), redis, binary, sizes, say),
             "groups": lambda: move.group_costs(cluster_of, sizes, say)}
    figures, failures = {}, []
    for name, step in steps.items():
        if options.points not in name:
            continue
        try:
            figures[name] = step()
        except (NotMeasured, OSError) as error:
            failures.append(f"move, {name}: {error}")
            say(f"not measured: {failures[-1]}")
    return figures, failures


def _crossing(options, about):
    def cluster_of(place, groups, proxies=1, older=False):
        return Kdb(options.dir / f"kdb-crossing-{place}", options.port + place * BASELINE_OFFSET, options.baseline if older else options.build,
                   groups=groups, proxies=proxies)

    (work := options.dir / "queues").mkdir(exist_ok=True)
    bench = crossing.Bench(cluster_of, options.build / "e2e/bench/resp_group_bench",
                           seconds=options.seconds or (1 if options.quick else crossing.SECONDS), rounds=options.rounds or about["rounds"],
                           has_baseline=bool(options.baseline), test=harness.Test(argparse.Namespace(build=options.build, seed=0), work), say=say)
    return bench.measure(options.points)


def _collections(options):
    systems = [Kdb(options.dir / "kdb-collections", options.port, options.build), Redis(options.dir / "redis", options.port + REDIS_OFFSET)]
    if options.kvrocks.exists():
        systems.append(Kvrocks(options.dir / "kvrocks", options.port + KVROCKS_OFFSET, options.kvrocks))
    else:
        say(f"{options.kvrocks} is not there: collections are measured without Kvrocks")
    return collection_speed.measure(systems, _sizes(options), options.points, say)


def _huge(options):
    cluster = PatientKdb(options.dir / "kdb-huge", options.port, options.build)
    try:
        return huge.measure(cluster, _sizes(options).elements * huge.FACTOR, say), []
    except (NotMeasured, OSError) as error:
        say(f"not measured: huge: {error}")
        return {}, [f"huge: {error}"]


def _write(options, summary, rows):
    text = report.markdown(summary, rows)
    (options.dir / "summary.json").write_text(json.dumps(summary, indent=2) + "\n")
    (options.dir / "summary.md").write_text(text)
    print(text)


def _run(options):
    options.dir = options.dir.resolve()
    options.dir.mkdir(parents=True, exist_ok=True)
    about = _about(options, disk.require_real(options.dir))
    _require(options)
    runs, figures, transfer, scaled, moved, single, failures = {}, {}, {}, {}, {}, {}, []
    if options.only in (None, "footprint"):
        figures, failed = _footprint(options, about)
        single |= footprint.summary(figures)
        failures += failed
    if options.only in (None, "snapshot"):
        transfer, failed = _snapshot(options)
        single |= snapshot.summary(transfer)
        failures += failed
    if options.only in (None, "scale"):
        scaled, failed = _scale(options, about)
        single |= scale.summary(scaled)
        failures += failed
    if options.only in (None, "move"):
        moved, failed = _move(options)
        single |= move.summary(moved)
        failures += failed
    crossed, collections, huge_keys = [], {}, {}
    if options.only in (None, "crossing"):
        crossed, failed = _crossing(options, about)
        failures += failed
    if options.only in (None, "collections"):
        collections, failed = _collections(options)
        failures += failed
    if options.only in (None, "huge"):
        huge_keys, failed = _huge(options)
        failures += failed
    if options.only in (None, "speed"):
        runs, failed = _speed(options, about)
        failures += failed
    rows = report.compare(runs)
    further = crossing_report.targets(crossed) + collection_report.targets(collections) + collection_report.huge_targets(huge_keys)
    judged = report.verdicts(rows, single, further)
    _write(options, {"about": about, "speed": runs, "footprint": figures, "snapshot": transfer, "scale": scaled,
                     "move": moved, "crossing": crossed, "collections": collections, "huge": huge_keys, "verdicts": judged,
                     "not_measured": failures}, rows)
    missed = [v["figure"] for v in judged if v["met_must"] is False]
    if missed:
        say(f"musts missed: {'; '.join(missed)}")
    if failures:
        return 1
    return 2 if options.check and missed else 0


def main():
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))  # through the finally blocks, which end all processes
    try:
        return _run(_options())
    except (NotMeasured, disk.NotARealDisk, OSError) as error:
        say(f"bench: {error}")
        return 1
    except KeyboardInterrupt:
        say("bench: interrupted; all processes are stopped")
        return 130


if __name__ == "__main__":
    sys.exit(main())
