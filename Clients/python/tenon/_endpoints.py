"""Checks the URLs of the nodes, so that the token never crosses a network in clear text."""

import ipaddress
import urllib.parse
from collections.abc import Sequence


def parsed(endpoints: Sequence[str], has_tls: bool, allow_plain_http: bool) -> list[urllib.parse.SplitResult]:
    """Returns the URLs. An error repeats no URL, because a wrong one can contain a secret."""
    urls = [urllib.parse.urlsplit(endpoint) for endpoint in endpoints]
    schemes = ("https",) if has_tls else ("http", "https")
    if not urls or not all(url.scheme in schemes and url.hostname and "@" not in url.netloc for url in urls):
        raise ValueError(f"the endpoints must be a list of URLs of {' or '.join(schemes)}, without a user or a password")
    for url in urls:
        if url.scheme == "http" and not (allow_plain_http or _is_loopback(url.hostname or "")):
            raise ValueError(
                f"http:// would send the token to {url.hostname} in clear text: use https://, or allow_plain_http=True"
            )
    return urls


def _is_loopback(host: str) -> bool:
    try:
        return ipaddress.ip_address(host).is_loopback
    except ValueError:
        return host == "localhost"
