"""The seam between the rules and a transport. A `Link` carries single attempts to one node, and repeats nothing."""

import enum
import ipaddress
import urllib.parse
from collections.abc import Callable
from dataclasses import dataclass, field
from typing import Any, NamedTuple, Protocol

from .._errors import TenonError
from .._values import Item, Json
from .clock import Key

# A node gets this share of the patience, so that a live node answers before the client gives up.
_NODE_SHARE = 0.85


class Address(NamedTuple):
    """An IP address with a port, in the form that a socket takes."""

    family: int
    target: tuple[Any, ...]


@dataclass(frozen=True, eq=False)
class Endpoint:
    """A checked URL. Its host can be a name that stands for several nodes."""

    url: urllib.parse.SplitResult
    host: str
    port: int
    needs_loopback: bool
    address: Address | None = None
    """The address of a host that is no name."""

    @property
    def has_tls(self) -> bool:
        """Whether the scheme is https."""
        return self.url.scheme == "https"

    @property
    def is_name(self) -> bool:
        """Whether the host is a name, whose addresses can change."""
        try:
            ipaddress.ip_address(self.host)
        except ValueError:
            return True
        return False

    def described(self, address: Address | None) -> str:
        """Returns the name of a node in messages."""
        return f"{self.url.netloc} at {address.target[0]}" if address and self.is_name else self.url.netloc

    def clear_text_error(self) -> ValueError:
        """Returns the error for a host that needs loopback, and may have another address."""
        remedy = "use https://, or allow_plain_http=True"
        return ValueError(f"http:// would send the token to {self.host} in clear text: {remedy}")


class Route(enum.IntEnum):
    """The kinds of requests."""

    HEALTH = enum.auto()
    OPERATION = enum.auto()
    GET = enum.auto()
    PUT = enum.auto()
    LEASE = enum.auto()
    """An operation of a queue's consumer."""
    ACQUIRE = enum.auto()
    RENEW = enum.auto()
    RELEASE = enum.auto()
    WATCH = enum.auto()


@dataclass(slots=True)
class Request:
    """The part that all attempts of a call share."""

    route: Route
    keyspace: str = ""
    fields: Json = field(default_factory=dict)
    key: bytes = b""
    """The key of a get, a put or a lock. For an operation, a key whose leader should get it, or no bytes."""
    value: bytes = b""
    """The value of a put."""
    position: str = ""
    """The position after which a watch continues."""
    is_write: bool = False
    is_repeatable: bool = False
    """Whether a write needs no idempotency key."""
    set_time: Callable[[float], None] | None = None
    """Completes the fields with the cluster's time, whenever the write gets a new idempotency key."""
    wait: float = 0
    """The time for which the node may hold the request on purpose."""
    patience_max: float = 600
    """The longest silence of a node in one attempt."""
    is_wanted: Callable[[], bool] = lambda: True
    """Whether the caller still needs a further attempt."""


class Attempt(NamedTuple):
    """One sending of a request. Times are in seconds."""

    request: Request
    key: Key | None
    epoch: int
    """The newest epoch that the client knows, or 0."""
    patience: float
    """The longest silence of the node, beyond the `wait` of the request."""

    def timeout(self) -> float:
        """Returns the time within which the node should answer. The wait for a lock has a field of its own."""
        request = self.request
        return self.patience * _NODE_SHARE + (request.wait if request.wait and request.route is Route.LEASE else 0)


class Events(Protocol):
    """The open stream of a watch."""

    heard_at: float
    """The monotonic time at which the last bytes have arrived."""

    async def next(self, seconds: float) -> Json | None:
        """Returns a whole event, or None if the stream has broken. After a `TimeoutError`, it can be called again."""

    def abort(self) -> None:
        """Breaks the stream, also while another thread or task waits in `next`."""

    def close(self) -> None:
        """Frees a stream for which nothing waits."""


class Hint(NamedTuple):
    """The number of the node that leads a range of keys. The last range has no bytes as its end."""

    leader: int
    start: bytes
    end: bytes


class Answer(NamedTuple):
    """JSON, or the stream of a watch. The JSON is empty unless it is Tenon's. Frames can have further parts."""

    status: int
    """The status in the numbers of HTTP."""
    epoch: int
    """The epoch of the node, or 0 for none."""
    time: float
    """The cluster's time in seconds since 1970, or 0 for none."""
    json: Json
    hint: Hint | None = None
    version: int | None = None
    """The version of a get or a put, which is 0 for no value; None if the JSON has the result."""
    value: bytes = b""
    rows: list[Item] | None = None
    """The items of a page or a scan; None if the JSON has them."""
    date: str = ""
    """The header Date of HTTP."""
    events: Events | None = None


@dataclass
class Failure(Exception):
    """A failed attempt. The status is None unless a node of the newest epoch has answered."""

    error: TenonError
    status: int | None = None
    pause: float = 0
    key_lead: float | None = None
    """The seconds by which the key was ahead, if the node has refused it for this reason."""
    is_silence: bool = False
    term: int = 0
    """The term of the answer, if it has a status."""


class Link(Protocol):
    """The connections to one node, for all threads or tasks."""

    number: int
    """The number by which hints name the node, or 0 while it is unknown."""

    def is_accepted(self) -> bool:
        """Whether the node cannot refuse the client's certificate in the next exchange."""

    async def exchange(self, attempt: Attempt) -> Answer:
        """Returns any answer, or raises `Failure`. If the caller is interrupted, no other caller gets its answer."""

    def retire(self) -> None:
        """Closes each connection as soon as no attempt uses it."""

    def disown(self) -> None:
        """Drops a forked child's copies of the connections. It takes no mutex, which may be held for ever."""
