"""A proxy on loopback between a library and one node, which loses answers. It knows HTTP and frames."""

import contextlib
import itertools
import re
import selectors
import socket
import struct
import threading
from collections.abc import Callable, Iterator
from typing import NamedTuple
from unittest import mock

Fate = Callable[[bytes], bytes | None]
PING, JSON, GET, PUT = range(4)
# The length, the ID, the kind, the timeout, the epoch, the idempotency key, and the lengths of the name and the key.
REQUEST_HEAD = struct.Struct(">IIBIQ16sBI")
# The length, the ID, the status, the form, the epoch, the time, and the length of the hint.
ANSWER_HEAD = struct.Struct(">IIHBQQI")


class Frame(NamedTuple):
    """The frame of a request."""

    id: int
    kind: int
    timeout_ms: int
    epoch: int
    idempotency_key: bytes
    keyspace: bytes
    key: bytes
    body: bytes


class Proxy:
    """Passes all requests on. A lost answer ends its connection, as on a real network.

    `fate` gets the first bytes of each answer and of each change of a watch, or the whole frame of an answer.
    It returns None to pass them on, or the last bytes that the client receives on this connection.
    Among frames, the proxy turns a returned answer of HTTP into a frame, and keeps the connection.
    So made-up answers suit both transports.

    `requests` collects the bytes of all clients, and `frames` their frames. Requests for the epoch, which include
    pings, come at any time, so they are not collected, and `epoch_fate` gets their answers. Upgrades are only counted,
    and have no fate. `rewrite` changes each piece or frame that the node sends.

    Without `passes_frames`, the proxy drops the headers of an upgrade, as nginx does.
    """

    passes_frames = True

    def __init__(self, node: tuple[str, int], fate: Fate, tls=None, host: str = "127.0.0.1", port: int = 0) -> None:
        self._node, self.fate, self._tls = node, fate, tls
        self.requests = bytearray()
        self.frames: list[Frame] = []
        self.upgrades = 0
        self.epoch_fate: Fate = lambda _: None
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

    @property
    def idempotency_keys(self) -> list[bytes]:
        """The keys of all requests over both transports, in hexadecimal digits."""
        in_headers = re.findall(rb"Idempotency-Key: (\S+)", bytes(self.requests))
        in_frames = [frame.idempotency_key.hex().encode() for frame in self.frames if any(frame.idempotency_key)]
        return [key.replace(b"-", b"").lower() for key in in_headers] + in_frames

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
                if self._copy_http(client, node):
                    self._copy_frames(client, node)

    def _copy_http(self, client: socket.socket, node: socket.socket) -> bool:
        """Returns whether the connection continues with frames."""
        fate: Fate | None = None
        for source, piece in _pieces(client, node):
            if source is node:
                begins = piece.startswith(b"HTTP/1.1 ") or b"event: change" in piece
                if begins and fate and (last := fate(piece)) is not None:
                    client.sendall(last)
                    break
                client.sendall(self.rewrite(piece))
                if piece.startswith(b"HTTP/1.1 101"):
                    return True
            elif piece.startswith(b"GET /v1/frames"):
                fate = None
                self.upgrades += 1
                node.sendall(piece if self.passes_frames else re.sub(rb"(?im)^(Upgrade|Connection):.*\n", b"", piece))
            elif piece.startswith(b"GET /health/live"):
                fate = self.epoch_fate
                node.sendall(piece)
            else:
                fate = self.fate
                self.requests += piece
                node.sendall(piece)
        return False

    def _copy_frames(self, client: socket.socket, node: socket.socket) -> None:
        buffers = {client: bytearray(), node: bytearray()}
        pings: set[int] = set()
        for source, piece in _pieces(client, node):
            buffers[source] += piece
            for frame in _take_frames(buffers[source]):
                number = int.from_bytes(frame[4:8])
                if source is client:
                    self._note(frame, pings)
                    node.sendall(frame)
                elif (last := (self.epoch_fate if number in pings else self.fate)(frame)) is None:
                    client.sendall(self.rewrite(frame))
                elif last.startswith(b"HTTP/1.1 "):
                    client.sendall(as_frame(last, number))
                else:
                    client.sendall(last)
                    return

    def _note(self, frame: bytes, pings: set[int]) -> None:
        _, *head, name_bytes, key_bytes = REQUEST_HEAD.unpack_from(frame)
        rest = frame[REQUEST_HEAD.size :]
        request = Frame(*head, rest[:name_bytes], rest[name_bytes:][:key_bytes], rest[name_bytes + key_bytes :])
        if request.kind == PING:
            pings.add(request.id)
        else:
            pings.discard(request.id)
            self.requests += frame
            self.frames.append(request)


def http_only() -> contextlib.AbstractContextManager[object]:
    """Lets all proxies drop upgrades during a block."""
    return mock.patch.object(Proxy, "passes_frames", False)


def as_frame(answer: bytes, number: int) -> bytes:
    """Returns an answer of HTTP as the frame that answers the request `number`."""
    head, _, body = answer.partition(b"\r\n\r\n")
    headers = dict(re.findall(rb"(?m)^(Tenon-\w+): (\d+)", head))
    epoch, seconds = (int(headers.get(name, 0)) for name in (b"Tenon-Epoch", b"Tenon-Time"))
    length = ANSWER_HEAD.size - 4 + len(body)
    return ANSWER_HEAD.pack(length, number, int(head.split()[1]), 0, epoch, seconds * 1000, 0) + body


def _pieces(*ends: socket.socket) -> Iterator[tuple[socket.socket, bytes]]:
    """Yields the bytes of both ends with their source, until one end closes."""
    with selectors.DefaultSelector() as ready:
        for end in ends:
            ready.register(end, selectors.EVENT_READ)
        while piece := (source := ready.select()[0][0].fileobj).recv(1 << 16):
            yield source, piece


def _take_frames(buffer: bytearray) -> Iterator[bytes]:
    while len(buffer) >= (size := 4 + int.from_bytes(buffer[:4])):
        frame = bytes(buffer[:size])
        del buffer[:size]
        yield frame


class Losses:
    """A fate that loses one in `period` answers: in turn all of it, its second half, and its end."""

    def __init__(self, period: int) -> None:
        self._period, self._numbers = period, itertools.count(1)
        self.count = 0

    def __call__(self, piece: bytes) -> bytes | None:
        if next(self._numbers) % self._period:
            return None
        self.count += 1
        is_frame = len(piece) == 4 + int.from_bytes(piece[:4])
        return piece[: (0, len(piece) // 2, len(piece) - 1 if is_frame else len(piece.rstrip()))[self.count % 3]]
