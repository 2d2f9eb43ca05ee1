"""A connection to one address of an endpoint."""

import contextlib
import http.client
import io
import socket
import ssl
import time
from collections.abc import Callable
from typing import Any

from ._endpoints import Address, Endpoint


class Connection(http.client.HTTPConnection):
    """A connection of HTTP/1.1 that another thread can abort at any stage."""

    auto_open = 0

    def __init__(self, endpoint: Endpoint, tls: ssl.SSLContext | None) -> None:
        super().__init__(endpoint.host, endpoint.port)
        self.default_port = 443 if tls else 80
        self.tls = tls
        self.idle_since = 0.0
        """The time at which the connection has entered its pool."""
        self._is_aborted = False
        # The base class forgets its socket before it has read the last answer.
        self._socket: socket.socket | None = None

    def open(self, address: Address, timeout: float) -> None:
        """Connects. TLS checks the name of the endpoint, not the address."""
        plain = self._use(socket.socket(address.family, socket.SOCK_STREAM))
        plain.settimeout(timeout)
        plain.connect(address.target)
        plain.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        if self.tls:
            secure = self.tls.wrap_socket(plain, server_hostname=self.host, do_handshake_on_connect=False)
            self._use(secure)
            secure.do_handshake()
        self._use(self.sock)

    def allow_silence(self, seconds: float) -> None:
        """Limits each wait for the node."""
        if self._socket:
            self._socket.settimeout(seconds)

    def abort(self) -> None:
        """Ends the waits of the thread that uses the connection. That thread then closes it."""
        self._is_aborted = True
        if self._socket:
            with contextlib.suppress(OSError):
                # The method of an SSLSocket would change its state under the waiting thread.
                socket.socket.shutdown(self._socket, socket.SHUT_RDWR)

    def _use(self, stream: socket.socket) -> socket.socket:
        self.sock = self._socket = stream
        if self._is_aborted:
            raise ConnectionAbortedError("the client is closed")
        return stream


class Stream(http.client.HTTPResponse):
    """An answer whose reads can continue after a timeout, which those of the base class cannot."""

    def __init__(self, sock: socket.socket, *arguments: Any, **options: Any) -> None:
        super().__init__(sock, *arguments, **options)
        self._source = _Source(sock, self.fp)
        self.fp = io.BufferedReader(self._source)

    def line(self, keeps_waiting: Callable[[float], bool]) -> bytes:
        """Returns a line, or no bytes at the end. A timeout calls `keeps_waiting` with the start of the silence."""
        self._source.keeps_waiting = keeps_waiting
        return self.readline()


class _Source(io.RawIOBase):
    def __init__(self, stream: socket.socket, file: io.BufferedReader) -> None:
        # The file keeps the socket open after the connection has closed it.
        self._stream, self._file = stream, file
        self.keeps_waiting: Callable[[float], bool] = lambda _: False

    def readable(self) -> bool:
        return True

    def readinto(self, buffer: Any) -> int:
        since = time.monotonic()
        while True:
            try:
                return self._stream.recv_into(buffer)
            except TimeoutError:
                if not self.keeps_waiting(since):
                    raise

    def close(self) -> None:
        self._file.close()
        super().close()
