"""Tables and targets of the section `collections` and the part `huge`."""

from e2e.bench.huge import POD_MIB
from e2e.bench.scale import totals
from e2e.bench.tables import Target, number, table, times

# Kind of point -> pipeline -> ERaftKDB's ops/s over those of Redis.
THROUGHPUT = {"small": {1: 0.5, 16: 0.4}, "scattered": {1: 0.35, 16: 0.15}, "read": {1: 0.55, 16: 0.35}}
RANKS = Target(50)
DELETE_MS = Target(5, most=True)
CLEANUP = Target(2, most=True)
WAKE = Target(2.5, most=True)
AGED = Target(0.9)
GROWTH = Target(1.5, most=True)
_NAMES = {"kdb": "ERaftKDB", "redis": "Redis", "kvrocks": "Kvrocks"}


def _rate(runs, name):
    return totals(runs[name])["ops_per_s"] if name in runs else None


def _over(runs, other):
    return _rate(runs, "kdb") / _rate(runs, other) if other in runs else None


def _cpu_us(cost):
    return cost["cpu_s"] / cost["ops"] * 1e6


def _point(row):
    return row["title"] + (f" -P {row['pipeline']}" if row["pipeline"] > 1 else "")


def _aged(queue):
    return queue["old"]["ops_per_s"] / queue["young"]["ops_per_s"]


def _cleanup(delete):
    """None: the cleanup was over before a SET could see it."""
    return delete["p99_ms"] / delete["quiet_p99_ms"] if delete["sets"] else None


def _growth(small, large):
    """None: the run was too short for the kernel to count its CPU time."""
    return _cpu_us(large) / _cpu_us(small) if small["cpu_s"] else None


def _delete_targets(title, count, delete):
    return [(f"{title}, among {count:,}", "ms", delete["command_ms"], DELETE_MS),
            (f"SET p99 during the cleanup after {title}, among {count:,}, over that before", "x", _cleanup(delete), CLEANUP)]


def targets(figures):
    """(words, unit, value, Target) for each figure of the collections section that has a target."""
    judged = [(f"{_point(row)}, ops/s over redis", "x", _over(row["runs"], "redis"), Target(THROUGHPUT[row["kind"]][row["pipeline"]]))
              for row in figures.get("throughput", ())]
    judged += [(f"{title}, ops/s over kvrocks", "x", _over(runs, "kvrocks"), RANKS) for title, runs in figures.get("ranks", {}).items()]
    for title, by_system in figures.get("deletes", {}).items():
        judged += _delete_targets(title, figures["sizes"]["elements"], by_system["kdb"])
    if wake := figures.get("wakes", {}).get("kdb"):
        judged.append(("a push until its waiter is served, over a lone SET", "x", wake["wake_ms"] / wake["set_ms"], WAKE))
    return judged + [(f"{title}: an old queue's rate over its first", "x", _aged(by_system["kdb"]), AGED)
                     for title, by_system in figures.get("queues", {}).items()]


def huge_targets(figures):
    if not figures:
        return []
    small, large = figures["small"], figures["large"]
    judged = [(f"CPU per {title} with ten times the elements", "x", _growth(small[title], large[title]), GROWTH) for title in small]
    for title, delete in figures["deletes"].items():
        judged += _delete_targets(title, figures["elements"], delete)
    commands = figures["too_large"].values()
    unclean = sum(not run["names_a_limit"] or run["new_keys"] != 0 for run in commands)
    peak = max(size for run in commands for size in run["peak_bytes"].values())
    return judged + [("huge commands that did not end with a limit's error, or left a key", "commands", unclean, Target(0, most=True)),
                     ("peak memory of a server during those commands", "MiB", peak / 2**20, Target(POD_MIB, most=True))]


def _throughput_table(rows):
    body = [[_point(row), *(number(_rate(row["runs"], name)) for name in _NAMES), times(_over(row["runs"], "redis")),
             times(THROUGHPUT[row["kind"]][row["pipeline"]]), times(_over(row["runs"], "kvrocks")),
             number(totals(row["runs"]["kdb"])["cpu_us"])] for row in rows]
    return table(["point, c=50", "ERaftKDB ops/s", "Redis", "Kvrocks", "over Redis", "expected", "over Kvrocks", "CPU µs/op"], body)


def _cleanup_cells(delete):
    return [number(delete["cleanup_s"]), number(delete["quiet_p99_ms"]), number(delete["p99_ms"]), f"{delete['sets']:,}"]


_CLEANUP_HEADER = ["cleanup s", "SET p99 ms before", "during cleanup", "SETs during cleanup"]


def lines(figures):
    count = figures["sizes"]["elements"]
    text = ["## Collections", "", "Sizes: " + ", ".join(f"--{name} {size}" for name, size in figures["sizes"].items()) + ".", ""]
    if "throughput" in figures:
        text += _throughput_table(figures["throughput"])
    if "ranks" in figures:
        text += table([f"among {count // 10:,}, c=50", "ERaftKDB ops/s", "Redis", "Kvrocks", "over Kvrocks"],
                      [[title, *(number(_rate(runs, name)) for name in _NAMES), times(_over(runs, "kvrocks"))]
                       for title, runs in figures["ranks"].items()])
    if "deletes" in figures:
        text += table([f"{count:,} elements", "ERaftKDB ms", "Redis", "Kvrocks", *_CLEANUP_HEADER],
                      [[title, *(number(by_system.get(name, {}).get("command_ms")) for name in _NAMES), *_cleanup_cells(by_system["kdb"])]
                       for title, by_system in figures["deletes"].items()])
    if "wakes" in figures:
        text += table(["BLPOP", "push to waiter, p50 ms", "lone SET, p50 ms", "ratio"],
                      [[_NAMES[name], number(wake["wake_ms"]), number(wake["set_ms"]), times(wake["wake_ms"] / wake["set_ms"])]
                       for name, wake in figures["wakes"].items()])
    if "queues" in figures:
        text += table(["queue", "system", "first ops/s", "pops between", "ops/s after", "ratio", "CPU µs/op, first", "after"],
                      [[title, _NAMES[name], number(queue["young"]["ops_per_s"]), f"{queue['pops']:,}", number(queue["old"]["ops_per_s"]),
                        times(_aged(queue)), number(_cpu_us(queue["young"])), number(_cpu_us(queue["old"]))]
                       for title, by_system in figures["queues"].items() for name, queue in by_system.items()])
    return text


def _disk_table(figures):
    costs = {f"hash, the first {figures['first']['ops']:,}, in bulk": figures["first"],
             f"hash, the last {figures['last']['ops']:,}, in bulk": figures["last"],
             f"hash, {figures['single']['ops']:,} more, one per HSET": figures["single"],
             f"hash, {figures['single_in_pod']['ops']:,} more, one per HSET, default pod": figures["single_in_pod"],
             f"list, all {figures['elements']:,}, in bulk": figures["list"]}
    return table(["per new element", "bytes flushed", "bytes compacted", "CPU µs"],
                 [[title, *(f"{cost[key] / cost['ops']:,.0f}" for key in ("flushed", "compacted")), number(_cpu_us(cost))]
                  for title, cost in costs.items()])


def huge_lines(figures):
    count, small, large = figures["elements"], figures["small"], figures["large"]
    text = ["## Huge keys", "", *_disk_table(figures), f"The hash takes {figures['hash_bytes'] / count:.0f} bytes per field on disk.", ""]
    text += table(["c=50 -P 16", f"CPU µs/op among {figures['first']['ops']:,}", f"among {count:,}", "ratio"],
                  [[title, number(_cpu_us(small[title])), number(_cpu_us(large[title])), times(_growth(small[title], large[title]))]
                   for title in small])
    text += table(["default pod", "reply", "after s", "CPU s", "new keys", "longest SET ms", "kv MiB", "proxy MiB"],
                  [[title, f"`{run['reply']}`", number(run["seconds"]), number(run["cpu_s"]), str(run["new_keys"]),
                    number(run["longest_set_ms"]), *(str(run["peak_bytes"][name] >> 20) for name in ("kv", "proxy"))]
                   for title, run in figures["too_large"].items()])
    return text + table([f"{count:,} elements, default pod", "ms", *_CLEANUP_HEADER],
                        [[title, number(delete["command_ms"]), *_cleanup_cells(delete)] for title, delete in figures["deletes"].items()])
