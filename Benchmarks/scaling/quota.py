"""Limits the processor time of processes, each in a control group of its own."""

import contextlib
import os
from collections.abc import Iterable, Iterator
from pathlib import Path

from commands import Failure

# A process that has used its quota stands still for the rest of the period. The period is far
# below the interval of heartbeats, so that the process is slow, and does not seem to pause.
# It spans several ticks of the kernel, and its quota is at least the kernel's minimum of 1 ms.
PERIOD_MICROSECONDS = 20_000
CORES_MIN = 1_000 / PERIOD_MICROSECONDS


def own_group() -> Path:
    """Returns this process's group in the hierarchy that controls processor time."""
    mounts = [line.split() for line in Path("/proc/self/mountinfo").read_text().splitlines()]
    groups = [line.split(":", 2) for line in Path("/proc/self/cgroup").read_text().splitlines()]
    for kind, controller in ("cgroup", "cpu"), ("cgroup2", ""):
        paths = [path for _, names, path in groups if controller in names.split(",")]
        for mount in mounts:
            if paths and mount[-3] == kind and controller in ["", *mount[-1].split(",")]:
                return Path(mount[4], os.path.relpath(paths[0], mount[3]))
    raise Failure("this machine has no control groups: omit the parts with a quota")


def parent_group(own: Path) -> Path:
    """Returns the nearest group whose children can have quotas."""
    if (own / "cpu.cfs_quota_us").exists():
        return own
    for group in own, *own.parents:
        controllers = group / "cgroup.subtree_control"
        if controllers.exists() and "cpu" in controllers.read_text().split():
            return group
    raise Failure(f"{own} lacks the controller cpu: omit the parts with a quota")


def set_quota(group: Path, cores: float) -> None:
    quota = round(cores * PERIOD_MICROSECONDS)
    if (group / "cpu.max").exists():
        (group / "cpu.max").write_text(f"{quota} {PERIOD_MICROSECONDS}")
    else:
        (group / "cpu.cfs_period_us").write_text(str(PERIOD_MICROSECONDS))
        (group / "cpu.cfs_quota_us").write_text(str(quota))


def release(group: Path, home: Path) -> None:
    for process in (group / "cgroup.procs").read_text().split():
        with contextlib.suppress(ProcessLookupError):
            (home / "cgroup.procs").write_text(process)
    group.rmdir()


@contextlib.contextmanager
def limited(processes: Iterable[int], cores: float) -> Iterator[None]:
    """Gives each process `cores` for the duration of the block."""
    home = own_group()
    parent = parent_group(home)
    with contextlib.ExitStack() as groups:
        for process in processes:
            group = parent / f"tenon-growth-{process}"
            try:
                group.mkdir()
                groups.callback(release, group, home)
                set_quota(group, cores)
                (group / "cgroup.procs").write_text(str(process))
            except OSError as error:
                advice = "run as root, or omit the parts with a quota"
                raise Failure(f"cannot set up {group}: {error.strerror}: {advice}") from error
        yield
