"""The certificates of a client, which follow their files."""

import contextlib
import os
import re
import ssl
import time
from pathlib import Path
from typing import TypeAlias

File: TypeAlias = str | os.PathLike[str]

_CHECK_INTERVAL_SECONDS = 1.0
# The alerts with which a server refuses a certificate. Source: RFC 8446, section 6.2.
_REFUSAL = re.compile("alert.*(certificate|unknown.ca|access.denied|decrypt.error)", re.IGNORECASE)


def is_refusal(error: BaseException) -> bool:
    """Whether one side of a connection has refused the certificate of the other side."""
    is_alert = isinstance(error, ssl.SSLError) and _REFUSAL.search(str(error)) is not None
    return is_alert or isinstance(error, ssl.SSLCertVerificationError)


class TlsFiles:
    """The context for the newest files that fit together. It has no mutex, so a fork cannot block it."""

    def __init__(self, ca: File | None, certificate: tuple[File, File] | None) -> None:
        # The program can change its folder, and a renewal can change the target of a link.
        self._ca = Path(ca).absolute() if ca else None
        self._own = [Path(file).absolute() for file in certificate or () if file]
        self._loaded = self._stamps(), self._load(password=None)
        self._checked_at = time.monotonic()

    def context(self) -> ssl.SSLContext:
        """Returns the same object until the files change."""
        if time.monotonic() - self._checked_at >= _CHECK_INTERVAL_SECONDS:
            self._checked_at = time.monotonic()
            # During a renewal, a file can be missing, or belong to another key. The next check tries again.
            with contextlib.suppress(OSError):
                if (stamps := self._stamps()) != self._loaded[0]:
                    self._loaded = stamps, self._load(password="")  # A call must not ask at the terminal.
        return self._loaded[1]

    def _stamps(self) -> list[tuple[int, int, int]]:
        states = (file.stat() for file in (self._ca, *self._own) if file)
        return [(state.st_ino, state.st_size, state.st_mtime_ns) for state in states]

    def _load(self, password: str | None) -> ssl.SSLContext:
        context = ssl.create_default_context(cafile=self._ca)
        if self._own:
            context.load_cert_chain(self._own[0], self._own[-1], password)
        return context
