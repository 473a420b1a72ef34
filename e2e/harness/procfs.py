"""What the kernel knows about a process: CPU, memory, context switches, system calls."""

import contextlib
import os
import pathlib
import time

_TICKS = os.sysconf("SC_CLK_TCK")


def _stat(pid):
    """The fields of /proc/PID/stat from the third on (the second, the name, may contain spaces)."""
    text = pathlib.Path(f"/proc/{pid}/stat").read_text()
    return text[text.rindex(")") + 2:].split()


def running(pid):
    """False when all its threads have ended. A thread in a sync outlives a killed main thread, and keeps the locks and ports."""
    try:
        stat = _stat(pid)
    except (FileNotFoundError, ProcessLookupError):
        return False
    return stat[0] not in "ZX" or int(stat[17]) > 1


def halted(pid: int) -> bool:
    """Whether each of its threads is stopped or has ended."""
    try:
        return all(_stat(thread)[0] in "TtZX" for thread in os.listdir(f"/proc/{pid}/task"))
    except (FileNotFoundError, ProcessLookupError):
        return not running(pid)


def children(pid: int) -> dict[str, int]:
    """Returns their process ids by program."""
    found = {}
    for stat in pathlib.Path("/proc").glob("[0-9]*/stat"):
        with contextlib.suppress(OSError):
            name, rest = stat.read_text().split("(", 1)[1].rsplit(")", 1)
            if int(rest.split()[1]) == pid:
                found[name] = int(stat.parent.name)
    return found


def uptime_s(pid):
    """Seconds since the process started."""
    since_boot = float(pathlib.Path("/proc/uptime").read_text().split()[0])
    return since_boot - int(_stat(pid)[19]) / _TICKS


def cpu_seconds(pid):
    stat = _stat(pid)
    return (int(stat[11]) + int(stat[12])) / _TICKS


def exact_cpu_seconds(pid: int) -> float:
    """Unlike cpu_seconds, it is not rounded to ticks. The clock's id is that of clock_getcpuclockid(3)."""
    return time.clock_gettime(~pid << 3 | 2)


def _keyed(path):
    fields = {}
    for line in pathlib.Path(path).read_text().splitlines():
        key, _, value = line.partition(":")
        fields[key] = value.split()[0] if value.split() else ""
    return fields


def rss_bytes(pid):
    return int(_keyed(f"/proc/{pid}/status")["VmRSS"]) * 1024


def peak_rss_bytes(pid):
    return int(_keyed(f"/proc/{pid}/status")["VmHWM"]) * 1024


def anonymous_bytes(pid):
    return int(_keyed(f"/proc/{pid}/status")["RssAnon"]) * 1024


def written_bytes(pid: int) -> int:
    """Bytes passed to write calls, but not to send calls."""
    return int(_keyed(f"/proc/{pid}/io")["wchar"])


def written_by_thread(pid):
    """Thread name -> bytes that the running threads of that name have passed to write calls."""
    written = {}
    for task in pathlib.Path(f"/proc/{pid}/task").iterdir():
        try:
            name, count = (task / "comm").read_text().strip(), int(_keyed(task / "io")["wchar"])
        except (FileNotFoundError, ProcessLookupError):
            continue
        written[name] = written.get(name, 0) + count
    return written


def sample(pid):
    """Counters since the process started. Context switches leave out threads that have ended."""
    cpu_s, io = cpu_seconds(pid), _keyed(f"/proc/{pid}/io")
    switches = 0
    for task in pathlib.Path(f"/proc/{pid}/task").iterdir():
        try:
            status = _keyed(task / "status")
        except (FileNotFoundError, ProcessLookupError):
            continue
        switches += int(status["voluntary_ctxt_switches"]) + int(status["nonvoluntary_ctxt_switches"])
    return {
        "cpu_s": cpu_s,
        "context_switches": switches,
        "write_calls": int(io["syscw"]),
        "read_calls": int(io["syscr"]),
    }


def difference(before, after):
    return {key: round(after[key] - before[key], 3) for key in after}
