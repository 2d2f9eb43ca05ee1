"""The loads of Benchmarks/peers."""

from dataclasses import dataclass, replace

# The first balance of the accounts of closures and payments, as in `tenon bench`.
OPENING_CENTS = 10**12
# The keys and values that Tenon stores for an account with eight payments and texts of 100 bytes.
ACCOUNT_BYTES = 5_000
LARGE_MEGABYTES = 5_000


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
    # Whether Tenon's keyspace has `--reads lease`.
    has_leases: bool = False
    # The number of earlier payments from each account.
    history: int = 0

    @property
    def is_large(self) -> bool:
        """Whether filling a store takes so long that all turns share one store."""
        return self.history > 0

    def adjusted(self, connections: int, large_megabytes: int) -> "Load":
        """Returns the load with the options of the script."""
        load = self
        # With several connections, the workers of the peers would take each other's jobs.
        if self.calls > self.connections and self.workload != "job":
            load = replace(load, connections=min(connections, self.calls))
        if self.is_large:
            load = replace(load, keys=large_megabytes * 10**6 // ACCOUNT_BYTES)
        return load


LOADS = {
    "puts-256": Load("put"),
    "puts-32": Load("put", calls=32, connections=32),
    "puts-32-threads": Load("put", calls=32, connections=32, threads=32),
    "puts-1": Load("put", calls=1),
    "puts-256-1000B": Load("put", value_bytes=1000),
    "puts-64-4KB": Load("put", calls=64, value_bytes=4_000, keys=25_000),
    "puts-16-100KB": Load("put", calls=16, value_bytes=100_000, keys=1_000),
    "puts-5GB": Load("put", value_bytes=1000, keys=5_000_000),
    "conditional-puts-256": Load("conditional-put"),
    "transfers-256": Load("transfer"),
    "transfers-16-tablets": Load("transfer", tablets=16),
    "closures-256": Load("closure"),
    "closures-32": Load("closure", calls=32, connections=32),
    "payments-256": Load("payment"),
    "payments-32": Load("payment", calls=32, connections=32),
    "payments-large": Load("payment", history=8),
    "jobs-256": Load("job"),
    "gets-256": Load("get"),
    "gets-256-lease": Load("get", has_leases=True),
    "gets-32": Load("get", calls=32, connections=32),
    "gets-32-lease": Load("get", calls=32, connections=32, has_leases=True),
    "gets-32-threads": Load("get", calls=32, connections=32, threads=32),
    "gets-1": Load("get", calls=1),
    "gets-1-lease": Load("get", calls=1, has_leases=True),
    "gets-64-4KB": Load("get", calls=64, value_bytes=4_000, keys=25_000),
    "gets-16-100KB": Load("get", calls=16, value_bytes=100_000, keys=1_000),
    "scans-16": Load("scan", calls=16),
}
DEFAULT_LOADS = [name for name in LOADS if name not in ("puts-5GB", "payments-large")]
LIBRARY_WORKLOADS = ("get", "put", "scan", "closure", "payment")
LIBRARY_LOADS = {f"{workload}s-{calls}": Load(workload, calls=calls)
                 for workload in LIBRARY_WORKLOADS for calls in (1, 64)}
LIBRARY_LOADS["gets-1-lease"] = LOADS["gets-1-lease"]
LOADS |= LIBRARY_LOADS
