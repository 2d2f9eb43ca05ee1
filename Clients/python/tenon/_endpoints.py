"""The URLs of the nodes and their addresses. The token never crosses a network in clear text."""

import contextlib
import dataclasses
import ipaddress
import socket
import urllib.parse
from collections.abc import Sequence
from dataclasses import dataclass
from typing import Any, NamedTuple

_ADDRESSES_MAX = 32


class Address(NamedTuple):
    """An IP address with a port, in the form that a socket takes."""

    family: socket.AddressFamily
    target: tuple[Any, ...]


@dataclass(frozen=True)
class Endpoint:
    """A checked URL. Its host can be a name that stands for several nodes."""

    url: urllib.parse.SplitResult
    host: str
    port: int
    needs_loopback: bool
    first_addresses: tuple[Address, ...] = ()
    """The addresses that the check of the URL has found."""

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

    def look_up(self) -> tuple[Address, ...]:
        """Returns the present addresses. Raises `OSError` if there is none, or if one would reveal the token."""
        try:
            found = socket.getaddrinfo(self.host, self.port, type=socket.SOCK_STREAM)
        except UnicodeError as cause:
            raise OSError(f"{self.host} is no host name") from cause
        addresses = tuple(dict.fromkeys(Address(each[0], each[4]) for each in found))
        if self.needs_loopback and not all(ipaddress.ip_address(each.target[0]).is_loopback for each in addresses):
            raise OSError(f"{self.host} has an address beyond loopback")
        return addresses[:_ADDRESSES_MAX]


def parsed(endpoints: Sequence[str], has_tls: bool, allow_plain_http: bool) -> list[Endpoint]:
    """Checks the URLs. An error repeats no URL, because a wrong one can contain a secret."""
    urls = [urllib.parse.urlsplit(endpoint) for endpoint in endpoints]
    schemes = ("https",) if has_tls else ("http", "https")
    if not urls or not all(url.scheme in schemes and url.hostname and "@" not in url.netloc for url in urls):
        kinds = " or ".join(schemes)
        raise ValueError(f"the endpoints must be a list of URLs of {kinds}, without a user or a password")
    return [_checked(url, allow_plain_http) for url in urls]


def _checked(url: urllib.parse.SplitResult, allow_plain_http: bool) -> Endpoint:
    is_plain = url.scheme == "http"
    try:
        port = url.port or (80 if is_plain else 443)
    except ValueError:
        raise ValueError("the port of an endpoint must be a number up to 65535") from None
    endpoint = Endpoint(url, url.hostname or "", port, needs_loopback=is_plain and not allow_plain_http)
    if endpoint.needs_loopback or not endpoint.is_name:
        with contextlib.suppress(OSError):
            return dataclasses.replace(endpoint, first_addresses=endpoint.look_up())
    if endpoint.needs_loopback:
        raise ValueError(
            f"http:// would send the token to {url.hostname} in clear text: use https://, or allow_plain_http=True"
        )
    return endpoint
