"""Real limits of memory, page cache included, and of CPU: control groups of version 1 or 2 beneath this process's own."""

import contextlib
import dataclasses
import os
import pathlib
import shlex
from collections.abc import Iterator

from e2e.bench.clients import NotMeasured
from e2e.bench.systems import wait_for

_EMPTY_TIMEOUT_S = 30
_CPU_PERIOD_US = 10_000  # with the usual 100 ms, a limited server would pause for longer than many commits take


class Unavailable(NotMeasured):
    """This machine does not permit the cgroup."""


@dataclasses.dataclass(frozen=True)
class MemoryGroup:
    path: pathlib.Path
    version: int

    def set_limit(self, mib: int) -> None:
        """Swap would hide the limit. Version 2 has its setting only if the kernel can swap."""
        limit, swap = ("memory.limit_in_bytes", "memory.swappiness") if self.version == 1 else ("memory.max", "memory.swap.max")
        (self.path / limit).write_text(str(mib << 20))
        if (self.path / swap).exists():
            (self.path / swap).write_text("0")

    def anonymous_bytes(self) -> int:
        return self._count("memory.stat", "rss" if self.version == 1 else "anon")

    def kills(self) -> int:
        """Returns how many processes the kernel has killed for lack of memory."""
        return self._count("memory.oom_control" if self.version == 1 else "memory.events", "oom_kill")

    def confine(self, program: pathlib.Path, directory: pathlib.Path) -> pathlib.Path:
        """Fills the new `directory` with links to the program's neighbours, and returns a script there that runs it in this group.

        A process must join before it starts, because servers size their caches then, and memory stays with the group that first used it."""
        directory.mkdir(parents=True)
        for neighbour in program.parent.iterdir():
            if neighbour != program:
                (directory / neighbour.name).symlink_to(neighbour.resolve())
        members, target = (shlex.quote(str(path)) for path in (self.path / "cgroup.procs", program.resolve()))
        script = directory / program.name
        script.write_text(f'#!/bin/sh\necho $$ >{members} && exec {target} "$@"\n')
        script.chmod(0o755)
        return script

    def _count(self, file: str, name: str) -> int:
        return int(dict(line.split() for line in (self.path / file).read_text().splitlines())[name])


@dataclasses.dataclass(frozen=True)
class CpuGroup:
    path: pathlib.Path
    version: int

    def set_limit(self, cores: float | None) -> None:
        """None ends the limit."""
        quota = None if cores is None else round(cores * _CPU_PERIOD_US)
        if self.version == 2:
            (self.path / "cpu.max").write_text(f"{quota or 'max'} {_CPU_PERIOD_US}")
        else:
            (self.path / "cpu.cfs_period_us").write_text(str(_CPU_PERIOD_US))
            (self.path / "cpu.cfs_quota_us").write_text(str(quota or -1))

    def add(self, pid: int) -> None:
        """Moves a running process with all its threads."""
        (self.path / "cgroup.procs").write_text(str(pid))


def own_group(groups: str, mounts: str, controller: str) -> tuple[pathlib.Path, int]:
    """Takes the texts of /proc/self/cgroup and /proc/self/mountinfo, and returns the group's path and version.

    A container may see only a part of the hierarchy."""
    paths = {name: path for _, names, path in (line.split(":", 2) for line in groups.splitlines()) for name in names.split(",")}
    version, path = (1, paths[controller]) if controller in paths else (2, paths.get("", ""))
    for line in mounts.splitlines():
        left, right = (half.split() for half in line.split(" - "))
        root, mount_point = left[3:5]
        fits = right[0] == "cgroup2" if version == 2 else right[0] == "cgroup" and controller in right[-1].split(",")
        if fits and pathlib.Path(path).is_relative_to(root):
            return mount_point / pathlib.Path(path).relative_to(root), version
    raise Unavailable(f"cannot make a {controller} cgroup: the benchmark's own cgroup is not mounted")


def remove(path: pathlib.Path) -> None:
    """Servers outlive a killed kdbctl for a moment, and the kernel removes only an empty group."""
    wait_for(f"the processes in {path} end", lambda: not (path / "cgroup.procs").read_text().strip(), _EMPTY_TIMEOUT_S)
    path.rmdir()


def _child(parent: pathlib.Path, name: str, undo: contextlib.ExitStack) -> pathlib.Path:
    path = parent / f"kdb-bench-{os.getpid()}-{name}"
    path.mkdir()
    undo.callback(remove, path)
    return path


def _enable_limits_below(own: pathlib.Path, controller: str, undo: contextlib.ExitStack) -> None:
    """Version 2 limits a group's children only if the group has no processes. So this process steps aside, but it moves no other."""
    control, members, pid = own / "cgroup.subtree_control", own / "cgroup.procs", str(os.getpid())
    if controller in control.read_text().split():
        return
    if members.read_text().split() != [pid]:
        raise OSError("other processes share it; use `systemd-run --user --scope -p Delegate=yes python3 -m e2e.bench.bench`")
    (_child(own, "clients", undo) / "cgroup.procs").write_text(pid)
    undo.callback(members.write_text, pid)
    control.write_text(f"+{controller}")
    undo.callback(control.write_text, f"-{controller}")


@contextlib.contextmanager
def _preparing(controller: str, proc: pathlib.Path, undo: contextlib.ExitStack) -> Iterator[tuple[pathlib.Path, int]]:
    """Yields this process's own group, ready for children. An OSError in the block becomes Unavailable."""
    own, version = own_group((proc / "cgroup").read_text(), (proc / "mountinfo").read_text(), controller)
    try:
        if version == 2:
            _enable_limits_below(own, controller, undo)
        yield own, version
    except OSError as error:
        raise Unavailable(f"cannot make a {controller} cgroup beneath {own}: {error}") from error


@contextlib.contextmanager
def limited(mib: int, proc: pathlib.Path = pathlib.Path("/proc/self"), name: str = "servers") -> Iterator[MemoryGroup]:
    """The group's processes must end within the block. Raises Unavailable if this machine does not permit a group."""
    with contextlib.ExitStack() as undo:
        with _preparing("memory", proc, undo) as (own, version):
            group = MemoryGroup(_child(own, name, undo), version)
            group.set_limit(mib)
        yield group


@contextlib.contextmanager
def cpu_groups(count: int, proc: pathlib.Path = pathlib.Path("/proc/self")) -> Iterator[list[CpuGroup]]:
    """As `limited`, but the groups have no limit yet. Their processes must also start within the block."""
    with contextlib.ExitStack() as undo:
        with _preparing("cpu", proc, undo) as (own, version):
            groups = [CpuGroup(_child(own, f"server-{n}", undo), version) for n in range(count)]
            for group in groups:
                group.set_limit(None)  # fails here if the kernel cannot limit CPU time
        yield groups
