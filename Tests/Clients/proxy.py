"""A proxy on loopback between an HTTP library and one node, which loses answers."""

import contextlib
import itertools
import selectors
import socket
import threading
from collections.abc import Callable


class Proxy:
    """Passes all requests on. A lost answer ends its connection, as on a real network.

    `fate` gets the first bytes of each answer and of each change of a watch. It returns None to pass
    them on, or the last bytes that the client receives on this connection.
    `requests` collects the bytes of all clients. Requests for the epoch come at any time, so they are
    not collected, and `epoch_fate` gets their answers. `rewrite` changes each piece that the node sends.
    """

    def __init__(self, node: tuple[str, int], fate: Callable[[bytes], bytes | None], tls=None, host: str = "127.0.0.1", port: int = 0) -> None:
        self._node, self._fate, self._tls = node, fate, tls
        self.requests = bytearray()
        self.epoch_fate: Callable[[bytes], bytes | None] = lambda _: None
        self.rewrite: Callable[[bytes], bytes] = lambda piece: piece
        self._clients: list[socket.socket] = []
        self._listener = socket.create_server((host, port))
        self.url = f"{'https' if tls else 'http'}://{host}:{self._listener.getsockname()[1]}"
        threading.Thread(target=self._accept, daemon=True).start()

    def close(self) -> None:
        self._listener.shutdown(socket.SHUT_RDWR)
        self._listener.close()

    @property
    def connections(self) -> int:
        """The number of open connections."""
        return sum(client.fileno() >= 0 for client in self._clients)

    def hang_up(self) -> None:
        """Ends the present connections, as a node does with idle connections."""
        while self._clients:
            with contextlib.suppress(OSError):
                self._clients.pop().shutdown(socket.SHUT_RDWR)

    def _accept(self) -> None:
        with contextlib.suppress(OSError):
            while True:
                threading.Thread(target=self._serve, args=self._listener.accept()[:1], daemon=True).start()

    def _serve(self, plain: socket.socket) -> None:
        with contextlib.suppress(OSError), plain, socket.create_connection(self._node) as node:
            for end in plain, node:
                end.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            with self._tls.wrap_socket(plain, server_side=True) if self._tls else plain as client:
                self._clients.append(client)
                self._copy(client, node)

    def _copy(self, client: socket.socket, node: socket.socket) -> None:
        with selectors.DefaultSelector() as ready:
            for end in client, node:
                ready.register(end, selectors.EVENT_READ)
            asks_epoch = False
            while piece := (source := ready.select()[0][0].fileobj).recv(1 << 16):
                begins = source is node and (piece.startswith(b"HTTP/1.1 ") or b"event: change" in piece)
                if begins and (last := (self.epoch_fate if asks_epoch else self._fate)(piece)) is not None:
                    client.sendall(last)
                    return
                if source is client and not (asks_epoch := piece.startswith(b"GET /health/live")):
                    self.requests += piece
                if source is node:
                    client.sendall(self.rewrite(piece))
                else:
                    node.sendall(piece)


class Losses:
    """A fate that loses one in `period` answers: in turn all of it, its second half, and its end."""

    def __init__(self, period: int) -> None:
        self._period, self._numbers = period, itertools.count(1)
        self.count = 0

    def __call__(self, piece: bytes) -> bytes | None:
        if next(self._numbers) % self._period:
            return None
        self.count += 1
        return piece[: (0, len(piece) // 2, len(piece.rstrip()))[self.count % 3]]
