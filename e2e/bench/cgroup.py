"""A real memory limit, page cache included: a control group of version 1 or 2 beneath this process's own."""

import contextlib
import dataclasses
import os
import pathlib
import shlex
from collections.abc import Iterator

from e2e.bench.clients import NotMeasured
from e2e.bench.systems import wait_for

_EMPTY_TIMEOUT_S = 30


class Unavailable(NotMeasured):
    """This machine does not permit a memory cgroup."""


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


def own_group(groups: str, mounts: str) -> MemoryGroup:
    """Takes the texts of /proc/self/cgroup and /proc/self/mountinfo. A container may see only a part of the hierarchy."""
    paths = {name: path for _, names, path in (line.split(":", 2) for line in groups.splitlines()) for name in names.split(",")}
    version, path = (1, paths["memory"]) if "memory" in paths else (2, paths.get("", ""))
    for line in mounts.splitlines():
        left, right = (half.split() for half in line.split(" - "))
        root, mount_point = left[3:5]
        fits = right[0] == "cgroup2" if version == 2 else right[0] == "cgroup" and "memory" in right[-1].split(",")
        if fits and pathlib.Path(path).is_relative_to(root):
            return MemoryGroup(mount_point / pathlib.Path(path).relative_to(root), version)
    raise Unavailable("cannot make a memory cgroup: the benchmark's own cgroup is not mounted")


def remove(path: pathlib.Path) -> None:
    """Servers outlive a killed kdbctl for a moment, and the kernel removes only an empty group."""
    wait_for(f"the processes in {path} end", lambda: not (path / "cgroup.procs").read_text().strip(), _EMPTY_TIMEOUT_S)
    path.rmdir()


def _child(parent: pathlib.Path, name: str, undo: contextlib.ExitStack) -> pathlib.Path:
    path = parent / f"kdb-bench-{os.getpid()}-{name}"
    path.mkdir()
    undo.callback(remove, path)
    return path


def _enable_limits_below(own: pathlib.Path, undo: contextlib.ExitStack) -> None:
    """Version 2 limits a group's children only if the group has no processes. So this process steps aside, but it moves no other."""
    control, members, pid = own / "cgroup.subtree_control", own / "cgroup.procs", str(os.getpid())
    if "memory" in control.read_text().split():
        return
    if members.read_text().split() != [pid]:
        raise OSError("other processes share it; use `systemd-run --user --scope -p Delegate=yes python3 -m e2e.bench.bench`")
    (_child(own, "clients", undo) / "cgroup.procs").write_text(pid)
    undo.callback(members.write_text, pid)
    control.write_text("+memory")
    undo.callback(control.write_text, "-memory")


@contextlib.contextmanager
def limited(mib: int, proc: pathlib.Path = pathlib.Path("/proc/self")) -> Iterator[MemoryGroup]:
    """The group's processes must end within the block. Raises Unavailable if this machine does not permit a group."""
    own = own_group((proc / "cgroup").read_text(), (proc / "mountinfo").read_text())
    with contextlib.ExitStack() as undo:
        try:
            if own.version == 2:
                _enable_limits_below(own.path, undo)
            group = MemoryGroup(_child(own.path, "servers", undo), own.version)
            group.set_limit(mib)
        except OSError as error:
            raise Unavailable(f"cannot make a memory cgroup beneath {own.path}: {error}") from error
        yield group
