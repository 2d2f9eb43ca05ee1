"""Joins the core with a driver and a transport."""

import functools
from collections.abc import Callable, Sequence

from . import _endpoints
from ._core.runtime import Runtime
from ._core.sender import Parts, Sender
from ._frames.link import FramesLink, NewChannel
from ._http.tls import File, TlsFiles


def new_sender(
    new_runtime: Callable[[], Runtime],
    new_channel: NewChannel,
    endpoints: Sequence[str],
    token: str,
    ca: File | None,
    certificate: tuple[File, File] | None,
    allow_plain_http: bool,
) -> Sender:
    """Checks the settings of a client, without a lookup or a connection."""
    checked = _endpoints.parsed(endpoints, bool(ca or certificate), allow_plain_http)
    tls = TlsFiles(ca, certificate) if any(endpoint.has_tls for endpoint in checked) else None
    if not isinstance(token, str):
        raise TypeError(f"the token is a {type(token).__name__}: pass the text from `tenon access token create`")
    token = token.strip()
    if not (token.isascii() and token.isprintable()):
        raise ValueError("the token has a character that no token has")
    return Sender(Parts(checked, new_runtime, functools.partial(FramesLink, new_channel, token, tls)))
