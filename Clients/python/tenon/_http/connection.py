"""A socket that never blocks: the runtime of the driver does all waiting."""

import contextlib
import os
import socket
import ssl
import threading

from .._core.link import Address
from .._core.runtime import Runtime

# It exceeds a record of TLS, so no decrypted bytes stay behind while the socket looks empty.
_PIECE_BYTES = 64 << 10
_WOULD_BLOCK = BlockingIOError, ssl.SSLWantReadError, ssl.SSLWantWriteError


class Connection:
    """A connection that another thread or task can abort at any stage.

    Each call raises `OSError`, and `TimeoutError` if the other side is silent for `seconds`.
    """

    def __init__(self, runtime: Runtime, address: Address, tls: ssl.SSLContext | None) -> None:
        self.tls = tls
        self.idle_since = 0.0
        """The time at which the connection has entered its pool."""
        self._runtime = runtime
        self._address = address
        self._is_aborted = False
        # One thread can send while another receives, which OpenSSL does not allow.
        self._tls_mutex = threading.Lock()
        self._socket = socket.socket(address.family, socket.SOCK_STREAM)

    async def open(self, host: str, seconds: float) -> None:
        """Connects. TLS checks the name `host`, not the address."""
        self._socket.setblocking(False)
        self._socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self._require_wanted()
        with contextlib.suppress(BlockingIOError):
            self._socket.connect(self._address.target)
        await self._wait(seconds, for_writing=True)
        if code := self._socket.getsockopt(socket.SOL_SOCKET, socket.SO_ERROR):
            raise OSError(code, os.strerror(code))
        if self.tls:
            secure = self.tls.wrap_socket(self._socket, server_hostname=host, do_handshake_on_connect=False)
            self._socket = secure
            await self._shake_hands(secure, seconds)

    async def send(self, data: bytes, seconds: float) -> None:
        """Sends all bytes."""
        rest = memoryview(data)
        while rest:
            try:
                rest = rest[self._socket.send(rest) :]
            except (BlockingIOError, ssl.SSLWantWriteError):
                await self._wait(seconds, for_writing=True)
            except ssl.SSLWantReadError:
                await self._wait(seconds, for_writing=False)

    async def receive(self, seconds: float) -> bytes:
        """Returns the next bytes, or no bytes at the end. A timeout or a cancellation loses none."""
        for_writing = False
        while True:
            await self._wait(seconds, for_writing=for_writing)
            try:
                return self._socket.recv(_PIECE_BYTES)
            except (BlockingIOError, ssl.SSLWantReadError):
                for_writing = False
            except ssl.SSLWantWriteError:
                for_writing = True

    def send_now(self, data: bytes | memoryview) -> int:
        """Returns the number of bytes that the socket takes without a wait. After 0, pass the same bytes again."""
        try:
            if self.tls is None:
                return self._socket.send(data)
            with self._tls_mutex:
                return self._socket.send(data)
        except _WOULD_BLOCK:
            return 0

    def receive_now(self) -> bytes | None:
        """Returns the bytes that have arrived, no bytes at the end, or None if the call would have to wait."""
        try:
            if self.tls is None:
                return self._socket.recv(_PIECE_BYTES)
            with self._tls_mutex:
                return self._socket.recv(_PIECE_BYTES)
        except _WOULD_BLOCK:
            return None

    def fileno(self) -> int:
        """Returns the descriptor of the socket."""
        return self._socket.fileno()

    def abort(self) -> None:
        """Ends the waits of the caller that uses the connection. That caller then closes it."""
        self._is_aborted = True
        with contextlib.suppress(OSError):
            # The method of an SSLSocket would change its state under the waiting thread.
            socket.socket.shutdown(self._socket, socket.SHUT_RDWR)

    def close(self) -> None:
        """Frees the socket. It sends nothing, so a forked child can close its copy."""
        self._socket.close()

    async def _shake_hands(self, secure: ssl.SSLSocket, seconds: float) -> None:
        while True:
            try:
                return secure.do_handshake()
            except ssl.SSLWantReadError:
                await self._wait(seconds, for_writing=False)
            except ssl.SSLWantWriteError:
                await self._wait(seconds, for_writing=True)

    async def _wait(self, seconds: float, *, for_writing: bool) -> None:
        self._require_wanted()
        if not await self._runtime.is_ready(self._socket.fileno(), seconds, for_writing=for_writing):
            raise TimeoutError("timed out")

    def _require_wanted(self) -> None:
        if self._is_aborted:
            raise ConnectionAbortedError("the client is closed")
