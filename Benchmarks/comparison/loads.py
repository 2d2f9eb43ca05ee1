"""The loads of Benchmarks/peers."""

from dataclasses import dataclass


@dataclass(frozen=True)
class Load:
    """A closed loop on uniformly drawn keys: each answer starts the next call."""

    workload: str
    calls: int = 256
    connections: int = 1
    threads: int = 1
    value_bytes: int = 100
    keys: int = 100_000
    tablets: int = 1


LOADS = {
    "puts-256": Load("put"),
    "puts-256-1000B": Load("put", value_bytes=1000),
    "gets-256": Load("get"),
    "transfers-256": Load("transfer"),
    "transfers-16-tablets": Load("transfer", tablets=16),
    "puts-32": Load("put", calls=32, connections=32),
    "gets-32": Load("get", calls=32, connections=32),
    "puts-32-threads": Load("put", calls=32, connections=32, threads=32),
    "gets-32-threads": Load("get", calls=32, connections=32, threads=32),
    "puts-1": Load("put", calls=1),
    "gets-1": Load("get", calls=1),
    "puts-5GB": Load("put", value_bytes=1000, keys=5_000_000),
}
DEFAULT_LOADS = [name for name in LOADS if name != "puts-5GB"]
