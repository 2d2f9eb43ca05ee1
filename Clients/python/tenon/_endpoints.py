"""The URLs of the nodes and their addresses. The token never crosses a network in clear text."""

import dataclasses
import ipaddress
import socket
import urllib.parse
from collections.abc import Sequence

from ._core.link import Address, Endpoint

_ADDRESSES_MAX = 32


def look_up(endpoint: Endpoint) -> tuple[Address, ...]:
    """Returns the present addresses. Raises `OSError` if there is none, or if one would reveal the token."""
    try:
        found = socket.getaddrinfo(endpoint.host, endpoint.port, type=socket.SOCK_STREAM)
    except UnicodeError as cause:
        raise OSError(f"{endpoint.host} is no host name") from cause
    addresses = tuple(dict.fromkeys(Address(each[0], each[4]) for each in found))
    if endpoint.needs_loopback and not all(ipaddress.ip_address(each.target[0]).is_loopback for each in addresses):
        raise OSError(str(endpoint.clear_text_error()))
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
    if endpoint.is_name:
        return endpoint
    try:
        return dataclasses.replace(endpoint, address=look_up(endpoint)[0])
    except OSError:
        if endpoint.needs_loopback:
            raise endpoint.clear_text_error() from None
    return endpoint
