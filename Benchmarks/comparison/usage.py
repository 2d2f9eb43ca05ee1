"""The processor time, the writes and the memory of a server, with its child processes."""

import os
from contextlib import suppress
from pathlib import Path


def family(server: int) -> dict[int, int]:
    """Returns the clock ticks of a process and of each child. Ended children count, too."""
    ticks = {}
    for process in map(int, filter(str.isdigit, os.listdir("/proc"))):
        with suppress(OSError):
            fields = Path(f"/proc/{process}/stat").read_bytes().rpartition(b")")[2].split()
            if server in (process, int(fields[1])):
                ticks[process] = sum(map(int, fields[11:15]))
    return ticks


def processor_seconds(servers: list[int]) -> float:
    """Returns the user and system time of all servers together."""
    return sum(sum(family(server).values()) for server in servers) / os.sysconf("SC_CLK_TCK")


def written_bytes(servers: list[int]) -> int:
    """Returns the bytes that all servers have written to the disk."""
    return sum(_number(process, "io", "write_bytes:")
               for server in servers for process in family(server))


def memory_mib(server: int) -> int:
    """Returns the peak resident memory of a server, or the present size of its family if larger.

    A page that several processes share counts once.
    """
    together = sum(_number(process, "smaps_rollup", "Pss:") for process in family(server))
    return max(together, _number(server, "status", "VmHWM:")) // 1024


def available_bytes() -> int:
    """Returns the memory that new processes can take."""
    lines = Path("/proc/meminfo").read_text().splitlines()
    return 1024 * sum(int(line.split()[1]) for line in lines if line.startswith("MemAvailable:"))


def _number(process: int, file: str, label: str) -> int:
    """Returns a number from a file in /proc, or 0 if the process has ended."""
    try:
        lines = Path(f"/proc/{process}/{file}").read_text().splitlines()
    except (FileNotFoundError, ProcessLookupError):
        return 0
    return sum(int(line.split()[1]) for line in lines if line.startswith(label))
