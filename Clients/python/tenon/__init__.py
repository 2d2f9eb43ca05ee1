"""The client of Tenon, a distributed key-value store.

    with tenon.Client(["http://127.0.0.1:7601", "http://127.0.0.1:7602"], token=token) as client:
        accounts = client.keyspace("default")
        accounts.put("alice", "100")

Times are in seconds. Threads can share all objects. A call that fails raises a `TenonError`.
`AsyncClient` has the same calls for asyncio.
"""

from ._asyncio.client import AsyncClient, AsyncKeyspace, AsyncSnapshot
from ._asyncio.scopes import AsyncLock, AsyncTransaction, AsyncWatch
from ._blocking.client import Client, Keyspace, Snapshot
from ._blocking.scopes import Lock, Transaction, Watch
from ._changes import Change, Delete, DeleteRange, Event, Put
from ._errors import (
    ConditionFailed,
    Conflict,
    Denied,
    DiskFull,
    HistoryGone,
    Invalid,
    KeyReused,
    LockLost,
    MalformedValue,
    NotUnique,
    Outcome,
    Overloaded,
    QuotaExceeded,
    SessionExpired,
    TenonError,
    TooLarge,
    Unavailable,
)
from ._json.faithful import to_json
from ._json.reader import from_json
from ._queues import FailedJob, Job, Queue
from ._tables import Field, Found, Table
from ._tuples import Part, Stamp, pack, unpack
from ._values import Condition, Data, Item, Page, Range

__all__ = [
    "AsyncClient", "AsyncKeyspace", "AsyncLock", "AsyncSnapshot", "AsyncTransaction", "AsyncWatch",
    "Change", "Client", "Condition", "ConditionFailed", "Conflict", "Data", "Delete", "DeleteRange",
    "Denied", "DiskFull", "Event", "FailedJob", "Field", "Found", "HistoryGone", "Invalid", "Item",
    "Job", "KeyReused", "Keyspace", "Lock", "LockLost", "MalformedValue", "NotUnique", "Outcome",
    "Overloaded", "Page", "Part", "Put", "Queue", "QuotaExceeded", "Range", "SessionExpired",
    "Snapshot", "Stamp", "Table", "TenonError", "TooLarge", "Transaction", "Unavailable", "Watch",
    "from_json", "pack", "to_json", "unpack",
]  # fmt: skip
