"""Measures kdb-backup import --follow into two groups: its rate beside pipelined SETs, its memory, and the pause of the switch.

    python3 -m e2e.bench.follow_speed --build build/release [--writes N] [--rounds N]
"""

import argparse
import statistics
import subprocess
import time

from e2e.follow.application import Application
from e2e.follow.stage import Stage, staged
from e2e.harness import Test, run


def send_sets(port: int, writes: int, clients: int, depth: int) -> float:
    """Returns the SETs a second."""
    flags = f"-h 127.0.0.1 -p {port} -t set -n {writes} -r {writes} -d 60 -c {clients} -P {depth} --csv"
    output = subprocess.run(["redis-benchmark", *flags.split()], capture_output=True, text=True, check=True).stdout
    return float(output.splitlines()[-1].split(",")[1].strip('"'))


def measure(stage: Stage, writes: int) -> dict[str, float]:
    direct = 0.0
    for clients, depth in ((50, 16), (4, 1000)):
        direct = max(direct, send_sets(stage.cluster.redis_ports()[0], writes, clients, depth))
        stage.empty()
    source = stage.source()
    tool = stage.caught_up(source)
    with tool.frozen():  # so the source takes no CPU from the target
        send_sets(source.port, writes, 4, 1000)
    start = time.monotonic()
    stage.drain(source, tool)
    followed = writes / (time.monotonic() - start)
    application = Application(stage, source)
    pause_s = tool.switch()
    peak_mib = tool.peak_mib()
    application.leave()
    tool.confirm()
    application.check_counters()
    return {"direct_per_second": round(direct), "followed_per_second": round(followed), "ratio": round(followed / direct, 2),
            "pause_s": pause_s, "peak_mib": peak_mib}


def follow_speed(test: Test) -> None:
    rounds = []
    with staged(test) as stage:
        for _ in range(test.args.rounds):
            with stage.scene():
                rounds.append(measure(stage, test.args.writes))
            test.say(str(rounds[-1]))
    test.summary["medians"] = {name: statistics.median(one[name] for one in rounds) for name in rounds[0]}


def add_arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--writes", type=int, default=200_000)
    parser.add_argument("--rounds", type=int, default=3)


run(follow_speed, add_arguments)
